"""quota.root: apply the limits of the volume's root to a new brick before clients learn of it.

The attributes are set directly on the brick, because no client can reach it yet. Other directories
do not need this, because DHT creates them on the new brick with their limits.
"""

import os

from gd2raft.features.quota.commands.step_kinds import LIMIT_ROOT, LimitRoot
from gd2raft.steps.brick_paths import explained
from gd2raft.steps.step import Facts, StepCode, StepContext
from gd2raft.steps.threads import in_thread


async def do(context: StepContext, arguments: LimitRoot) -> Facts:
    await in_thread(_set, arguments)
    return {}


def _set(arguments: LimitRoot) -> None:
    with explained(arguments.path):
        for name, value in arguments.attributes.items():
            os.setxattr(arguments.path, name, bytes.fromhex(value))


STEP = StepCode(LIMIT_ROOT, do)
