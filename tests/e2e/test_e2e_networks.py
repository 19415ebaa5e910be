"""Realistic networks, in which clients must find every brick by name or address.

Each machine has its own network and /etc/hosts. The daemons use their default settings.
"""

import contextlib
import re
import shutil
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from kit.heketi import Heketi, HeketiError
from kit.machine import run_well
from kit.network import (
    brick,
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
    warnings_of,
)
from kit.peer import BIN
from kit.pool import MakePool

from bench.rig.daemon import PEER_PORT
from bench.rig.machine_kinds import Namespaced
from bench.rig.rest import CLIENT_PORT
from bench.rig.waiting import pause, until
from gd2raft.sunrpc.backend import Limits

pytestmark = [pytest.mark.real, pytest.mark.timeout(300)]


def test_clients_have_another_network_than_servers_and_reach_every_brick(
    make_pool: MakePool,
) -> None:
    pool = defaults(make_pool(3, "namespaces", spare=1), peeraddress=f"0.0.0.0:{PEER_PORT}")
    pool[0].configure(peeraddress=f"[::]:{PEER_PORT}", clientaddress=f"0.0.0.0:{CLIENT_PORT}")
    client = pool.spare[0]
    for number, peer in enumerate(pool.peers, 1):
        assert isinstance(peer.machine, Namespaced)
        peer.machine.add_interface()
        ip(peer.machine, f"address add 10.8.0.{number}/24 dev eth1", "link set eth1 up")
        knows(peer.machine, *(f"10.8.0.{n} node{n}" for n in (1, 2, 3)))
        run_well(peer.machine, ["hostname", f"node{number}"])
    knows(client, *(f"{peer.address} node{n}" for n, peer in enumerate(pool.peers, 1)))
    pool.start().admit("0.0.0.0/0", "::/0")
    first = pool[0]

    # every name and address of a lone machine is that machine
    for n, host in enumerate(("NODE1.", first.address, "::ffff:10.8.0.1", "node1")):
        body = {"name": "lone", "bricks": [brick(first, host, f"lone{n}")], "force": True}
        first.must("POST", "/v1/volumes", body)
        pool.remove("lone")

    for name in ("node2", "node3"):
        first.gd2_done("peer", "probe", name)
    pool.whole()
    bricks = [brick(peer, f"node{n}", "d") for n, peer in enumerate(pool.peers, 1)]
    first.gd2_done("volume", "create", "d", "replica", 3, *bricks, "force")
    first.gd2_done("volume", "start", "d")
    assert set(pool.online("d")) == set(bricks), "it is shown as it was typed"
    with mounted(client, "node2:/d") as path:
        reaches_all(path, "before", [peer.brick_directory("d") for peer in pool.peers])
        fallbacks = "volfile servers: node1:24007 node2:24007 node3:24007"
        assert fallbacks in (client.directory / "client.log").read_text()
        healthy(first)
        pids = pool.online("d")
        pool[1].gd2_done("peer", "probe", "node1")  # as users of glusterd do
        assert "node1" in {p["name"] for p in pool[1].peers()}
        reaches_all(path, "after", [peer.brick_directory("d") for peer in pool.peers])
        # Ansible and Salt probe a member by its address, and then look for that word.
        for asking, address in ((first, "10.8.0.2"), (pool[1], "10.8.0.1")):
            assert asking.gluster("peer", "probe", address).code == 0
            assert address in asking.gluster("peer", "status").out.split()
            assert "already in peer list" in asking.gluster("peer", "probe", address).out
        assert pool.online("d") == pids, "a brick was restarted"


def test_machines_with_ipv6_only_need_no_settings(make_pool: MakePool) -> None:
    pool = defaults(make_pool(2, "namespaces", spare=1))
    machines = [*(peer.machine for peer in pool.peers), pool.spare[0]]
    names = [f"fd00::{n} node{n}" for n in (1, 2)]
    for number, machine in enumerate(machines, 1):
        for words in (
            f"address add fd00::{number}/64 dev eth0 nodad",
            "-4 address flush dev eth0",
        ):
            run_well(machine, ["ip", *words.split()])
        knows(machine, *names)
        run_well(machine, ["hostname", f"node{number}"])
    knows(pool[0].machine, "127.0.1.1 node1", names[1])  # as Debian's installer leaves it
    for number, peer in enumerate(pool.peers, 1):
        peer.address = f"fd00::{number}"
        peer.start()
    first = pool[0]

    def gd2(*words: object) -> str:
        options = ["--secret-file", first.state / "auth", "-y"]
        done = first.machine.run([BIN / "gd2", *options, *map(str, words)])
        assert done.returncode == 0, f"{words}: {done.stderr}"
        return done.stdout + done.stderr

    until(
        lambda: all("the daemon is ready" in peer.log_tail() for peer in pool.peers), "they are up"
    )
    gd2("peer", "probe", "node2")
    assert "[fd00::1]:24008" in gd2("peer", "list")
    bricks = [brick(peer, f"node{n}", "v") for n, peer in enumerate(pool.peers, 1)]
    gd2("volume", "create", "v", "replica", 2, *bricks, "force", "accept-split-brain")
    assert "replace 127.0.1.1 with the host's IPv6 address" in gd2("volume", "start", "v")
    knows(first.machine, *names)
    until(lambda: gd2("volume", "heal", "v"), "self-heal finds the brick of its peer", every=1)
    with pytest.raises(AssertionError, match="no client would reach the bricks"):
        gd2("volume", "reset", "v", "transport.address-family")
    gd2("client", "allow", "fd00::/64")
    with mounted(pool.spare[0], "node2:/v", "xlator-option=*.address-family=inet6") as path:
        reaches_all(path, "f", [peer.brick_directory("v") for peer in pool.peers])


def test_with_both_address_families_a_volume_uses_the_family_of_its_names(
    make_pool: MakePool,
) -> None:
    pool = defaults(make_pool(2, "namespaces", spare=1))
    first, client = pool[0], pool.spare[0]
    names = [f"fd00::{n} both{n} six{n}" for n in (1, 2)]
    names += [f"{peer.address} both{n}" for n, peer in enumerate(pool.peers, 1)]
    for number, machine in enumerate([*(peer.machine for peer in pool.peers), client], 1):
        ip(machine, f"address add fd00::{number}/16 dev eth0 nodad")
        knows(machine, *names)
    pool.start().admit("0.0.0.0/0", "::/0")
    assert probe(first, "both2") == ""
    assert first.get("/v1/peers/FD00:0::1")["client-addresses"] == [f"{first.address}:24007"]

    # bricks that name no host, as those placed by size, get the storage names of a topology
    heketi = Heketi([first], (first.state / "auth").read_text().strip())
    cluster = heketi.get("/clusters")["clusters"][0]
    for storage, says in (
        ("both1 ", "'both1 ' is not a valid"),
        ("both2", "different peers"),
        ("010.077.000.004", "without leading zeros: 10.77.0.4"),
        (client.address, f"is not an address of .*its addresses are .*{first.address}"),
    ):
        hosts = {"manage": ["six1"], "storage": [storage]}
        with pytest.raises(HeketiError, match=says):
            heketi.do("POST", "/nodes", {"cluster": cluster, "zone": 1, "hostnames": hosts})
    for n in (1, 2):
        hosts = {"manage": [f"SIX{n}"], "storage": [f"both{n}"]}
        heketi.do("POST", "/nodes", {"cluster": cluster, "zone": n, "hostnames": hosts})
    assert replicated(pool, "four", [peer.id for peer in pool.peers]) == ""
    assert brick(first, "both1", "four") in pool.online("four")
    with mounted(client, "both1:/four") as path:
        reaches_all(path, "f", [peer.brick_directory("four") for peer in pool.peers])
    assert replicated(pool, "six", ("six1", "six2")) == ""

    def gets_in(source: str) -> bool:
        ip(
            client,
            f"address replace {source}/128 dev eth0 nodad",
            f"route replace fd00::/120 dev eth0 src {source}",
        )
        with (
            contextlib.suppress(AssertionError, OSError),
            mounted(client, "six1:/six", "xlator-option=*.address-family=inet6") as path,
        ):
            (path / source).touch()
        return (first.brick_directory("six") / source).exists()

    options = {"auth.allow": "fd00:7::/64, FD00:0::9", "auth.reject": "fd00:7::2/128"}
    first.must("POST", "/v1/volumes/six/options", {"options": options})
    sources = ("fd00:7::1", "fd00::9", "fd00:7::2", "fd00:7:0:1::1")
    assert list(filter(gets_in, sources)) == ["fd00:7::1", "fd00::9"]

    assert f"{first.address} has no IPv6 address" in replicated(
        pool, "mix", (first.address, "six2")
    )
    health_says(first, "BRICK_UNREACHABLE", "has no IPv6 address")
    advice = re.findall(r"gd2 (volume reset-brick [^;\n]*)", first.gd2("health").out)
    for line in advice:
        first.gd2_done(*line.replace("HOST", "six1").split())
    with mounted(client, "six1:/mix", "xlator-option=*.address-family=inet6") as path:
        reaches_all(path, "f", [peer.brick_directory("mix") for peer in pool.peers])

    both = brick(first, first.address, "no"), brick(pool[1], "fd00::2", "no")
    assert "IPv4 or IPv6" in first.gd2("volume", "create", "no", *both, "force").err


def test_a_client_that_lacks_a_brick_of_a_distribute_volume_is_reported(
    make_pool: MakePool,
) -> None:
    """That brick has no client at all, and reports this with a refusal."""
    pool = defaults(make_pool(2, "namespaces", spare=1))
    first, client = pool[0], pool.spare[0]
    knows(client, f"{first.address} peer1")
    pool.start().admit("0.0.0.0/0", "::/0")
    probe(first, "peer2")
    bricks = [brick(peer, f"peer{n}", "v") for n, peer in enumerate(pool.peers, 1)]
    first.gd2_done("volume", "create", "v", *bricks, "force")
    first.gd2_done("volume", "start", "v")
    assert first.gd2_done("volume", "status", "v", "clients").out.count("no clients") == 2
    with mounted(client, "peer1:/v"):
        health_says(first, "CLIENT_CUT_OFF", "cannot resolve peer2")


def test_commands_report_a_name_that_lacks_the_address_family(make_pool: MakePool) -> None:
    pool = defaults(make_pool(2, "namespaces"))
    first, second = pool.peers
    for number, peer in enumerate(pool.peers, 1):
        ip(peer.machine, f"address add fd00::{number}/64 dev eth0 nodad")
        knows(peer.machine, "127.0.1.1 node1", "fd00::2 six2")
    run_well(first.machine, ["hostname", "node1"])
    pool.start().form()
    bricks = (brick(first, "node1", name) for name in "ab")
    first.gd2_done("volume", "create", "v", "replica", 2, *bricks, "force")
    family = {"options": {"transport.address-family": "inet6"}}
    first.gd2_done("volume", "start", "v")
    output = warnings_of(first, "/v1/volumes/v/options", family)
    assert "replace 127.0.1.1 with the host's IPv6 address" in output
    with dns(second.machine, [first.machine]) as answers:
        answers({"node1": "fd00::1"})
        knows(first.machine, "127.0.1.1 node1", "fd00::2 six2")
        assert "has no IPv6" not in warnings_of(first, "/v1/volumes/v/options", family)
    first.gd2_done("volume", "reset", "v", "transport.address-family")

    def refused(*words: object) -> str:
        before = first.volumes()
        ran = first.gd2("volume", *words, "force")
        assert ran.code and first.volumes() == before and not second.bricks.joinpath("v").exists()
        return ran.err

    by_ipv6, by_ipv4 = brick(second, "six2", "v"), second.brick("v")
    assert "six2 has no IPv4 address" in refused("add-brick", "v", "replica", 3, by_ipv6)
    with firewall(second.machine, "tcp dport >= 49152 tcp flags syn / syn,ack drop"):
        output = refused("replace-brick", "v", brick(first, "node1", "b"), by_ipv4, "commit")
        assert "does not answer (check the firewall" in output and "baseport to maxport" in output
    first.gd2_done("volume", "add-brick", "v", "replica", 3, by_ipv4, "force")


def test_a_machine_is_found_by_an_alias_and_renamed_under_a_client(make_pool: MakePool) -> None:
    pool = defaults(make_pool(2, "namespaces", spare=1))
    (first, second), client = pool.peers, pool.spare[0]
    second.altered("from gd2raft.peers import names; names.LOOK_EVERY_S = 0.5", after_imports=True)
    pool.start().admit("0.0.0.0/0", "::/0")
    probe(first, second.address)
    replicated(pool, "v", ("peer1", "peer2"))
    with mounted(client, "peer1:/v") as path:
        run_well(second.machine, ["hostname", "store2.example.org"])
        until(lambda: first.get("/v1/peers/STORE2")["id"] == second.id, "its new name is known")
        for machine in (first.machine, second.machine, client):
            knows(machine, f"{first.address} peer1", f"{second.address} store2 alias")
        health_says(first, "BRICK_UNREACHABLE", "the name peer2 cannot be resolved")

        old, new = (brick(second, host, "v") for host in ("peer2", "store2"))
        first.gd2_done("volume", "reset-brick", "v", old, "start")
        first.gd2_done("volume", "reset-brick", "v", old, new, "commit", "force")
        assert new in pool.online("v")
        healthy(first)
        reaches_all(path, "f", [peer.brick_directory("v") for peer in pool.peers])

    assert second.id in first.gd2_done("peer", "status", "Alias").out
    assert first.get("/v1/devices/alias") == []
    source = {"hostname": "alias", "brickname": str(second.brick_directory("v"))}
    first.must("POST", "/v1/volumes/v/split-brain/source-brick", source)
    assert first.must("POST", "/v1/peers/alias", {"address": "store2"})["name"] == "store2"


def test_clones_of_each_other_join_in_one_command(make_pool: MakePool) -> None:
    first, second, third = make_pool(3).peers
    second.start().ready().kill()
    shutil.copytree(second.state, third.state)
    for peer in [peer.start() for peer in (first, second, third)]:
        peer.ready()
    first.gd2_done("peer", "probe", second.address, third.address)
    assert len(first.peers()) == 3


def test_clones_that_cannot_resolve_each_other_join_and_continue_without_the_first(
    make_pool: MakePool,
) -> None:
    """/etc/hosts as Debian's installer leaves it, and one that only the first machine has."""
    pool = defaults(make_pool(3, "namespaces", spare=1))
    first, *others = pool.peers
    for number, peer in enumerate(pool.peers, 1):
        run_well(peer.machine, ["hostname", f"node{number}"])
        knows(peer.machine, f"127.0.1.1 node{number}")
    knows(
        first.machine,
        "127.0.1.1 node1",
        *(f"{peer.address} node{n}" for n, peer in enumerate(others, 2)),
    )
    first.start().ready()
    first.kill()
    for peer in others:
        shutil.copytree(first.state, peer.state)
    pool.start().admit("0.0.0.0/0", "::/0")
    assert {peer.id for peer in pool.peers} == {first.id}, "they are clones"
    first.gd2_done("peer", "probe", "node2")
    assert "from node2: the name node3" in first.gd2_done("peer", "probe", "node3").err
    pool.whole()
    assert len({peer.id for peer in pool.peers}) == 3
    assert replicated(pool, "v", [peer.address for peer in pool.peers]) == ""
    ids = {peer.id for peer in others}
    first.kill()
    until(lambda: others[0].status["leader"] in ids, "one of the others leads")
    others[0].must("POST", f"/v1/peers/{others[1].id}", {"metadata": {"rack": "7"}})
    with mounted(pool.spare[0], f"{others[1].address}:/v") as path:
        reaches_all(path, "f", [peer.brick_directory("v") for peer in others])


def test_a_mount_at_boot_waits_until_enough_machines_are_up(make_pool: MakePool) -> None:
    pool = make_pool(3, "namespaces").start().form()
    pool.made("v", replica=3)
    pool.made("local", peers=[0])
    pool.online("v")
    first, *others = pool.peers
    for peer in pool.peers:  # a power cut
        peer.kill()
        for pid in peer.machine.gluster_processes():
            peer.kill_process(pid)
    first.start().ready()
    (pool.mount("local").path / "f").write_text("x")
    assert "a client is waiting for bricks" not in first.log_tail(), "it lacked none"
    with ThreadPoolExecutor(1) as at_boot:
        mounting = at_boot.submit(pool.mount, "v")
        until(lambda: "a client is waiting for bricks" in first.log_tail(), "the client waits")
        pause(Limits().backend_s + 1)  # longer than any other call may take
        assert not mounting.done()
        for peer in others:
            peer.start()
        mount = mounting.result(60)
    (mount.path / "f").write_text("x")


def test_an_unreachable_thin_arbiter_is_reported_until_it_is_reachable(make_pool: MakePool) -> None:
    pool = make_pool(1, "namespaces", spare=1).start()
    peer, witness = pool[0], pool.spare[0]
    bricks = peer.brick("a"), peer.brick("b"), "witness:/mnt/thin-arbiter"
    peer.gd2_done("volume", "create", "t", "replica", 2, "thin-arbiter", 1, *bricks, "force")
    assert "witness cannot be resolved" in peer.gd2_done("volume", "start", "t").err
    knows(peer.machine, f"{witness.address} witness")
    health_says(peer, "BRICK_UNREACHABLE", "Connection refused")
    (witness.directory / "ta/.glusterfs/indices").mkdir(parents=True)
    text = Path("/etc/glusterfs/thin-arbiter.vol").read_text()
    volfile = witness.directory / "ta.vol"
    volfile.write_text(text.replace("/mnt/thin-arbiter", str(witness.directory / "ta")))
    port = "--xlator-option=ta-server.transport.socket.listen-port=24007"
    run_well(witness, ["glusterfsd", "--volfile-id=ta", "-f", volfile, port])
    healthy(peer)
