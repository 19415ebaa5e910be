"""Decides from digests which copies or fragments of a range of a file are wrong."""

import itertools
from collections.abc import Collection, Hashable, Mapping, Sequence

import msgspec
from msgspec.structs import replace

from gd2raft.core.copies import parity, range_digests
from gd2raft.core.copies.entries import CHUNK_BYTES, SetShape

Pairs = frozenset[tuple[int, int]]


class Piece(msgspec.Struct, frozen=True):
    """A part of a range. `zeros` has for each chunk the number of bytes in runs of zeros."""

    digest: str
    zeros: list[int]


class Vote(msgspec.Struct, frozen=True, kw_only=True):
    """What the copies of one range, or of a whole file, say about each other.

    wrong: The copies that a majority contradicts.
    undecided: Whether some data has no majority.
    unverified: Whether some data has no more fragments than a read needs.
    differing: The pairs of replicas that are not equal.
    conflicting: Those pairs that also differ before the shorter one ends.
    zeros: The pairs of copies of which the first has zeros where the second has data.
    """

    wrong: frozenset[int] = frozenset()
    unreadable: frozenset[int] = frozenset()
    undecided: bool = False
    unverified: bool = False
    differing: Pairs = frozenset()
    conflicting: Pairs = frozenset()
    zeros: Pairs = frozenset()

    def __or__(self, other: Vote) -> Vote:
        fields = self.__struct_fields__
        return Vote(**{name: getattr(self, name) | getattr(other, name) for name in fields})


class Contents(msgspec.Struct, frozen=True, kw_only=True):
    """The outcome of comparing the copies on the bricks `compared`.

    `ranges` is the number of ranges that differ. `offset` and `digests` are those of the first one.
    """

    compared: frozenset[int] = frozenset()
    vote: Vote = Vote()
    ranges: int = 0
    offset: int = 0
    digests: dict[int, str] = {}

    def with_range(self, offset: int, digests: dict[int, str], found: Vote) -> Contents:
        """Add the vote on a range that differs."""
        first = self if self.ranges else replace(self, offset=offset, digests=digests)
        return replace(first, vote=self.vote | found, ranges=self.ranges + 1)


def outvoted(values: Mapping[int, Hashable], quorum: int) -> frozenset[int] | None:
    """Return the bricks that differ from a quorum, or None if they differ and there is no quorum.

    >>> outvoted({0: "a", 1: "a", 2: "b"}, 2), outvoted({0: "a", 1: "b"}, 2)
    (frozenset({2}), None)
    """
    votes = list(values.values())
    if len(set(votes)) <= 1:
        return frozenset()
    winner = max(votes, key=votes.count)
    if votes.count(winner) < quorum:
        return None
    return frozenset(brick for brick, value in values.items() if value != winner)


def agree(shape: SetShape, digests: Mapping[int, str]) -> bool:
    """Return whether the digests of a range show no difference."""
    return range_digests.agree(digests, shape.fragments if shape.is_dispersed else None)


def piece_ends(shape: SetShape, digests: Mapping[int, str]) -> list[int]:
    """Return where to cut a range, so that every copy has each piece either whole or not at all."""
    unit = CHUNK_BYTES if shape.kind == "disperse" else 1
    return sorted(
        {range_digests.length_of(digest) // unit * unit for digest in digests.values()} - {0}
    )


def vote(
    shape: SetShape, digests: Mapping[int, str], pieces: Mapping[int, Sequence[Piece]]
) -> Vote:
    """Judge a range. What remains of a short copy has a vote like any other copy.

    `pieces` are those of the readable copies, cut at piece_ends().
    """
    lengths = {brick: range_digests.length_of(digests[brick]) for brick in pieces}
    wrong = outvoted(lengths, shape.quorum(data=True))
    not_outvoted = lengths.keys() - (wrong or ())
    right_length = max((lengths[brick] for brick in not_outvoted), default=0)
    pairs = () if shape.is_dispersed else itertools.permutations(pieces, 2)
    found = Vote(
        wrong=wrong or frozenset(),
        unreadable=frozenset(digests.keys() - pieces.keys()),
        undecided=wrong is None,
        differing=frozenset((a, b) for a, b in pairs if digests[a] != digests[b]),
    )
    for number, end in enumerate(piece_ends(shape, digests)):
        held = {brick: own[number] for brick, own in pieces.items() if number < len(own)}
        if end <= right_length:
            found |= _vote_on_piece(shape, held)
        elif not shape.is_dispersed:  # Only outvoted copies are this long, but one may be chosen.
            found |= Vote(zeros=_zeros(shape, held, frozenset()))
    return found


def _vote_on_piece(shape: SetShape, held: Mapping[int, Piece]) -> Vote:
    bad = _wrong_pieces(shape, {brick: piece.digest for brick, piece in held.items()})
    pairs = () if shape.is_dispersed else itertools.permutations(held, 2)
    return Vote(
        conflicting=frozenset((a, b) for a, b in pairs if held[a].digest != held[b].digest),
        wrong=bad or frozenset(),
        undecided=bad is None,
        unverified=shape.is_dispersed and len(held) <= shape.fragments,
        zeros=_zeros(shape, held, bad or frozenset()),
    )


def _wrong_pieces(shape: SetShape, digests: Mapping[int, str]) -> frozenset[int] | None:
    if agree(shape, digests):
        return frozenset()
    if shape.kind != "disperse":
        return outvoted(digests, shape.quorum(data=True))
    sums = range_digests.sums_of(digests)
    # Any `fragments` values fit a polynomial, so a proof needs at least one more.
    for count in range(len(sums) - 1, shape.fragments, -1):
        groups = itertools.combinations(sorted(sums), count)
        fitting = [bricks for bricks in groups if parity.fit(bricks, sums, shape.fragments)]
        if len(fitting) > 1:
            return None  # Several versions of the data are equally well supported.
        if fitting:
            return frozenset(sums.keys() - set(fitting[0]))
    return None


def _zeros(shape: SetShape, held: Mapping[int, Piece], bad: Collection[int]) -> Pairs:
    """Return the pairs of copies of which the first has zeros where the second has data.

    Padding leaves runs of zeros in sound fragments. So only whole chunks count there, and only if
    they are zero in all the fragments that agree.
    """

    def erases(zeros: Sequence[int], brick: int, least: int) -> bool:
        counts = zip(zeros, held[brick].zeros, strict=False)
        return any(theirs >= least and theirs > own for theirs, own in counts)

    if not shape.is_dispersed:
        pairs = itertools.permutations(held, 2)
        return frozenset((a, b) for a, b in pairs if erases(held[a].zeros, b, 1))
    good = held.keys() - set(bad)
    common = [min(counts) for counts in zip(*(held[brick].zeros for brick in good), strict=False)]
    erased = [brick for brick in bad if erases(common, brick, CHUNK_BYTES)]
    return frozenset(itertools.product(good, erased))
