"""A lost or new address renames no brick, and separates no daemons.

The machines have host names, and the daemons listen on all addresses, as they do by default.
"""

import signal

import pytest
from kit.machine import run_well
from kit.moves import other_address
from kit.network import (
    brick,
    defaults,
    firewall,
    health_says,
    healthy,
    ip,
    knows,
    mounted,
    probe,
    replicated,
)
from kit.peer import Peer
from kit.pool import MakePool, Pool
from searches import LONG

from bench.rig.daemon import PEER_PORT
from bench.rig.machine_kinds import Namespaced
from bench.rig.waiting import pause, until

pytestmark = [pytest.mark.real, pytest.mark.timeout(300)]

LOOKS_OFTEN = (
    "from gd2raft.peers import address_change, names; "
    "address_change.LOOK_EVERY_S = names.LOOK_EVERY_S = 0.5"
)


def named_pool(make_pool: MakePool, size: int, spare: int = 0) -> Pool:
    pool = defaults(make_pool(size, "namespaces", spare=spare))
    for peer in pool.peers:
        peer.altered(LOOKS_OFTEN, after_imports=True)
    return pool


def hosts(peer: Peer, volume: str) -> list[str]:
    (found,) = (each for each in peer.volumes().values() if each["name"] == volume)
    return [b["host"] for subvol in found["subvols"] for b in subvol["bricks"]]


def record(asked: Peer, peer_id: str) -> dict:
    return next(each for each in asked.peers() if each["id"] == peer_id)


def test_a_storage_address_that_is_gone_for_a_while_renames_no_brick(make_pool: MakePool) -> None:
    """The second peer loses it. In a long run, so do the first and one that was probed by address."""
    pool = named_pool(make_pool, 3, spare=1)
    first, client = pool[0], pool.spare[0]
    storage = [f"10.8.0.{number}" for number in (1, 2, 3, 4)]
    machines = [*(peer.machine for peer in pool.peers), client]
    for machine, address in zip(machines, storage, strict=True):
        assert isinstance(machine, Namespaced)
        machine.add_interface()
        ip(machine, f"address add {address}/24 dev eth1", "link set eth1 up")
        knows(machine, *(f"{storage[n]} server{n + 1}" for n in range(3)))
        for number, peer in enumerate(pool.peers):  # The office network leads there too.
            if peer.machine is not machine and machine is not client:
                ip(machine, f"route add 10.8.0.0/16 via {peer.address} metric {number + 1}")
    for number, peer in enumerate(pool.peers, 1):
        run_well(peer.machine, ["hostname", f"server{number}"])
        run_well(peer.machine, ["sh", "-c", "echo 1 > /proc/sys/net/ipv4/ip_forward"])
    pool.start().admit(storage[3], client.address)
    probe(first, "server2")
    probe(first, storage[2])
    pool.whole()
    pool.admit(storage[3])
    names = ["server1", "server2", storage[2]]
    bricks = [brick(peer, host, "v") for peer, host in zip(pool.peers, names, strict=True)]
    bricks.append(brick(pool[1], storage[1], "by-address"))
    names.append(storage[1])
    first.gd2_done("volume", "create", "v", *bricks, "force")
    first.gd2_done("volume", "start", "v")
    with mounted(client, "server1:/v") as path:
        for number in range(30):
            (path / f"f{number}").write_text(str(number))

    for number in (0, 1, 2) if LONG else (1,):
        loser, address = pool[number], storage[number]
        witness = pool[1] if loser is first else first
        ip(loser.machine, f"address del {address}/24 dev eth1")
        health_says(witness, "PEER_UNREACHABLE", f"the daemons use {loser.address}:{PEER_PORT}")
        pause(1.5)  # The peer looks at its address three more times.
        assert hosts(witness, "v") == names
        ip(loser.machine, f"address add {address}/24 dev eth1")
        pool.whole()

    healthy(first)
    assert all(hosts(peer, "v") == names for peer in pool.peers)
    with mounted(client, "server1:/v") as path:
        assert sorted(int(file.read_text()) for file in path.glob("f*")) == list(range(30))


@pytest.mark.long
def test_bricks_that_followed_a_floating_address_return_when_it_leaves(make_pool: MakePool) -> None:
    pool = named_pool(make_pool, 3).start().form()
    first, third = pool[0], pool[2]
    pool.made("v")
    mount = pool.mount("v")
    for number in range(30):
        (mount.path / f"f{number}").write_text(str(number))
    mount.detach()
    own, floating = third.address, other_address(third, 200)

    def is_named(host: str) -> bool:
        return hosts(first, "v")[2] == host

    third.machine.move_to(floating)
    until(lambda: is_named(floating), "the brick follows")
    ip(third.machine, f"address add {own}/32 dev eth0")
    pause(5)  # The machine has both addresses for long enough that the pool records them.
    third.machine.move_to(own)
    ip(first.machine, f"address add {floating}/32 dev lo")
    until(lambda: is_named(own), "the brick returns")

    path = pool.mount("v").path
    assert sorted(int(file.read_text()) for file in path.glob("f*")) == list(range(30))


def boots_at(peer: Peer, number: int, pool: Pool, *, is_in_dns: bool = True) -> None:
    peer.kill()
    peer.address = other_address(peer, number)
    peer.machine.move_to(peer.address)
    for each in pool.peers if is_in_dns else ():
        knows(each.machine, *(f"{p.address} peer{n}" for n, p in enumerate(pool.peers, 1)))
    peer.start().ready()


def test_two_servers_find_each_other_when_the_first_one_gets_a_new_address(
    make_pool: MakePool,
) -> None:
    pool = named_pool(make_pool, 2).start()
    first, second = pool.peers
    first_id = first.id
    probe(first, "peer2")
    replicated(pool, "v", ("peer1", "peer2"))

    def takes_changes(value: int) -> None:
        pool.whole()
        until(lambda: second.status["quorum"], "the learner has a quorum")
        second.gd2_done("volume", "set", "v", "user.round", value)
        assert hosts(second, "v") == ["peer1", "peer2"]

    def is_recorded(asked: Peer) -> bool:
        return f"{first.address}:{PEER_PORT}" in record(asked, first_id)["peer-addresses"]

    old = first.address
    boots_at(first, 71, pool)
    until(lambda: is_recorded(second), "the pool has the new address")
    takes_changes(1)
    assert second.call("GET", f"/v1/peers/{old}").status == 404, "another machine may get it"
    healthy(second)

    # The learner is off during the next move, and DNS lags behind.
    second.kill()
    boots_at(first, 72, pool, is_in_dns=False)
    until(lambda: is_recorded(first), "the leader records its own move")
    second.start().ready()
    until(lambda: is_recorded(second), "the learner has found the voter")
    takes_changes(2)


def test_a_learner_starts_its_bricks_alone_and_knows_that_the_voters_run_behind_a_firewall(
    make_pool: MakePool,
) -> None:
    """The parts share one pool."""
    pool = make_pool(4, "namespaces").start().form()
    voters = [peer for peer in pool.peers if peer.id in pool[0].status["voters"]]
    (learner,) = (peer for peer in pool.peers if peer not in voters)
    the_bricks_start_without_a_majority_of_voters(pool, learner, voters[0])
    a_firewalled_learner_advises_no_recovery(learner, voters)


def the_bricks_start_without_a_majority_of_voters(pool: Pool, learner: Peer, voter: Peer) -> None:
    voter.gd2_done("volume", "set", "all", "cluster.server-quorum-ratio", "50%")
    owners = [pool.peers.index(learner), pool.peers.index(voter)]
    pool.made("v", peers=owners, replica=2, options={"cluster.server-quorum-type": "server"})
    for peer in (learner, *pool.peers):
        peer.kill()
    for peer in (learner, voter):
        for pid in peer.brick_pids():
            peer.kill_process(pid, signal.SIGKILL)
    assert "v" in learner.start().ready().volumes(), "nobody else could have told it"
    voter.start().ready()
    until(lambda: learner.brick_pids() and voter.brick_pids(), "both bricks run")
    pool.restore()


def a_firewalled_learner_advises_no_recovery(learner: Peer, voters: list[Peer]) -> None:
    rule = f"ip saddr {learner.address} tcp dport {{ 24007, 24008 }} reject with tcp reset"
    one, two, three = (firewall(voter.machine, rule) for voter in voters)
    with one, two, three:
        until(lambda: not learner.status["quorum"], "the learner is cut off")
        health_says(learner, "PEER_UNREACHABLE", "a connection in the other direction")
        assert "recover begin" not in str(learner.get("/v1/health"))
        shown = learner.gd2_done("cluster", "recover", "show").out
        assert "not advised" in shown and "Offline:   none" in shown, shown
