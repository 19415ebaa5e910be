"""Compares the digests that several bricks have for one range. A digest has the form LENGTH:HEX."""

from collections.abc import Mapping

from gd2raft.core.copies import parity
from gd2raft.core.copies.entries import UNREADABLE


def agree(digests: Mapping[int, str], fragments: int | None) -> bool:
    """Return whether the digests, by the position of their brick, show no difference.

    `fragments` is the number of bricks that hold a dispersed file, and None for replicas.
    """
    if UNREADABLE in digests.values():
        return False
    if fragments is None:
        return len(set(digests.values())) <= 1
    same_length = len(set(map(length_of, digests.values()))) <= 1
    return same_length and parity.fit(sorted(digests), sums_of(digests), fragments)


def length_of(digest: str) -> int:
    return 0 if digest == UNREADABLE else int(digest.partition(":")[0] or "0")


def sums_of(digests: Mapping[int, str]) -> dict[int, int]:
    return {brick: int(digest.partition(":")[2] or "0", 16) for brick, digest in digests.items()}
