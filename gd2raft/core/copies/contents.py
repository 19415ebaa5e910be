"""Decides from digests which copies or fragments of a range of a file are wrong.

Fragment i of a dispersed file is the value at i + 1 of a polynomial over GF(256), whose
coefficients are the file's data. Each chunk of a fragment holds the eight bit planes of its symbols
one after the other. A fragment's digest is the CRC of each plane. A CRC is linear, so the digests
lie on a polynomial of the same degree, and the fragments are verified without being sent anywhere.
"""

from __future__ import annotations

import functools
import itertools
from collections.abc import Collection, Hashable, Mapping, Sequence

import msgspec

from gd2raft.core.copies.entries import CHUNK_BYTES, SetShape

PLANES, PLANE_BITS = 8, 32
POLYNOMIAL = 0x11D
_REDUCTION = sum(1 << PLANE_BITS * bit for bit in range(PLANES + 1) if POLYNOMIAL >> bit & 1)
SHORTER = "Most copies are shorter than another one, which a power cut can cause."
ZEROS = "Most copies have zeros where another one has data, which a power cut can cause."


class Piece(msgspec.Struct, frozen=True):
    """A part of a range. `zeros` has for each chunk the number of bytes in runs of zeros."""

    digest: str
    zeros: list[int]


class Vote(msgspec.Struct, frozen=True):
    """`wrong` is None if the copies differ and none is proven, and `doubt` may then say why.

    `unverified` means that some of the data has no more fragments than a read needs.
    """

    wrong: frozenset[int] | None = frozenset()
    unverified: bool = False
    doubt: str = ""


class Contents(msgspec.Struct, frozen=True, kw_only=True):
    """The outcome of comparing all ranges of a file.

    `undecided` means that some range has no proven copy. `signed` means that bitrot signatures
    decided, and `matching` names the copies that match theirs. `offset` is the start of the first
    range that differs, and `digests` are that range's. See Vote for `unverified` and `doubt`.
    """

    wrong: frozenset[int] = frozenset()
    unreadable: frozenset[int] = frozenset()
    matching: frozenset[int] = frozenset()
    undecided: bool = False
    unverified: bool = False
    doubt: str = ""
    signed: bool = False
    offset: int = 0
    digests: dict[int, str] = {}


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


def agree(shape: SetShape, digests: Mapping[int, str]) -> bool:
    """Return whether the digests of a range show no difference. A digest has the form LENGTH:HEX."""
    if shape.kind != "disperse":
        return len(set(digests.values())) <= 1
    same_length = len(set(map(_length, digests.values()))) <= 1
    return same_length and _fit(sorted(digests), _sums(digests), shape.fragments)


def piece_ends(shape: SetShape, digests: Mapping[int, str]) -> list[int]:
    """Return where to cut a range, so that every copy has each piece either whole or not at all."""
    unit = CHUNK_BYTES if shape.kind == "disperse" else 1
    return sorted({_length(digest) // unit * unit for digest in digests.values()} - {0})


def vote(
    shape: SetShape,
    digests: Mapping[int, str],
    pieces: Mapping[int, Sequence[Piece]],
    *,
    size_proven: bool = False,
    chosen: int | None = None,
) -> Vote:
    """Judge a range that differs. What remains of a short copy has a vote like any other copy.

    `pieces` are cut at piece_ends(). `size_proven` permits shortening a copy. `chosen` is a brick
    whose data an administrator accepts.
    """
    lengths = {brick: _length(digest) for brick, digest in digests.items()}
    if (wrong := outvoted(lengths, shape.quorum(data=True))) is None:
        return Vote(None)
    right = next((lengths[brick] for brick in lengths.keys() - wrong), 0)
    if right < max(lengths.values(), default=0) and not size_proven:
        return Vote(None, doubt=SHORTER)
    unverified = False
    for number in range(sum(end <= right for end in piece_ends(shape, digests))):
        held = {brick: own[number] for brick, own in pieces.items() if number < len(own)}
        bad = _wrong_pieces(shape, {brick: piece.digest for brick, piece in held.items()})
        if bad is None:
            return Vote(None)
        if chosen not in held.keys() - bad and _would_erase(shape, held, bad):
            return Vote(None, doubt=ZEROS)
        wrong |= bad
        unverified |= shape.kind == "disperse" and len(held) <= shape.fragments
    return Vote(wrong, unverified)


def _wrong_pieces(shape: SetShape, digests: Mapping[int, str]) -> frozenset[int] | None:
    if agree(shape, digests):
        return frozenset()
    if shape.kind != "disperse":
        return outvoted(digests, shape.quorum(data=True))
    sums = _sums(digests)
    # Any `fragments` values fit a polynomial, so a proof needs at least one more.
    for count in range(len(sums) - 1, shape.fragments, -1):
        groups = itertools.combinations(sorted(sums), count)
        if fitting := [bricks for bricks in groups if _fit(bricks, sums, shape.fragments)]:
            return frozenset(sums.keys() - set(fitting[0])) if len(fitting) == 1 else None
    return None


def _would_erase(shape: SetShape, held: Mapping[int, Piece], bad: Collection[int]) -> bool:
    """Return whether the majority has zeros where another copy has data.

    Lost writes read as zeros on every brick, so such copies agree without being independent.
    Padding leaves runs of zeros in sound fragments, so only whole chunks count there.
    """
    least = CHUNK_BYTES if shape.kind == "disperse" else 1
    good = (piece.zeros for brick, piece in held.items() if brick not in bad)
    common = [min(counts) for counts in zip(*good, strict=False)]
    return any(
        theirs >= least and theirs > own
        for brick in bad
        for theirs, own in zip(common, held[brick].zeros, strict=False)
    )


def _length(digest: str) -> int:
    return int(digest.partition(":")[0] or "0")


def _sums(digests: Mapping[int, str]) -> dict[int, int]:
    return {brick: int(digest.partition(":")[2] or "0", 16) for brick, digest in digests.items()}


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
