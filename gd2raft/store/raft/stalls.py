"""Keeps a voter from blaming the other voters for a stall that it shares. It does no I/O.

When the disks or the machines of all voters stall together, an election cannot help. Two rules
prevent one:

* Time during which this process did not run is not counted as silence of the others. A flush on the
  event loop stops the process just as a hypervisor does. An overdue timer reveals such a stall.
* Before a voter acts on silence, it flushes its own log. It then waits as long again as that flush
  took, because the others may have been waiting for the same storage.

Both rules only delay timeouts, on which neither commits nor reads rely for their safety. A broken
connection to the leader is not silence, so an election after a crash needs no such flush.
"""

import math

from gd2raft.store.raft.raft_core import RaftCore

WAKE_HEARTBEATS = 2
"""A voter's timer fires at least this often, so that at most this much of a stall goes unnoticed."""
CLOCK_LAG_S = 0.002
"""The event loop's clock shows the time of a blocking flush only once a timer has run."""


class Stalls:
    """Decides when the Raft core's timer fires, and whether the core may act on it."""

    def __init__(self, core: RaftCore, now: float) -> None:
        self._core = core
        self._settings = core.settings
        self._ran_at = now
        self._flush: tuple[int, float] | None = None  # The awaited log change, and its start time.
        self._held_until: float | None = None  # Set while the flush delays the core's timeout.

    def running(self, now: float, timer_at: float) -> None:
        """Record that the process runs, and discount a stall if the timer is long overdue."""
        stalled_s, self._ran_at = now - max(timer_at, self._ran_at), now
        if stalled_s > self._settings.heartbeat_s:
            self._core.election.discount(stalled_s, now)

    def due(self) -> float:
        """Return the time of the core's next tick."""
        if self._held_until is not None:
            if self._suspects():
                return max(self._core.next_timer(), self._held_until)
            self._held_until = self._flush = None
        return self._core.next_timer()

    def wake_at(self, due: float) -> float:
        """Return the time for the timer. A voter without any timeout needs none."""
        if due == math.inf and self._held_until is None:
            return due
        return min(due, self._ran_at + WAKE_HEARTBEATS * self._settings.heartbeat_s)

    def tick(self, now: float) -> None:
        """Run the core's timers, or first request a flush if they would act on silence."""
        if self._held_until is None and self._suspects():
            self._flush, self._held_until = (self._core.log.repeat_hard(), now), math.inf
        elif self._flush is not None:
            self._held_until = now + min(now - self._flush[1], self._settings.election_min_s)
            self._flush = None
        else:
            self._core.tick(now)

    def synced(self, number: int, now: float) -> None:
        """Record that the log changes up to `number` are on disk."""
        if self._flush is not None and number >= self._flush[0]:
            self._held_until = now + CLOCK_LAG_S

    def _suspects(self) -> bool:
        core = self._core
        return core.votes and core.may_lead and core.election.is_newly_silent(self._ran_at)
