"""Counts frames and bytes per method, for the metrics and the benchmarks.

This module does not depend on connections or frames.
"""

from collections import defaultdict


class Tally:
    """The frames and bytes, including length prefixes, since the daemon started."""

    __slots__ = ("bytes_in", "bytes_out", "frames_in", "frames_out")

    def __init__(self) -> None:
        self.frames_in = self.bytes_in = self.frames_out = self.bytes_out = 0

    def as_dict(self) -> dict[str, int]:
        return {name: getattr(self, name) for name in self.__slots__}


class Traffic:
    """The traffic counters. `by_method` is keyed by method name, 'ping', 'cancel' or 'unknown'."""

    def __init__(self) -> None:
        self.by_method: defaultdict[str, Tally] = defaultdict(Tally)

    def received(self, method: str, size_bytes: int) -> None:
        tally = self.by_method[method]
        tally.frames_in += 1
        tally.bytes_in += size_bytes

    def sent(self, method: str, size_bytes: int) -> None:
        tally = self.by_method[method]
        tally.frames_out += 1
        tally.bytes_out += size_bytes
