"""Simulations of whole pools with a fixed set of seeds.

`python -m bench.simulation.store.sim SEED PEERS` replays one with a trace.
"""

import os
from collections import Counter

import pytest
from searches import LONG, long_only

from bench.simulation.store import planted, sim, simrestores, simtransactions
from gd2raft.peers.history.continuity import Continuity
from gd2raft.peers.history.second_copy import SecondCopy
from gd2raft.store.raft import history, timelines
from gd2raft.store.raft.mirror import Mirror
from gd2raft.store.raft.raft_core import RaftCore
from gd2raft.transaction.leader import LeaderEngine
from tests.store.found_bugs import FOUND

REPLAYED_S = 12.0 if LONG else 4.0


@pytest.mark.parametrize("seed", range(72 if LONG else 6))
def test_three_simulated_peers_keep_all_invariants_under_faults(seed: int) -> None:
    sim.run(seed)


@pytest.mark.parametrize("seed", range(10_000, 10_048) if LONG else [10_002])
def test_five_simulated_peers_keep_all_invariants_under_faults(seed: int) -> None:
    sim.run(seed, peers=5)


@pytest.mark.parametrize("seed", range(40 if LONG else 2))
def test_peers_with_different_timeout_multipliers_keep_all_invariants(seed: int) -> None:
    pool = sim.Sim(seed)
    pool.multipliers = dict(zip("abc", [(1, 3, 10), (20, 1, 1)][seed % 2], strict=True))
    sim.live(pool)
    assert pool.committed


@pytest.mark.parametrize("peers", [2, 3, 5])
def test_restored_and_recovered_peers_end_with_one_history(peers: int) -> None:
    seen: Counter[str] = Counter()
    for seed in range(40 if LONG else 5):
        seen += simrestores.run(seed, peers=peers).seen
    assert seen["restore"] and seen["adopt"] + seen["choice"], seen
    assert bool(seen["mirrored"]) == bool(seen["claim"]) == (peers == 2)


@pytest.mark.parametrize(
    ("owner", "name", "bug"),
    [
        (history, "find_fork", lambda ours, theirs: None),
        (timelines.Timeline, "matches", lambda self, term, mark: True),
        (Mirror, "hold", lambda self, index, answer: answer()),
    ],
    ids=["no fork is found", "timelines are not compared", "the voter does not wait"],
)
def test_a_planted_bug_in_the_handling_of_restores_is_found(
    monkeypatch: pytest.MonkeyPatch, owner: object, name: str, bug: object
) -> None:
    monkeypatch.setattr(owner, name, bug)
    with pytest.raises(AssertionError):
        for seed in range(40):
            simrestores.run(seed, peers=2)


PLANTED_LINES = {
    "a divergence does not stop replication": (
        Continuity._note_diverged,
        "self._store.suspend()",
        "pass",
    ),
    "a leader does not look for missing peers": (Continuity._due, "member.missing()", "{}"),
    "the side with changes yields": (
        Continuity._act,
        "self._note_diverged(other, superseded=superseded)",
        "await self._adopt(other, report.history, discard=True)",
    ),
    "the chosen history is not adopted": (Continuity.keep, "discard=True", "discard=False"),
    "the learner confirms without a sync": (
        SecondCopy._confirm,
        "await self._store.make_durable()",
        "self._store.last_applied[0]",
    ),
}


@pytest.mark.parametrize("name", list(PLANTED_LINES)[: None if LONG else 3])
def test_a_bug_that_is_planted_in_the_daemons_history_code_is_found(
    monkeypatch: pytest.MonkeyPatch, name: str
) -> None:
    planted.edit(monkeypatch, *PLANTED_LINES[name])
    with pytest.raises(AssertionError, match=r"^seed "):
        for seed in range(60):
            simrestores.run(seed, peers=2)


def test_a_seed_with_restores_replays_exactly(capsys: pytest.CaptureFixture[str]) -> None:
    def life() -> str:
        simrestores.run(1, peers=3, duration_s=2 * REPLAYED_S, trace=True)
        return capsys.readouterr().out

    assert life() == life()


def test_a_seed_replays_exactly() -> None:
    def life() -> tuple[object, ...]:
        one = sim.run(7, duration_s=REPLAYED_S)
        return (
            [(w.value, w.outcome, w.revision, w.returned) for w in one.writes],
            one.reads,
            one.committed,
            one.leaders,
        )

    assert life() == life()


def test_a_skipped_tick_would_have_changed_nothing(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """The kernel normally gets a tick only after an event that may require one.

    This test ticks it after every event.
    """
    settle, left_out = RaftCore._settle, 0

    def always(core: RaftCore, now: float) -> None:
        nonlocal left_out
        settle(core, now)
        left_out += 1
        kernel = core.kernel
        assert not kernel.stirred
        before = (kernel.state, kernel.term, kernel.leader, kernel.commit_index)
        kernel.stirred = True
        assert kernel.tick(now) == []
        assert (kernel.state, kernel.term, kernel.leader, kernel.commit_index) == before
        assert not kernel.stirred

    monkeypatch.setattr(RaftCore, "_settle", always)
    for seed in range(30_000, 30_004) if LONG else [30_000]:
        sim.run(seed, peers=sim.peers_of(seed))
    assert left_out > 1000


@pytest.mark.parametrize("block", range(6 if LONG else 1))
def test_simulated_transactions_end_done_or_undone_and_free_their_locks(block: int) -> None:
    ended = []
    for seed in range(20_000 + block * 4, 20_000 + (block + 1) * 4) if LONG else [20_003]:
        ended += [
            outcome for _, outcome in simtransactions.run(seed, peers=sim.peers_of(seed)).answers
        ]
    assert "done" in ended and len(set(ended)) > 1, f"the commands met nothing: {ended}"


def test_a_seed_with_transactions_replays_exactly(capsys: pytest.CaptureFixture[str]) -> None:
    def life() -> str:
        simtransactions.run(20_001, duration_s=REPLAYED_S, trace=True)
        return capsys.readouterr().out

    assert life() == life()


def test_a_failing_run_names_its_seed_and_replays_exactly(
    capsys: pytest.CaptureFixture[str],
) -> None:
    def failure() -> tuple[str, str]:
        with planted.BUGS["cut_what_matches"](), pytest.raises(AssertionError) as caught:
            for seed in range(20):
                capsys.readouterr()
                sim.run(seed, peers=sim.peers_of(seed), trace=True)
        return str(caught.value), capsys.readouterr().out

    message, trace = failure()
    assert message.startswith("seed ") and len(trace.splitlines()) > 5
    assert failure() == (message, trace)


async def _nothing_resumed(_engine: object) -> None:
    """Plant a bug: a new leader does not resume the transactions of its predecessor."""


@pytest.mark.timeout(600)
@long_only
def test_a_planted_transaction_bug_is_found(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(LeaderEngine, "resume_all", _nothing_resumed)
    for seed in range(200):
        try:
            simtransactions.run(seed, peers=sim.peers_of(seed))
        except AssertionError:
            return
    pytest.fail("the simulator does not see it: its silence means nothing")


@pytest.mark.parametrize("seed", [1000277, 900005, 10006522, 2526579903])
def test_a_seed_that_once_failed_does_not_fail_again(seed: int) -> None:
    """These seeds found bugs.

    1000277: a client waited forever for the last 1e-16 s of its timeout.

    900005: a leader removed a voter and crashed when only that voter had stored the entry. No
    leader could be elected afterwards.

    10006522: a log snapshot from the leader replaced a state that had meanwhile advanced past it.

    2526579903: the only voter lost its leadership while it added a second voter. The second voter
    lacked that entry and dropped every vote request, so no leader was ever elected again.
    """
    sim.run(seed, peers=sim.peers_of(seed))


@pytest.mark.parametrize("seed", [7001364, 10001280, 20001992, 20018648])
def test_a_seed_with_transactions_that_once_failed_does_not_fail_again(seed: int) -> None:
    """These seeds found bugs.

    7001364: a restarted peer used its old state to repeat an undo, and removed something that a
    later command depended on.

    10001280: a retried command was planned on an old state, planned again, and refused because of
    its own effect.

    20001992, 20018648: a failed undo was retried after a later command had changed the same object
    on that peer.
    """
    simtransactions.run(seed, peers=sim.peers_of(seed))


@long_only
def test_new_seeds_keep_all_invariants() -> None:
    """A failure prints the seed, and `python -m bench.simulation.store.sim SEED PEERS` replays it."""
    first = int.from_bytes(os.urandom(4), "big")
    for seed in range(first, first + 6):
        sim.run(seed, peers=sim.peers_of(seed))


SEEDS_MAX = 200
FIRST = {
    "stale_read": 1250,
    "two_votes": 466,
    "two_changes_at_once": 542,
    "deadline_from_arrival": 76,
}
"""The first seed to try, chosen to find the bug quickly. The benchmark starts at 0."""


@pytest.mark.timeout(600)
@pytest.mark.parametrize("name", FOUND if LONG else ["stale_read", "two_changes_at_once"])
def test_a_planted_bug_is_found(name: str) -> None:
    first = FIRST.get(name, 0)
    for seed in range(first, first + SEEDS_MAX):
        try:
            with planted.BUGS[name]():
                sim.run(seed, peers=sim.peers_of(seed))
        except AssertionError:
            return
    pytest.fail(f"the simulator does not see the bug {name}: its silence means nothing")
