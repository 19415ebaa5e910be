"""Decides from digests which copies or fragments of a range of a file are wrong.

Fragment i of a dispersed file is the value at i + 1 of a polynomial over GF(256), whose
coefficients are the file's data. Each chunk of a fragment holds the eight bit planes of its symbols
one after the other. A fragment's digest is the CRC of each plane. A CRC is linear, so the digests
lie on a polynomial of the same degree, and the fragments are verified without being sent anywhere.
"""

from __future__ import annotations

import functools
import itertools
from collections.abc import Hashable, Mapping, Sequence

from gd2raft.core.copies.entries import SetShape

PLANES, PLANE_BITS = 8, 32
POLYNOMIAL = 0x11D
_REDUCTION = sum(1 << PLANE_BITS * bit for bit in range(PLANES + 1) if POLYNOMIAL >> bit & 1)


def outvoted(values: Mapping[int, Hashable], quorum: int) -> frozenset[int] | None:
    """Return the bricks that differ from a quorum, or None if they differ and there is no quorum.

    >>> outvoted({0: "a", 1: "a", 2: "b"}, 2), outvoted({0: "a", 1: "b"}, 2)
    (frozenset({2}), None)
    """
    votes = list(values.values())
    if len(set(votes)) <= 1:
        return frozenset()
    if votes.count(winner := max(votes, key=votes.count)) < quorum:
        return None
    return frozenset(brick for brick, value in values.items() if value != winner)


def wrong_ranges(shape: SetShape, digests: Mapping[int, str]) -> frozenset[int] | None:
    """Return the bricks whose range is provably wrong, or None if some are but none provably.

    A digest has the form LENGTH:HEX.
    """
    if shape.kind != "disperse":
        return outvoted(digests, shape.quorum(data=True))
    parts = {brick: digest.partition(":") for brick, digest in digests.items()}
    short = outvoted({brick: part[0] for brick, part in parts.items()}, shape.fragments)
    if short is None:
        return None
    sums = {brick: int(part[2] or "0", 16) for brick, part in parts.items() if brick not in short}
    if len(sums) <= shape.fragments:
        return short
    # Any `fragments` values fit a polynomial, so a proof needs at least one more.
    for count in range(len(sums), shape.fragments, -1):
        for bricks in itertools.combinations(sorted(sums), count):
            if _fit(bricks, sums, shape.fragments):
                return frozenset(digests.keys() - set(bricks))
    return None


def _fit(bricks: Sequence[int], sums: Mapping[int, int], fragments: int) -> bool:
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
