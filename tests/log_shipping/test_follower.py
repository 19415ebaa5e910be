"""How a learner chooses its upstream when the current one fails or forms a cycle.

The connections are fakes that send nothing.
"""

import asyncio
import random
from collections.abc import Callable, Sequence
from types import SimpleNamespace
from typing import Any

import pytest
from waiting import until

from gd2raft.log_shipping import follower
from gd2raft.log_shipping.feed import state_message
from gd2raft.log_shipping.follower import DEPTH_MAX, Follower, Upstream
from gd2raft.rpc import methods
from gd2raft.store.raft.local_log import Diverged
from gd2raft.store.raft.log import Entry
from gd2raft.store.raft.timelines import Position

pytestmark = pytest.mark.fast
DEADLINE_S = 10.0


class FakeConnection:
    """A connection to an upstream that accepts every follower."""

    def __init__(self, peer_id: str) -> None:
        self.peer = SimpleNamespace(peer_id=peer_id)
        self.closed = False
        self.remote = peer_id
        self.leases = 0
        self.asked: list[Any] = []

    async def call(self, method: object, request: object, timeout_s: float) -> methods.FollowReply:
        self.asked.append(request)
        return methods.FollowReply("ok", "v1", "")

    def notify(self, method: object, message: object) -> bool:
        self.leases += method is methods.FOLLOW_LEASE
        return True

    async def close(self, why: str) -> None:
        self.abort(why)

    def abort(self, why: str) -> None:
        self.closed = True


class Peer:
    """A learner that records its follower's requests and connections."""

    last_applied = (0, 0)

    def __init__(self, *candidates: str) -> None:
        self.wanted = candidates
        self.followers: frozenset[str] = frozenset()
        self.at_once = self.breaks = False  # how the store handles entries
        self.offered = self.accepted = self.accepts = self.heard_entries = 0
        self.lines: list[FakeConnection] = []
        self.states: list[methods.PoolState] = []
        self.follower = Follower(self, self, self.dial, self.fetch, chance=random.Random(1))

    async def dial(self, address: str, peer_id: str) -> Any:
        self.lines.append(FakeConnection(peer_id))
        return self.lines[-1]

    async def fetch(self, connection: object) -> None:
        raise AssertionError("no snapshot is needed")

    @property
    def position(self) -> Position:
        return Position(*self.last_applied)

    def take_entries(self, entries: Sequence[Entry]) -> bool:
        self.offered += len(entries)
        if self.breaks:
            raise ValueError("the feed skips")
        return self.at_once

    async def accept_entries(self, entries: Sequence[Entry]) -> None:
        self.accepted += len(entries)
        self.accepts += 1
        if self.breaks:
            raise ValueError("the feed skips")

    def leads(self) -> bool:
        return False

    def votes(self) -> bool:
        return False

    def member_since(self) -> int:
        return 1

    def candidates(self) -> list[Upstream]:
        return [Upstream(name, name) for name in self.wanted]

    def below(self) -> frozenset[str]:
        return self.followers

    def heard(self, state: methods.PoolState | None) -> None:
        if state is not None:
            self.states.append(state)

    def heard_again(self, now: float) -> None:
        self.heard_entries += 1

    def began(self) -> None:
        pass

    def removed(self) -> None:
        raise AssertionError("nobody removed it")

    async def follows(self, name: str, count: int) -> Any:
        """Wait for the connection with this number, to this upstream."""
        await until(lambda: len(self.lines) >= count and self.follower.upstream == name)
        return self.lines[-1]

    def waits(self) -> bool:
        """Wait until the follower is idle and waits only for its upstream."""
        patience = self.follower._patience
        return patience is not None and not patience.expired() and self.follower._queue.empty()


def scene(body: Callable[[Peer], Any], *candidates: str) -> None:
    play(Peer(*candidates), body)


def play(peer: Peer, body: Callable[[Peer], Any]) -> None:
    async def run() -> None:
        peer.follower.start()
        try:
            await body(peer)
        finally:
            await peer.follower.close()

    asyncio.run(run())


@pytest.fixture(autouse=True)
def _quick(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(follower, "LEASE_EVERY_S", 0.05)
    monkeypatch.setattr(follower, "LEASE_LATE_S", 0.01)
    monkeypatch.setattr(follower, "IGNORED_MAX_S", 0.2)


def state(depth: int) -> methods.PoolState:
    return state_message(("v1", 1, True, ("v1",), depth, None), None, frozenset())


def entries_of(*numbers: int) -> list[Entry]:
    return [Entry(b"", n, 1) for n in numbers]


def test_a_peer_that_loses_its_upstream_recomputes_its_candidates() -> None:
    """The earlier candidates may have become learners that follow this peer."""

    async def body(peer: Peer) -> None:
        first = await peer.follows("v1", 1)
        peer.wanted = ("v1", "v3")
        first.closed = True
        await peer.follows("v3", 2)

    scene(body, "v1", "v2")


def test_a_lease_is_sent_in_response_to_the_upstreams_heartbeat(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """An idle peer then wakes only once for both."""
    monkeypatch.setattr(follower, "LEASE_EVERY_S", 60.0)

    async def body(peer: Peer) -> None:
        line = await peer.follows("v1", 1)
        await until(lambda: line.leases == 1)
        peer.follower.on_state(line, state(0))
        peer.follower.on_state(line, state(0))
        await until(lambda: len(peer.states) == 2)
        assert line.leases == 1, "the last one was sent a moment ago"
        monkeypatch.setattr(follower, "LEASE_LATE_S", 60.0)
        peer.follower.on_state(line, state(0))
        await until(lambda: line.leases == 2)

    scene(body, "v1", "v2")


def test_a_due_lease_follows_a_batch_at_once_but_does_not_delay_a_single_change(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """A lease would delay the forwarding of a single change.

    A batch means high load, where one wake-up should serve both.
    """
    monkeypatch.setattr(follower, "LEASE_EVERY_S", 60.0)

    async def body(peer: Peer) -> None:
        line = await peer.follows("v1", 1)
        await until(lambda: line.leases == 1)
        peer.at_once, peer.last_applied = True, (3, 1)
        monkeypatch.setattr(follower, "LEASE_LATE_S", 60.0)
        peer.follower.on_entries(line, entries_of(1))
        assert (peer.offered, line.leases) == (1, 1)
        peer.follower.on_entries(line, entries_of(2, 3))
        assert (peer.offered, line.leases) == (3, 2)

    scene(body, "v1")


def test_leases_are_staggered_when_only_entries_arrive(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """Many peers receive a heartbeat together and respond.

    A second round from all of them would delay a change that arrives just then.
    """
    monkeypatch.setattr(follower, "LEASE_EVERY_S", 60.0)

    async def body(peer: Peer) -> None:
        due = set()
        for number in range(10):
            line = await peer.follows("v1", number + 1)
            await until(lambda line=line: line.leases == 1 and peer.waits())
            due.add(round(peer.follower._next_look() - peer.follower._leased_at, 2))
            line.closed = True
            peer.follower.wake()
        assert (
            len(due) > 5
            and min(due) >= 60.0
            and max(due) <= 60.0 + follower.LEASE_LATE_S + follower.LEASE_SPREAD_S
        )

    monkeypatch.setattr(follower, "SILENCE_MAX_S", 1000.0)
    monkeypatch.setattr(follower, "RETRY_S", (0.0, 0.0))
    scene(body, "v1")


def test_new_followers_are_reported_upstream_together_before_the_next_lease_is_due(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(follower, "LEASE_EVERY_S", 60.0)

    async def body(peer: Peer) -> None:
        line = await peer.follows("v1", 1)
        await until(lambda: line.leases == 1 and peer.waits())
        for number in range(5):
            peer.followers |= {f"p{number}"}
            peer.follower.came()
        await until(lambda: line.leases == 2 and peer.waits())
        assert peer.follower._reported_below == peer.followers

    scene(body, "v1")


def test_entries_count_as_a_heartbeat_from_the_upstream(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(follower, "SILENCE_MAX_S", 0.5)

    async def body(peer: Peer) -> None:
        line = await peer.follows("v1", 1)
        peer.at_once, peer.last_applied = True, (9, 1)
        for number in range(1, 9):
            await asyncio.sleep(0.1)
            peer.follower.on_entries(line, entries_of(number))
        assert (len(peer.lines), peer.heard_entries) == (1, 8), "it looked for another upstream"
        await peer.follows("v1", 2)  # now it is silent

    scene(body, "v1")


def test_a_peer_that_was_stalled_keeps_its_upstream(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(follower, "LEASE_EVERY_S", 0.1)
    monkeypatch.setattr(follower, "LEASE_SPREAD_S", 0.0)
    monkeypatch.setattr(follower, "SILENCE_MAX_S", 60.0)
    stalled_s = [0.0]
    real_time = follower.loop_time
    monkeypatch.setattr(follower, "loop_time", lambda: real_time() + stalled_s[0])

    async def body(peer: Peer) -> None:
        line = await peer.follows("v1", 1)
        await until(lambda: line.leases == 1 and peer.waits())
        stalled_s[0] = 100.0
        await until(lambda: line.leases > 1 or line.closed)
        assert not line.closed and len(peer.lines) == 1

    scene(body, "v1")


def test_a_peer_notified_of_a_lost_upstream_does_not_wait_for_its_next_lease(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(follower, "LEASE_EVERY_S", 60.0)
    monkeypatch.setattr(follower, "SILENCE_MAX_S", 60.0)

    async def body(peer: Peer) -> None:
        first = await peer.follows("v1", 1)
        await until(lambda: first.leases == 1)
        first.closed = True
        peer.follower.wake()
        await peer.follows("v2", 2)

    scene(body, "v1", "v2")


def test_entries_that_the_store_rejected_are_requested_again() -> None:
    """In an idle pool no later entry would arrive to reveal the gap."""

    async def body(peer: Peer) -> None:
        line = await peer.follows("v1", 1)
        peer.follower.on_entries(line, entries_of(1))
        await peer.follows("v1", 2)
        peer.last_applied = (1, 1)
        await until(lambda: not peer.lines[-1].closed and peer.follower.upstream == "v1")
        count = len(peer.lines)
        peer.follower.on_entries(peer.lines[-1], entries_of(1))
        await asyncio.sleep(0.5)
        assert len(peer.lines) == count, "what was taken is not asked for again"

    scene(body, "v1")


def test_entries_that_the_store_accepts_at_once_bypass_the_task() -> None:
    async def body(peer: Peer) -> None:
        line = await peer.follows("v1", 1)
        await until(lambda: line.leases == 1 and peer.waits())
        peer.follower.on_entries(line, entries_of(1, 2))
        assert (peer.offered, peer.accepted) == (2, 0)
        await until(lambda: peer.accepted == 2)  # entries that must wait take the slow path
        peer.last_applied, peer.at_once = (2, 1), True
        await until(peer.waits)
        peer.follower.on_entries(line, entries_of(3))
        peer.follower.on_entries(line, entries_of(4))
        peer.last_applied = (4, 1)
        await asyncio.sleep(0.5)
        assert (peer.offered, peer.accepted, len(peer.lines)) == (4, 2, 1)

    scene(body, "v1")


def test_entries_that_arrive_behind_queued_entries_are_queued_too() -> None:
    async def body(peer: Peer) -> None:
        line = await peer.follows("v1", 1)
        await until(peer.waits)
        peer.follower.on_entries(line, entries_of(1))  # not at once
        peer.at_once = True
        peer.follower.on_entries(line, entries_of(2))
        assert peer.offered == 1, "the second overtook the first"
        await until(lambda: peer.accepted == 2)

    scene(body, "v1")


def test_a_learner_whose_disk_hangs_stays_online_and_then_asks_for_what_it_dropped() -> None:
    resumed = asyncio.Event()

    class Hung(Peer):
        async def accept_entries(self, entries: Sequence[Entry]) -> None:
            await super().accept_entries(entries)
            await resumed.wait()

    async def body(peer: Peer) -> None:
        line = await peer.follows("v1", 1)
        peer.follower.on_entries(line, entries_of(1))
        await until(lambda: peer.accepts == 1)
        for number in range(2, 2 * follower.QUEUE_MESSAGES_MAX):
            peer.follower.on_entries(line, entries_of(number))
        before = line.leases
        await until(lambda: line.leases >= before + 3)
        assert not line.closed
        resumed.set()
        await peer.follows("v1", 2)
        assert peer.accepted == 1

    play(Hung("v1"), body)


def test_all_queued_entries_are_accepted_together() -> None:
    """Each call waits for the disk, so a lagging peer would otherwise fall further behind."""

    async def body(peer: Peer) -> None:
        line = await peer.follows("v1", 1)
        await until(peer.waits)
        for number in range(1, follower.QUEUE_MESSAGES_MAX + 1):
            peer.follower.on_entries(line, entries_of(number))
        await until(lambda: peer.accepted == follower.QUEUE_MESSAGES_MAX)
        assert (peer.accepts, len(peer.lines)) == (1, 1)

    scene(body, "v1")


def test_an_upstream_that_sends_invalid_entries_is_dropped() -> None:
    async def body(peer: Peer) -> None:
        line = await peer.follows("v1", 1)
        await until(peer.waits)
        peer.breaks = True
        peer.follower.on_entries(line, entries_of(5))
        await peer.follows("v1", 2)
        assert line.closed

    scene(body, "v1")


def test_a_candidate_list_made_as_a_voter_is_not_used_as_a_learner() -> None:
    async def body(peer: Peer) -> None:
        peer.follower.wake()
        await peer.follows("v9", 2)

    peer = Peer("v1", "v2")
    voting = [True]

    async def refuse(address: str, peer_id: str) -> Any:
        peer.lines.append(FakeConnection(peer_id))
        if peer_id == "v1" and voting[0]:
            voting[0], peer.wanted = False, ("v9",)
            raise OSError("it does not answer")
        return peer.lines[-1]

    peer.votes = lambda: voting[0]  # type: ignore[method-assign]
    peer.follower._dial = refuse
    play(peer, body)


def test_the_only_candidate_is_retried_after_it_was_lost() -> None:
    async def body(peer: Peer) -> None:
        (await peer.follows("v1", 1)).closed = True
        await peer.follows("v1", 2)

    scene(body, "v1")


def test_a_peer_does_not_follow_its_own_follower() -> None:
    """Neither peer would receive new entries."""

    async def body(peer: Peer) -> None:
        peer.followers = frozenset({"l1"})
        (await peer.follows("v1", 1)).closed = True
        await peer.follows("v2", 2)

    scene(body, "l1", "v1", "v2")


def test_an_upstream_that_forms_a_cycle_is_dropped() -> None:
    async def body(peer: Peer) -> None:
        line = await peer.follows("l2", 1)
        peer.follower.on_state(line, state(DEPTH_MAX))
        assert not line.closed and peer.states[-1].depth == DEPTH_MAX
        peer.follower.on_state(line, state(DEPTH_MAX + 1))
        await peer.follows("v1", 2)
        assert line.closed

    scene(body, "l2", "v1")


def test_a_difference_also_carries_the_depth() -> None:
    message = state_message(("v1", 1, True, ("v1",), 3, None), frozenset("a"), frozenset("b"))
    assert (message.depth, message.online, message.came, message.went) == (3, None, ["b"], ["a"])


@pytest.mark.parametrize("error", [ValueError("the feed skips"), Diverged("another term")])
def test_an_upstream_that_sends_invalid_messages_is_replaced(error: Exception) -> None:
    peer = Peer("v1", "v2")

    async def accept(entries: Sequence[Entry]) -> None:
        raise error

    async def body(peer: Peer) -> None:
        peer.accept_entries = accept  # type: ignore[method-assign]
        peer.follower.on_entries(await peer.follows("v1", 1), entries_of(1))
        await peer.follows("v2", 2)

    play(peer, body)


def test_a_promoted_or_demoted_peer_keeps_its_connection_to_the_leader() -> None:
    """On a busy machine the reconnect could take long enough for the leader to mark the peer
    offline.
    """
    peer, voting = Peer("v1"), [False]
    peer.votes = lambda: voting[0]

    async def body(peer: Peer) -> None:
        line = await peer.follows("v1", 1)
        for number, votes in enumerate((True, False), 2):
            await until(peer.waits)
            voting[0] = votes
            peer.follower.wake()
            await until(lambda number=number: len(line.asked) == number)
        assert [request.frames for request in line.asked] == [True, False, True]
        assert peer.lines == [line] and not line.closed

    play(peer, body)


def test_a_voter_connects_to_a_new_leader_at_once(monkeypatch: pytest.MonkeyPatch) -> None:
    """It does not try the other peers or pause first."""
    monkeypatch.setattr(follower, "RETRY_S", (60.0, 60.0))
    peer = Peer("l1", "l2", "l3")
    peer.votes = lambda: True

    async def dial(address: str, peer_id: str) -> Any:
        peer.lines.append(FakeConnection(peer_id))
        if peer_id.startswith("l"):
            peer.wanted = ("v1",)  # elected meanwhile
            raise OSError("it does not answer")
        return peer.lines[-1]

    async def body(peer: Peer) -> None:
        await peer.follows("v1", 2)
        peer.wanted = ("v2",)
        peer.follower.wake()
        await peer.follows("v2", 3)
        assert [line.remote for line in peer.lines] == ["l1", "v1", "v2"]

    peer.follower._dial = dial
    play(peer, body)


def test_a_learner_leaves_a_voter_that_has_not_reached_a_leader_for_some_time(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(follower, "LEADERLESS_S", 0.05)

    async def body(peer: Peer) -> None:
        line = await peer.follows("v1", 1)
        for leader in ("v3", "v3", "", ""):
            assert not line.closed
            peer.follower.on_state(line, methods.PoolState(leader, 1, True, [], []))
            await asyncio.sleep(0.06)
        await peer.follows("v2", 2)

    scene(body, "v1", "v2")
