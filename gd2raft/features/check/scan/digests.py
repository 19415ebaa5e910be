"""Computes the digests of a file's ranges (features/check/rules/contents.py), and of whole files."""

import contextlib
import hashlib
import itertools
import os

from gd2raft.brick import bitrot
from gd2raft.brick.ranges import digest_data
from gd2raft.brick.ranges import digest_range as digest_range
from gd2raft.brick.ranges import is_hole as is_hole
from gd2raft.brick.ranges import reading as reading
from gd2raft.core.copies.entries import CHUNK_BYTES, RANGE_BYTES, Summed
from gd2raft.features.check.rules.contents import Piece

ZERO_RUN = bytes(4)
SUM_RANGES = 8

_buffer = memoryview(bytearray(RANGE_BYTES))


def pieces(file: int, offset: int, ends: list[int], *, fragment: bool) -> list[Piece]:
    data = os.pread(file, RANGE_BYTES, offset)
    parts = (data[start:end] for start, end in itertools.pairwise([0, *ends]) if end <= len(data))
    return [Piece(digest_data(memoryview(part), fragment), _zeros(part)) for part in parts]


def _zeros(data: bytes) -> list[int]:
    chunks = (data[at : at + CHUNK_BYTES] for at in range(0, len(data), CHUNK_BYTES))
    return [len(ZERO_RUN) * chunk.count(ZERO_RUN) if any(chunk) else len(chunk) for chunk in chunks]


def has_data(name: bytes) -> bool:
    """Return whether a name is a regular file that is more than a hole."""
    with contextlib.suppress(OSError), reading(name) as file:
        return file is not None and os.lseek(file, 0, os.SEEK_DATA) >= 0
    return False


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
