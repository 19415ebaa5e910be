"""brick.hold: stop a brick's process and keep it stopped until the transaction ends.

Clients that still use the old graph then see the brick as down, and record the writes that it
misses until another brick replaces it. brick.resume ends the hold earlier.
"""

from gd2raft.commands.step_kinds import HOLD_BRICK, RESUME_BRICK, HoldBrick
from gd2raft.steps.step import Facts, StepCode, StepContext, StepFailed
from gd2raft.timeouts import scaled


async def do(context: StepContext, arguments: HoldBrick) -> Facts:
    problems = await context.hold_brick(arguments.path, scaled(HOLD_BRICK.timeout_s - 5))
    if problems:
        raise StepFailed(
            "; ".join(problems[:5]),
            hint="a process that is blocked on its disk cannot be killed; restore the disk or "
            "shut that machine down, then try again",
        )
    return {}


async def undo(context: StepContext, arguments: HoldBrick) -> Facts:
    await context.unhold_brick(arguments.path)
    return {}


STEPS = (StepCode(HOLD_BRICK, do, undo), StepCode(RESUME_BRICK, undo))
