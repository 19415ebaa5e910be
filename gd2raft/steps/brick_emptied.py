"""brick.emptied: verify that removing a brick would not remove any file from the volume.

A rebalance process that dies while it migrates a file leaves debris that no later run cleans up.
This is either a link file that still has its old size, or the complete file on both bricks. A hard
link that a client makes during the migration can also leave an empty stub without any mode. No file
is lost with such debris, so it must not block the commit forever.
"""

import filecmp
import os
import stat
from collections.abc import Sequence
from pathlib import Path

import msgspec

from gd2raft.brick import remaining_files
from gd2raft.brick.remaining_files import Piece, Position, is_stub
from gd2raft.commands.step_kinds import BRICK_EMPTIED, BrickEmptied
from gd2raft.core import model
from gd2raft.core.volumes import jobs
from gd2raft.process.disk_calls import DISKS
from gd2raft.steps.brick_paths import explained
from gd2raft.steps.step import StepCode, StepContext, StepFailed, StepRefused, nothing_to_undo
from gd2raft.steps.threads import in_thread
from gd2raft.steps.walking import Pieces, Progress, Walker

MOUNT_S = 10.0
CLIENT_PID = -4
"""The special client pid that GlusterFS exempts from root-squash."""
BEING_MOVED = stat.S_ISVTX | stat.S_ISGID
FORCED = "To drop such files from the volume, run the command with `gd2` and `force accept-loss`."


async def search(context: StepContext, arguments: BrickEmptied, position: str) -> Pieces:
    start = msgspec.json.decode(position or "{}", type=Position)
    pieces = remaining_files.search(arguments.path, start)
    while True:
        with explained(arguments.path):
            piece = await DISKS.run(arguments.path, pieces.__next__)
        await _judge(context, arguments, piece)
        yield Progress(msgspec.json.encode(piece.at).decode(), piece.entries, ended=piece.ended)


async def _judge(context: StepContext, arguments: BrickEmptied, piece: Piece) -> None:
    if piece.unknown:
        raise StepFailed(
            f"it is unknown whether brick {arguments.path} still holds files, because "
            + piece.unknown,
            hint="stop the programs that rename directories, and try again. " + FORCED,
        )
    found = piece.found
    if found is None and piece.debris:
        found = await _first_only_here(context, arguments, piece.debris)
    if found is not None:
        raise StepRefused(
            f"brick {arguments.path} still holds files, for example {found}",
            hint=f"{_remedy(context, arguments)}. {FORCED}",
        )


def _remedy(context: StepContext, arguments: BrickEmptied) -> str:
    volume = context.view().volume(arguments.volume)
    if volume is not None and not any(brick.decommissioned for brick in volume.bricks()):
        return "use start instead of force to migrate them, and then commit"
    return (
        "if the volume is replicated or dispersed, a brick may have missed changes, so run "
        f"`gd2 volume heal {arguments.volume}` and try again. If files remain, stop the "
        "remove-brick and start it again to migrate them"
    )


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
    """Return the ids of the bricks from which a new client reads the file.

    The result is empty if the copy `left` may be newer. The source of a migration is never newer,
    because every write to it also goes to the destination.
    """
    try:
        places = os.fsdecode(os.getxattr(in_mount, "trusted.glusterfs.pathinfo"))
        peers = os.fsdecode(os.getxattr(in_mount, "trusted.glusterfs.node-uuid"))
        is_source = (info := left.stat()).st_mode & BEING_MOVED == BEING_MOVED
        if not (is_source or is_stub(info) or filecmp.cmp(left, in_mount, shallow=False)):
            return set()
    except OSError:
        return set()
    return {b.id for b in volume.bricks() if b.peer_id in peers and f"<POSIX({b.path}):" in places}


do = Walker(BRICK_EMPTIED, "search", search)
STEPS = (StepCode(BRICK_EMPTIED, do, nothing_to_undo),)
