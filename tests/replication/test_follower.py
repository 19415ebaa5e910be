"""Whom a learner follows when what it follows breaks, or goes round in a circle.

The connections are stand-ins: nothing is sent.
"""

from __future__ import annotations

import asyncio
import random
from collections.abc import Callable, Sequence
from types import SimpleNamespace
from typing import Any

import pytest
from waiting import until

from gd2raft.replication import follower
from gd2raft.replication.feed import state_message
from gd2raft.replication.follower import DEPTH_MAX, Follower, Upstream
from gd2raft.rpc import methods
from gd2raft.store.raft.local_log import Diverged
from gd2raft.store.raft.log import Entry
from gd2raft.store.raft.timelines import Position

pytestmark = pytest.mark.fast
DEADLINE_S = 10.0


class Line:
    """A connection to an upstream that takes everybody on."""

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
    """A learner: what its follower asks, and the connections that it made."""

    last_applied = (0, 0)

    def __init__(self, *candidates: str) -> None:
        self.wanted = candidates
        self.followers: frozenset[str] = frozenset()
        self.at_once = self.breaks = False  # what the store does with entries
        self.offered = self.accepted = self.accepts = self.heard_entries = 0
        self.lines: list[Line] = []
        self.states: list[methods.PoolState] = []
        self.follower = Follower(self, self, self.dial, self.fetch, chance=random.Random(1))

    async def dial(self, address: str, peer_id: str) -> Any:
        self.lines.append(Line(peer_id))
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
        """For what its upstream will send, and for nothing else."""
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
    return state_message(("v1", 1, True, ("v1",), depth), None, frozenset())


def entries_of(*numbers: int) -> list[Entry]:
    return [Entry(b"", n, 1) for n in numbers]


def test_when_its_upstream_is_lost_a_peer_asks_anew_whom_to_follow() -> None:
    """Those whom it would have followed when it chose that one may be learners now, and follow it."""

    async def body(peer: Peer) -> None:
        first = await peer.follows("v1", 1)
        peer.wanted = ("v1", "v3")
        first.closed = True
        await peer.follows("v3", 2)

    scene(body, "v1", "v2")


def test_a_lease_goes_as_the_answer_to_the_upstreams_news(monkeypatch: pytest.MonkeyPatch) -> None:
    """So a peer at rest wakes up once for both."""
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


def test_a_lease_that_is_due_goes_after_many_entries_at_once_but_a_lone_change_does_not_wait_for_it(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """A lone change still has to reach others, for whom the lease would be in the way; many at once
    mean that there is much to do, and one wake-up is for both.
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


def test_where_only_entries_come_leases_are_not_all_due_at_once(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """Many peers hear the news at one moment, and answer; a second one of all of them would delay a
    change that comes just then.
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


def test_who_begins_to_follow_is_told_upwards_before_the_next_lease_is_due_and_once_for_all(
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
        assert peer.follower._told == peer.followers

    scene(body, "v1")


def test_entries_are_a_sign_of_life_of_the_upstream(monkeypatch: pytest.MonkeyPatch) -> None:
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


def test_a_peer_that_is_told_that_its_upstream_is_lost_does_not_wait_for_its_next_lease(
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


def test_entries_that_the_store_did_not_take_are_asked_for_again() -> None:
    """Nothing else would bring them: in a pool at rest the next entry, whose index shows the gap,
    never comes.
    """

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


def test_entries_that_the_store_takes_at_once_do_not_wait_for_the_task() -> None:
    async def body(peer: Peer) -> None:
        line = await peer.follows("v1", 1)
        await until(lambda: line.leases == 1 and peer.waits())
        peer.follower.on_entries(line, entries_of(1, 2))
        assert (peer.offered, peer.accepted) == (2, 0)
        await until(lambda: peer.accepted == 2)  # what has to be waited for goes the long way
        peer.last_applied, peer.at_once = (2, 1), True
        await until(peer.waits)
        peer.follower.on_entries(line, entries_of(3))
        peer.follower.on_entries(line, entries_of(4))
        peer.last_applied = (4, 1)
        await asyncio.sleep(0.5)
        assert (peer.offered, peer.accepted, len(peer.lines)) == (4, 2, 1)

    scene(body, "v1")


def test_entries_that_come_behind_waiting_ones_wait_too() -> None:
    async def body(peer: Peer) -> None:
        line = await peer.follows("v1", 1)
        await until(peer.waits)
        peer.follower.on_entries(line, entries_of(1))  # not at once
        peer.at_once = True
        peer.follower.on_entries(line, entries_of(2))
        assert peer.offered == 1, "the second overtook the first"
        await until(lambda: peer.accepted == 2)

    scene(body, "v1")


def test_all_that_waits_is_accepted_together() -> None:
    """Each time costs a wait for the disk, and who is behind would fall further behind."""

    async def body(peer: Peer) -> None:
        line = await peer.follows("v1", 1)
        await until(peer.waits)
        for number in range(1, follower.QUEUE_MESSAGES_MAX + 1):
            peer.follower.on_entries(line, entries_of(number))
        await until(lambda: peer.accepted == follower.QUEUE_MESSAGES_MAX)
        assert (peer.accepts, len(peer.lines)) == (1, 1)

    scene(body, "v1")


def test_an_upstream_whose_entries_make_no_sense_is_left() -> None:
    async def body(peer: Peer) -> None:
        line = await peer.follows("v1", 1)
        await until(peer.waits)
        peer.breaks = True
        peer.follower.on_entries(line, entries_of(5))
        await peer.follows("v1", 2)
        assert line.closed

    scene(body, "v1")


def test_a_list_made_as_a_voter_is_not_used_as_a_learner() -> None:
    async def body(peer: Peer) -> None:
        peer.follower.wake()
        await peer.follows("v9", 2)

    peer = Peer("v1", "v2")
    voting = [True]

    async def refuse(address: str, peer_id: str) -> Any:
        peer.lines.append(Line(peer_id))
        if peer_id == "v1" and voting[0]:
            voting[0], peer.wanted = False, ("v9",)
            raise OSError("it does not answer")
        return peer.lines[-1]

    peer.votes = lambda: voting[0]  # type: ignore[method-assign]
    peer.follower._dial = refuse
    play(peer, body)


def test_the_only_one_to_follow_is_tried_again_after_it_was_lost() -> None:
    async def body(peer: Peer) -> None:
        (await peer.follows("v1", 1)).closed = True
        await peer.follows("v1", 2)

    scene(body, "v1")


def test_who_follows_this_peer_is_not_followed() -> None:
    """Neither would get anything new any more."""

    async def body(peer: Peer) -> None:
        peer.followers = frozenset({"l1"})
        (await peer.follows("v1", 1)).closed = True
        await peer.follows("v2", 2)

    scene(body, "l1", "v1", "v2")


def test_an_upstream_that_follows_in_a_circle_is_left() -> None:
    async def body(peer: Peer) -> None:
        line = await peer.follows("l2", 1)
        peer.follower.on_state(line, state(DEPTH_MAX))
        assert not line.closed and peer.states[-1].depth == DEPTH_MAX
        peer.follower.on_state(line, state(DEPTH_MAX + 1))
        await peer.follows("v1", 2)
        assert line.closed

    scene(body, "l2", "v1")


def test_what_changed_is_told_with_its_depth_too() -> None:
    told = state_message(("v1", 1, True, ("v1",), 3), frozenset("a"), frozenset("b"))
    assert (told.depth, told.online, told.came, told.went) == (3, None, ["b"], ["a"])


@pytest.mark.parametrize("error", [ValueError("the feed skips"), Diverged("another term")])
def test_who_sends_what_makes_no_sense_is_left_for_another(error: Exception) -> None:
    peer = Peer("v1", "v2")

    async def accept(entries: Sequence[Entry]) -> None:
        raise error

    async def body(peer: Peer) -> None:
        peer.accept_entries = accept  # type: ignore[method-assign]
        peer.follower.on_entries(await peer.follows("v1", 1), entries_of(1))
        await peer.follows("v2", 2)

    play(peer, body)


def test_a_peer_that_is_given_a_vote_or_loses_it_keeps_its_connection_to_the_leader() -> None:
    """On a busy machine the leader would miss it for longer than it waits, and call it down."""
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


def test_a_voter_goes_to_a_new_leader_at_once(monkeypatch: pytest.MonkeyPatch) -> None:
    """Not after it has asked everybody else, nor after a pause."""
    monkeypatch.setattr(follower, "RETRY_S", (60.0, 60.0))
    peer = Peer("l1", "l2", "l3")
    peer.votes = lambda: True

    async def dial(address: str, peer_id: str) -> Any:
        peer.lines.append(Line(peer_id))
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
