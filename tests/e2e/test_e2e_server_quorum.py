"""Server quorum stops only the bricks of volumes that enable it, and not on a leader change."""

import os
import signal
import time

import pytest
from kit.disks import shell
from kit.network import firewall, health_says
from kit.peer import Peer
from kit.pool import MakePool, Pool

from bench.rig.waiting import pause, until
from gd2raft.core.pool.server_quorum import GRACE_S
from gd2raft.rpc.limits import RpcLimits

pytestmark = [pytest.mark.real, pytest.mark.timeout(300)]

TYPE, RATIO = "cluster.server-quorum-type", "cluster.server-quorum-ratio"
LOST_S = 60.0
"""The grace period, on a slow machine."""


def serving(peer: Peer) -> dict[str, int]:
    """Return the pids of the bricks on the peer's machine, by the name of their directory."""
    found = {}
    for pid, argv in peer.machine.gluster_processes().items():
        if os.path.basename(argv[0]) == "glusterfsd" and "--brick-name" in argv:
            found[os.path.basename(argv[argv.index("--brick-name") + 1])] = pid
    return found


SHORT_S = 3.0


@pytest.fixture
def grace_s() -> float:
    """Shorten the grace period, because most tests do not wait for the default."""
    return SHORT_S


@pytest.fixture
def pool(make_pool: MakePool, grace_s: float) -> Pool:
    """`asks` wants server quorum, `other` does not; both have a brick on each of three peers."""
    pool = make_pool(3)
    for peer in pool.peers if grace_s != GRACE_S else []:
        peer.altered(
            f"from gd2raft.core.pool import server_quorum; server_quorum.GRACE_S = {grace_s}",
            after_imports=True,
        )
    pool.start().form()
    pool.made("asks", options={TYPE: "server"})
    pool.made("other")
    return pool


@pytest.mark.parametrize("grace_s", [GRACE_S])
def test_without_a_majority_only_bricks_with_server_quorum_stop_and_they_return_with_it(
    pool: Pool,
) -> None:
    alone = pool.leader()
    lost = [p for p in pool.peers if p is not alone]
    before = serving(alone)
    mount = pool.mount("other", pool.peers.index(alone))
    killed_at = time.monotonic()
    for peer in lost:
        peer.kill()
    until(
        lambda: "asks" not in serving(alone),
        "the brick with server quorum has stopped",
        LOST_S,
        every=0.5,
    )
    assert time.monotonic() - killed_at > GRACE_S, "it was stopped within the grace"
    assert serving(alone) == {"other": before["other"]}
    health_says(alone, "SERVER_QUORUM_LOST", "1 of 3 peers", "bricks of asks")
    (mount.path / "file").write_text("I/O continues")
    assert all("asks" in serving(peer) for peer in lost), "without a daemon nobody stops a brick"
    for peer in lost:
        peer.start()
    until(lambda: "asks" in serving(alone), "the brick is back")
    pool.online("asks", pool.peers.index(alone))
    assert serving(alone)["other"] == before["other"]


def test_bricks_with_server_quorum_survive_losing_the_leader_but_not_the_majority(
    pool: Pool,
) -> None:
    """The parts share one pool."""
    a_new_leader_stops_nothing(pool)
    a_daemon_that_is_started_alone_starts_no_brick_that_asks_and_stops_those_that_run(pool)


def a_new_leader_stops_nothing(pool: Pool) -> None:
    leader = pool.leader()
    others = [p for p in pool.peers if p is not leader]
    before = {p: serving(p) for p in others}
    former = leader.id
    leader.kill()
    until(
        lambda: all(p.status["quorum"] and p.status["leader"] not in ("", former) for p in others),
        "another peer leads",
    )
    pause(SHORT_S + 8.0)  # longer than leases and grace together
    assert {p: serving(p) for p in others} == before
    assert "standing='lost'" not in "".join(p.log_tail() for p in others)


def a_daemon_that_is_started_alone_starts_no_brick_that_asks_and_stops_those_that_run(
    pool: Pool,
) -> None:
    alone = pool[2]
    for peer in pool.peers:
        peer.kill()
    running = serving(alone)
    alone.kill_process(running["asks"])
    alone.start().ready()
    until(lambda: "standing='unknown'" in alone.log_tail(), "the peer sees that it is alone")
    pause(SHORT_S / 2)
    assert serving(alone) == {"other": running["other"]}, "what was down was started without quorum"
    alone.kill()
    other = serving(pool[1])["other"]
    assert "asks" in serving(pool[1])
    pool[1].start().ready()
    until(
        lambda: serving(pool[1]) == {"other": other},
        "the brick with server quorum has stopped",
        LOST_S,
    )
    pool[0].start()
    alone.start()
    pool.online("asks")
    assert serving(alone)["other"] == running["other"]


def test_commands_are_refused_below_the_ratio_except_those_that_restore_service(pool: Pool) -> None:
    gone = next(p for p in pool.peers if p is not pool.leader())
    left = [p for p in pool.peers if p is not gone]
    left[0].gd2_done("volume", "set", "all", RATIO, "80%")
    gone.kill()
    until(
        lambda: left[0].gd2("volume", "set", "asks", "performance.io-cache", "on").code != 0,
        "the dead peer is seen as offline",
        every=0.5,
    )
    for words in (
        ("stop", "asks"),
        ("start", "asks", "force"),
        ("set", "asks", "performance.io-cache", "on"),
        ("profile", "asks", "start"),
    ):
        ran = left[0].gd2("volume", *words)
        assert ran.code == 6, ran
        assert (
            "quorum not met" in ran.err
            and "2 of 3 peers are online, volume asks needs 3" in ran.err
        )
    left[0].gd2_done("volume", "set", "other", "performance.io-cache", "on")
    until(
        lambda: all("asks" not in serving(p) for p in left),
        "the bricks have stopped on both",
        LOST_S,
    )
    left[0].gd2_done("volume", "set", "asks", TYPE, "none")
    until(lambda: all("asks" in serving(p) for p in left), "the bricks are back")


def test_three_of_five_servers_are_a_quorum_without_a_leader_and_after_a_reboot(
    make_pool: MakePool,
) -> None:
    pool = make_pool(5)
    for peer in pool.peers:
        peer.altered(
            f"from gd2raft.core.pool import server_quorum; server_quorum.GRACE_S = {SHORT_S}",
            after_imports=True,
        )
    pool.start().form()
    voters = [p for p in pool.peers if p.id in pool[0].status["voters"]]
    gone = voters[:2]
    left = [p for p in pool.peers if p not in gone]
    places = [pool.peers.index(p) for p in left]
    pool.made("asks", peers=places, replica=3, options={TYPE: "server"})
    pool.settled()
    mount = pool.mount("asks", places[0])
    before = [serving(p) for p in left]

    for peer in gone:
        peer.kill()
    until(lambda: not any(p.status["quorum"] for p in left), "the voters have no quorum")
    pause(2 * SHORT_S)
    assert [serving(p) for p in left] == before
    (mount.path / "file").write_text("written without a leader")

    mount.detach()
    for peer in left:
        peer.kill(signal.SIGTERM)
        peer.kill_process(serving(peer)["asks"])
    for peer in left[:2]:
        peer.start().ready()
    for peer in left[:2]:
        health_says(peer, "SERVER_QUORUM_LOST", "2 of 5 peers")
        assert serving(peer) == {}
    left[2].start()
    until(lambda: all("asks" in serving(p) for p in left), "all three bricks have started")
    again = pool.mount("asks", places[0])
    assert (again.path / "file").read_text() == "written without a leader"
    (again.path / "other").write_text("written after the reboot")


def test_a_stalled_daemon_counts_until_its_machine_is_cut_off(make_pool: MakePool) -> None:
    pool = make_pool(3, "namespaces")
    first, stalled, ended = pool.peers
    first.altered(
        f"from gd2raft.core.pool import server_quorum; server_quorum.GRACE_S = {SHORT_S}",
        after_imports=True,
    )
    pool.start().form().made("asks", options={TYPE: "server"})
    pool.online("asks")
    mount, before = pool.mount("asks", 0), serving(first)
    until(lambda: probed_connections(first) == 2, "the peer holds a connection to both others")

    os.kill(stalled.pid, signal.SIGSTOP)
    try:
        ended.kill()
        ended.kill_process(serving(ended)["asks"])
        pause(RpcLimits().dead_after_s + 2 * SHORT_S)  # Every other connection has been closed.
        (mount.path / "file").write_text("written during the stall")
        assert serving(first) == before
        stalled.machine.unplug()
        until(lambda: not serving(first), "the brick has stopped", LOST_S)
        stalled.machine.plug()
    finally:
        os.kill(stalled.pid, signal.SIGCONT)
    until(lambda: "asks" in serving(first), "the brick is back")


def probed_connections(peer: Peer) -> int:
    listing = shell(peer, "ss -Hnto state established dport = :24008")
    return listing.count("timer:(keepalive")


def test_a_cut_off_brick_stops_before_its_clients_give_up_whatever_the_multiplier(
    make_pool: MakePool,
) -> None:
    pool = make_pool(3, "namespaces")
    for peer in pool.peers:
        peer.configure(timeoutmultiplier=20)
    pool.start().form().made("asks", peers=[0, 1], replica=2, options={TYPE: "server"})
    pool.online("asks")
    mount, before = pool.mount("asks", 1), [serving(peer) for peer in pool.peers]

    for peer in pool.peers:
        peer.machine.unplug()
    pause(20)  # glusterd keeps its bricks through such a break.
    for peer in pool.peers:
        peer.machine.plug()
    (mount.path / "file").write_text("both")
    pause(8)
    assert [serving(peer) for peer in pool.peers] == before

    pool[1].machine.unplug()
    with pytest.raises(OSError, match="not connected"):
        (mount.path / "alone").mkdir()
    assert [serving(peer) for peer in pool.peers] == [before[0], {}, {}]
    pool[1].machine.plug()


def test_a_server_that_receives_but_cannot_send_stops_its_brick_before_a_mount_writes_alone(
    make_pool: MakePool,
) -> None:
    pool = make_pool(3, "namespaces")
    pool.start().form().made("asks", peers=[0, 1], replica=2, options={TYPE: "server"})
    pool.online("asks")
    kept, mute, tie_breaker = pool.peers
    mount = pool.mount("asks", 1)
    before = serving(kept)
    until(lambda: probed_connections(mute) == 2, "the peer holds a connection to both others")

    rule = f"ip saddr {mute.machine.address} drop"
    with firewall(kept.machine, rule), firewall(tie_breaker.machine, rule):
        with pytest.raises(OSError, match="not connected"):
            (mount.path / "alone").mkdir()
        assert serving(mute) == {}
        assert serving(kept) == before
    until(lambda: "asks" in serving(mute), "the brick is back", LOST_S)
