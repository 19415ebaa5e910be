"""A learner fetches entries from the leader when a caller is waiting for them.

The connection is a fake. `bench peers` and tests/e2e use real ones.
"""

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from types import SimpleNamespace
from typing import Any

import pytest
from waiting import until

from gd2raft.log_shipping.catch_up import Missed
from gd2raft.rpc import methods
from gd2raft.rpc.errors import DialFailed
from gd2raft.store.raft.log import Entry
from gd2raft.store.raft.timelines import Position

pytestmark = pytest.mark.fast


class Peer:
    """A learner with entries up to `have`, whose leader has entries up to `leader_has`."""

    def __init__(self) -> None:
        self.have = 0
        self.leader_has = 0
        self.at_once = True
        self.reachable = True
        self.asked: list[int] = []
        self.leader = "leader"
        self.store = SimpleNamespace(status=lambda: self)
        self.answers = asyncio.Event()
        self.answers.set()
        self.missed = Missed(self, self, self)  # type: ignore[arg-type]

    def address_of(self, peer_id: str) -> str:
        return "a:1" if peer_id else ""

    @property
    def last_applied(self) -> tuple[int, int]:
        return self.have, 1

    @property
    def position(self) -> Position:
        return Position(*self.last_applied)

    def take_entries(self, entries: Sequence[Entry]) -> bool:
        if entries[0].index > self.have + 1:
            raise ValueError("the feed skips")
        if self.at_once:
            self.have = max(self.have, entries[-1].index)
        return self.at_once

    async def accept_entries(self, entries: Sequence[Entry]) -> None:
        self.have = max(self.have, entries[-1].index)

    async def call(
        self,
        address: str,
        method: Any,
        request: methods.Missed,
        timeout_s: float,
        *,
        expect_peer_id: str,
    ) -> methods.Frames:
        assert (address, method, expect_peer_id) == ("a:1", methods.FOLLOW_MISSED, "leader")
        self.asked.append(request.index)
        if not self.reachable:
            raise DialFailed("nobody is there")
        has = self.leader_has
        await self.answers.wait()
        return methods.Frames(
            [methods.FrameMessage(b"", n, 1) for n in range(request.index + 1, has + 1)]
        )


def scene(body: Callable[[Peer], Awaitable[None]]) -> None:
    async def run() -> None:
        peer = Peer()
        try:
            await body(peer)
        finally:
            await peer.missed.close()

    asyncio.run(run())


@pytest.mark.parametrize("at_once", [True, False])
def test_missing_entries_are_requested_and_applied(at_once: bool) -> None:
    async def body(peer: Peer) -> None:
        peer.leader_has, peer.at_once = 3, at_once
        peer.missed.fetch()
        await until(lambda: peer.have == 3)
        assert peer.asked == [0]

    scene(body)


def test_entries_needed_during_a_request_are_requested_next() -> None:
    async def body(peer: Peer) -> None:
        peer.answers.clear()
        peer.leader_has = 1
        peer.missed.fetch()
        await until(lambda: peer.asked)
        peer.leader_has = 2
        for _ in range(3):
            peer.missed.fetch()
        peer.answers.set()
        await until(lambda: peer.have == 2)
        assert peer.asked == [0, 1]

    scene(body)


def test_an_unreachable_leader_is_not_an_error_and_is_retried_on_demand() -> None:
    async def body(peer: Peer) -> None:
        peer.leader_has, peer.reachable = 1, False
        peer.missed.fetch()
        await until(lambda: peer.missed._task is not None and peer.missed._task.done())
        assert peer.missed._task is not None and peer.missed._task.exception() is None
        peer.reachable = True
        peer.missed.fetch()
        await until(lambda: peer.have == 1)

    scene(body)


def test_entries_sent_with_a_step_are_accepted_at_once_or_dropped() -> None:
    """A full disk or a missing earlier entry must not delay the step past its deadline."""

    async def body(peer: Peer) -> None:
        peer.missed.offer([methods.FrameMessage(b"", 5, 1)])
        peer.missed.offer([])
        peer.at_once = False
        peer.missed.offer([methods.FrameMessage(b"", 1, 1)])
        assert peer.have == 0 and peer.missed._task is None
        peer.at_once = True
        peer.missed.offer([methods.FrameMessage(b"", 1, 1)])
        assert peer.have == 1

    scene(body)


def test_nothing_is_requested_while_there_is_no_leader() -> None:
    async def body(peer: Peer) -> None:
        peer.leader = ""
        peer.missed.fetch()
        await until(lambda: peer.missed._task is not None and peer.missed._task.done())
        assert not peer.asked

    scene(body)
