"""Copies as LVM thin snapshots, on gd2raft's devices and on any other thin logical volume.

`lvcreate` flushes and freezes the file system itself. It fails or damages the pool if the file
system is already frozen or suspended, so nothing here does that. A command that changes a volume is
never killed, because it could leave the brick's device suspended.
"""

from __future__ import annotations

import os
from collections.abc import Sequence

from msgspec.structs import replace

from gd2raft.core.storage.disk_copies import Location
from gd2raft.devices import lvm_report
from gd2raft.devices.copies.backend import Unsuitable, Usage
from gd2raft.devices.lvm_report import Volume
from gd2raft.devices.lvm_watch import FULL_PERCENT, describe_pool
from gd2raft.devices.run_command import DeviceAway, NotInstalled, ProvisionFailed, Words, run
from gd2raft.mount_table import Mount

CHANGE_S = 60.0


class Thin:
    """Implements backend.Backend."""

    async def locate(self, mount: Mount, inside: str) -> Location | None:
        """Return the mounted logical volume, or None if the file system is not on LVM."""
        if not os.path.exists(f"/sys/dev/block/{mount.device}/dm"):
            return None
        try:
            volumes = await lvm_report.volumes()
        except NotInstalled:
            return None
        found = next((each for each in volumes if each.device == mount.device), None)
        if found is None:
            return None
        if not found.pool_lv or found.segtype != "thin":
            raise Unsuitable(
                f"its logical volume {found.vg_name}/{found.lv_name} is not thinly provisioned",
                hint="create the brick's logical volume in a thin pool, with `lvcreate --thin`",
            )
        return Location(
            backend="lvm",
            disk=found.vg_uuid,
            name=found.lv_name,
            group=found.vg_name,
            subdir=inside,
            fstype=mount.fstype,
            options=mount.options,
        )

    def beside(self, source: Location, name: str) -> Location:
        return replace(source, name=name)

    async def check(self, source: Location) -> None:
        group = await _group(source)
        pool = pool_of(group, source)
        if is_filling(pool):
            raise Unsuitable(
                f"its {describe_pool(pool)}, and a full pool would stop the brick",
                hint=f"delete old snapshots, or enlarge the pool with `lvextend {pool.vg_name}/"
                f"{pool.lv_name}`. If files were deleted, run `fstrim` on the brick",
            )

    async def duplicate(self, source: Location, target: Location, mount: str) -> None:
        # A mounted source was located a moment ago. Its brick is paused, so do not query LVM again.
        group = source.group if mount else (await _group(source))[0].vg_name
        skipped = ("--setactivationskip", "y")  # A copy has the UUID by which fstab finds a brick.
        await _change("lvcreate", "-s", *skipped, "--name", target.name, f"{group}/{source.name}")

    async def settle(self, target: Location, *, live: bool = False) -> None:
        if live:
            await _change("lvchange", "--setactivationskip", "n", await _full_name(target))

    async def exists(self, location: Location) -> bool:
        return _find(await _group(location), location.name) is not None

    async def rename(self, location: Location, target: Location) -> None:
        await _change("lvrename", await _full_name(location), target.name)

    async def remove(self, location: Location) -> None:
        found = _find(await _group(location), location.name)
        if found is not None and found.segtype == "thin":  # Never a pool, whatever a record says.
            await _change("lvremove", "-f", f"{found.vg_name}/{found.lv_name}")

    async def attach(self, location: Location) -> Words:
        found = _present(await _group(location), location)
        if not found.is_active:
            await _change("lvchange", "-ay", "-K", f"{found.vg_name}/{found.lv_name}")
        options = [each for each in location.options.split(",") if each not in ("", "ro", "nouuid")]
        options += ["nouuid"] if location.fstype == "xfs" else []
        kind = location.fstype or "auto"
        return ("mount", "-t", kind, "-o", ",".join(options) or "rw", found.lv_dm_path)

    async def detach(self, location: Location) -> None:
        found = _find(await _group(location), location.name)
        if found is not None and found.is_active:
            await _change("lvchange", "-an", f"{found.vg_name}/{found.lv_name}")

    async def usage(self, location: Location) -> Usage:
        found = _present(await _group(location), location)
        device = f"/dev/{found.vg_name}/{found.lv_name}"
        return Usage(device, found.vg_name, found.lv_size, found.data_percent)

    async def copies(self, near: Location) -> list[Location]:
        return [replace(near, name=each.lv_name) for each in await _group(near) if each.pool_lv]


async def filling_pools(locations: Sequence[Location]) -> list[str]:
    """Describe the pools of these logical volumes that are close to full."""
    volumes = await lvm_report.volumes()
    groups = ((each, _members(volumes, each)) for each in locations)
    pools = {pool_of(group, each) for each, group in groups if _find(group, each.name)}
    return sorted(describe_pool(pool) for pool in pools if is_filling(pool))


def is_filling(pool: Volume) -> bool:
    percent = max(pool.data_percent, pool.metadata_percent)
    return percent >= FULL_PERCENT or bool(pool.lv_health_status)


def pool_of(group: Sequence[Volume], location: Location) -> Volume:
    return _present(group, replace(location, name=_present(group, location).pool_lv))


async def _group(location: Location) -> list[Volume]:
    """Return the volumes of the location's group, whatever the group is called now."""
    if members := _members(await lvm_report.volumes(), location):
        return members
    raise DeviceAway(
        f"LVM does not find volume group {location.group}",
        hint="reconnect its disk; `vgs` lists the groups that are present",
    )


def _members(volumes: Sequence[Volume], location: Location) -> list[Volume]:
    if location.disk:
        return [each for each in volumes if each.vg_uuid == location.disk]
    return [each for each in volumes if each.vg_name == location.group]


def _find(group: Sequence[Volume], name: str) -> Volume | None:
    return next((each for each in group if each.lv_name == name), None)


def _present(group: Sequence[Volume], location: Location) -> Volume:
    if (found := _find(group, location.name)) is None:
        raise ProvisionFailed(
            f"logical volume {group[0].vg_name}/{location.name} does not exist",
            hint="it was removed or renamed outside gd2raft; `lvs` lists the logical volumes",
        )
    return found


async def _full_name(location: Location) -> str:
    return f"{(await _group(location))[0].vg_name}/{location.name}"


async def _change(program: str, *arguments: str) -> None:
    await run(("lvm", program, "-qq", "--autobackup=n", *arguments), CHANGE_S, kill=False)
