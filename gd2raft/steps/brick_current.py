"""brick.current: refuse to bring back a brick whose files are known to be from the past.

A comparison of files cannot show this, because the brick's old heal marks would explain any
difference, and self-heal would then copy the old files over the current ones.
"""

from gd2raft.commands.step_kinds import BRICK_CURRENT, HoldBrick
from gd2raft.core.findings import brick_name
from gd2raft.core.restored_bricks import restored_copies
from gd2raft.gluster.restored_bricks.start_check import StartCheck
from gd2raft.steps import brick_contents
from gd2raft.steps.step import (
    Facts,
    StepCode,
    StepContext,
    StepRefused,
    nothing_to_undo,
)
from gd2raft.steps.threads import in_thread


async def do(context: StepContext, arguments: HoldBrick) -> Facts:
    start_check = context.features.instance(StartCheck)
    local = start_check.bricks.at(arguments.path)
    assert local is not None, "the volume is locked"
    has_files = await in_thread(brick_contents.user_entry, arguments.path)
    if has_files and await start_check.is_stale(local.volume, local.brick):
        view = context.view()
        raise StepRefused(
            f"brick {brick_name(view, local.brick)} holds a stale copy, because either the brick "
            "or the rest of its set was restored",
            hint="set its files aside and fill it from the other bricks: "
            + restored_copies.command(view, local.volume, local.brick, "refill"),
        )
    return {}


STEP = StepCode(BRICK_CURRENT, do, nothing_to_undo)
