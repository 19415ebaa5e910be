"""Reads whose brick a directory is, and searches this peer's disks for bricks that are missing.

A disk that was moved keeps the paths below its mount point. The search therefore tries each end of
a brick's path below each mount point, and never lists a directory.
"""

import asyncio
import contextlib
import os
import uuid
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

from gd2raft import mount_table
from gd2raft.core import model
from gd2raft.core.monitoring import conditions
from gd2raft.core.paths import within
from gd2raft.core.restored_bricks import generations
from gd2raft.core.restored_bricks.generations import Stamp
from gd2raft.core.volumes.brick_layout import STAMP
from gd2raft.gluster import crash_note
from gd2raft.gluster.restored_bricks import brick_list_file, stamp_file
from gd2raft.process.disk_calls import DISKS

FILE_SYSTEMS = ("xfs", "ext4", "btrfs", "zfs")
DISK_S = 5.0
WITHOUT_DIRECTORY = (conditions.Reason.NO_DISK, conditions.Reason.UNKNOWN_VOLUME)


class Marked(NamedTuple):
    """A brick's directory, with the volume id from its mark.

    `was_left` means that the brick has since been adopted in a copy of this directory.
    """

    path: str
    volume_id: str
    stamp: Stamp
    was_left: bool = False


class Missing(NamedTuple):
    """`is_vacated` means that the brick's own peer has reported that it lacks the directory."""

    volume: model.Volume
    brick: model.Brick
    claim: model.BrickClaim
    is_vacated: bool = False


def marked(path: str) -> Marked | None:
    """Return a directory's identity, or None if it has none or cannot be read. This blocks."""
    try:
        stamp = stamp_file.latest(Path(path, STAMP))[1]
        volume_id = uuid.UUID(bytes=os.getxattr(path, "trusted.glusterfs.volume-id"))
        listed = brick_list_file.read(path)
    except OSError, ValueError:
        return None
    was_left = listed is not None and listed.left
    return Marked(path, str(volume_id), stamp, was_left) if stamp else None


async def is_exchanged(volume: model.Volume, brick: model.Brick, stamp_id: str) -> bool:
    """Return whether a brick may serve the directory with this stamp for another. Raises OSError.

    The other brick's place must have such a directory too. This one could otherwise be a copy, or
    hide that a disk is missing, and clients would then delete the link files that point to it.
    """
    if (owner := generations.interchangeable(volume, brick, stamp_id)) is None:
        return False
    there = await DISKS.run(owner.path, marked, owner.path, timeout_s=DISK_S)
    if there is None or there.volume_id != volume.id:
        return False
    return generations.interchangeable(volume, owner, there.stamp.brick) is not None


def missing(view: model.View, volume: model.Volume, brick: model.Brick) -> Missing:
    claim = view.brick_claims(brick.peer_id).get(brick.path)
    claim = claim or model.BrickClaim(volume=volume.name, brick=brick.id)
    is_vacated = any(c.reason in WITHOUT_DIRECTORY for c in conditions.of_brick(view, brick))
    return Missing(volume, brick, claim, is_vacated)


def disks(state: Path) -> tuple[mount_table.Mount, ...]:
    """Return the mounts that an administrator may have made for a data disk."""
    found = []
    for mount in mount_table.mounts():
        is_own = mount.point == "/" or within(str(state), mount.point)
        if mount.fstype in FILE_SYSTEMS and not is_own:
            found.append(mount)
    return tuple(found)


async def find(mounts: Sequence[mount_table.Mount], wanted: Sequence[Missing]) -> list[Marked]:
    """Return the directories of these bricks. A disk that does not respond is left out."""

    async def on_disk(point: str) -> list[Marked]:
        with contextlib.suppress(OSError):
            return await DISKS.run(point, _find_below, point, wanted, timeout_s=DISK_S)
        return []

    found = await asyncio.gather(*(on_disk(mount.point) for mount in mounts))
    return [directory for of_disk in found for directory in of_disk]


def _find_below(point: str, wanted: Sequence[Missing]) -> list[Marked]:
    by_id = {each.brick.id: each for each in wanted}
    paths = {path for each in wanted for path in candidates(point, each.brick.path)}
    found = []
    for directory in filter(None, map(marked, sorted(paths))):
        owner = by_id.get(directory.stamp.brick)
        if owner is None or owner.volume.id != directory.volume_id:
            continue
        if not _is_in_place(directory, owner):
            found.append(directory)
    return found


def candidates(point: str, brick_path: str) -> Iterator[str]:
    """Yield the paths that a brick can have if its disk is mounted at `point`.

    >>> list(candidates("/mnt", "/bricks/v"))
    ['/mnt/bricks/v', '/mnt/v', '/mnt']
    """
    names = brick_path.strip("/").split("/")
    for first in range(len(names) + 1):
        yield "/".join((point, *names[first:]))


def _is_in_place(directory: Marked, owner: Missing) -> bool:
    """Return whether the brick's own peer sees this very directory, on a shared file system.

    A disk keeps its id and its inode numbers when it is moved to another server. Only peers under
    one kernel can share these file systems, so the brick must also have run in this boot.
    """
    ran_here = directory.stamp.boot in ("", crash_note.boot_id())
    if directory.path != owner.brick.path or not ran_here:
        return False
    return not owner.is_vacated and is_claimed(directory.path, owner.claim)


def is_claimed(path: str, claim: model.BrickClaim) -> bool:
    """Return whether the path leads to the very directory that the claim describes. This blocks."""
    identity = os.statvfs(path).f_fsid, os.stat(path).st_ino
    return identity == (claim.fsid, claim.inode)
