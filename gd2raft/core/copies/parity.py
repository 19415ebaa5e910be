"""Verifies the fragments of a dispersed file against each other.

Fragment i of a dispersed file is the value at i + 1 of a polynomial over GF(256), whose
coefficients are the file's data. Each chunk of a fragment holds the eight bit planes of its symbols
one after the other. A fragment's digest is the CRC of each plane. A CRC is linear, so the digests
lie on a polynomial of the same degree, and the fragments are verified without being sent anywhere.
"""

import functools
import struct
import zlib
from collections.abc import Mapping, Sequence

from gd2raft.core.copies.entries import CHUNK_BYTES

PLANES, PLANE_BITS = 8, 32
POLYNOMIAL = 0x11D
_REDUCTION = sum(1 << PLANE_BITS * bit for bit in range(PLANES + 1) if POLYNOMIAL >> bit & 1)
PLANE_BYTES = CHUNK_BYTES // PLANES
CHUNKS_AT_ONCE = 128


def plane_sums(data: memoryview) -> str:
    sums, chunks = [0] * PLANES, len(data) // CHUNK_BYTES
    for first in range(0, chunks, CHUNKS_AT_ONCE):
        pieces = _splitter(min(CHUNKS_AT_ONCE, chunks - first)).unpack_from(
            data, first * CHUNK_BYTES
        )
        for plane in range(PLANES):
            sums[plane] = zlib.crc32(b"".join(pieces[plane::PLANES]), sums[plane])
    return f"{sum(value << PLANE_BITS * plane for plane, value in enumerate(sums)):x}"


@functools.cache
def _splitter(chunks: int) -> struct.Struct:
    return struct.Struct(f"{PLANE_BYTES}s" * PLANES * chunks)


def fit(bricks: Sequence[int], sums: Mapping[int, int], fragments: int) -> bool:
    """Return whether the sums of the bricks at these positions belong to the same data."""
    basis = tuple(bricks[:fragments])
    for other in bricks[fragments:]:
        expected = 0
        for brick, weight in zip(basis, _weights(basis, other), strict=True):
            expected ^= _scaled(sums[brick], weight)
        if expected != sums[other]:
            return False
    return True


@functools.lru_cache(maxsize=4096)
def _weights(basis: tuple[int, ...], other: int) -> list[int]:
    """Return the Lagrange coefficients that give the fragment `other` from those of `basis`."""
    weights = []
    for brick in basis:
        above = below = 1
        for each in basis:
            if each != brick:
                above = _product(above, (other + 1) ^ (each + 1))
                below = _product(below, (brick + 1) ^ (each + 1))
        weights.append(next(q for q in range(256) if _product(q, below) == above))
    return weights


def _product(value: int, factor: int) -> int:
    return _multiplied(value, factor, 1, POLYNOMIAL)


def _scaled(planes: int, factor: int) -> int:
    return _multiplied(planes, factor, PLANE_BITS, _REDUCTION)


def _multiplied(value: int, factor: int, plane_bits: int, reduction: int) -> int:
    result = 0
    while factor:
        if factor & 1:
            result ^= value
        value <<= plane_bits
        value ^= (value >> PLANES * plane_bits) * reduction
        factor >>= 1
    return result
