"""Reads from the disk of one brick whether it is nearly full, and whether files wait to be healed.

All of it blocks. disk_watch.py decides when to read.
"""

from __future__ import annotations

import contextlib
import itertools
import math
import os
import stat
import struct
import time
from collections.abc import Mapping
from typing import NamedTuple

from gd2raft.core.volumes.brick_layout import INDEX, handle_of, is_entry

FULL_SHARE = 0.90
SPACE_SHARE = 0.88
"""Below that it has space again: a disk at the edge isn't told of all the time."""
INDEX_READ_MAX = 1000
CHANGE_S = 0.2
"""So long a change that reaches all bricks may keep a file in the index."""
LOCK_S = 20.0
"""So long after its last write, a client of a dispersed set may still hold a file's lock."""
HEALING = -math.inf
"""As the time when a file is due: it waits for as long as it is in the index."""


class WatchedBrick(NamedTuple):
    """`online`: its index exists only once it has run. `lists_writes`: the index also names files
    that are merely being written, as in a dispersed set that has all its bricks. `reported`: ids
    of files of its volume that are said to be in split-brain.
    """

    path: str
    volume: str
    options: Mapping[str, str]
    online: bool
    lists_writes: bool
    reported: frozenset[str] = frozenset()


class Disk(NamedTuple):
    """`percent`: how much is used; 0 unless it is nearly full. `due`: the first files of its index,
    and from when each counts as waiting to be healed. `split`: a reported one is in the index.
    """

    percent: int = 0
    heals: bool = False
    due: Mapping[str, float] = {}
    split: bool = False


def look_at(brick: WatchedBrick, before: Disk, now: float) -> Disk:
    """A file waits to be healed when it stays in the index for longer than a write explains."""
    try:
        percent = percent_if_full(brick.path, before)
    except OSError:
        return before._replace(due={})
    comparable = 0 < len(before.due) < INDEX_READ_MAX  # no names are known after a restart
    same_heal = before.heals and not (brick.lists_writes and comparable)
    due = {}
    for name in _index_of(brick.path):
        if same_heal or before.due.get(name) == HEALING:
            due[name] = HEALING
        elif not brick.lists_writes:
            due[name] = min(now + CHANGE_S, before.due.get(name, now + CHANGE_S))
        elif (left_s := _write_explains_s(brick, name)) is None:
            due[name] = HEALING
        else:  # it enters the index before the write changes its ctime
            due[name] = max(now + left_s, before.due.get(name, now + LOCK_S))
    split = any(os.path.lexists(f"{brick.path}/{INDEX}/{gfid}") for gfid in brick.reported)
    return Disk(percent, any(at <= now for at in due.values()), due, split)


def percent_if_full(path: str, before: Disk) -> int:
    """0 unless it is nearly full. Raises OSError."""
    found = os.statvfs(path)
    share = 1 - found.f_bavail / max(1, found.f_blocks - found.f_bfree + found.f_bavail)
    return round(share * 100) if share >= (SPACE_SHARE if before.percent else FULL_SHARE) else 0


def _write_explains_s(brick: WatchedBrick, gfid: str) -> float | None:
    """For how much longer its last write explains that a fragment is in the index; None: none can.

    A client counts trusted.ec.dirty (data, metadata) up when it locks a file to write its data, and
    down when it unlocks, if all bricks took part. So a count above 1 is left from a change that a
    brick missed. So is any count of a folder, unless clients are told to mark those in advance.
    """
    handle = f"{brick.path}/{handle_of(gfid)}"
    with contextlib.suppress(OSError, struct.error):
        found = os.stat(handle)
        dirty = max(struct.unpack(">qq", os.getxattr(handle, "trusted.ec.dirty")))
        in_advance = (
            stat.S_ISREG(found.st_mode) or "disperse.optimistic-change-log" in brick.options
        )
        return None if dirty > in_advance else found.st_ctime + LOCK_S - time.time()
    return 0.0


def _index_of(path: str) -> list[str]:
    """Ids of files that replicas or fragments of this brick miss changes of, the first ones."""
    try:
        with os.scandir(f"{path}/{INDEX}") as entries:
            names = (entry.name for entry in entries if is_entry(entry.name))
            return list(itertools.islice(names, INDEX_READ_MAX))
    except OSError:
        return []
