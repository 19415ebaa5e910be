"""Computes the digest of one range of a copy or a fragment. All functions block."""

import contextlib
import errno
import functools
import os
import stat
from collections.abc import Iterator

import xxhash

from gd2raft.brick.tree import GONE, hole_end
from gd2raft.core.copies.entries import RANGE_BYTES, UNREADABLE
from gd2raft.core.copies.parity import plane_sums

DISK_ERRORS = (errno.EIO, errno.EBADMSG, errno.EUCLEAN)


@contextlib.contextmanager
def reading(name: bytes) -> Iterator[int | None]:
    """Open a regular file, and yield None if there is none."""
    try:
        # O_PATH cannot open a device that a client has put there since the file was listed.
        place = os.open(name, os.O_PATH | os.O_NOFOLLOW)
    except OSError as error:
        if error.errno not in GONE:
            raise
        yield None
        return
    with contextlib.ExitStack() as stack:
        stack.callback(os.close, place)
        if not stat.S_ISREG(os.fstat(place).st_mode):
            yield None
            return
        file = os.open(f"/proc/self/fd/{place}", os.O_RDONLY | os.O_NOATIME)
        stack.callback(os.close, file)
        yield file


def digest_range(file: int, offset: int, *, fragment: bool) -> str:
    if is_hole(file, offset):
        return _digest_zeros(fragment)
    try:
        data = memoryview(os.pread(file, RANGE_BYTES, offset))
    except OSError as error:
        if error.errno not in DISK_ERRORS:
            raise
        return UNREADABLE
    return digest_data(data, fragment)


def is_hole(file: int, offset: int) -> bool:
    return hole_end(file, offset) >= offset + RANGE_BYTES


@functools.cache
def _digest_zeros(fragment: bool) -> str:
    return digest_data(memoryview(bytes(RANGE_BYTES)), fragment)


def digest_data(data: memoryview, fragment: bool) -> str:
    return f"{len(data)}:{plane_sums(data) if fragment else xxhash.xxh3_128_hexdigest(data)}"
