"""Reads and outdates the fragments of a brick. All functions block."""

from __future__ import annotations

import contextlib
import functools
import os
import stat
import struct
from collections.abc import Iterable

from gd2raft.brick import heal_index, marks
from gd2raft.brick.tree import attribute, hole_end
from gd2raft.core.copies.parity import plane_sums
from gd2raft.core.volumes.brick_layout import handle_of
from gd2raft.gluster.fragments.verdicts import State

RANGE_BYTES = 1 << 20
NEEDS_HEAL = 2
"""A dirty count of 1 could be a client's change in flight."""


def states(brick: str, gfids: Iterable[str]) -> dict[str, State]:
    """Leave out the fragments that clients cannot use: missing, unreadable and outdated ones."""
    found = {}
    for gfid in gfids:
        with contextlib.suppress(OSError):
            state = _state(heal_index.file_of(brick, gfid))
            if not state.version[0] & marks.BEING_HEALED:
                found[gfid] = state
    return found


def sums(brick: str, ranges: Iterable[tuple[str, int]]) -> list[str]:
    """Return the sum of the range at each gfid and offset, or "" if it cannot be read."""
    return [_sum(f"{brick}/{handle_of(gfid)}", offset) for gfid, offset in ranges]


def outdate(brick: str, gfids: Iterable[str]) -> None:
    """Give fragments of a stopped brick the state of an interrupted heal. Raises OSError.

    Their bytes and the number of their version remain. The version changes last, so that no
    interruption leaves an outdated fragment that is not listed for self-heal.
    """
    for gfid in gfids:
        state = _state(file := f"{brick}/{handle_of(gfid)}")
        heal_index.add(brick, gfid)
        dirty = max(state.dirty[0], NEEDS_HEAL), state.dirty[1]
        os.setxattr(file, marks.EC_DIRTY, struct.pack(">qq", *dirty), follow_symlinks=False)
        version = state.version[0] | marks.BEING_HEALED, state.version[1]
        os.setxattr(file, marks.EC_VERSION, struct.pack(">QQ", *version), follow_symlinks=False)


def _state(file: str) -> State:
    status, counters = os.lstat(file), (marks.fragment_version(file), marks.fragment_dirty(file))
    if not stat.S_ISREG(status.st_mode):
        return State("directory" if stat.S_ISDIR(status.st_mode) else "other", *counters)
    return State("file", *counters, int.from_bytes(attribute(file, marks.EC_SIZE)), status.st_size)


def _sum(handle: str, offset: int) -> str:
    with contextlib.suppress(OSError):
        file = os.open(handle, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK | os.O_NOATIME)
        try:
            if hole_end(file, offset) >= offset + RANGE_BYTES:
                return _sum_of_hole()
            return plane_sums(memoryview(os.pread(file, RANGE_BYTES, offset)))
        finally:
            os.close(file)
    return ""


@functools.cache
def _sum_of_hole() -> str:
    return plane_sums(memoryview(bytes(RANGE_BYTES)))
