"""Reads and outdates the fragments of a brick. All functions block."""

import contextlib
import functools
import hashlib
import os
import stat
import struct
import time
from collections.abc import Iterable, Iterator

from gd2raft.brick import bitrot, heal_index, marks
from gd2raft.brick.tree import attribute, hole_end
from gd2raft.core.copies.parity import plane_sums
from gd2raft.core.volumes.brick_layout import handle_of
from gd2raft.gluster.fragments.verdicts import State

RANGE_BYTES = 1 << 20
NEEDS_HEAL = 2
"""A dirty count of 1 could be a client's change in flight."""
VERIFY_S = 10.0


def states(brick: str, gfids: Iterable[str]) -> dict[str, State]:
    """Leave out the fragments that clients cannot use: missing, unreadable, bad and outdated ones."""
    found = {}
    for gfid in gfids:
        with contextlib.suppress(OSError):
            file = heal_index.file_of(brick, gfid)
            state = _state(file)
            if not (state.version[0] & marks.BEING_HEALED or attribute(file, bitrot.BAD_FILE)):
                found[gfid] = state
    return found


def sums(brick: str, ranges: Iterable[tuple[str, int]]) -> list[str]:
    """Return the sum of the range at each gfid and offset, or "" if it cannot be read."""
    return [_sum(f"{brick}/{handle_of(gfid)}", offset) for gfid, offset in ranges]


def next_data(brick: str, ranges: Iterable[tuple[str, int]]) -> list[int]:
    """Return where the first data from each range's offset on is."""
    found = []
    for gfid, offset in ranges:
        found.append(offset)
        with contextlib.suppress(OSError), _opened(f"{brick}/{handle_of(gfid)}") as file:
            found[-1] = hole_end(file, offset)
    return found


def suspect(brick: str, gfids: Iterable[str]) -> list[str]:
    """Return the signed fragments that were not shown to match their signatures within VERIFY_S."""
    deadline = time.monotonic() + VERIFY_S
    return [gfid for gfid in gfids if not _is_as_signed(f"{brick}/{handle_of(gfid)}", deadline)]


def outdate(brick: str, gfids: Iterable[str]) -> None:
    """Give fragments of a stopped brick the state of an interrupted heal. Raises OSError.

    Their bytes and the number of their version remain. The version changes last, so that no
    interruption leaves an outdated fragment that is not listed for self-heal.
    """
    for gfid in gfids:
        file = f"{brick}/{handle_of(gfid)}"
        state = _state(file)
        heal_index.add(brick, gfid)
        dirty = max(state.dirty[0], NEEDS_HEAL), state.dirty[1]
        os.setxattr(file, marks.EC_DIRTY, struct.pack(">qq", *dirty), follow_symlinks=False)
        version = state.version[0] | marks.BEING_HEALED, state.version[1]
        os.setxattr(file, marks.EC_VERSION, struct.pack(">QQ", *version), follow_symlinks=False)


def _state(file: str) -> State:
    status = os.lstat(file)
    counters = (marks.fragment_version(file), marks.fragment_dirty(file))
    if not stat.S_ISREG(status.st_mode):
        return State("directory" if stat.S_ISDIR(status.st_mode) else "other", *counters)
    return State("file", *counters, int.from_bytes(attribute(file, marks.EC_SIZE)), status.st_size)


@contextlib.contextmanager
def _opened(handle: str) -> Iterator[int]:
    file = os.open(handle, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK | os.O_NOATIME)
    try:
        yield file
    finally:
        os.close(file)


def _is_as_signed(handle: str, deadline: float) -> bool:
    with contextlib.suppress(OSError), _opened(handle) as file:
        signed = bitrot.signature(file)
        found = hashlib.sha256()
        while signed and time.monotonic() < deadline and (data := os.read(file, RANGE_BYTES)):
            found.update(data)
        return signed in (None, found.digest())
    return False


def _sum(handle: str, offset: int) -> str:
    with contextlib.suppress(OSError), _opened(handle) as file:
        if hole_end(file, offset) >= offset + RANGE_BYTES:
            return _sum_of_hole()
        return plane_sums(memoryview(os.pread(file, RANGE_BYTES, offset)))
    return ""


@functools.cache
def _sum_of_hole() -> str:
    return plane_sums(memoryview(bytes(RANGE_BYTES)))
