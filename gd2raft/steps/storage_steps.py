"""The steps that manage this peer's devices and the brick storage on them (see devices/).

They are device.setup, device.measure, device.find, device.drop, storage.make, storage.grow,
storage.release and storage.free.
"""

import asyncio
import os
from collections.abc import Awaitable, Callable
from typing import Any

from gd2raft.commands.step_kinds import (
    DROP_DEVICE,
    FIND_DEVICE,
    FREE_STORAGE,
    GROW_STORAGE,
    MAKE_STORAGE,
    MEASURE_DEVICE,
    RELEASE_STORAGE,
    SET_UP_DEVICE,
    FreeStorage,
    GrowStorage,
    HoldBrick,
    SetUpDevice,
)
from gd2raft.core import model
from gd2raft.core.storage import devices
from gd2raft.core.volumes import free_space
from gd2raft.devices.manager import Storage
from gd2raft.gluster.restored_bricks.start_check import StartCheck
from gd2raft.process.disk_calls import DISKS
from gd2raft.steps import brick_paths
from gd2raft.steps.step import (
    Code,
    Facts,
    StepCode,
    StepContext,
    StepRefused,
    nothing_to_undo,
)
from gd2raft.steps.threads import in_thread

RESERVE_CHECK_S = 5.5
"""A brick compares its free space with storage.reserve every five seconds."""


async def set_up(context: StepContext, arguments: SetUpDevice) -> Facts:
    view = context.view()
    others = [
        device.path
        for device in devices.of_peer(view, context.peer_id)
        # A disk's recorded name may now be another disk's. LVM itself refuses a disk that is in use.
        if device.id != arguments.device and device.provisioner != "lvm"
        if not device.gives_way_to(arguments.path)
    ]
    await in_thread(check_place, arguments.path, others, list(view.brick_claims(context.peer_id)))
    return await context.storage.set_up(arguments)


def check_place(path: str, others: list[str], bricks: list[str]) -> None:
    """Raise StepFailed if the path overlaps another device or a brick here, under any name."""
    if (other := brick_paths.overlapped(path, others)) is not None:
        raise StepRefused(
            f"{path} overlaps device {other} of this peer, so its space would be counted twice",
            hint="use a directory outside that device, on another disk",
        )
    if (brick := brick_paths.overlapped(path, bricks)) is not None:
        raise StepRefused(
            f"{path} overlaps brick {brick} of this peer",
            hint="use a directory outside that brick",
        )


async def grow(context: StepContext, arguments: GrowStorage) -> Facts:
    """Enlarge the bricks. A full one refuses writes until its next check, so wait for that."""
    volume = context.view().volume(arguments.volume)
    was_full = volume is not None and await _has_full_brick(volume, context.peer_id)
    await context.storage.grow(arguments.spaces)
    if was_full:
        await asyncio.sleep(RESERVE_CHECK_S)
    return {}


async def _has_full_brick(volume: model.Volume, peer_id: str) -> bool:
    if volume.state is not model.VolumeState.STARTED:
        return False
    for brick in (each for each in volume.bricks() if each.peer_id == peer_id):
        try:
            found = await DISKS.run(brick.path, os.statvfs, brick.path)
        except OSError:
            continue  # The attempt to enlarge the brick reports what is wrong with it.
        reserve = volume.options.get(*free_space.RESERVE)
        kept = free_space.reserved(found.f_blocks * found.f_frsize, reserve)
        if found.f_bfree * found.f_frsize <= kept:
            return True
    return False


async def release(context: StepContext, arguments: HoldBrick) -> Facts:
    """Unmount a brick, so that it does not keep using the disk at its device's former place."""
    await context.storage.release(arguments.path)
    if local := context.features.instance(StartCheck).bricks.at(arguments.path):
        local.forget_older_copy()
    return {}


async def undo_release(context: StepContext, arguments: HoldBrick) -> Facts:
    context.storage.undo_release(arguments.path)
    return {}


async def free(context: StepContext, arguments: FreeStorage) -> Facts:
    await context.storage.free(arguments.spaces)
    return {}


def by_storage(method: Callable[[Storage, Any], Awaitable[Facts | None]]) -> Code:
    """Return step code that calls one method of this peer's Storage."""

    async def run(context: StepContext, arguments: Any) -> Facts:
        return await method(context.storage, arguments) or {}

    return run


STEPS = (
    StepCode(SET_UP_DEVICE, set_up, by_storage(Storage.undo_set_up)),
    StepCode(MEASURE_DEVICE, by_storage(Storage.measure), nothing_to_undo),
    StepCode(FIND_DEVICE, by_storage(Storage.find), nothing_to_undo),
    StepCode(DROP_DEVICE, by_storage(Storage.drop)),
    StepCode(MAKE_STORAGE, by_storage(Storage.make), by_storage(Storage.undo_make)),
    StepCode(GROW_STORAGE, grow),
    StepCode(RELEASE_STORAGE, release, undo_release),
    StepCode(FREE_STORAGE, free),
)
