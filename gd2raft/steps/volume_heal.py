"""volume.heal: wake the self-heal controller. Peers of older releases heal only after this step."""

from gd2raft.commands.step_kinds import KEEP_HEALING, KeepHealing
from gd2raft.steps.step import Facts, StepCode, StepContext


async def do(context: StepContext, arguments: KeepHealing) -> Facts:
    context.keep_healing(arguments.volume)
    return {}


STEP = StepCode(KEEP_HEALING, do)
