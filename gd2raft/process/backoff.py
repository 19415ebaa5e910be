"""Computes when to restart a failing process. The current time is passed in."""

from gd2raft.process.specs import Timing


class Backoff:
    """A delay that doubles from `backoff_first_s` to `backoff_max_s`.

    It is reset once the process has run for `stable_s`.
    """

    def __init__(self, timing: Timing) -> None:
        self._timing = timing
        self.reset()

    def failed(self, now: float, ran_s: float) -> float:
        """Record a failure and return the number of seconds to wait."""
        timing = self._timing
        if ran_s >= timing.stable_s:
            self._failures = 0
        doublings = min(self._failures, 32)  # Well past the maximum, but safe from overflow.
        delay = min(timing.backoff_first_s * float(1 << doublings), timing.backoff_max_s)
        self._failures += 1
        self._not_before = now + delay
        return delay

    def reset(self) -> None:
        self._failures = 0
        self._not_before = float("-inf")

    def left_s(self, now: float) -> float:
        return max(0.0, self._not_before - now)
