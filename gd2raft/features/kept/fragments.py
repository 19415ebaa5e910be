"""Decodes the fragments of a dispersed file. This module performs no I/O.

GlusterFS cuts a file into stripes of K chunks of 512 bytes. The brick at position P stores the sum
of chunk J times (P + 1) ** (K - 1 - J) in GF(256). A chunk holds its 512 numbers as 8 planes of 64
bytes, one plane for each bit, so a multiplication is an exclusive or of planes.
"""

import functools
from collections.abc import Mapping

CHUNK_BYTES = 512
PLANE_BYTES = 64
BITS = 8
MODULUS = 0x11D


def _times(a: int, b: int) -> int:
    product = 0
    for bit in range(BITS):
        if b >> bit & 1:
            product ^= a
        a = (a << 1) ^ (MODULUS if a & 0x80 else 0)
    return product


def _power(base: int, exponent: int) -> int:
    return functools.reduce(_times, [base] * exponent, 1)


@functools.lru_cache(16)
def _inverse(positions: tuple[int, ...]) -> list[list[int]]:
    """Return the matrix that turns the fragments at these positions into the chunks."""
    count = len(positions)
    rows = []
    for number, position in enumerate(positions):
        encoding = [_power(position + 1, count - 1 - j) for j in range(count)]
        identity = [int(j == number) for j in range(count)]
        rows.append(encoding + identity)
    # Gauss-Jordan elimination turns the left half into the identity, and the right into the inverse.
    for column in range(count):
        pivot = next(number for number in range(column, count) if rows[number][column])
        rows[column], rows[pivot] = rows[pivot], rows[column]
        scale = _power(rows[column][column], 254)  # In GF(256), this is the reciprocal.
        unit = [_times(value, scale) for value in rows[column]]
        rows = [
            [a ^ _times(row[column], b) for a, b in zip(row, unit, strict=True)] for row in rows
        ]
        rows[column] = unit
    return [row[count:] for row in rows]


def _planes(data: bytes) -> list[int]:
    starts = (range(bit * PLANE_BYTES, len(data), CHUNK_BYTES) for bit in range(BITS))
    return [int.from_bytes(b"".join(data[at : at + PLANE_BYTES] for at in each)) for each in starts]


def decode(fragments: Mapping[int, bytes]) -> bytes:
    """Return the data of K equally long runs of whole chunks, given by their bricks' positions."""
    length = len(next(iter(fragments.values()))) // BITS
    sources = [_planes(data) for data in fragments.values()]
    decoded = list[bytes]()
    for factors in _inverse(tuple(fragments)):
        planes = [0] * BITS
        for factor, source in zip(factors, sources, strict=True):
            for bit, plane in enumerate(source):
                product = _times(factor, 1 << bit)
                for target in range(BITS):
                    if product >> target & 1:
                        planes[target] ^= plane
        decoded += (plane.to_bytes(length) for plane in planes)
    starts = range(0, length, PLANE_BYTES)
    return b"".join(plane[at : at + PLANE_BYTES] for at in starts for plane in decoded)
