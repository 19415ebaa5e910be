"""Measures how long the log's writes take. Elections, timeouts and health all use this one measure.

It never writes to test the disk, so a disk that hangs is noticed at the next change.
"""

from collections.abc import Callable

SLOW_FLUSH_S = 0.9
REMEMBERED_S = 600.0
"""A pool at rest flushes nothing, so an old measurement expires after this time."""


class Pace:
    """Times the writes of one log, which run one at a time."""

    def __init__(self, now: Callable[[], float]) -> None:
        self._now = now
        self._began_at: float | None = None
        self._last_flush_s = 0.0
        self._previous_flush_s = 0.0
        self._expires_at = 0.0

    def begin(self) -> None:
        self._began_at = self._now()

    def end(self, *, flushes: int) -> None:
        """Record the end of a write that included this number of flushes."""
        took_s = self.waiting_s
        self._began_at = None
        if not flushes:
            return
        self._previous_flush_s = self._last_flush_s
        self._last_flush_s = took_s / flushes
        self._expires_at = self._now() + REMEMBERED_S

    @property
    def waiting_s(self) -> float:
        """How long the running write has taken so far, or 0 if there is none."""
        return 0.0 if self._began_at is None else self._now() - self._began_at

    @property
    def last_slow_flush_s(self) -> float:
        """How long the last flush took if it was slow, or else 0."""
        is_slow = self._last_flush_s >= SLOW_FLUSH_S and self._now() < self._expires_at
        return self._last_flush_s if is_slow else 0.0

    @property
    def slow_flush_s(self) -> float:
        """How long a flush takes if the last two were slow, or else 0. A single stall is common."""
        if self._previous_flush_s < SLOW_FLUSH_S:
            return 0.0
        return min(self._previous_flush_s, self.last_slow_flush_s)
