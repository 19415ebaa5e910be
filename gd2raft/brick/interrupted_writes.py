"""Finds the files of a replica whose last change was cut off by a crash. All functions block.

A client marks a file as dirty on all replicas before a change, and accuses those that missed it only
afterwards. If the bricks or the client die in between, the copies differ and none is accused. The
dirty index lists such files, but also every file that is being written.

Index entries are hard links to a base file, and each brick process creates its own base file. The
entries that earlier processes left can therefore be told apart by that file's time.
"""

import contextlib
import itertools
import os
import time
from collections.abc import Iterator

from gd2raft.brick import heal_index
from gd2raft.brick.marks import against
from gd2raft.core.volumes.brick_layout import DIRTY_INDEX, INDEX

ENTRIES_MAX = 1000
"""Limits the work for a heal backlog. `find` always reads the whole dirty index."""
ABANDONED_S = 60.0
"""A client removes its mark a second after its last write, so an older mark is a dead client's."""
_LEFT_OVER = 0


def note_start(brick: str) -> None:
    """Mark the present index entries as left over. Call it just before the brick's process starts."""
    # An unreadable index must not keep the brick offline. `find` reports the error.
    with contextlib.suppress(OSError):
        for _, entry in _entries(brick):
            with contextlib.suppress(OSError):
                os.utime(entry, (_LEFT_OVER, _LEFT_OVER), follow_symlinks=False)


def find(brick: str, members: frozenset[str], *, running: bool) -> Iterator[str]:
    """Yield the gfids of marked files that no change in progress explains, some of them twice.

    Raises OSError.
    """
    marks = {against(name) for name in (*members, "dirty")}
    for gfid, entry in _entries(brick, dirty_max=None) if members else ():
        if not heal_index.is_marked(brick, gfid, marks):
            continue
        with contextlib.suppress(*heal_index.GONE):  # The file has just been healed or deleted.
            changed_at = os.lstat(heal_index.file_of(brick, gfid)).st_ctime
            left_over = not running or os.stat(entry).st_mtime == _LEFT_OVER
            if left_over or time.time() - changed_at > ABANDONED_S:
                yield gfid


def listed(brick: str) -> Iterator[str]:
    """Yield the gfids of the first files that are being changed, or have been. Raises OSError."""
    return (gfid for gfid, _ in _entries(brick))


def _entries(brick: str, dirty_max: int | None = ENTRIES_MAX) -> Iterator[tuple[str, str]]:
    """Yield the gfid and the path of each entry of both indices."""
    for index, most in ((DIRTY_INDEX, dirty_max), (INDEX, ENTRIES_MAX)):
        for gfid in itertools.islice(heal_index.listed(brick, index), most):
            yield gfid, f"{brick}/{index}/{gfid}"
