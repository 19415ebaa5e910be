"""Peers that are restored from a backup: the pool keeps one history, or reports that it has two."""

import signal

import pytest
from kit.backups import back_up, findings, option, power_off, restore, set_option
from kit.peer import Peer
from kit.pool import MakePool, Pool
from searches import long_only

from bench.rig.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.timeout(300)]

COMPACTS_OFTEN = (
    "import gd2raft.peers.pool_switch as r, functools; r.Settings = functools.partial("
    "r.Settings, compact_entries=4, keep_entries=1, learner_keep_entries=1)"
)


def agree(pool: Pool, **options: str) -> None:
    """Wait until all peers have the same state, in which volume v has these user options."""
    for peer in pool:
        until(
            lambda peer=peer: all(option(peer, "v", f"user.{k}") == v for k, v in options.items()),
            f"{peer} has {options}",
        )
    pool.whole()
    pool.settled()
    assert not [peer for peer in pool if "HISTORY_DIVERGED" in findings(peer)]


def diverged(*peers: Peer) -> None:
    def reports_itself(peer: Peer) -> bool:
        found = peer.get("/v1/health")["findings"]
        return any(
            (f["code"], f["about"]["peer-id"]) == ("HISTORY_DIVERGED", peer.id)
            and "gd2 cluster recover keep" in f["what"]
            for f in found
        )

    for peer in peers:
        until(lambda peer=peer: reports_itself(peer), f"{peer} has diverged")
        refused = peer.call("POST", "/v1/volumes/v/options", {"options": {"user.no": "1"}})
        assert (refused.status, refused.code) == (503, "diverged"), refused.message


def test_either_of_two_peers_catches_up_after_a_restore(make_pool: MakePool) -> None:
    pool = make_pool(2).start().form()
    voter, learner = pool.peers
    pool.made("v", replica=2)
    old = [back_up(peer) for peer in pool]
    pool.made("w", replica=2)
    set_option(voter, "v", "auth.allow", "10.0.0.5")

    restore(voter, old[0]).start().ready()
    until(lambda: "w" in voter.volumes(), "the voter has the newer volume")
    assert option(voter, "v", "auth.allow") == "10.0.0.5"
    pool.online("w")
    mount = pool.mount("w")
    (mount.path / "file").write_text("data")
    assert [(p.brick_directory("w") / "file").read_text() for p in pool] == ["data", "data"]
    mount.detach()
    set_option(voter, "v", "user.a", "1")
    agree(pool, a="1")

    restore(learner, old[1]).start().ready()
    agree(pool, a="1")

    # The restored voter runs alone and writes events before the learner returns.
    power_off(learner)
    restore(voter, old[0]).start().ready()
    until(lambda: "SINGLE_COPY" in findings(voter), "the voter leads alone")
    assert "w" not in voter.volumes()
    learner.start().ready()
    agree(pool, a="1")
    pool.online("w")

    # Both are restored, and the learner's backup is the newer one.
    newer = back_up(learner, "newer")
    set_option(voter, "v", "user.a", "2")
    power_off(voter, learner)
    restore(voter, old[0]), restore(learner, newer)
    pool.start()
    agree(pool, a="1")


@pytest.mark.parametrize("compacted", [False, pytest.param(True, marks=long_only)])
def test_a_restored_peer_that_took_changes_diverges_until_a_side_is_chosen(
    make_pool: MakePool, compacted: bool
) -> None:
    pool = make_pool(2)
    for peer in pool if compacted else ():
        peer.altered(COMPACTS_OFTEN, after_imports=True)
    voter, learner = pool.start().form().peers
    pool.made("v", replica=2)
    old = back_up(voter)

    def fork(value: str) -> None:
        set_option(voter, "v", "user.side", f"first-{value}")
        power_off(learner)
        restore(voter, old).start().ready()
        until(lambda: "SINGLE_COPY" in findings(voter), "the voter leads alone")
        set_option(voter, "v", "user.side", f"second-{value}")
        learner.start().ready()
        diverged(voter, learner)

    fork("1")
    assert any(learner.state.glob("raft/*/raft.snapshot")) == compacted
    assert set(findings(voter)) & {"NO_QUORUM", "PEER_OFFLINE"} == set()
    refused = voter.gluster("volume", "set", "v", "user.no", "1")
    assert refused.code != 0 and "gd2 cluster recover keep" in refused.err
    assert voter.gd2("cluster", "recover", "begin").code != 0
    mount = pool.mount("v")
    (mount.path / "file").write_text("I/O continues")
    mount.detach()

    # The voter remembers the divergence when it restarts alone.
    learner.kill(signal.SIGTERM)
    voter.restart().ready()
    diverged(voter)
    learner.start().ready()

    output = voter.gd2_done("cluster", "recover", "keep", learner.address).out
    assert "option user.side changes from second-1 to first-1" in output
    set_option(voter, "v", "user.after", "1")
    agree(pool, side="first-1", after="1")

    fork("2")
    output = voter.gd2_done("cluster", "recover", "keep", voter.address).out
    assert "option user.after changes from 1 to its default" in output
    set_option(learner, "v", "user.after", "2")
    agree(pool, side="second-2", after="2")
    assert "no peer has diverged" in voter.gd2("cluster", "recover", "keep", voter.address).err


@pytest.mark.parametrize("size", [3, pytest.param(5, marks=long_only)])
def test_a_restored_majority_takes_the_history_of_the_peer_that_kept_it(
    make_pool: MakePool, size: int
) -> None:
    pool = make_pool(size).start()
    first = pool[0]
    pool.made("v", peers=[0], started=False)
    alone = back_up(first, "alone")
    pool.form()
    pool.settled()
    voters = [peer for peer in pool if peer.id in first.status["voters"]]
    keeper, restored = voters[-1], [peer for peer in pool if peer is not voters[-1]]
    old = [back_up(peer) for peer in restored]
    set_option(keeper, "v", "user.a", "1")
    pool.settled()

    keeper.kill(signal.SIGTERM)
    power_off(*restored)
    for peer, backup in zip(restored, old, strict=True):
        restore(peer, backup).start()
    until(lambda: restored[0].status["leader"], "the restored peers elect a leader")
    keeper.start().ready()
    agree(pool, a="1")

    # This backup is older than the pool: it knows no other peer.
    restore(first, alone).start().ready()
    agree(pool, a="1")
    set_option(first, "v", "user.a", "2")
    agree(pool, a="2")


@long_only
def test_one_command_resolves_a_divergence_of_three_peers(make_pool: MakePool) -> None:
    pool = make_pool(3).start()
    first, second, third = pool.peers
    pool.form(2).made("v", replica=2, peers=[0, 1])
    sole_voter = back_up(first, "sole")
    first.gd2_done("peer", "probe", third.address)
    pool.whole()
    set_option(first, "v", "user.side", "real")
    pool.settled()

    power_off(second, third)
    restore(first, sole_voter).start().ready()
    until(lambda: first.status["leader"], "the restored peer leads alone")
    set_option(first, "v", "user.side", "restored")
    second.start(), third.start()
    diverged(first, second, third)
    assert (
        "from restored to real" in third.gd2_done("cluster", "recover", "keep", third.address).out
    )
    agree(pool, side="real")

    # This time two peers lose against one.
    old = [back_up(peer) for peer in (first, second)]
    set_option(first, "v", "user.side", "kept")
    pool.settled()
    third.kill(signal.SIGTERM)
    power_off(first, second)
    for peer, backup in zip((first, second), old, strict=True):
        restore(peer, backup).start()
    until(lambda: first.status["leader"], "the restored peers elect a leader")
    set_option(first, "v", "user.side", "lost")
    third.start()
    diverged(first, second, third)
    first.gd2_done("cluster", "recover", "keep", third.address)
    agree(pool, side="kept")
