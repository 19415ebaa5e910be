"""The steps that pause the bricks of a dispersed volume while no change is in flight."""

import asyncio

from gd2raft.commands import disk_copies as kinds
from gd2raft.commands import lookup
from gd2raft.commands.disk_copies import MakeCopy, QuiesceVolume
from gd2raft.gluster.brick_quiescing import QUIESCE_S, BrickQuiescer, Quiescers
from gd2raft.gluster.diagnostics.query import QueryFailed
from gd2raft.gluster.volume_quiescing import Coordinator
from gd2raft.steps.step import (
    Facts,
    StepCode,
    StepContext,
    StepFailed,
    StepRefused,
    nothing_to_undo,
)


async def begin(context: StepContext, wanted: MakeCopy) -> Facts:
    copy, features = wanted.copy, context.features
    volume = lookup.volume(context.view(), copy.volume)
    brick = next(brick for brick in features.bricks(volume) if brick.path == copy.source)
    quiescer = BrickQuiescer(features, context.storage.pauses, copy.id, volume, brick)
    features.instance(Quiescers).running.setdefault(copy.id, quiescer)
    return {}


async def end(context: StepContext, wanted: MakeCopy) -> Facts:
    await context.features.instance(Quiescers).end(wanted.copy.id)
    return {}


async def quiesce(context: StepContext, wanted: QuiesceVolume) -> Facts:
    """Return when all bricks are paused and settled."""
    volume = lookup.volume(context.view(), wanted.volume)
    if not kinds.marks_all_changes(volume):
        raise StepRefused(
            f"changes in flight cannot be found while {kinds.OPTIMISTIC} is on",
            hint=f"run `gd2 volume set {volume.name} {kinds.OPTIMISTIC} off`, and try again",
        )
    try:
        async with asyncio.timeout(QUIESCE_S):
            await Coordinator(context.features, volume, wanted.sets).settle()
    except QueryFailed as error:
        raise StepFailed(str(error), hint=error.hint) from None
    except TimeoutError:
        raise StepFailed(
            f"the clients of volume {volume.name} did not finish their changes within "
            f"{QUIESCE_S:g} s, so a copy could have contained corrupt data",
            hint="try again when the volume is less busy; a suspended client, self-heal of a "
            "large directory or a command such as `chown -R` can cause this",
        ) from None
    return {}


STEPS = (
    StepCode(kinds.BEGIN_QUIESCING, begin, end),
    StepCode(kinds.QUIESCE_VOLUME, quiesce, nothing_to_undo),
)
