"""Bricks in thin logical volumes. A device is a disk, which becomes a volume group.

The commands are defined in command_lines.py, where tests check their exact text. CI has no
device-mapper to run them on (see docs/design/placement.md).
"""

from __future__ import annotations

import contextlib
import os
import stat

import msgspec

from gd2raft.commands.step_kinds import DropDevice, MakeStorage, MeasureDevice, SetUpDevice
from gd2raft.devices import command_lines, mounts
from gd2raft.devices.run_command import NotInstalled, ProvisionFailed, run, run_all
from gd2raft.mount_table import is_mounted


class _Group(msgspec.Struct, frozen=True):
    vg_size: str
    vg_extent_size: str


class _Report(msgspec.Struct, frozen=True):
    vg: list[_Group]


class _Reports(msgspec.Struct, frozen=True):
    report: list[_Report]


class Lvm:
    """Implements manager.Provisioner with LVM."""

    async def set_up(self, wanted: SetUpDevice) -> dict[str, int]:
        check_disk(wanted.path)
        if not (await run(command_lines.lvm_groups(wanted.device))).strip():
            try:
                await run_all(command_lines.lvm_set_up(wanted.device, wanted.path))
            except ProvisionFailed as error:
                if "signature detected" in str(error):
                    error.hint = (
                        "the disk is not empty; if nothing on it is needed, run: wipefs -a "
                        f"{wanted.path}"
                    )
                raise
        return facts_of(await run(command_lines.lvm_size(wanted.device)))

    async def undo_set_up(self, wanted: SetUpDevice) -> None:
        with contextlib.suppress(NotInstalled):  # Without LVM, nothing was created.
            await self.drop(
                DropDevice(provisioner=wanted.provisioner, device=wanted.device, path=wanted.path)
            )

    async def measure(self, wanted: MeasureDevice) -> int:
        check_disk(wanted.path)
        await run(command_lines.lvm_grow(wanted.path))
        return facts_of(await run(command_lines.lvm_size(wanted.device)))["size"]

    async def drop(self, gone: DropDevice) -> None:
        if (await run(command_lines.lvm_groups(gone.device))).strip():
            await run_all(command_lines.lvm_drop(gone.device, gone.path))

    async def make(self, part: MakeStorage) -> None:
        if is_mounted(part.mount):
            return
        await self.unmake(part)
        await run_all(command_lines.lvm_make(part))
        await mounts.mount(command_lines.lvm_mount(part), part.mount)

    async def mount(self, part: MakeStorage) -> None:
        if not is_mounted(part.mount):
            await run(command_lines.lvm_activate(part))
            await mounts.mount(command_lines.lvm_mount(part), part.mount)

    async def unmake(self, part: MakeStorage) -> None:
        await mounts.unmount(part.mount)
        await run_all(command_lines.lvm_unmake(part, await run(command_lines.lvm_volumes(part))))

    async def undo_make(self, part: MakeStorage) -> None:
        with contextlib.suppress(NotInstalled):  # Without LVM, nothing was created.
            await self.unmake(part)


def check_disk(path: str) -> None:
    try:
        found = os.stat(path)
    except OSError as error:
        raise ProvisionFailed(
            f"disk {path} can't be used: {error.strerror}",
            hint="run lsblk to list the disks; to use a directory, add `provisioner loop`",
        ) from error
    if not stat.S_ISBLK(found.st_mode):
        hint = (
            f"to use a directory, specify: {path} provisioner loop"
            if stat.S_ISDIR(found.st_mode)
            else "run lsblk to list the disks"
        )
        raise ProvisionFailed(
            f"{path} is {'a directory' if stat.S_ISDIR(found.st_mode) else 'a file'}, not a block "
            "device: lvm needs a disk",
            hint=hint,
        )


def facts_of(report: str) -> dict[str, int]:
    """Parse the size and the extent size from the output of command_lines.lvm_size.

    >>> facts_of('{"report": [{"vg": [{"vg_size": "8388608", "vg_extent_size": "4194304"}]}]}')
    {'size': 8388608, 'extent': 4194304}
    """
    try:
        group = msgspec.json.decode(report, type=_Reports).report[0].vg[0]
        return {"size": int(group.vg_size), "extent": int(group.vg_extent_size)}
    except (msgspec.MsgspecError, IndexError, ValueError) as error:
        raise ProvisionFailed(f"the output of vgs can't be parsed: {report[:200]}") from error
