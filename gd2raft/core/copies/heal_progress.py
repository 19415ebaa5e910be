"""Decides which entries of a brick's heal index make no progress. This module performs no I/O.

The index is read at intervals, with a pass of self-heal between two readings. A pass counts against
an entry only if self-heal has finished it without healing anything, and nobody is using the file.

Passes are counted separately for a replicated file that a program keeps changing. Self-heal never
finishes with a sharded file while it grows, and only a pause of its writer helps.
"""

from collections.abc import Mapping
from typing import NamedTuple

PASSES_MAX = 6


class Listed(NamedTuple):
    """A file in the index. `stamp` changes when a client writes to it.

    `is_open` means that a client or self-heal has it open. `missed` is false if an ordinary write
    to a dispersed file explains the entry. `changed_ns` also moves when only the attributes change.
    """

    stamp: tuple[int, ...]
    is_open: bool = False
    missed: bool = True
    changed_ns: int = 0


class Reading(NamedTuple):
    """The first entries of the index by gfid, and the number of further ones."""

    files: Mapping[str, Listed] = {}
    further: int = 0


class StuckFiles(NamedTuple):
    """The names of the files in `Progress.stalled` and `Progress.busy`, as text for users."""

    stalled: str = ""
    busy: str = ""


class Progress(NamedTuple):
    """`passes` counts the failed passes of each file that was the same in the last two readings.

    `busy_passes` counts those of each file that a program has changed between all of them.
    """

    reading: Reading = Reading()
    passes: Mapping[str, int] = {}
    busy_passes: Mapping[str, int] = {}

    @property
    def stalled(self) -> list[str]:
        return sorted(gfid for gfid, count in self.passes.items() if count >= PASSES_MAX)

    @property
    def busy(self) -> list[str]:
        return sorted(gfid for gfid, count in self.busy_passes.items() if count >= PASSES_MAX)

    @property
    def needs_passes(self) -> bool:
        """Whether some entries need further passes before they count as stalled or busy."""
        return len(self.passes) > len(self.stalled) or len(self.busy_passes) > len(self.busy)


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
    busy_passes = {}
    for gfid, file in () if sequential else now.files.items():
        # Self-heal's own attempts change the attributes too, but do not keep the file open.
        is_used = file.is_open or gfid not in same
        if gfid in old and is_used and old[gfid].changed_ns != file.changed_ns:
            busy_passes[gfid] = min(PASSES_MAX, before.busy_passes.get(gfid, 0) + passed)
    return Progress(now, passes, busy_passes)
