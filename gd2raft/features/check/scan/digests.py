"""Computes the digests of a file's ranges (features/check/rules/contents.py), and of whole files."""

from __future__ import annotations

import contextlib
import errno
import functools
import hashlib
import itertools
import os
import stat
from collections.abc import Iterator

import xxhash

from gd2raft.brick import bitrot
from gd2raft.brick.tree import GONE, hole_end
from gd2raft.core.copies.entries import CHUNK_BYTES, RANGE_BYTES, UNREADABLE, Summed
from gd2raft.core.copies.parity import plane_sums
from gd2raft.features.check.rules.contents import Piece

ZERO_RUN = bytes(4)
SUM_RANGES = 8
DISK_ERRORS = (errno.EIO, errno.EBADMSG, errno.EUCLEAN)

_buffer = memoryview(bytearray(RANGE_BYTES))


@contextlib.contextmanager
def reading(name: bytes) -> Iterator[int | None]:
    """Open a regular file in the working directory, and yield None if there is none."""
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
        data = _buffer[: os.preadv(file, [_buffer], offset)]
    except OSError as error:
        if error.errno not in DISK_ERRORS:
            raise
        return UNREADABLE
    return _digest_data(data, fragment)


def pieces(file: int, offset: int, ends: list[int], *, fragment: bool) -> list[Piece]:
    data = os.pread(file, RANGE_BYTES, offset)
    parts = (data[start:end] for start, end in itertools.pairwise([0, *ends]) if end <= len(data))
    return [Piece(_digest_data(memoryview(part), fragment), _zeros(part)) for part in parts]


def _zeros(data: bytes) -> list[int]:
    chunks = (data[at : at + CHUNK_BYTES] for at in range(0, len(data), CHUNK_BYTES))
    return [len(ZERO_RUN) * chunk.count(ZERO_RUN) if any(chunk) else len(chunk) for chunk in chunks]


def has_data(name: bytes) -> bool:
    """Return whether a name is a regular file that is more than a hole."""
    with contextlib.suppress(OSError), reading(name) as file:
        return file is not None and os.lseek(file, 0, os.SEEK_DATA) >= 0
    return False


def is_hole(file: int, offset: int) -> bool:
    return hole_end(file, offset) >= offset + RANGE_BYTES


@functools.cache
def _digest_zeros(fragment: bool) -> str:
    return _digest_data(memoryview(bytes(RANGE_BYTES)), fragment)


def _digest_data(data: memoryview, fragment: bool) -> str:
    return f"{len(data)}:{plane_sums(data) if fragment else xxhash.xxh3_128_hexdigest(data)}"


class WholeFile:
    """The SHA-256 of a file, which is computed in several calls."""

    def __init__(self) -> None:
        self._hash = hashlib.sha256()
        self._offset = 0

    def advance(self, file: int) -> Summed:
        for _ in range(SUM_RANGES):
            if not (size := os.preadv(file, [_buffer], self._offset)):
                return Summed(self._hash.hexdigest(), self._matches_signature(file))
            self._hash.update(_buffer[:size])
            self._offset += size
        return Summed(bytes_read=SUM_RANGES * RANGE_BYTES)

    def _matches_signature(self, file: int) -> bool | None:
        signed = bitrot.signature(file)
        return None if signed is None else signed == self._hash.digest()
