"""Copies as btrfs snapshots of the subvolume that holds the brick.

The copies are kept in a directory at the top level of the file system. The top level is reached
through a mount that is attached nowhere and disappears with its descriptor, so it does not matter
which subvolume the administrator has mounted, and a crash leaves no mount behind.
"""

import contextlib
import ctypes
import fcntl
import os
import struct
import uuid
from collections.abc import Callable, Iterator
from pathlib import Path

from msgspec.structs import replace

from gd2raft.core.storage.disk_copies import Location
from gd2raft.devices.run_command import DeviceAway, ProvisionFailed, TimedOut, Words, run
from gd2raft.devices.snapshots import btrfs_children
from gd2raft.devices.snapshots.backend import Room, Unsuitable, Usage, check_room, room_in
from gd2raft.durable_files import sync_file_system
from gd2raft.mount_table import Mount
from gd2raft.process import mount_commands
from gd2raft.process.disk_calls import DISKS

STORE = ".gd2-copies"
SUBVOLUME_INODE = 256
SNAP_CREATE, SNAP_DESTROY, FS_INFO = 0x50009401, 0x5000940F, 0x8400941F
"""The ioctls of <linux/btrfs.h>."""
FSOPEN, FSCONFIG, FSMOUNT = 430, 431, 432
SET_STRING, CREATE, CLOEXEC = 1, 6, 1
SUBVOLUME_HINT = (
    "put the brick into a subvolume of its own, which `btrfs subvolume create` makes. "
    "`gd2 volume replace-brick` moves a replicated brick there"
)


class Btrfs:
    """Implements backend.Backend."""

    async def locate(self, mount: Mount, inside: str) -> Location:
        """Find the subvolume that holds `inside`, which is a path from the top level."""
        disk = await DISKS.run(mount.point, uuid_of, mount.point)
        whole = Location(backend="btrfs", disk=disk, name="", fstype="btrfs")
        name = await _at_top(whole, lambda top: _subvolume_of(top, inside))
        if not inside or (mount.point == "/" and name == mount.root.strip("/")):
            where = "in the root file system" if inside else "the top level of a btrfs file system"
            raise Unsuitable(f"it is {where}", hint=SUBVOLUME_HINT)
        return replace(whole, name=name, subdir=inside.removeprefix(name).strip("/"))

    def beside(self, source: Location, name: str) -> Location:
        return replace(source, name=f"{STORE}/{name}")

    async def check(self, source: Location) -> None:
        check_room(await _at_top(source, lambda top: room_in("its btrfs file system", top)))

    async def room_below(self, location: Location) -> Room | None:
        return None

    async def nested(self, location: Location) -> list[str]:
        """Return the subvolumes in the brick's directory, as paths relative to it."""
        paths = await _at_top(location, lambda top: btrfs_children.of(top / location.name))
        prefix = f"{location.subdir}/".lstrip("/")
        return [path.removeprefix(prefix) for path in paths if path.startswith(prefix)]

    async def duplicate(
        self, source: Location, target: Location, mount: str, *, live: bool = False
    ) -> None:
        def snapshot(top: Path) -> None:
            (top / STORE).mkdir(mode=0o700, exist_ok=True)
            with _opened(top / source.name) as origin:
                _in_parent(top / target.name, SNAP_CREATE, origin)

        await _at_top(source, snapshot)

    async def settle(self, target: Location) -> None:
        """Do nothing, because creating a snapshot commits the file system's transaction."""

    async def exists(self, location: Location) -> bool:
        return await _at_top(location, lambda top: (top / location.name).exists())

    async def rename(self, location: Location, target: Location) -> None:
        def move(top: Path) -> None:
            (top / location.name).rename(top / target.name)
            sync_file_system(top)

        await _at_top(location, move)

    async def remove(self, location: Location) -> None:
        def destroy(top: Path) -> None:
            if (top / location.name).exists():
                _in_parent(top / location.name, SNAP_DESTROY)
                sync_file_system(top)

        await _at_top(location, destroy)

    async def attach(self, location: Location) -> Words:
        options = ("rw", "noatime", f"subvol=/{location.name}")
        return mount_commands.of_disk("btrfs", await _device_of(location.disk), options)

    async def detach(self, location: Location) -> None:
        pass

    async def usage(self, location: Location) -> Usage:
        found = await _at_top(location, os.statvfs)
        return Usage(
            f"{await _device_of(location.disk)}[/{location.name}]",
            location.disk,
            found.f_blocks * found.f_frsize,
            100 * (found.f_blocks - found.f_bavail) / found.f_blocks,
        )

    async def copies(self, near: Location) -> list[Location]:
        names = await _at_top(near, lambda top: [each.name for each in top.glob(f"{STORE}/*")])
        return [self.beside(near, name) for name in names]


async def _at_top[T](location: Location, work: Callable[[Path], T]) -> T:
    """Call `work` in a thread with the top level of the location's file system."""
    device = await _device_of(location.disk)

    def mounted() -> T:
        with _top_level(device) as descriptor:
            return work(Path(f"/proc/self/fd/{descriptor}"))

    try:
        return await DISKS.run(device, mounted)
    except OSError as error:
        raise ProvisionFailed(
            f"subvolume /{location.name} of the btrfs file system on {device} cannot be used: "
            f"{error.strerror}",
            hint="check that the file system is neither full nor read-only, and see dmesg",
        ) from error


async def _device_of(disk: str) -> str:
    """Return the current name of a device of the file system with this UUID."""
    for member in Path(f"/sys/fs/btrfs/{disk}/devices").glob("*"):
        return f"/dev/{member.name}"
    try:
        return (await run(("findfs", f"UUID={disk}"))).strip()
    except TimedOut:
        raise
    except ProvisionFailed:
        raise DeviceAway(
            f"the btrfs file system with UUID {disk} is missing",
            hint="reconnect its disk and mount it",
        ) from None


@contextlib.contextmanager
def _top_level(device: str) -> Iterator[int]:
    """Yield a mount that is attached nowhere, so that no other process can reach it."""
    context = _syscall(FSOPEN, b"btrfs", CLOEXEC)
    try:
        _syscall(FSCONFIG, context, SET_STRING, b"source", os.fsencode(device), 0)
        _syscall(FSCONFIG, context, SET_STRING, b"subvolid", b"5", 0)
        _syscall(FSCONFIG, context, CREATE, 0, 0, 0)
        descriptor = _syscall(FSMOUNT, context, CLOEXEC, 0)
    finally:
        os.close(context)
    try:
        yield descriptor
    finally:
        os.close(descriptor)


def _syscall(*arguments: int | bytes) -> int:
    values = [ctypes.c_long(each) if isinstance(each, int) else each for each in arguments]
    if (found := int(ctypes.CDLL(None, use_errno=True).syscall(*values))) < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return found


@contextlib.contextmanager
def _opened(directory: str | Path) -> Iterator[int]:
    descriptor = os.open(directory, os.O_RDONLY | os.O_DIRECTORY)
    try:
        yield descriptor
    finally:
        os.close(descriptor)


def _in_parent(subvolume: Path, request: int, origin: int = 0) -> None:
    with _opened(subvolume.parent) as parent:
        arguments = struct.pack("q4088s", origin, os.fsencode(subvolume.name))
        fcntl.ioctl(parent, request, bytearray(arguments))


def uuid_of(directory: str) -> str:
    """Return the UUID of the directory's file system, or "" if it is not btrfs. This blocks."""
    with _opened(directory) as descriptor:
        try:
            fcntl.ioctl(descriptor, FS_INFO, found := bytearray(1024))
        except OSError:
            return ""
    return str(uuid.UUID(bytes=bytes(found[16:32])))


def _subvolume_of(top: Path, inside: str) -> str:
    while inside and (top / inside).stat().st_ino != SUBVOLUME_INODE:
        inside = inside.rpartition("/")[0]
    return inside
