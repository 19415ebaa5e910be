"""The steps brick.online, brick.leave and job.stop.

They check the bricks of a set before it changes, and stop the processes that are no longer needed.
"""

import asyncio
import contextlib

from gd2raft.brick import heal_index
from gd2raft.commands.brick_change import reset_commit
from gd2raft.commands.step_kinds import (
    BRICK_ONLINE,
    LEAVE_BRICK,
    STOP_JOB,
    BrickOnline,
    LeaveBrick,
    StopJob,
)
from gd2raft.core import model
from gd2raft.process.disk_calls import DISKS
from gd2raft.steps.brick_paths import explained
from gd2raft.steps.step import (
    Facts,
    StepCode,
    StepContext,
    StepFailed,
    StepRefused,
    nothing_to_undo,
)

HEALED_S, HEALED_POLL_S = 4.0, 0.5


async def online(context: StepContext, arguments: BrickOnline) -> Facts:
    if not await context.brick_online(arguments.path, BRICK_ONLINE.timeout_s - 5):
        raise StepRefused(
            f"brick {arguments.path} of volume {arguments.volume} is down",
            hint=_how_to_start(context, arguments),
        )
    if arguments.healed and (waiting := await _unhealed(context, arguments)):
        raise StepRefused(
            f"entries of brick {arguments.path} ({waiting}) are waiting to be healed on other "
            f"copies of volume {arguments.volume}",
            hint=f"with all bricks online, run `gd2 volume heal {arguments.volume}` and wait "
            f"until `gd2 volume heal {arguments.volume} info` lists nothing; force does not skip "
            "this check, because a file that is complete on only one of three copies cannot be "
            "read",
        )
    return {}


def _how_to_start(context: StepContext, arguments: BrickOnline) -> str:
    view, name = context.view(), arguments.volume
    if (volume := view.volume(name)) is not None:
        for brick in volume.bricks():
            if brick.reset and (brick.peer_id, brick.path) == (context.peer_id, arguments.path):
                return (
                    "the brick is being reset; finish that first: "
                    f"{reset_commit(view, volume, brick)}"
                )
    return (
        f"start the brick with `gd2 volume start {name} force`; `gd2 volume status {name}` shows "
        "the bricks"
    )


async def _unhealed(context: StepContext, arguments: BrickOnline) -> int:
    """Return the number of entries in the brick's self-heal index.

    Self-heal first gets HEALED_S seconds to remove entries that are already healed.
    """
    deadline = asyncio.get_running_loop().time() + HEALED_S
    volume = context.view().volume(arguments.volume)
    assert volume is not None, "the volume is locked"
    brick = next(
        b for b in volume.bricks() if (b.peer_id, b.path) == (context.peer_id, arguments.path)
    )
    while waiting := await DISKS.run(brick.path, _listed, volume, brick):
        if volume.kind == "disperse":  # Its index also lists files in use.
            return await context.pending_heals(volume)
        if asyncio.get_running_loop().time() > deadline:
            break
        with contextlib.suppress(StepFailed):
            await context.heal(arguments.volume)
        await asyncio.sleep(HEALED_POLL_S)
    return waiting


def _listed(volume: model.Volume, brick: model.Brick) -> int:
    """Return the number of files that another copy lacks, or lacked until a moment ago."""
    with explained(brick.path), contextlib.suppress(FileNotFoundError):
        return heal_index.count(volume, brick)
    return 0


async def leave(context: StepContext, arguments: LeaveBrick) -> Facts:
    await context.release_brick(arguments.volume, arguments.path, LEAVE_BRICK.timeout_s - 5)
    return {}


async def stop(context: StepContext, arguments: StopJob) -> Facts:
    if not await context.job_ended(arguments.volume, arguments.job, STOP_JOB.timeout_s - 5):
        return {"note": "the rebalance process is still finishing a file"}
    return {}


STEPS = (
    StepCode(BRICK_ONLINE, online, nothing_to_undo),
    StepCode(LEAVE_BRICK, leave),
    StepCode(STOP_JOB, stop),
)
