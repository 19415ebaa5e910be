"""Limits the rate of failed logins from each client address."""

FAILURES_MAX = 10
"""The number of failures that an address may cause in quick succession."""
FORGET_ONE_S = 6.0
ADDRESSES_MAX = 4096


class LoginLimit:
    """A leaky bucket for each address. Times are in seconds of any monotonic clock."""

    def __init__(self) -> None:
        # The time at which each address has no failures left, least recent failure first.
        self._clear_at: dict[str, float] = {}

    def wait_s(self, address: str, now: float) -> float:
        """Return how long the address must wait before its next attempt, or 0."""
        return max(0.0, self._clear_at.get(address, now) - now - (FAILURES_MAX - 1) * FORGET_ONE_S)

    def failed(self, address: str, now: float) -> None:
        self._clear_at[address] = max(now, self._clear_at.pop(address, now)) + FORGET_ONE_S
        if len(self._clear_at) > ADDRESSES_MAX:
            del self._clear_at[next(iter(self._clear_at))]
