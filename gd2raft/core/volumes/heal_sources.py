"""Which bricks of a set lack something that only those that leave it have. PURE.

Writes in flight don't count. A replica marks them as dirty, and marks another brick as pending only
when a write has failed there. Versions of fragments only rise, so a brick is compared with what the
others had a moment before.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

import msgspec

from gd2raft.core.model import Brick, BrickType, Subvolume

Version = tuple[int, int]
"""Of a fragment's data and metadata."""


class Marks(msgspec.Struct, frozen=True):
    """What is on the disk of a brick.

    `lost`: the brick is not there, or can't be read. `pending`: ids of the replicas that it has
    marked as lacking something. `versions`: of fragments, by gfid.
    """

    lost: bool = False
    pending: list[str] = []
    versions: dict[str, Version] = {}


Found = Mapping[str, Marks]
"""By brick id; without the bricks that could not be asked."""


def staying(subvol: Subvolume, leaving: Sequence[str]) -> list[Brick]:
    """Without the arbiter, which has no data."""
    return [b for b in subvol.bricks if b.id not in leaving and b.type is BrickType.BRICK]


def is_lost(brick: Brick, found: Found) -> bool:
    return brick.id in found and found[brick.id].lost


def replicas_behind(subvol: Subvolume, leaving: Sequence[str], found: Found) -> list[Brick]:
    """The replicas that stay if none of them is seen to be whole, else none.

    Not file by file: a mark on a directory stands for anything below it.
    """
    kept = staying(subvol, leaving)
    witnesses = [found[b.id] for b in subvol.bricks if b not in kept and b.id in found]
    pending = {brick for marks in witnesses for brick in marks.pending}
    whole = {brick for brick, marks in found.items() if not marks.lost} - pending
    return [] if any(b.id in whole and not b.reset for b in kept) else kept


def fragments_behind(
    subvol: Subvolume, leaving: Sequence[str], before: Found, now: Found
) -> list[Brick]:
    """The bricks that stay and lack a file of which too few fragments would be left."""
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


def _has(marks: Marks, gfid: str, version: Version) -> bool:
    own = marks.versions.get(gfid)
    return own is not None and own[0] >= version[0] and own[1] >= version[1]
