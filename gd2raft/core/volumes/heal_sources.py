"""Finds the remaining bricks of a subvolume that lack data which only departing bricks have.

Writes in flight must not count as missing data. A replica marks those as dirty, and marks another
brick as pending only after a write has failed there. Fragment versions only increase, so a brick is
compared with the versions that the other bricks had a moment earlier.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence

import msgspec

from gd2raft.core.model import Brick, BrickType, Subvolume

Version = tuple[int, int]
"""The versions of a fragment's data and metadata."""


class Marks(msgspec.Struct, frozen=True):
    """The heal state on one brick's disk.

    `lost` means that the brick is missing or unreadable. `pending` lists the ids of the replicas
    that it has marked as needing heal. `versions` gives the versions of its fragments by gfid.
    `stale` means that the brick counts as lost because it was rolled back.
    """

    lost: bool = False
    pending: list[str] = []
    versions: dict[str, Version] = {}
    stale: bool = False


Found = Mapping[str, Marks]
"""The marks by brick id. Bricks that could not be queried are omitted."""


def staying(subvol: Subvolume, leaving: Sequence[str]) -> list[Brick]:
    """Return the data bricks that remain. An arbiter holds no data and is excluded."""
    return [b for b in subvol.bricks if b.id not in leaving and b.type is BrickType.BRICK]


def is_lost(brick: Brick, found: Found) -> bool:
    return brick.id in found and found[brick.id].lost


def replicas_behind(
    subvol: Subvolume, leaving: Sequence[str], found: Found, doubted: Collection[str] = ()
) -> list[Brick]:
    """Return the remaining replicas if none is known to be complete, and otherwise nothing.

    Files are not compared individually, because a mark on a directory covers everything below it.
    `doubted` has the ids of the bricks that may have missed writes. Such a brick has no record of
    that, so it counts as complete only if the marks of the other bricks can be read.
    """
    kept = staying(subvol, leaving)
    witnesses = [found[b.id] for b in subvol.bricks if b not in kept and b.id in found]
    pending = {brick for marks in witnesses for brick in marks.pending}
    whole = {brick for brick, marks in found.items() if not marks.lost} - pending
    whole -= unconfirmed(subvol, found, doubted)
    return [] if any(b.id in whole and not b.reset for b in kept) else kept


def unconfirmed(subvol: Subvolume, found: Found, doubted: Collection[str]) -> set[str]:
    """Return the `doubted` bricks if no brick that would know what they missed can be read."""
    readable = [b for b in subvol.bricks if b.id in found and not found[b.id].lost]
    if len(readable) == len(subvol.bricks) or any(
        b.id not in doubted and not b.reset for b in readable
    ):
        return set()
    return {b.id for b in readable if b.id in doubted}


def fragments_behind(
    subvol: Subvolume, leaving: Sequence[str], before: Found, now: Found
) -> list[Brick]:
    """Return the remaining bricks that lack a file of which too few fragments would be left."""
    kept = staying(subvol, leaving)
    readable = {brick: marks for brick, marks in now.items() if not marks.lost}
    for witness in before.keys() & readable.keys():
        for gfid, version in before[witness].versions.items():
            current = {b for b, marks in readable.items() if _has(marks, gfid, version)}
            deleted = witness not in current
            if deleted or all(b in readable and b not in current for b in leaving):
                continue
            behind = [b for b in kept if b.reset or b.id not in current]
            if len(kept) - len(behind) < subvol.data_count:
                return behind
    return []


def stale_bricks(subvol: Subvolume, before: Found, now: Found) -> set[str]:
    """Return the ids of the bricks that lack data which another brick of the subvolume has.

    For replicas, one reading is enough, so `before` and `now` may be the same.
    """
    stale = {brick for marks in now.values() for brick in marks.pending}
    readable = {brick: marks for brick, marks in now.items() if not marks.lost}
    for witness in before.keys() & readable.keys():
        for gfid, version in before[witness].versions.items():
            if _has(readable[witness], gfid, version):  # Otherwise the file has been deleted.
                stale |= {b for b, marks in readable.items() if not _has(marks, gfid, version)}
    return stale & {brick.id for brick in subvol.bricks}


def _has(marks: Marks, gfid: str, version: Version) -> bool:
    own = marks.versions.get(gfid)
    return own is not None and own[0] >= version[0] and own[1] >= version[1]
