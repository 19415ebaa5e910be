"""Limits the rate of the connectivity checks for `health`, which a dashboard calls constantly."""

import time

CHECKS_PER_S, CHECKS_SAVED_MAX = 1.0, 150


class Allowance:
    """A rate with bursts. While it is used up, callers repeat only the checks that have failed."""

    def __init__(self) -> None:
        self._available_at = 0.0

    def is_available(self) -> bool:
        return time.monotonic() >= self._available_at

    def spend(self, checks: int) -> None:
        saved_since = max(self._available_at, time.monotonic() - CHECKS_SAVED_MAX / CHECKS_PER_S)
        self._available_at = saved_since + checks / CHECKS_PER_S
