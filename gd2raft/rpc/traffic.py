"""Counters of frames and bytes by method, read by the metrics and the benches.

This file must not know connections or frames.
"""

from __future__ import annotations

from collections import defaultdict


class Tally:
    """Frames and bytes (with their length prefix) since the daemon started."""

    __slots__ = ("bytes_in", "bytes_out", "frames_in", "frames_out")

    def __init__(self) -> None:
        self.frames_in = self.bytes_in = self.frames_out = self.bytes_out = 0

    def as_dict(self) -> dict[str, int]:
        return {name: getattr(self, name) for name in self.__slots__}


class Traffic:
    """by_method: method name, or 'ping', 'cancel', 'unknown'."""

    def __init__(self) -> None:
        self.frames = 0  # of all methods, in and out
        self.by_method: defaultdict[str, Tally] = defaultdict(Tally)

    def received(self, method: str, size_bytes: int) -> None:
        self.frames += 1
        tally = self.by_method[method]
        tally.frames_in += 1
        tally.bytes_in += size_bytes

    def sent(self, method: str, size_bytes: int) -> None:
        self.frames += 1
        tally = self.by_method[method]
        tally.frames_out += 1
        tally.bytes_out += size_bytes
