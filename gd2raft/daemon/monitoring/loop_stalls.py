"""Measures for how long the event loop was unable to run, from the lateness of a timer.

A stall is understated by at most the timer's interval, because it may begin just after a tick.
"""

import asyncio
from collections import deque
from collections.abc import Callable
from typing import NamedTuple

import structlog

from gd2raft.store.interface import StoreStatus
from gd2raft.tasks import Worker, loop_time

VOTER_TICK_S, IDLE_TICK_S = 0.05, 10.0
"""A stall can cost an election only among several voters. Any other daemon should mostly sleep."""
WINDOW_S = 60.0
LOGGED_S = 1.0

log = structlog.get_logger("daemon")


class Stall(NamedTuple):
    ended_at: float
    seconds: float


def is_among_voters(status: StoreStatus) -> bool:
    return status.role != "learner" and len(status.voters) > 1


class LoopStalls(Worker):
    """`votes` returns whether this peer is one of several voters."""

    task_name = "event loop watch"

    def __init__(self, votes: Callable[[], bool]) -> None:
        self._votes = votes
        self._stalls: deque[Stall] = deque()  # Each one is later and shorter than the one before.

    def longest_s(self) -> float:
        """Return the longest stall that has ended within the last WINDOW_S."""
        since = loop_time() - WINDOW_S
        return next((stall.seconds for stall in self._stalls if stall.ended_at >= since), 0.0)

    async def _run(self) -> None:
        while True:
            tick_s = VOTER_TICK_S if self._votes() else IDLE_TICK_S
            due = loop_time() + tick_s
            await asyncio.sleep(tick_s)
            now = loop_time()
            self._note(Stall(now, max(0.0, now - due)))

    def _note(self, stall: Stall) -> None:
        stalls = self._stalls
        while stalls and stalls[-1].seconds <= stall.seconds:
            stalls.pop()
        stalls.append(stall)
        while stalls[0].ended_at < stall.ended_at - WINDOW_S:
            stalls.popleft()
        if stall.seconds >= LOGGED_S:
            log.info(
                "the daemon was stalled; check this machine's load, memory and system disk",
                seconds=round(stall.seconds, 1),
            )
