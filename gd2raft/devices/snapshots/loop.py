"""Copies of the image files of loop devices (devices/loop_device.py).

A reflink is atomic, so the copy of a mounted image is what a power cut would leave, and XFS replays
its log at the next mount. Without reflinks, only a new brick with space of its own can be made, and
the source is frozen while its image is copied.
"""

import asyncio
import fcntl
import os
import tempfile
from pathlib import Path

from msgspec.structs import replace

from gd2raft.core.storage.disk_copies import Location
from gd2raft.devices import command_lines, loop_device
from gd2raft.devices.freeze import freeze
from gd2raft.devices.run_command import DeviceAway, ProvisionFailed, Words, run
from gd2raft.devices.snapshots.backend import Room, Unsuitable, Usage, check_room, room_in
from gd2raft.durable_files import sync_directory
from gd2raft.mount_table import Mount
from gd2raft.process.disk_calls import DISKS

FICLONE = 0x40049409
SUFFIX = ".copy"


class Images:
    """Implements backend.Backend."""

    async def locate(self, mount: Mount, inside: str) -> Location | None:
        """Return the mounted image if it belongs to a loop device of gd2raft."""
        return await DISKS.run(mount.point, _located, mount, inside)

    def beside(self, source: Location, name: str) -> Location:
        return replace(source, name=f"{os.path.dirname(source.name)}/{name}{SUFFIX}")

    def image_of(self, source: Location, brick: str) -> Location:
        """Return the image of another brick (id in hex) on the same device."""
        return replace(source, name=f"{os.path.dirname(source.name)}/{brick}.img")

    async def check(self, source: Location) -> None:
        directory = await _directory(source)
        if not await DISKS.run(directory, _has_reflinks, directory):
            raise Unsuitable(
                f"the file system of its loop device {directory} has no reflinks",
                hint="use a device whose directory is on XFS or btrfs",
            )
        check_room(await self.room_below(source))

    async def room_below(self, location: Location) -> Room:
        directory = await _directory(location)
        what = f"the file system of its loop device {directory}"
        return await DISKS.run(directory, room_in, what, directory)

    async def extend(self, location: Location, like: Location) -> None:
        """Make an image as large as another one, if it is smaller."""
        size = (await self.usage(like)).size
        await DISKS.run(location.name, loop_device.extend, location.name, size)

    async def duplicate(
        self, source: Location, target: Location, mount: str, *, live: bool = False
    ) -> None:
        draft = f"{target.name}.new"
        if await DISKS.run(source.name, _has_reflinks, await _directory(source)):
            if mount:
                await run(command_lines.flush(mount))
            await DISKS.run(source.name, _reflink, source.name, draft)
            return
        hold = await freeze(mount)
        try:
            try:
                await run(("cp", "--sparse=always", source.name, draft), hold.left_s())
            finally:
                hold.left_s()  # If the freeze has expired, report that instead.
        finally:
            await hold.release()

    async def settle(self, target: Location) -> None:
        await DISKS.run(target.name, loop_device.settle, f"{target.name}.new", target.name)

    async def exists(self, location: Location) -> bool:
        await _directory(location)
        return await DISKS.run(location.name, os.path.exists, location.name)

    async def rename(self, location: Location, target: Location) -> None:
        await DISKS.run(target.name, loop_device.settle, location.name, target.name)

    async def remove(self, location: Location) -> None:
        directory = await _directory(location)
        await DISKS.run(location.name, loop_device.remove, location.name)
        await DISKS.run(directory, sync_directory, Path(directory))

    async def attach(self, location: Location) -> Words:
        await _directory(location)
        await asyncio.to_thread(loop_device.make_nodes)
        return command_lines.image_mount(location.name)

    async def detach(self, location: Location) -> None:
        """Do nothing, because the kernel releases the loop device at the unmount."""

    async def usage(self, location: Location) -> Usage:
        directory = await _directory(location)
        try:
            found = await DISKS.run(location.name, os.stat, location.name)
        except OSError as error:
            raise ProvisionFailed(
                f"the brick's image file {location.name} cannot be read: {error.strerror}",
                hint="check that the device's disk is mounted",
            ) from error
        percent = 100 * found.st_blocks * loop_device.BLOCK / found.st_size
        return Usage(location.name, directory, found.st_size, min(100.0, percent))

    async def copies(self, near: Location) -> list[Location]:
        directory = await _directory(near)
        names = await DISKS.run(directory, os.listdir, directory)
        return [replace(near, name=f"{directory}/{name}") for name in names if SUFFIX in name]


def _located(mount: Mount, inside: str) -> Location | None:
    backing = Path(f"/sys/dev/block/{mount.device}/loop/backing_file")
    if not backing.exists():
        return None
    image = backing.read_text().removesuffix("\n")
    if (mark := loop_device.read_mark(os.path.dirname(image))) is None:
        return None
    return Location(backend="loop", disk=mark.device, name=image, subdir=inside, fstype="xfs")


async def _directory(location: Location) -> str:
    """Return the device's directory. Raise DeviceAway unless its own disk is mounted there."""
    directory = os.path.dirname(location.name)
    mark = await DISKS.run(directory, loop_device.read_mark, directory)
    if mark is None or mark.device != location.disk:
        raise DeviceAway(
            f"directory {directory} does not belong to device {location.disk}",
            hint="check that the device's disk is mounted there",
        )
    return directory


def _has_reflinks(directory: str) -> bool:
    with tempfile.TemporaryFile(dir=directory) as one, tempfile.TemporaryFile(dir=directory) as two:
        try:
            fcntl.ioctl(two, FICLONE, one.fileno())
        except OSError:
            return False
    return True


def _reflink(source: str, target: str) -> None:
    try:
        with open(source, "rb") as old, open(target, "wb") as new:
            fcntl.ioctl(new, FICLONE, old.fileno())
    except OSError as error:
        raise ProvisionFailed(
            f"{source} cannot be copied: {error.strerror}",
            hint="check that the device's disk is neither full nor read-only",
        ) from error
