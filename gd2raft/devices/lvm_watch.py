"""Checks this peer's LVM devices for missing or renamed disks and full thin pools, and trims bricks.

A thin pool keeps the blocks of deleted files until its file system is trimmed, and it also holds
the blocks of snapshots. It can therefore fill up while `df` shows free space, and XFS then shuts
down.
"""

import asyncio
import contextlib
import math
import os
from collections.abc import Callable, Iterable, Sequence

import structlog

from gd2raft.core.findings import Code
from gd2raft.core.monitoring.storage.codes import (
    DEVICE_MISPLACED,
    DEVICE_MISSING,
    DEVICE_RENAMED,
    THIN_POOL_FULL,
)
from gd2raft.core.storage.devices import Device
from gd2raft.devices import command_lines, lvm_report
from gd2raft.devices.lvm_report import Disk, Volume
from gd2raft.devices.mounter import Placed
from gd2raft.devices.run_command import ProvisionFailed, run
from gd2raft.mount_table import is_mounted
from gd2raft.tasks import loop_time, wait_event

LOOK_S = 60.0
FULL_PERCENT = 80.0
WASTE_SHARE = 0.1
"""A brick is trimmed when deleted files occupy this share of its size in the pool."""
TRIM_EVERY_S, TRIM_FULL_EVERY_S = 3600.0, 300.0
"""The shortest time between two trims of a brick, normally and while its pool is nearly full."""
TRIM_S = 300.0

log = structlog.get_logger("storage")


class LvmWatch:
    """`devices` and `bricks` return those of this peer. Directory devices are ignored."""

    def __init__(
        self, devices: Callable[[], Iterable[Device]], bricks: Callable[[], Iterable[Placed]]
    ) -> None:
        self._devices = devices
        self._bricks = bricks
        self._found: dict[str, list[tuple[Code, str]]] = {}  # Codes and texts by device id.
        self._trimmed_at: dict[str, float] = {}  # By brick path.
        self._wake = asyncio.Event()

    def problems(self) -> list[tuple[Code, str]]:
        return [found for device in self._devices() for found in self._found.get(device.id, ())]

    def check_now(self) -> None:
        self._trimmed_at.clear()
        self._wake.set()

    async def run(self) -> None:
        while True:
            self._wake.clear()
            devices = [device for device in self._devices() if device.provisioner == "lvm"]
            if not (devices and await self._check(devices)):
                await wait_event(self._wake, LOOK_S)

    async def _check(self, devices: Sequence[Device]) -> bool:
        """Record the problems and trim one brick. Return whether a brick was trimmed."""
        ids = [device.id for device in devices]
        try:
            disks, volumes = await lvm_report.disks(ids), await lvm_report.volumes(ids)
        except ProvisionFailed as error:
            self._found = {ids[0]: [(DEVICE_MISSING, f"LVM cannot list the disks: {error}")]}
            return False
        self._found = {device.id: await _disk_problems(device, disks) for device in devices}
        pools = _by_pool(volumes)
        bricks = [brick for brick in self._bricks() if brick.storage.device in self._found]
        self._trimmed_at = {b.path: self._trimmed_at.get(b.path, -math.inf) for b in bricks}
        due: list[tuple[bool, Placed, float]] = []
        for brick in bricks:
            members = pools.get(command_lines.thin_pool(brick.storage), [])
            if full := fullness(brick, members):
                self._found[brick.storage.device].append((THIN_POOL_FULL, full))
            pause_s = TRIM_FULL_EVERY_S if full else TRIM_EVERY_S
            if loop_time() - self._trimmed_at[brick.path] >= pause_s:
                due.append((bool(full), brick, _allocated(brick, members)))
        for urgent, brick, allocated in sorted(due, key=lambda each: not each[0]):
            if await self._trim(brick, allocated, urgent):
                return True
        return False

    async def _trim(self, brick: Placed, allocated: float, urgent: bool) -> bool:
        """Trim the brick if that is worthwhile, and return whether it was attempted."""
        mount, worthwhile = brick.storage.mount, WASTE_SHARE * brick.storage.size
        if not is_mounted(mount) or not (urgent or allocated > worthwhile):
            return False
        try:
            if not urgent and allocated - await _used(mount) <= worthwhile:
                return False
            await run(command_lines.trim(mount), TRIM_S)
            log.info("a brick was trimmed", volume=brick.volume, mount=mount)
        except ProvisionFailed as error:
            log.warning(
                "cannot return a brick's unused space to its LVM thin pool; the daemon tries "
                "again later. If this repeats, run fstrim on the mount point to see why",
                mount=mount,
                cause=str(error),
            )
        self._trimmed_at[brick.path] = loop_time()
        return True


def fullness(brick: Placed, members: Sequence[Volume]) -> str:
    """Describe how the brick's pool is running out of space, or return "" if it is not.

    `members` are the pool and the volumes in it. A brick that is alone in its pool always fits, so
    its data is no danger however full the pool is.
    """
    name = command_lines.thin_pool(brick.storage)
    pool = next((volume for volume in members if volume.lv_name == name), None)
    if pool is None:
        return ""
    overcommitted = sum(volume.lv_size for volume in members if volume.pool_lv) > pool.lv_size
    if not (
        pool.metadata_percent >= FULL_PERCENT
        or (overcommitted and pool.data_percent >= FULL_PERCENT)
        or pool.lv_health_status in ("failed", "metadata_read_only")
    ):
        return ""
    return describe_pool(pool, f" of volume {brick.volume}")


def describe_pool(pool: Volume, owner: str = "") -> str:
    status = f", status {pool.lv_health_status}" if pool.lv_health_status else ""
    return (
        f"thin pool {pool.vg_name}/{pool.lv_name}{owner} has used {pool.data_percent:.0f} % of its "
        f"data and {pool.metadata_percent:.0f} % of its metadata{status}"
    )


def _by_pool(volumes: Iterable[Volume]) -> dict[str, list[Volume]]:
    pools: dict[str, list[Volume]] = {}
    for volume in volumes:
        pools.setdefault(volume.pool_lv or volume.lv_name, []).append(volume)
    return pools


def _allocated(brick: Placed, members: Iterable[Volume]) -> float:
    """Return the bytes that the brick's own volume occupies in its pool."""
    name = command_lines.thin_volume(brick.storage)
    return sum(v.lv_size * v.data_percent / 100 for v in members if v.lv_name == name)


async def _used(mount: str) -> int:
    """Return the bytes in use. A child process reads them, because the disk may hang."""
    return int((await run(command_lines.used_bytes(mount))).split()[-1])


async def _disk_problems(device: Device, disks: Iterable[Disk]) -> list[tuple[Code, str]]:
    group = command_lines.group(device.id)
    own = [disk for disk in disks if disk.vg_name == group]
    names = [disk.pv_name for disk in own]
    if not lvm_report.is_complete(own):
        with contextlib.suppress(ProvisionFailed):
            if why := await lvm_report.why_hidden(device.id):
                return [(DEVICE_MISPLACED, f"the disk of device {device.path} {why}")]
        return [(DEVICE_MISSING, f"the disk of device {device.path} ({group}) is missing")]
    if os.path.realpath(device.path) not in map(os.path.realpath, names):
        return [(DEVICE_RENAMED, f"the disk of device {device.path} is now {', '.join(names)}")]
    return []
