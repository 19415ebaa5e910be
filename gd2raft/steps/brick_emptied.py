"""brick.emptied: no file of the volume would go with a brick that is removed.

A rebalance process that dies while it moves a file leaves something behind that no later run takes
away: a link file that still has its old size, or the whole file on both bricks. Neither is lost
with the brick, and neither may stand in the way of the commit for ever.
"""

from __future__ import annotations

import asyncio
import filecmp
import os
import stat
import time
from collections.abc import Iterator, Sequence
from pathlib import Path

from gd2raft.commands.step_kinds import BRICK_EMPTIED, BrickEmptied
from gd2raft.core import model
from gd2raft.core.volumes import jobs
from gd2raft.steps.step import Facts, StepCode, StepContext, StepFailed, nothing_to_undo
from gd2raft.steps.threads import in_thread

LOOK_S = 40.0
"""So long a brick is searched for files that are left; a larger one is believed to be empty when
nothing was found until then.
"""
MOUNT_S = 10.0
CLIENT_PID = -4
"""GlusterFS's client that root-squash leaves alone."""
NOT_DATA = (".glusterfs", ".trashcan")
LINK_TO = "trusted.glusterfs.dht.linkto"
"""DHT has it on link files, and on both ends of a file that is being moved."""
LINK_MODE, BEING_MOVED = stat.S_ISVTX, stat.S_ISVTX | stat.S_ISGID


async def do(context: StepContext, arguments: BrickEmptied) -> Facts:
    found, half_moved = await asyncio.to_thread(search, arguments.path, time.monotonic() + LOOK_S)
    if found is None and half_moved:
        found = await _first_only_here(context, arguments, half_moved)
    if found is not None:
        raise StepFailed(
            f"brick {arguments.path} still holds files, for example {found}",
            hint=f"if the volume has copies, one may wait to learn that they have moved: gd2 volume heal {arguments.volume}, and ask again; "
            "else stop the remove-brick and start it again to move them; force would lose them to the volume, unless a mount shows their data",
        )
    return {}


def search(brick: str, deadline: float) -> tuple[str | None, list[str]]:
    """The first ordinary file on the brick, if one is found in time; and those met until then whose
    move was interrupted. Link files are neither.
    """
    half_moved: list[str] = []
    for entry in _files(brick):
        if time.monotonic() > deadline:
            break
        try:
            info = entry.stat(follow_symlinks=False)
            linked = LINK_TO in os.listxattr(entry.path, follow_symlinks=False)
        except FileNotFoundError:
            continue
        if info.st_mode == stat.S_IFREG | LINK_MODE and (linked or not info.st_size):
            continue
        name = os.path.relpath(entry.path, brick)
        if not linked:
            return name, half_moved
        half_moved.append(name)
    return None, half_moved


async def _first_only_here(
    context: StepContext, arguments: BrickEmptied, names: Sequence[str]
) -> str | None:
    volume = context.view().volume(arguments.volume)
    job = jobs.of_volume(context.view(), volume) if volume is not None else None
    if volume is None or job is None:
        return names[0]
    async with context.mounted(volume.name, CLIENT_PID, MOUNT_S) as root:
        for name in names:
            serving = await in_thread(_served_by, volume, root / name, Path(arguments.path, name))
            if not serving or serving.intersection(job.bricks):
                return name
    return None


def _served_by(volume: model.Volume, in_mount: Path, left: Path) -> set[str]:
    """Ids of the bricks from which a new client reads the file; none if `left` may be newer.

    The source of a move never is: what is written to it is written to the destination too.
    """
    try:
        places = os.fsdecode(os.getxattr(in_mount, "trusted.glusterfs.pathinfo"))
        peers = os.fsdecode(os.getxattr(in_mount, "trusted.glusterfs.node-uuid"))
        is_source = left.stat().st_mode & BEING_MOVED == BEING_MOVED
        if not is_source and not filecmp.cmp(left, in_mount, shallow=False):
            return set()
    except OSError:
        return set()
    return {b.id for b in volume.bricks() if b.peer_id in peers and f"<POSIX({b.path}):" in places}


def _files(brick: str) -> Iterator[os.DirEntry[str]]:
    """Everything below that isn't a folder."""
    folders = [brick]
    while folders:
        folder = folders.pop()
        try:
            with os.scandir(folder) as entries:
                for entry in entries:
                    if folder == brick and entry.name in NOT_DATA:
                        continue
                    if entry.is_dir(follow_symlinks=False):
                        folders.append(entry.path)
                    else:
                        yield entry
        except FileNotFoundError:
            continue


STEPS = (StepCode(BRICK_EMPTIED, do, nothing_to_undo),)
