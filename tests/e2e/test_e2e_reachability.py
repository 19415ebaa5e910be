"""Firewalls, NAT and bad DNS: what can work does, and the command or `health` explains the rest."""

import pytest
from kit.machine import run_well
from kit.network import (
    defaults,
    dns,
    firewall,
    health_says,
    healthy,
    ip,
    knows,
    mounted,
    probe,
    reaches_all,
    replicated,
)
from kit.pool import MakePool, Pool

from bench.rig.machine_kinds import Machine
from bench.rig.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.timeout(300)]

NODES = ("node1", "node2", "node3")


def test_firewalls_between_members_are_named_by_probe_start_and_health(make_pool: MakePool) -> None:
    pool = defaults(make_pool(3, "namespaces")).start()
    first, second, third = pool.peers
    one_way, closed = (
        "tcp dport 24008 reject with tcp reset",
        f"{first.address}:24008: Connection refused",
    )
    with firewall(first.machine, one_way):
        refused = first.call("POST", "/v1/peers", {"addresses": ["peer2"]}).message
        assert closed in refused and "both directions" in refused and len(first.peers()) == 1
    assert probe(first, "peer2") == ""
    with firewall(first.machine, one_way):
        health_says(first, "PEER_OFFLINE", "peer2")
        health_says(first, "PEER_UNREACHABLE", "from peer2", closed)
    pool.whole([first, second])
    with firewall(third.machine, f"ip saddr {second.address} tcp dport 24008 drop"):
        closed = f"peer peer3 can't be reached from peer2: {third.address}:24008"
        assert closed in probe(first, "peer3")
        health_says(first, "PEER_UNREACHABLE", closed)
        assert not first.get("/v1/health")["healthy"]
    with firewall(
        third.machine,
        'iifname "eth0" tcp dport >= 49152 tcp flags syn / syn,ack reject with tcp reset',
    ):
        output = replicated(pool, "v", ("peer1", "peer2", "peer3"))
        closed = f"{third.address}:{pool.brick_status('v')[2]['port']}: Connection refused"
        assert closed in output
        health_says(third, "BRICK_UNREACHABLE", "brick peer3:", "peer2", closed)
    healthy(first)


def forward_ports(router: Machine, pool: Pool) -> None:
    """Forward 192.0.2.N to peer N, which sees the router's address instead of the client's."""
    peers = {f"192.0.2.{n}": peer.address for n, peer in enumerate(pool.peers, 1)}
    ip(router, *(f"address add {outside}/24 dev eth0" for outside in peers))
    run_well(router, ["sh", "-c", "echo 1 > /proc/sys/net/ipv4/ip_forward"])
    ports = "tcp dport { 24007, 50000-50009 }"
    rules = "".join(f"ip daddr {out} {ports} dnat to {to}; " for out, to in peers.items())
    arriving = f"chain arriving {{ type nat hook prerouting priority -100; {rules}}}"
    leaving = "chain leaving { type nat hook postrouting priority 100; masquerade; }"
    run_well(router, ["nft", f"table ip nat {{ {arriving}; {leaving}; }}"])


def test_a_client_behind_port_forwarding_gets_names_and_health_reports_what_it_lacks(
    make_pool: MakePool,
) -> None:
    pool = (
        defaults(make_pool(2, "namespaces", spare=2), baseport=50000, maxport=50009)
        .start()
        .admit("0.0.0.0/0")
    )
    first, (router, client) = pool[0], pool.spare
    forward_ports(router, pool)
    ip(client, "address flush dev eth0", "address add 192.0.2.9/24 dev eth0")
    assert probe(first, "peer2") + replicated(pool, "v", ("peer1", "peer2")) == ""

    knows(client)
    with pytest.raises((AssertionError, OSError)), mounted(client, "192.0.2.2:/v") as path:
        (path / "f").touch()
    health_says(first, "MOUNT_FAILED", router.address, "peer1, peer2")

    knows(client, "192.0.2.2 peer2")
    with mounted(client, "peer2:/v") as path:
        health_says(first, "CLIENT_CUT_OFF", router.address, "cannot resolve peer1")
        port = pool.brick_status("v")[0]["port"]
        with firewall(
            first.machine, f"ip saddr {router.address} tcp dport {port} reject with tcp reset"
        ):
            knows(client, "192.0.2.1 peer1", "192.0.2.2 peer2")
            health_says(first, "CLIENT_CUT_OFF", "it reached peer1", f"port {port}")
        first.gd2_done("volume", "heal", "v")  # The first mount wrote to only one copy.
        healthy(first)
        reaches_all(path, "f", [peer.brick_directory("v") for peer in pool.peers])


def test_bricks_named_by_address_get_names_for_a_client_behind_nat(make_pool: MakePool) -> None:
    pool = defaults(make_pool(2, "namespaces", spare=2), baseport=50000, maxport=50009)
    first, (router, client) = pool.start().admit("0.0.0.0/0").form()[0], pool.spare
    forward_ports(router, pool)
    ip(client, "address flush dev eth0", "address add 192.0.2.9/24 dev eth0")
    knows(client, "192.0.2.1 peer1", "192.0.2.2 peer2")
    replicated(pool, "v", [peer.address for peer in pool.peers])
    with pytest.raises((AssertionError, OSError)), mounted(client, "peer1:/v") as path:
        (path / "f").touch()
    health_says(first, "MOUNT_FAILED", router.address)
    assert "gd2 peer edit ADDRESS address NAME" in first.gd2("health").err
    for number, peer in enumerate(pool.peers, 1):
        first.gd2_done("peer", "edit", peer.address, "address", f"peer{number}")
    with mounted(client, "peer1:/v") as path:
        reaches_all(path, "f", [peer.brick_directory("v") for peer in pool.peers])


def test_slow_wrong_or_unavailable_dns_does_not_split_the_pool(make_pool: MakePool) -> None:
    pool = defaults(make_pool(3, "namespaces", spare=1))
    (first, second, third), client = pool.peers, pool.spare[0]
    right = {name: peer.address for name, peer in zip(NODES, pool.peers, strict=True)}
    copies = [peer.brick_directory("v") for peer in pool.peers]
    with dns(client, [client, *(peer.machine for peer in pool.peers)]) as answers:
        pool.start().admit("0.0.0.0/0")
        assert "/etc/hosts" in first.call("POST", "/v1/peers", {"addresses": ["node2"]}).message
        answers(right, delay_s=5.2)  # as when the first of two name servers is down
        assert "the DNS lookup of node2 timed out" in probe(first, "node2")
        answers(right)
        probe(first, "node3")
        pool.whole()
        replicated(pool, "v", NODES)
        with mounted(client, "node1:/v") as path:
            answers({**right, "node3": second.address})
            first.restart().ready()
            pool.whole()
            pool.online("v")  # node3 is asked for its brick
            health_says(first, "BRICK_UNREACHABLE", f"node3 resolves to {second.address}")

            answers(right, delay_s=300)
            third.restart().ready()
            pool.whole()
            note = {"options": {"user.note": "no DNS"}}
            until(lambda: third.must("POST", "/v1/volumes/v/options", note), "a change is made")
            health_says(third, "BRICK_UNREACHABLE", "the DNS lookup of")
            reaches_all(path, "f", copies)

            answers(right)
            healthy(first)
        assert {"node2", "node3"} < {peer["name"] for peer in first.peers()}, "nobody has moved"
