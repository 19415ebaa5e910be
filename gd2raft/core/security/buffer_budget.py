"""A cap on the bytes that all connections of one server hold in unfinished requests."""

from typing import Protocol


class Holder(Protocol):
    def abort(self) -> None:
        """Drop the connection immediately."""


class BufferBudget:
    """Tracks the bytes of each connection, and aborts the largest when the total is too high.

    Refusing new data instead would let a few large uploads block every small request.
    """

    def __init__(self, bytes_max: int) -> None:
        self._bytes_max = bytes_max
        self._held: dict[Holder, int] = {}
        self.total = 0

    def held(self, holder: Holder) -> int:
        return self._held.get(holder, 0)

    def hold(self, holder: Holder, size: int) -> None:
        """Record that a connection now holds `size` bytes. A size of 0 or less forgets it."""
        self.total -= self._held.pop(holder, 0)
        if size > 0:
            self._held[holder] = size
            self.total += size
        while self.total > self._bytes_max:
            largest = max(self._held, key=self._held.__getitem__)
            self.total -= self._held.pop(largest)
            largest.abort()
