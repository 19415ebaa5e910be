"""The last survivor of a small pool regains control, and the other peers return later."""

import signal
import time

import pytest
from kit.backups import findings, option, power_off, set_option
from kit.peer import Peer
from kit.pool import MakePool
from kit.recovery import done, recover
from searches import long_only

from bench.rig.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.timeout(300)]


def gluster(peer: Peer, *words: str) -> None:
    ran = peer.gluster(*words)
    assert ran.code == 0, f"{words}: {ran.err or ran.out}"


def begin(peer: Peer) -> dict[str, object]:
    found: dict[str, object] = peer.gd2_done("--json", "cluster", "recover", "begin").json
    return found


def cannot_mount(peer: Peer, volume: str) -> bool:
    target = peer.directory / f"refused-{time.monotonic_ns()}"
    target.mkdir()
    options = [f"--log-file={target}.log", "--volfile-max-fetch-attempts=1"]
    words = ["glusterfs", *options, f"--volfile-server={peer.address}", f"--volfile-id=/{volume}"]
    peer.machine.run([*words, str(target)])
    try:
        return peer.machine.seen(target).stat().st_ino != 1
    except OSError:
        return True
    finally:
        peer.machine.run(["umount", "-l", str(target)])


def test_two_peers_both_store_a_change_before_it_is_acknowledged(make_pool: MakePool) -> None:
    pool = make_pool(2).start().form()
    voter, learner = pool.peers
    pool.made("v", peers=[0], started=False)  # No step of a command runs on the learner.
    assert "needs no recovery" in learner.gd2("cluster", "recover", "begin").err

    set_option(voter, "v", "user.a", "1")
    power_off(learner, voter)
    assert option(learner.start().ready(), "v", "user.a") == "1"
    voter.start().ready()
    pool.whole()

    # A learner that hangs delays the answer until it counts as offline.
    assert learner.process is not None
    learner.process.send_signal(signal.SIGSTOP)
    set_option(voter, "v", "user.a", "2")
    assert [peer["online"] for peer in voter.peers()].count(True) == 1
    assert "is offline" in findings(voter)["SINGLE_COPY"]["what"]
    learner.process.send_signal(signal.SIGCONT)
    until(lambda: option(learner, "v", "user.a") == "2", "the learner catches up")
    until(lambda: "SINGLE_COPY" not in findings(voter), "both have every change again")

    # A learner that was paused cannot know whether the voter ran in the meantime.
    def may_be_missing() -> object:
        return learner.gd2_done("--json", "cluster", "recover", "show").json[
            "changes-may-be-missing"
        ]

    voter.kill(signal.SIGTERM)
    assert may_be_missing() is False
    learner.process.send_signal(signal.SIGSTOP)
    set_option(voter.start().ready(), "v", "user.e", "5")
    voter.kill(signal.SIGTERM)
    learner.process.send_signal(signal.SIGCONT)
    assert may_be_missing() is True
    voter.start().ready()
    until(lambda: option(learner, "v", "user.e") == "5", "the learner catches up again")
    pool.whole()

    # The voter is the survivor.
    learner.kill()
    assert begin(voter)["needed"] is False
    set_option(voter, "v", "user.a", "3")

    # The learner is the survivor, and has missed a change. Nothing is lost if it makes none itself.
    voter.kill()
    assert begin(learner.start().ready())["changes-may-be-missing"] is True
    voter.start().ready()
    until(lambda: option(learner, "v", "user.a") == "3", "the longer history wins")
    pool.whole()


@pytest.mark.parametrize("online", [True, pytest.param(False, marks=long_only)])
def test_the_learner_of_two_takes_over_and_the_detached_voter_stops_serving(
    make_pool: MakePool, online: bool
) -> None:
    pool = make_pool(2).start().form()
    lost, survivor = pool.peers
    pool.made("v", replica=2)
    pool.online("v")
    mount = pool.mount("v", 1)
    (mount.path / "file").write_text("before")
    daemon = survivor.pid

    power_off(lost)
    if online:
        assert begin(survivor)["changes-may-be-missing"] is False
        assert survivor.pid == daemon
    else:
        survivor.kill(signal.SIGTERM)
        done(recover(survivor, "begin"))
        survivor.start().ready()
    gluster(survivor, "volume", "set", "v", "network.ping-timeout", "5")
    gluster(survivor, "volume", "start", "v", "force")
    gluster(survivor, "volume", "remove-brick", "v", "replica", "1", lost.brick("v"), "force")
    gluster(survivor, "peer", "detach", lost.address, "force")
    mount.detach()
    power_off(survivor)
    survivor.start().ready()
    pool.online("v", by=1)
    (pool.mount("v", 1).path / "file").write_text("after")

    lost.start().ready()
    until(lambda: "PEER_DETACHED" in findings(lost), "the old voter knows that it was detached")
    until(lambda: not lost.brick_pids(), "it runs no brick")
    assert lost.volumes() == {} and cannot_mount(lost, "v")
    assert (lost.brick_directory("v") / "file").read_text() == "before"
    gluster(survivor, "peer", "probe", lost.address)
    pool.whole()
    assert "PEER_DETACHED" not in findings(lost)


@pytest.mark.parametrize("online", [True, pytest.param(False, marks=long_only)])
def test_a_returning_peer_with_changes_of_its_own_stops_serving_until_a_side_is_chosen(
    make_pool: MakePool, online: bool
) -> None:
    pool = make_pool(2).start().form()
    lost, survivor = pool.peers
    pool.made("v", replica=2)
    survivor.kill(signal.SIGTERM)
    set_option(lost, "v", "user.side", "lost")
    lost.kill()
    if not online:
        done(recover(survivor, "begin"))
    survivor.start().ready()
    if online:
        # With the daemon's configuration file, the command finds the running daemon too.
        assert "may be missing" in done(recover(survivor, "begin")).out
    set_option(survivor, "v", "user.side", "survivor")

    lost.start().ready()
    until(lambda: "HISTORY_DIVERGED" in findings(lost), "the old voter reports the divergence")
    until(lambda: not lost.brick_pids(), "it has stopped its brick")
    assert cannot_mount(lost, "v")
    assert survivor.brick_pids()

    lost.gd2_done("cluster", "recover", "keep", survivor.address)
    pool.whole()
    pool.online("v")
    assert option(lost, "v", "user.side") == "survivor"


def test_the_last_of_three_reads_its_copy_after_a_power_cut_and_the_others_rejoin(
    make_pool: MakePool,
) -> None:
    pool = make_pool(3).start().form()
    survivor = pool[1]
    pool.made("v", replica=2, arbiter=1)
    pool.online("v")
    mount = pool.mount("v", 1)
    (mount.path / "file").write_text("precious")
    mount.detach()
    pool.settled()
    power_off(*pool.peers)

    found = begin(survivor.start().ready())
    assert found["changes-may-be-missing"] is True and len(found["unreachable"]) == 2
    gluster(survivor, "volume", "set", "v", "cluster.quorum-type", "none")
    assert (pool.mount("v", 1).path / "file").read_text() == "precious"

    # They return together, as a majority of the old voters.
    for peer in (pool[0], pool[2]):
        peer.start()
    pool.whole()
    pool.settled()
    pool.online("v")
    assert [option(peer, "v", "cluster.quorum-type") for peer in pool] == ["none"] * 3


@long_only
def test_with_a_tie_breaker_either_server_can_fail(make_pool: MakePool) -> None:
    pool = make_pool(3).start().form(2)
    first, second, third = pool.peers
    pool.made("v", peers=[0, 1], replica=2)
    first.gd2_done("peer", "probe", third.address)
    pool.whole()
    arbiter = ("replica", 3, "arbiter", 1, third.brick("v"), "force")
    first.gd2_done("volume", "add-brick", "v", *arbiter)
    power_off(first)
    until(lambda: pool.leader() is not first, "another peer leads")
    set_option(second, "v", "user.a", "1")
    (pool.mount("v", 1).path / "file").write_text("written")


@long_only
@pytest.mark.parametrize("together", [True, False])
def test_both_detached_voters_of_three_stop_serving(make_pool: MakePool, together: bool) -> None:
    pool = make_pool(3).start().form()
    *lost, survivor = pool.peers
    pool.made("v", replica=3)
    pool.settled()
    power_off(*lost)
    begin(survivor)
    bricks = [peer.brick("v") for peer in lost]
    gluster(survivor, "volume", "remove-brick", "v", "replica", "1", *bricks, "force")
    for peer in lost:
        gluster(survivor, "peer", "detach", peer.address, "force")
    survivor.kill()
    if together:
        for peer in lost:
            peer.start()
        until(lambda: lost[0].status["leader"], "they lead the old pool")
    survivor.start().ready()
    for peer in lost:
        peer.ready() if together else peer.start().ready()
        until(lambda peer=peer: "PEER_DETACHED" in findings(peer), f"{peer} reports its detach")
        until(lambda peer=peer: not peer.brick_pids(), f"{peer} runs no brick")
    set_option(survivor, "v", "user.a", "1")


@long_only
def test_two_learners_of_five_continue_and_the_voters_return_one_by_one(
    make_pool: MakePool,
) -> None:
    pool = make_pool(5).start().form()
    voters = [peer for peer in pool if peer.id in pool[0].status["voters"]]
    behind, ahead = (peer for peer in pool if peer not in voters)
    pool.made("v", peers=[pool.peers.index(ahead)], started=False)
    behind.kill(signal.SIGTERM)
    set_option(ahead, "v", "user.a", "1")
    power_off(*voters)
    refused = behind.start().ready().gd2("cluster", "recover", "begin")
    # The peer that was behind may have caught up from the other one already.
    assert refused.code == 0 or "has a newer log" in refused.err
    if refused.code:
        begin(ahead)
    until(lambda: behind.status["leader"] and ahead.status["leader"], "both have a leader")
    set_option(behind, "v", "user.b", "1")
    for peer in voters:
        peer.start().ready()
        until(lambda peer=peer: option(peer, "v", "user.b") == "1", f"{peer} has rejoined")
    pool.whole()
    assert pool.settled()["v"]["options"]["user.a"] == "1"


@long_only
def test_a_learner_that_is_cut_off_does_not_claim_to_have_every_change(make_pool: MakePool) -> None:
    pool = make_pool(2, "namespaces").start().form()
    voter, learner = pool.peers
    pool.made("v", peers=[0], started=False)
    voter.machine.unplug()
    set_option(voter, "v", "user.a", "1")
    found = begin(learner)
    assert found["changes-may-be-missing"] is True and "kept running" in str(found["explanation"])
    voter.machine.plug()
    until(lambda: option(learner, "v", "user.a") == "1", "the side with the change wins")
    pool.whole()
