"""The store's clock. It is replaceable so that simulated peers can run too fast or too slow."""

import asyncio
from collections.abc import Callable
from typing import Protocol


class Clock(Protocol):
    """A monotonic clock in seconds."""

    def now(self) -> float: ...

    def call_at(self, at: float, work: Callable[[], None]) -> asyncio.TimerHandle: ...


class LoopClock:
    """The event loop's clock, optionally skewed by `rate` and `offset_s`."""

    now: Callable[[], float]

    def __init__(self, rate: float = 1.0, offset_s: float = 0.0) -> None:
        self._rate = rate
        self._offset_s = offset_s
        self._loop = asyncio.get_running_loop()
        self.now = self._loop.time if (rate, offset_s) == (1.0, 0.0) else self._wrong

    def _wrong(self) -> float:
        return self._loop.time() * self._rate + self._offset_s

    def call_at(self, at: float, work: Callable[[], None]) -> asyncio.TimerHandle:
        return self._loop.call_at((at - self._offset_s) / self._rate, work)
