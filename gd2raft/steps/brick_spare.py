"""The step brick.spare, which keeps a command from emptying a working brick that clients need.

brick.redundant asks whether the data survives. This step asks whether clients can still reach it
while the successor is empty. It runs under the volume's lock, so two replacements in one set cannot
both pass.
"""

import asyncio

from gd2raft.commands.step_kinds import BRICK_SPARE, BrickSpare
from gd2raft.core import model
from gd2raft.core.copies import heal_blockers
from gd2raft.core.findings import brick_name
from gd2raft.core.monitoring.pool import recovery_advice
from gd2raft.gluster import spare_copies
from gd2raft.gluster.spare_copies import Awaited
from gd2raft.healing.passes import hurry
from gd2raft.steps.step import Facts, StepCode, StepContext, StepFailed, nothing_to_undo
from gd2raft.tasks import loop_time

WAIT_S, POLL_S = 15.0, 1.0
"""Time allowed for a short heal, for clients to reconnect, or for a daemon to restart."""


async def do(context: StepContext, arguments: BrickSpare) -> Facts:
    volume = context.view().volume(arguments.volume)
    assert volume is not None, "the volume is locked"
    brick = next(each for each in volume.bricks() if each.id == arguments.brick)
    deadline = loop_time() + WAIT_S
    while awaited := await spare_copies.awaited_bricks(
        context.features, volume, brick, can_wait=arguments.can_wait
    ):
        if loop_time() >= deadline:
            raise _refusal(context, volume, brick, awaited)
        if all(each.fault.serving for each in awaited):
            await hurry(context.features, volume, volume.subvols.index(volume.subvol_of(brick)))
        await asyncio.sleep(POLL_S)
    return {}


def _refusal(
    context: StepContext, volume: model.Volume, brick: model.Brick, awaited: list[Awaited]
) -> StepFailed:
    view = context.view()
    online = context.features.online()
    offline = [each.brick.peer_id for each in awaited if each.brick.peer_id not in online]
    if offline:
        hint = recovery_advice.lost_peer_hint(view, offline[0])
        first = f"start {view.host(offline[0])} first. {hint}"
    elif all(each.fault.passing for each in awaited):
        first = heal_blockers.advise_pause(view, volume, volume.subvol_of(brick))
        first += f"repeat this command after `gd2 volume heal {volume.name} --wait`"
    else:
        first = "bring the other brick back or replace it first, as `gd2 health` shows"
    return StepFailed(
        f"volume {volume.name} still needs {brick_name(view, brick)}, which works, because "
        f"{spare_copies.describe(view, awaited)}",
        hint=f"{first}. Going ahead now can make files unreadable until the set is complete "
        "again. To accept that, repeat the command using `gd2` and add accept-loss",
    )


STEP = StepCode(BRICK_SPARE, do, nothing_to_undo)
