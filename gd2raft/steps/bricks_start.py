"""bricks.start: run a volume's bricks before the volume is marked as started.

If a brick cannot start, the other bricks are stopped again and the volume keeps its state.
"""

from gd2raft.commands.step_kinds import START_BRICKS, StartBricks
from gd2raft.steps.step import Facts, StepCode, StepContext, StepFailed
from gd2raft.timeouts import scaled

WAIT_S = START_BRICKS.timeout_s - 5


async def do(context: StepContext, arguments: StartBricks) -> Facts:
    if problems := await context.start_bricks(arguments.volume, scaled(WAIT_S)):
        raise StepFailed(
            "; ".join(problems[:5]),
            hint="fix the cause and start the volume again, or start it without that brick: "
            f"gd2 volume start {arguments.volume} force",
        )
    return {}


async def undo(context: StepContext, arguments: StartBricks) -> Facts:
    await context.cancel_start(arguments.volume, scaled(WAIT_S))
    return {}


STEP = StepCode(START_BRICKS, do, undo)
