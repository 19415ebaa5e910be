"""hooks.run: run this peer's "pre" hook scripts before a command's changes are committed.

The effects of the scripts are never undone.
"""

from gd2raft.commands.step_kinds import RUN_HOOKS, RunHooks
from gd2raft.core.hooks import Hook
from gd2raft.steps.step import Facts, StepCode, StepContext, nothing_to_undo


async def do(context: StepContext, arguments: RunHooks) -> Facts:
    await context.run_hooks(
        Hook(
            operation=arguments.operation, volume=arguments.volume, options=tuple(arguments.options)
        )
    )
    return {}


STEP = StepCode(RUN_HOOKS, do, nothing_to_undo)
