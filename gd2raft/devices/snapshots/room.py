"""Checks that a restore which copies files leaves room for everything else on the disk."""

import os

from gd2raft.core.storage.placement import shown
from gd2raft.devices.run_command import ProvisionRefused
from gd2raft.devices.snapshots import backends, directories
from gd2raft.devices.snapshots.backend import Room, Unsuitable, room_in
from gd2raft.process.disk_calls import DISKS

MARGIN_SHARE = 0.05
"""A copy must leave this much of the disk free, or as much as it takes if that is less."""


async def check(source: str, brick: str, timeout_s: float = directories.TREE_S) -> None:
    """Raise ProvisionFailed unless a copy of `source` fits beside the directory `brick`."""
    cost = await directories.cost(source, os.path.dirname(brick), timeout_s)
    for room in await _rooms(brick):
        needed = cost.bytes + min(cost.bytes, int(room.size * MARGIN_SHARE))
        if needed > room.free:
            copied = "the names of its files" if cost.reflinks else "its files"
            raise ProvisionRefused(
                f"brick {brick} cannot be restored, because {copied} must be copied. That needs "
                f"{shown(needed)}, and {room.what} has {shown(room.free)} free",
                hint="free or add space there, or use `gd2 snapshot clone`, which copies no data",
            )


async def _rooms(brick: str) -> list[Room]:
    rooms = [await DISKS.run(brick, room_in, "its file system", brick)]
    try:
        location = (await backends.detect(brick)).location
    except Unsuitable:
        return rooms
    below = await backends.of(location).room_below(location)
    return [*rooms, below] if below else rooms
