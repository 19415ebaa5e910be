"""Bricks in thin logical volumes. A device is a disk, which becomes a volume group.

Names in /dev can change at every boot, so a device's path is used only to set it up. After that,
its disk is found by the name of the volume group, which contains the device's id and is stored on
the disk itself.
"""

import asyncio
import contextlib
import os
import stat
from weakref import WeakValueDictionary

from gd2raft.commands.step_kinds import (
    DropDevice,
    FindDevice,
    MakeStorage,
    MeasureDevice,
    SetUpDevice,
)
from gd2raft.core.storage.placement import shown
from gd2raft.core.wording import some
from gd2raft.devices import command_lines, lvm_report, mounts
from gd2raft.devices.lvm_report import Disk
from gd2raft.devices.run_command import (
    DeviceAway,
    NotInstalled,
    ProvisionFailed,
    ProvisionRefused,
    Words,
    run,
    run_all,
)
from gd2raft.mount_table import Mount, is_mounted
from gd2raft.process.disk_calls import DISKS

SIZE_MIN = 512 << 20
"""LVM's metadata takes 128 MiB, and the smallest brick, an arbiter, needs a little over 320 MiB."""
METADATA_BYTES_MAX = 16188 << 20
"""LVM crops the metadata of a thin pool a little above this size."""
CHANGE_S = 60.0
_ONE_GROWTH: WeakValueDictionary[str, asyncio.Lock] = WeakValueDictionary()
"""The bricks of a device grow in turn, because each needs more than its share for a moment."""


class PoolInUse(ProvisionFailed):
    """Other logical volumes depend on the brick's volume or pool."""


class Lvm:
    """Implements manager.Provisioner with LVM."""

    async def set_up(self, wanted: SetUpDevice) -> dict[str, int]:
        check_disk(wanted.path)
        if not await lvm_report.disks([wanted.device]):
            await DISKS.run(wanted.path, check_size, wanted.path)
            try:
                await run_all(command_lines.lvm_set_up(wanted.device, wanted.path))
            except ProvisionFailed as error:
                error.hint = _set_up_hint(str(error), wanted.path) or error.hint
                raise
        disk = (await _present(wanted.device, wanted.path))[0]
        return {"size": disk.vg_size, "extent": disk.vg_extent_size}

    async def undo_set_up(self, wanted: SetUpDevice) -> None:
        with contextlib.suppress(NotInstalled):  # Without LVM, nothing was created.
            await self.drop(
                DropDevice(provisioner=wanted.provisioner, device=wanted.device, path=wanted.path)
            )

    async def measure(self, wanted: MeasureDevice) -> int:
        disks = await _present(wanted.device, wanted.path)
        await run(command_lines.lvm_grow([disk.pv_name for disk in disks]))
        return (await _present(wanted.device, wanted.path))[0].vg_size

    async def is_present(self, wanted: FindDevice) -> bool:
        """Raise ProvisionRefused for a disk that is merely hidden, so that it is not given up."""
        if lvm_report.is_complete(await lvm_report.disks([wanted.device])):
            return True
        if why := await lvm_report.why_hidden(wanted.device):
            raise ProvisionRefused(
                f"the disk of device {wanted.path} {why}", hint="then repeat this command"
            )
        return False

    async def found_instead(self, wanted: FindDevice) -> list[str]:
        groups = {disk.vg_name for disk in await lvm_report.connected_disks()}
        return sorted({group.removeprefix("vg_") for group in groups} - {wanted.device})

    async def drop(self, gone: DropDevice) -> None:
        """Remove the volume group. A missing disk is no error, so that it can be given up."""
        disks = await lvm_report.disks([gone.device])
        if not lvm_report.is_complete(disks):
            return
        if disks[0].lv_count:
            raise ProvisionRefused(
                f"volume group {disks[0].vg_name} was kept, because it still has logical volumes",
                hint=f"if they are not needed, run: vgremove {disks[0].vg_name}",
            )
        await run_all(command_lines.lvm_drop(gone.device, [disk.pv_name for disk in disks]))

    async def make(self, part: MakeStorage) -> None:
        if is_mounted(part.mount):
            return
        await self.unmake(part)
        await run_all(command_lines.lvm_make(part))
        await mounts.mount(command_lines.lvm_mount(part), part.mount)

    async def mount(self, part: MakeStorage) -> None:
        if is_mounted(part.mount):
            return
        # Avoid LVM if the volume is active. It reads all disks, so any hanging disk blocks it.
        if not os.path.exists(command_lines.mapped(part)):
            await run(command_lines.lvm_activate(part))
        await mounts.mount(command_lines.lvm_mount(part), part.mount)

    async def enlarge(self, part: MakeStorage, mount: Mount) -> None:
        async with _ONE_GROWTH.setdefault(part.device, asyncio.Lock()):
            await _enlarge(part)

    async def unmake(self, part: MakeStorage) -> None:
        """Remove the brick's volume and pool, except for what other logical volumes depend on."""
        await mounts.unmount(part.mount)
        volumes = await lvm_report.volumes([part.device])
        # LVM also lists nothing for a missing disk, and that disk may have returned since.
        if not volumes and (await _present(part.device, part.device_path))[0].lv_count:
            raise DeviceAway(
                f"the disk of device {part.device_path} was missing a moment ago, so the brick's "
                "logical volume could not be removed yet",
                hint="check dmesg if the disk keeps disappearing",
            )
        for name in (command_lines.thin_volume(part), command_lines.thin_pool(part)):
            if dependents := [volume.lv_name for volume in volumes if volume.depends_on(name)]:
                raise _in_use(part, name, dependents)
            if any(volume.lv_name == name for volume in volumes):
                await run(command_lines.lvm_remove(part.device, name))
                volumes = [volume for volume in volumes if volume.lv_name != name]

    async def undo_make(self, part: MakeStorage) -> None:
        with contextlib.suppress(NotInstalled):  # Without LVM, nothing was created.
            await self.unmake(part)


async def _enlarge(part: MakeStorage) -> None:
    """Enlarge the pool before its volume, so that the brick never outgrows its pool."""
    pool, name = command_lines.thin_pool(part), command_lines.thin_volume(part)
    volumes = {each.lv_name: each for each in await lvm_report.volumes([part.device])}
    if pool not in volumes or name not in volumes:
        raise ProvisionFailed(
            f"LVM does not find {command_lines.group(part.device)}/{name} and its thin pool",
            hint="check that the disk is connected; `lvs` lists the logical volumes",
        )
    metadata = min(part.metadata, METADATA_BYTES_MAX)
    if volumes[pool].lv_metadata_size < metadata:
        await _change(command_lines.lvm_extend_metadata(part.device, pool, metadata))
    # lvextend cannot be kept from creating a metadata spare, which takes space that no record has.
    for spare in await lvm_report.metadata_spares(part.device):
        await _change(command_lines.lvm_remove(part.device, spare))
    if volumes[pool].lv_size < part.pool:
        await _change(command_lines.lvm_extend(part.device, pool, part.pool))
    if volumes[name].lv_size < part.size:
        await _change(command_lines.lvm_extend(part.device, name, part.size))


async def _change(words: Words) -> None:
    """Run a command without ever killing it, which could leave a brick's device suspended."""
    await run(words, CHANGE_S, kill=False)


async def _present(device: str, path: str) -> list[Disk]:
    """Return the device's disks under their current names. Raise DeviceAway if one is absent."""
    disks = await lvm_report.disks([device])
    if not lvm_report.is_complete(disks):
        raise DeviceAway(
            f"the disk of device {path} is missing: LVM does not find volume group "
            f"{command_lines.group(device)}, or only part of it",
            hint=f"reconnect the disk. If it is lost, move its bricks with `gd2 device set {device} "
            f"failed`, then run: gd2 device remove {device} force",
        )
    return disks


def _in_use(part: MakeStorage, name: str, dependents: list[str]) -> ProvisionFailed:
    group = command_lines.group(part.device)
    return PoolInUse(
        f"LVM snapshots or volumes that gd2raft did not create ({some(dependents, 5)}) depend on "
        f"{name}, so it was kept",
        hint=f"to free the space, remove each of them, as in: lvremove {group}/{dependents[0]}",
    )


def _set_up_hint(error: str, path: str) -> str:
    if "signature detected" in error:
        return f"the disk is not empty; if nothing on it is needed, run: wipefs -a {path}"
    if "of volume group" in error:
        return "the disk is in use, perhaps as a device that had another name; `pvs` shows by what"
    return ""


def check_size(path: str) -> None:
    """Refuse a disk that has no room for a brick. This blocks."""
    try:
        with open(path, "rb", buffering=0) as disk:
            size = disk.seek(0, os.SEEK_END)
    except OSError as error:
        raise ProvisionFailed(
            f"disk {path} can't be read: {error.strerror}",
            hint="check that the disk is connected, and see dmesg for its errors",
        ) from error
    if size < SIZE_MIN:
        raise ProvisionRefused(
            f"{path} can't be a device: it has {shown(size)}, at least {shown(SIZE_MIN)} are needed",
            hint="use a larger disk",
        )


def check_disk(path: str) -> None:
    try:
        found = os.stat(path)
    except OSError as error:
        raise ProvisionRefused(
            f"disk {path} can't be used: {error.strerror}",
            hint="run lsblk to list the disks; to use a directory, add `provisioner loop`",
        ) from error
    if not stat.S_ISBLK(found.st_mode):
        hint = (
            f"to use a directory, specify: {path} provisioner loop"
            if stat.S_ISDIR(found.st_mode)
            else "run lsblk to list the disks"
        )
        raise ProvisionRefused(
            f"{path} is {'a directory' if stat.S_ISDIR(found.st_mode) else 'a file'}, not a block "
            "device: lvm needs a disk",
            hint=hint,
        )
