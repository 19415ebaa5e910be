"""The steps by which a pool below feature level 5 clones bricks on loop devices.

They are storage.freeze, storage.copy and storage.thaw. Each one translates its arguments and runs
the current steps (copy_steps.py).
"""

from gd2raft.commands.disk_copies import MakeCopy
from gd2raft.commands.step_kinds import (
    COPY_STORAGE,
    FREEZE_STORAGE,
    THAW_STORAGE,
    CloneStorage,
    FreezeStorage,
)
from gd2raft.core.storage.devices import BRICK_DIRECTORY
from gd2raft.core.storage.disk_copies import DiskCopy
from gd2raft.steps import copy_steps
from gd2raft.steps.step import Facts, StepCode, StepContext


async def freeze(context: StepContext, wanted: FreezeStorage) -> Facts:
    await context.storage.pauses.pause(wanted.brick, f"{wanted.mount}/{BRICK_DIRECTORY}")
    return {}


async def unfreeze(context: StepContext, wanted: FreezeStorage) -> Facts:
    await context.storage.pauses.release(wanted.brick)
    return {}


async def copy(context: StepContext, part: CloneStorage) -> Facts:
    pauses, wanted = context.storage.pauses, _translated(context, part)
    try:
        pauses.left_s(part.source)
        await copy_steps.prepare(context, wanted)
        await copy_steps.pause(context, wanted)
        pauses.left_s(part.source)  # The copy's own pause has joined the earlier one in time.
    finally:
        await pauses.release(part.source)
    await copy_steps.take(context, wanted)
    return {}


async def thaw(context: StepContext, part: CloneStorage) -> Facts:
    return await copy_steps.mount(context, _translated(context, part))


async def undo(context: StepContext, part: CloneStorage) -> Facts:
    await context.storage.pauses.release(part.brick)
    await context.storage.undo_make(part)
    return {}


def _translated(context: StepContext, part: CloneStorage) -> MakeCopy:
    mounts = part.mount.rpartition("/")[0]
    made = DiskCopy(
        id=part.brick,
        peer_id=context.peer_id,
        owner="a clone",
        volume="",
        source=f"{mounts}/{part.source}/{BRICK_DIRECTORY}",
        mount=part.mount,
        path=f"{part.mount}/{BRICK_DIRECTORY}",
    )
    return MakeCopy(copy=made, as_image=True)


STEPS = (
    StepCode(FREEZE_STORAGE, freeze, unfreeze),
    StepCode(COPY_STORAGE, copy, undo),
    StepCode(THAW_STORAGE, thaw, undo),
)
