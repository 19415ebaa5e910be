"""Bricks in sparse XFS image files on loop devices. A device is a directory that holds them.

This provisioner suits small sites and machines without LVM. An image gets the name <brick>.img only
when its file system is complete, and an incomplete image is recreated. A marker file in the
directory names its device and peer, so that two devices never share a directory.
"""

import asyncio
import contextlib
import errno
import fcntl
import os
import stat
from collections.abc import Iterable
from pathlib import Path

import msgspec

from gd2raft.commands.step_kinds import (
    DropDevice,
    FindDevice,
    MakeStorage,
    MeasureDevice,
    SetUpDevice,
)
from gd2raft.core.paths import overlap
from gd2raft.core.storage.devices import LOOP_EXTENT
from gd2raft.core.storage.placement import shown
from gd2raft.core.wording import counted, some
from gd2raft.devices import command_lines, mounts
from gd2raft.devices.run_command import (
    DeviceAway,
    ProvisionFailed,
    ProvisionRefused,
    TimedOut,
    WrongDisk,
    run,
)
from gd2raft.durable_files import sync_directory
from gd2raft.mount_table import Mount, is_mounted
from gd2raft.process.disk_calls import DISKS

MARK = ".gd2-device.json"
SIZE_MIN = 1 << 30
BLOCK = 512
"""The unit of st_blocks."""
LOOP_CTL_GET_FREE, LOOP_MAJOR, NODES_AHEAD = 0x4C82, 7, 8


AWAY = (errno.EIO, errno.ESTALE, errno.ENXIO, errno.ENODEV, errno.ENOTCONN, errno.ESHUTDOWN)
"""The errors that a broken or removed disk returns for every operation."""
NOT_THERE = (errno.ENOENT, errno.ENOTDIR, errno.ENAMETOOLONG, errno.ELOOP)


class UnreadableMark(ProvisionFailed):
    pass


class Mark(msgspec.Struct, frozen=True):
    device: str
    peer: str


class Loop:
    """Implements manager.Provisioner with image files.

    `known` holds the ids of this peer's devices, and `forbidden` the daemon's own directories.
    """

    def __init__(self, peer_id: str, known: Iterable[str], forbidden: Iterable[Path]) -> None:
        self._peer_id = peer_id
        self._known = frozenset(known)
        self._forbidden = tuple(forbidden)

    async def set_up(self, wanted: SetUpDevice) -> dict[str, int]:
        return await DISKS.run(wanted.path, self._set_up, wanted)

    async def undo_set_up(self, wanted: SetUpDevice) -> None:
        await DISKS.run(wanted.path, self._undo_set_up, wanted)

    async def measure(self, wanted: MeasureDevice) -> int:
        return await DISKS.run(wanted.path, self._measure, wanted)

    async def is_present(self, wanted: FindDevice) -> bool:
        mark = await DISKS.run(wanted.path, read_mark, wanted.path)
        return mark is not None and mark.device == wanted.device

    async def found_instead(self, wanted: FindDevice) -> list[str]:
        mark = await DISKS.run(wanted.path, read_mark, wanted.path)
        return [mark.device] if mark is not None and mark.device != wanted.device else []

    async def drop(self, gone: DropDevice) -> None:
        """Remove the marker. A dead disk is no error, so that it can be given up."""
        try:
            await DISKS.run(gone.path, self._unmark, gone.path, gone.device)
        except ProvisionFailed as error:
            cause = error.__cause__
            if not (isinstance(cause, OSError) and cause.errno in AWAY):
                raise

    async def make(self, part: MakeStorage) -> None:
        if is_mounted(part.mount):
            return
        await DISKS.run(
            part.device_path, check_mark, part.device_path, Mark(part.device, self._peer_id)
        )
        await self.unmake(part)
        draft = f"{command_lines.image(part)}.new"
        await DISKS.run(part.device_path, make_sparse, draft, part.size)
        await run(command_lines.mkfs(draft, arbiter=part.arbiter))
        await DISKS.run(part.device_path, settle, draft, command_lines.image(part))
        await self.mount(part)

    async def mount(self, part: MakeStorage) -> None:
        """Mount the image. Only a child process touches the disk first, because it may hang."""
        if is_mounted(part.mount):
            return
        try:
            await run(("test", "-e", command_lines.image(part)))
        except TimedOut:
            raise
        except ProvisionFailed:
            raise await DISKS.run(part.device_path, _explain_missing_image, part) from None
        await asyncio.to_thread(make_nodes)
        await mounts.mount(command_lines.loop_mount(part), part.mount)

    async def enlarge(self, part: MakeStorage, mount: Mount) -> None:
        await DISKS.run(
            part.device_path, check_mark, part.device_path, Mark(part.device, self._peer_id)
        )
        await DISKS.run(part.device_path, extend, command_lines.image(part), part.size)
        await run(command_lines.loop_reread_size(mount.source))

    async def unmake(self, part: MakeStorage) -> None:
        await mounts.unmount(part.mount)
        await DISKS.run(
            part.device_path, check_mark, part.device_path, Mark(part.device, self._peer_id)
        )
        await DISKS.run(part.device_path, remove, command_lines.image(part))

    async def undo_make(self, part: MakeStorage) -> None:
        await self.unmake(part)

    # The device's directory

    def _set_up(self, wanted: SetUpDevice) -> dict[str, int]:
        directory = wanted.path
        self._check_directory(directory)
        mark = read_mark(directory)
        if (
            mark is not None
            and mark.device != wanted.device
            and not (mark.peer == self._peer_id and mark.device not in self._known)
        ):
            raise _refuse_other_device(directory, mark)
        found = os.statvfs(directory)
        free = found.f_bavail * found.f_frsize // LOOP_EXTENT * LOOP_EXTENT
        size = wanted.size // LOOP_EXTENT * LOOP_EXTENT if wanted.size else free
        if free < SIZE_MIN:
            raise ProvisionRefused(
                f"{directory} can't be a device: {shown(free)} are free there, at least {shown(SIZE_MIN)} are needed",
                hint="use a directory on a disk with more free space",
            )
        if size < SIZE_MIN:
            raise ProvisionRefused(
                f"a device of {shown(wanted.size)} is too small: the minimum is {shown(SIZE_MIN)}",
                hint="give a larger size, or omit the size to use all free space",
            )
        if size > free:
            raise ProvisionRefused(
                f"a device of {shown(wanted.size)} is not possible in {directory}: only {shown(free)} are free there",
                hint="omit the size to use all free space",
            )
        write_mark(directory, Mark(wanted.device, self._peer_id))
        return {"size": size, "extent": LOOP_EXTENT}

    def _measure(self, wanted: MeasureDevice) -> int:
        """Return the file system's free space plus the space that our images already occupy."""
        self._check_directory(wanted.path)
        mark = device_mark(wanted.path, Mark(wanted.device, self._peer_id))
        if mark is None or mark.device != wanted.device:
            raise ProvisionFailed(
                f"directory {wanted.path} does not belong to device {wanted.device}",
                hint="check that its disk is mounted",
            )
        found = os.statvfs(wanted.path)
        ours = sum(
            entry.stat().st_blocks * BLOCK
            for entry in os.scandir(wanted.path)
            if ".img" in entry.name
        )
        size = (found.f_bavail * found.f_frsize + ours) // LOOP_EXTENT * LOOP_EXTENT
        return min(size, wanted.asked) if wanted.asked else size

    def _check_directory(self, directory: str) -> None:
        try:
            found = os.lstat(directory)
        except OSError as error:
            raise ProvisionRefused(
                f"directory {directory} can't be used: {error.strerror}",
                hint=f"check that its disk is mounted; for a new device, run: mkdir -p {directory}"
                if error.errno == errno.ENOENT
                else "use a directory that the daemon can access",
            ) from error
        if not stat.S_ISDIR(found.st_mode):
            raise ProvisionRefused(
                f"{directory} is not a directory",
                hint=f"it is a symbolic link: use {os.path.realpath(directory)}"
                if stat.S_ISLNK(found.st_mode)
                else "provisioner loop needs a directory for its files, and provisioner lvm needs a "
                "disk",
            )
        real = os.path.realpath(directory)
        for own in map(os.path.realpath, self._forbidden):
            if overlap(real, own):
                raise ProvisionRefused(
                    f"{directory} is inside the daemon's own directory {own} or contains it",
                    hint="use a directory elsewhere",
                )

    def _undo_set_up(self, wanted: SetUpDevice) -> None:
        """Remove the marker, but ignore one that cannot be read.

        Such a marker is either not the one that we just wrote, or its disk has failed since.
        """
        with contextlib.suppress(UnreadableMark):
            self._unmark(wanted.path, wanted.device)

    def _unmark(self, directory: str, device: str) -> None:
        mark = read_mark(directory)
        if mark is not None and mark.device == device:
            remove(os.path.join(directory, MARK))


def _explain_missing_image(part: MakeStorage) -> ProvisionFailed:
    directory = part.device_path
    missing = f"{command_lines.image(part)} does not exist"
    with contextlib.suppress(UnreadableMark):
        mark = read_mark(directory)
        if mark is not None and mark.device == part.device:
            return ProvisionFailed(missing, hint="the image was deleted from the device's disk")
        if mark is not None:
            return WrongDisk(f"{missing}, because another device's disk is there", mark.device)
    return ProvisionFailed(
        f"{missing}; mount the device's disk at {directory}",
        hint="check that the disk with the device's directory is mounted",
    )


def _refuse_other_device(directory: str, mark: Mark) -> WrongDisk:
    """Return the refusal to reuse a device's directory. Its images may be the last copies."""
    message = f"directory {directory} belongs to device {mark.device} of peer {mark.peer}"
    hint = f"if that device no longer exists, remove {directory}/{MARK}"
    if images := sorted(path.name for path in Path(directory).glob("*.img")):
        message += f", and holds the files of {counted(len(images), 'brick')}: {some(images, 5)}"
        hint = (
            "to get their volumes back, restore an export of that pool with `gd2 cluster restore`. "
            f"Without one, mount each image, as in `mount -o loop,ro,nouuid {directory}/{images[0]} "
            "/mnt`, and save the files from /mnt/brick. When the images are no longer needed, "
            f"delete them and {directory}/{MARK}"
        )
    return WrongDisk(message, mark.device, hint=hint)


def make_nodes() -> None:
    """Create the /dev nodes of the next free loop devices.

    Without devtmpfs, as in containers, only the first eight have nodes, and mount would fail.
    """
    # Errors are ignored here, because mount reports them.
    with contextlib.suppress(OSError), open("/dev/loop-control", "rb") as control:
        first = fcntl.ioctl(control, LOOP_CTL_GET_FREE)
        for number in range(first, first + NODES_AHEAD):  # Others may take the first one.
            with contextlib.suppress(FileExistsError):
                os.mknod(f"/dev/loop{number}", 0o660 | stat.S_IFBLK, os.makedev(LOOP_MAJOR, number))


def read_mark(directory: str) -> Mark | None:
    try:
        return msgspec.json.decode(Path(directory, MARK).read_bytes(), type=Mark)
    except FileNotFoundError, NotADirectoryError:
        return None
    except (OSError, msgspec.MsgspecError) as error:
        raise UnreadableMark(
            f"{directory}/{MARK} can't be read: {error}",
            hint="remove it if no device uses this directory",
        ) from error


def device_mark(directory: str, own: Mark) -> Mark | None:
    """Read the marker of an existing device. Raise DeviceAway if it cannot be read."""
    try:
        return read_mark(directory)
    except UnreadableMark as error:
        text = msgspec.json.encode(own).decode()
        hint = (
            "check that the device's disk is mounted there and healthy. If only this file is "
            f"damaged, write into it: {text}"
        )
        raise DeviceAway(str(error), hint=hint) from error


def check_mark(directory: str, own: Mark) -> None:
    """Raise DeviceAway unless the device's own disk is mounted at its directory.

    Otherwise new files would be hidden by the next mount, and files to be removed would remain on
    the missing disk.
    """
    mark = device_mark(directory, own)
    if mark is None or mark.device != own.device:
        raise DeviceAway(
            f"directory {directory} does not belong to device {own.device}: "
            f"{f'it belongs to {mark.device}' if mark else 'it has no marker file'}",
            hint="check that the device's disk is mounted there. If the disk is lost, move its "
            f"bricks with `gd2 device set {own.device} failed`, then run: gd2 device remove "
            f"{own.device} force",
        )


def write_mark(directory: str, mark: Mark) -> None:
    path = os.path.join(directory, MARK)
    try:
        Path(f"{path}.new").write_bytes(msgspec.json.encode(mark))
        settle(f"{path}.new", path)
    except OSError as error:
        with contextlib.suppress(OSError):
            os.unlink(f"{path}.new")
        raise ProvisionFailed(
            f"{path} can't be written: {error.strerror}",
            hint="check that the disk is not full or read-only",
        ) from error


def make_sparse(path: str, size: int) -> None:
    try:
        with open(path, "wb") as file:
            file.truncate(size)
    except OSError as error:
        raise ProvisionFailed(
            f"{path} can't be created: {error.strerror}",
            hint="check that the disk is not full or read-only",
        ) from error


def extend(path: str, size: int) -> None:
    """Durably enlarge an image, unless it has this size already."""
    try:
        with open(path, "r+b") as file:
            if os.fstat(file.fileno()).st_size < size:
                file.truncate(size)
            # After a power cut, XFS refuses to mount a file system that is larger than its image.
            os.fsync(file.fileno())
    except OSError as error:
        raise ProvisionFailed(
            f"{path} can't be enlarged: {error.strerror}",
            hint="check that the disk is not full or read-only",
        ) from error


def settle(draft: str, path: str) -> None:
    """Flush a temporary file to disk and durably rename it to `path`."""
    try:
        with open(draft, "rb") as file:
            os.fsync(file.fileno())
        os.replace(draft, path)
        sync_directory(Path(path).parent)
    except OSError as error:
        raise ProvisionFailed(
            f"{path} can't be created: {error.strerror}",
            hint="check that the disk is not full or read-only",
        ) from error


def remove(path: str) -> None:
    """Remove a file and its temporary version if they exist. Raises ProvisionFailed.

    Existence is checked first, because a read-only file system refuses to unlink even a missing
    file.
    """
    for name in (f"{path}.new", path):
        try:
            os.lstat(name)
            os.unlink(name)
        except OSError as error:
            if error.errno in NOT_THERE:
                continue
            kind = DeviceAway if error.errno in AWAY else ProvisionFailed
            raise kind(
                f"the brick's image file {name} can't be removed: {error.strerror}",
                hint="check that the device's disk is mounted and writable",
            ) from error
