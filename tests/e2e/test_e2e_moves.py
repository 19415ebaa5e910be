"""Peers with new addresses are found again, automatically or after a command.

A peer is identified by its UUID. The others find it without a restart, and its bricks and the
mounted clients keep running.
"""

import itertools
from collections.abc import Iterator
from pathlib import Path

import pytest
from kit.backups import copy_state
from kit.moves import known_at, move, other_address, place_of, settle_at
from kit.peer import Peer
from kit.pool import MakePool, Pool, open_pool
from kit.traffic import writing
from searches import LONG

from bench.rig.daemon import PEER_PORT
from bench.rig.rest import CLIENT_PORT
from bench.rig.waiting import pause, until

pytestmark = pytest.mark.real

KILLED_AFTER_S = (0.5, 1.0, 1.6) if LONG else (0.5, 1.0)
"""The kill hits while a moved peer starts, finds the pool, or is recorded."""
HOSTS = itertools.count(70)


@pytest.fixture(scope="module")
def shared_four(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Pool]:
    with open_pool(4, tmp_path_factory.mktemp("p")) as made:
        yield made.start().form()


@pytest.fixture
def four(shared_four: Pool) -> Iterator[Pool]:
    """Provide a shared pool of four. Peers stay where a test has moved them."""
    yield shared_four
    shared_four.restore()


@pytest.fixture
def three(pool: Pool) -> Iterator[Pool]:
    """Provide a shared pool of three. Peers stay where a test has moved them."""
    yield pool
    for mount in pool.mounts:
        mount.detach()
    pool.restore()


def unused_address(peer: Peer) -> str:
    """Return an address that no peer of a shared pool has had."""
    return other_address(peer, next(HOSTS))


def others(pool: Pool, peer: Peer) -> list[Peer]:
    return [p for p in pool.peers if p is not peer]


def follower(pool: Pool) -> Peer:
    """Return a voter that is neither the leader nor the first peer, which gets the requests."""
    leader = pool.leader()
    return next(p for p in reversed(pool.peers) if p is not leader)


def edit(by: Peer, peer: str, address: str, **more: object) -> tuple[int, str, str]:
    answer = by.call("POST", f"/v1/peers/{peer}", {"address": address, **more})
    return answer.status, answer.code, answer.message


def takes_changes(pool: Pool, volume: str = "v") -> None:
    """Check that a command that involves every brick succeeds."""
    pool.online(volume)
    pool[0].must(
        "POST", f"/v1/volumes/{volume}/options", {"options": {"performance.io-cache": "on"}}
    )
    pool.settled()


def test_a_voter_with_a_brick_moves_under_a_running_writer_and_nothing_fails(
    three: Pool,
) -> None:
    pool = three
    pool.made("v", replica=3)
    pool.online("v")
    mover = follower(pool)
    mount = pool.mount("v", peer=pool.peers.index(pool.leader()))
    old = mover.address
    with writing(mount.path, every_s=0.3) as writer:
        writer.more()
        move(mover, unused_address(mover))
        known_at(mover, pool.peers)
        writer.more()
        hosts = until(
            lambda: [h for h in brick_hosts(pool, "v") if h == mover.address],
            "volume info shows the new host",
        )
        assert len(hosts) == 1 and old not in brick_hosts(pool, "v")
        until(
            lambda: mover.address in client_hosts(mount.path),
            "the mounted client has received the new host",
        )
        assert old not in client_hosts(mount.path)
        writer.more()
    writer.check()
    until(
        lambda: writer.is_on(mover.brick_directory("v")),
        "what the moved brick missed is healed",
        120.0,
        every=0.5,
    )
    until(lambda: not_healed(pool, "v") == 0, "nothing is left to be healed", 120.0, every=1)
    takes_changes(pool)
    assert pool[0].gd2("volume", "heal", "v", "info").out.count(f"Brick {mover.address}:") == 1
    # Both the new and the old name refer to the moved brick.
    for name in (mover.address, old):
        refused = pool[0].gd2(
            "volume", "reset-brick", "v", f"{name}:{mover.brick_directory('v')}", "start"
        )
        assert refused.code == 0, refused.err
        pool[0].gd2_done(
            "volume", "reset-brick", "v", f"{name}:{mover.brick_directory('v')}", "commit", "force"
        )
        pool.online("v")


def brick_hosts(pool: Pool, volume: str) -> list[str]:
    return [b["info"]["host"] for b in pool.brick_status(volume)]


def client_hosts(mounted: Path) -> set[str]:
    """The machines of the graph that the client uses at the moment."""
    active = mounted / ".meta" / "graphs" / "active"
    found = set()
    for private in active.glob("*-client-*/private"):
        found |= {
            line.partition("=")[2].strip()
            for line in private.read_text().splitlines()
            if "remote_host" in line or "remote-host" in line
        }
    for options in active.glob("*-client-*/options/remote-host"):
        found.add(options.read_text().strip())
    return found


def not_healed(pool: Pool, volume: str) -> int:
    result = pool[0].gd2("volume", "heal", volume, "info", "summary")
    assert result.code == 0, result.err
    return sum(
        int(line.rpartition(":")[2])
        for line in result.out.splitlines()
        if line.startswith("Total Number of entries")
    )


def test_a_learner_moves_and_then_the_leader(four: Pool) -> None:
    pool = four
    voters = set(pool[0].status["voters"])
    (mover,) = (p for p in pool.peers if p.id not in voters)
    move(mover, unused_address(mover))
    known_at(mover, pool.peers)
    leader = pool.leader()
    move(leader, unused_address(leader))
    known_at(leader, pool.peers)
    pool.whole()
    pool.made("v", peers=[pool.peers.index(peer) for peer in (mover, leader)])
    takes_changes(pool)


def test_two_of_three_voters_move_at_once_and_are_found_without_a_quorum(
    three: Pool,
) -> None:
    pool = three
    for peer in pool.peers[1:]:
        peer.kill()
        settle_at(peer, unused_address(peer))
    for peer in pool.peers[1:]:
        peer.start()
    for peer in pool.peers[1:]:
        known_at(peer.ready(), pool.peers)
    pool.whole()
    pool.made("v")
    takes_changes(pool)


def test_two_peers_that_swapped_addresses_are_updated_in_one_step(
    four: Pool,
) -> None:
    pool = four
    one, two = others(pool, pool.leader())[:2]
    pool.made("v", peers=[pool.peers.index(one), pool.peers.index(two)])
    pool.online("v")
    for peer in (one, two):
        peer.kill()
    first, second = one.address, two.address
    settle_at(one, second)
    settle_at(two, first)
    one.start().ready()
    two.start().ready()
    for peer in (one, two):
        known_at(peer, pool.peers)
    takes_changes(pool)


def test_a_peer_at_another_peers_recorded_address_is_not_mistaken_for_it(
    make_pool: MakePool,
) -> None:
    # in a network, the dead machine would still answer for its address
    pool = make_pool(3, "loopback").start().form()
    mover = follower(pool)
    gone = next(p for p in pool.peers if p is not mover and p is not pool.leader())
    pool.made("v")
    pool.online("v")
    before = {p.id: place_of(p.id, pool.leader())[:3] for p in pool.peers}
    gone.kill()
    mover.kill()
    held, first = gone.address, mover.address
    settle_at(mover, held)
    mover.start().ready()
    until(
        lambda: f"address {held}" in mover.log_tail() and "belongs to peer" in mover.log_tail(),
        "the peer is refused",
        60.0,
    )
    assert all(place_of(peer_id, pool.leader())[:3] == at for peer_id, at in before.items())
    until(
        lambda: not bricks_below(mover),
        "it serves no brick where clients would take it for the other peer's",
    )
    move(mover, first)
    gone.start().ready()
    pool.whole()
    takes_changes(pool)


def bricks_below(peer: Peer) -> list[int]:
    """List the processes of the bricks in the peer's directory.

    Another peer's bricks may have the same address in their command line.
    """
    return [
        pid
        for pid in peer.brick_pids()
        if any(
            f"{peer.directory}/" in word for word in peer.machine.gluster_processes().get(pid, [])
        )
    ]


# addresses changed by a command


def test_an_address_is_changed_manually_only_if_the_peer_responds_there(pool: Pool) -> None:
    first, moved = pool[0], pool[2]
    before = place_of(moved.id, first)
    free = unused_address(moved)
    status, code, text = edit(first, moved.id, free)
    assert (status, code) == (500, "unreachable") and "force" in text and moved.id in text
    status, code, text = edit(first, moved.id, pool[1].address, force=True)
    assert (status, code) == (409, "wrong-peer") and pool[1].id in text
    for bad in ("no spaces here", "10.0.0.1:0", "a" * 300):
        assert edit(first, moved.id, bad)[:2] == (400, "bad-address")
    assert edit(first, "no-such-peer", free)[0] == 404
    assert place_of(moved.id, first) == before, "a refused change changed something"

    ran = first.gd2("peer", "edit", moved.address)
    assert ran.code == 2 and "no change was specified" in ran.err
    ran = first.gd2("peer", "edit", moved.address, "address", free)
    assert ran.code == 1 and "does not answer" in ran.err
    # where it is: nothing changes
    first.gd2_done("peer", "edit", moved.address, "--address", f"{moved.address}:{PEER_PORT}")
    assert place_of(moved.id, first) == before


def test_force_sets_the_future_address_of_a_peer_that_is_down(pool: Pool) -> None:
    mover = follower(pool)
    mover_id, old = mover.id, mover.address
    mover.kill()
    asked = others(pool, mover)[0]
    new = unused_address(mover)
    result = asked.gd2_done("peer", "edit", old, "address", new, "zone", "rack7", "force").out
    assert new in result and mover_id in result and "rack7" in result
    assert place_of(mover_id, asked)[:3] == (f"{new}:{PEER_PORT}", f"{new}:{CLIENT_PORT}", new)
    settle_at(mover, new)
    mover.start().ready()
    known_at(mover, pool.peers)
    pool.whole()


def test_a_copied_state_directory_at_another_address_does_not_replace_the_peer(
    make_pool: MakePool,
) -> None:
    pool = make_pool(3, spare=1)
    copy = Peer(pool.spare[0])
    copy.altered(
        "import gd2raft.peers.history.duplicate_identity as d; d.PATIENCE_S = 5.0",
        after_imports=True,
    )
    pool.start().form()
    original = follower(pool)
    pool.made("v", peers=[pool.peers.index(original)])
    pool.online("v")
    place = place_of(original.id, pool[0])
    bricks = original.brick_pids()
    copy_state(original, copy.state)
    pool.peers.append(copy)
    try:
        copy.start()
        assert edit(pool[0], original.id, copy.address)[1] in ("runs-twice", "unreachable")
        assert copy.ended(90.0) != 0
        assert "must not run twice" in copy.log_tail()
        assert copy.brick_pids() | original.brick_pids() == bricks, (
            "a second process uses the directory of a brick"
        )
    finally:
        copy.kill()
        pool.peers.remove(copy)
    assert original.alive and place_of(original.id, pool[0]) == place
    pool.whole()


def test_a_move_interrupted_by_kill_9_is_atomic_and_ends_at_the_new_address(
    three: Pool,
) -> None:
    pool = three
    pool.made("v")
    pool.online("v")
    move_with_kills(pool, killed="who moves")
    move_with_kills(pool, killed="who leads")


def move_with_kills(pool: Pool, killed: str) -> None:
    mover, leader = follower(pool), pool.leader()
    mover_id, old, new = mover.id, mover.address, unused_address(mover)
    mover.kill()
    settle_at(mover, new)
    for moment_s in KILLED_AFTER_S:
        mover.start()
        victim = mover if killed == "who moves" else leader
        pause(moment_s)
        victim.kill()
        watcher = next(p for p in pool.peers if p.alive and p is not mover)
        assert place_of(mover_id, watcher)[2] in (old, new)
        if victim is leader:
            victim.start().ready()
            mover.kill()
    mover.start().ready()
    known_at(mover, pool.peers)
    takes_changes(pool)


def test_a_machine_that_gets_another_address_under_a_running_daemon_keeps_its_bricks(
    make_pool: MakePool,
) -> None:
    """A daemon that listens on every address notices the change. Its bricks keep running."""
    pool = make_pool(3, "namespaces")
    for peer in pool.peers:
        peer.configure(peeraddress=f":{PEER_PORT}", clientaddress=f":{CLIENT_PORT}")
    pool.start().form()
    # (42 s is the time that writes would wait)
    pool.made("v", replica=3, options={"network.ping-timeout": "4"})
    pids = sorted(pool.online("v").values())
    mover = follower(pool)
    mount = pool.mount("v", peer=pool.peers.index(pool.leader()))
    new = unused_address(mover)
    with writing(mount.path, every_s=0.3) as writer:
        writer.more()
        mover.machine.move_to(new)
        mover.address = new
        known_at(mover, pool.peers)
        until(
            lambda: new in client_hosts(mount.path), "the mounted client has received the new host"
        )
        writer.more()
    assert sorted(pool.online("v").values()) == pids, "a brick was restarted"
    takes_changes(pool)
