"""Decides which entries of a brick's heal index make no progress. This module performs no I/O.

The index is read at intervals, with a pass of self-heal between two readings. A pass counts against
an entry only if self-heal has finished it without healing anything, and nobody is using the file.
"""

from collections.abc import Mapping
from typing import NamedTuple

PASSES_MAX = 6


class Listed(NamedTuple):
    """A file in the index. `stamp` changes when a client writes to it.

    `is_open` means that a client or self-heal has it open. `missed` is false if an ordinary write
    to a dispersed file explains the entry.
    """

    stamp: tuple[int, ...]
    is_open: bool = False
    missed: bool = True


class Reading(NamedTuple):
    """The first entries of the index by gfid, and the number of further ones."""

    files: Mapping[str, Listed] = {}
    further: int = 0


class Progress(NamedTuple):
    """`passes` counts the failed passes of each file that was the same in the last two readings."""

    reading: Reading = Reading()
    passes: Mapping[str, int] = {}

    @property
    def stalled(self) -> list[str]:
        return sorted(gfid for gfid, count in self.passes.items() if count >= PASSES_MAX)


def advance(before: Progress, now: Reading, *, passed: bool, sequential: bool = False) -> Progress:
    """Account for a reading. `passed` means that a pass began after the last one, and seems over.

    With `sequential`, self-heal does not report whether it is at work. The entries may then be
    waiting for one that is open.
    """
    old = before.reading.files
    same = {g: file for g, file in now.files.items() if g in old and old[g].stamp == file.stamp}
    healed = now.further != before.reading.further or not before.passes.keys() <= now.files.keys()
    if sequential and any(f.is_open and (f.missed or g in same) for g, f in now.files.items()):
        passed = False
    passes = {}
    for gfid, file in same.items():
        count = before.passes.get(gfid, 0)
        restarts = file.is_open or (healed and count < PASSES_MAX)
        passes[gfid] = 0 if restarts else min(PASSES_MAX, count + passed)
    return Progress(now, passes)
