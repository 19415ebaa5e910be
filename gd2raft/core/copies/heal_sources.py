"""Turns the marks of self-heal into evidence for the rating of copies (rating.py).

Writes in flight must not count as missing data. A replica marks those as dirty, and marks another
brick as pending only after a write has failed there. Fragment versions only increase, so a brick is
compared with the versions that the other bricks had a moment earlier.
"""

from collections.abc import Collection, Mapping, Sequence

import msgspec
from msgspec.structs import replace

from gd2raft.core.copies.availability import Copy
from gd2raft.core.copies.rating import NO_EVIDENCE, Evidence, Unconfirmed, rate
from gd2raft.core.model import Brick, BrickType, Subvolume

Version = tuple[int, int]
"""The versions of a fragment's data and metadata."""


class Marks(msgspec.Struct, frozen=True):
    """The heal state on one brick's disk.

    `lost` means that the brick is missing or unreadable. `pending` lists the ids of the replicas
    that it has marked as needing heal. `versions` gives the versions of its fragments by gfid.
    `stale` means that the brick counts as lost because it was rolled back. `interrupted` and
    `index_incomplete` are explained in rating.Evidence.
    `online` means that the brick's process serves clients.

    `more` means that the rest of the index has not been read, and gluster/marks_search.py handles
    that.
    """

    lost: bool = False
    pending: list[str] = []
    versions: dict[str, Version] = {}
    stale: bool = False
    interrupted: bool = False
    index_incomplete: bool = False
    online: bool = False
    more: bool | None = None


Found = Mapping[str, Marks]
"""The marks by brick id. Bricks that could not be queried are omitted."""


def staying(subvol: Subvolume, leaving: Sequence[str]) -> list[Brick]:
    """Return the data bricks that remain. An arbiter holds no data and is excluded."""
    return [b for b in subvol.bricks if b.id not in leaving and b.type is BrickType.BRICK]


def is_lost(brick: Brick, found: Found) -> bool:
    return brick.id in found and found[brick.id].lost


def too_few(subvol: Subvolume, leaving: Sequence[str], faulty: Collection[str]) -> list[Brick]:
    """Return the remaining bricks that are `faulty` if too few others remain, or else nothing."""
    kept = staying(subvol, leaving)
    behind = [brick for brick in kept if brick.id in faulty]
    return behind if len(kept) - len(behind) < subvol.data_count else []


def with_marks(known: Evidence, marks: Marks | None) -> Evidence:
    """Add what a brick's own marks say about it. None means that they could not be read."""
    if marks is None or marks.lost:
        return replace(known, unread=True)
    return replace(known, interrupted=marks.interrupted, index_incomplete=marks.index_incomplete)


def _on_disks(
    subvol: Subvolume, found: Found, known: Mapping[str, Evidence]
) -> dict[str, Evidence]:
    return {
        b.id: with_marks(replace(known.get(b.id, NO_EVIDENCE), reset=b.reset), found.get(b.id))
        for b in subvol.bricks
    }


def replica_evidence(
    subvol: Subvolume,
    leaving: Sequence[str],
    found: Found,
    doubts: Mapping[str, str],
    known: Mapping[str, Evidence],
) -> dict[str, Evidence]:
    """Add to `known` which replicas lack data that only the `leaving` bricks have.

    Files are not compared individually, because a mark on a directory covers everything below it.
    `doubts` says why bricks may have missed writes. Such a brick has no record of that, so it counts
    as complete only if the marks of the other bricks can be read.
    """
    evidence, kept = _on_disks(subvol, found, known), staying(subvol, leaving)
    witnesses = [found[b.id] for b in subvol.bricks if b not in kept and b.id in found]
    for brick in evidence.keys() & {brick for marks in witnesses for brick in marks.pending}:
        evidence[brick] = replace(evidence[brick], accused=True)
    for brick in unconfirmed(subvol, found, doubts):
        doubt = Unconfirmed(Copy.UNKNOWN, doubts[brick], passing=True)
        evidence[brick] = replace(evidence[brick], unconfirmed=doubt)
    # The marks of a remaining source look like interrupted writes once they are a minute old.
    healing = any(marks.pending for marks in found.values())
    return {b: replace(e, interrupted=False) for b, e in evidence.items()} if healing else evidence


def replicas_behind(
    subvol: Subvolume, leaving: Sequence[str], found: Found, doubted: Collection[str] = ()
) -> list[Brick]:
    """Return the remaining replicas if the marks show none to be complete, and otherwise nothing."""
    evidence = replica_evidence(subvol, leaving, found, dict.fromkeys(doubted, ""), {})
    return too_few(subvol, leaving, rate(subvol, evidence))


def unconfirmed(subvol: Subvolume, found: Found, doubted: Collection[str]) -> set[str]:
    """Return the `doubted` bricks if no brick that would know what they missed can be read."""
    readable = [b for b in subvol.bricks if b.id in found and not found[b.id].lost]
    if len(readable) == len(subvol.bricks) or any(
        b.id not in doubted and not b.reset for b in readable
    ):
        return set()
    return {b.id for b in readable if b.id in doubted}


def fragment_evidence(
    subvol: Subvolume,
    leaving: Sequence[str],
    before: Found,
    now: Found,
    known: Mapping[str, Evidence],
) -> dict[str, Evidence]:
    """Add to `known` which bricks lack a file of which too few fragments would be left."""
    evidence = _on_disks(subvol, now, known)
    faulty = rate(subvol, evidence)
    for brick in fragments_behind(subvol, leaving, before, now, faulty):
        evidence[brick.id] = replace(evidence[brick.id], accused=brick.id not in faulty)
    return evidence


def fragments_behind(
    subvol: Subvolume,
    leaving: Sequence[str],
    before: Found,
    now: Found,
    faulty: Collection[str] = (),
) -> list[Brick]:
    """Return the remaining bricks that lack a file of which too few fragments would be left.

    The `faulty` bricks count as lacking every file.
    """
    kept = staying(subvol, leaving)
    readable = {brick: marks for brick, marks in now.items() if not marks.lost}
    for witness in before.keys() & readable.keys():
        for gfid, version in before[witness].versions.items():
            current = {b for b, marks in readable.items() if _has(marks, gfid, version)}
            deleted = witness not in current
            if deleted or all(b in readable and b not in current for b in leaving):
                continue
            behind = [b for b in kept if b.reset or b.id in faulty or b.id not in current]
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
