"""Copies as LVM thin snapshots, on gd2raft's devices and on any other thin logical volume.

`lvcreate` flushes and freezes the file system itself. It fails or damages the pool if the file
system is already frozen or suspended, so nothing here does that. A command that changes a volume is
never killed, because it could leave the brick's device suspended.
"""

import os
from collections.abc import Sequence

from msgspec.structs import replace

from gd2raft.core.storage.disk_copies import Location
from gd2raft.devices import command_lines, durable_names, lvm_report
from gd2raft.devices.lvm_report import Volume
from gd2raft.devices.lvm_watch import FULL_PERCENT, describe_pool
from gd2raft.devices.run_command import DeviceAway, NotInstalled, ProvisionFailed, Words, run
from gd2raft.devices.snapshots import thin_kernel
from gd2raft.devices.snapshots.backend import Room, Unsuitable, Usage
from gd2raft.devices.snapshots.thin_kernel import ActiveThin
from gd2raft.mount_table import Mount
from gd2raft.process import mount_commands

CHANGE_S = 60.0


class Thin:
    """Implements backend.Backend.

    Every LVM command reads all disks, so a snapshot of a healthy mounted volume runs only lvcreate.
    """

    def __init__(self) -> None:
        self._pools: dict[Location, str] = {}  # The pools that `locate` has found, for `check`.
        self._names: dict[str, str] = {}  # The groups' names in the latest listing, by UUID.

    async def locate(self, mount: Mount, inside: str) -> Location | None:
        """Return the mounted logical volume, or None if the file system is not on LVM."""
        if not os.path.exists(f"/sys/dev/block/{mount.device}/dm"):
            return None
        if (thin := thin_kernel.find(mount.device) or await self._listed(mount.device)) is None:
            return None
        location = Location(
            backend="lvm",
            disk=thin.group_uuid,
            name=thin.name,
            group=thin.group,
            subdir=inside,
            fstype=mount.fstype,
            options=mount.options,
        )
        self._names[thin.group_uuid], self._pools[location] = thin.group, thin.pool
        return location

    async def _listed(self, device: str) -> ActiveThin | None:
        """Ask LVM about a device that does not lie directly on a thin pool."""
        try:
            volumes = await self._list()
        except NotInstalled:
            return None
        found = next((each for each in volumes if each.device == device), None)
        if found is None:
            return None
        if not found.pool_lv or found.segtype != "thin":
            raise Unsuitable(
                f"its logical volume {found.vg_name}/{found.lv_name} is not thinly provisioned",
                hint="create the brick's logical volume in a thin pool, with `lvcreate --thin`",
            )
        return ActiveThin(found.vg_uuid, found.vg_name, found.lv_name, pool="")

    def beside(self, source: Location, name: str) -> Location:
        return replace(source, name=name)

    async def check(self, source: Location) -> None:
        if (name := self._pools.pop(source, "")) and await thin_kernel.has_room(name):
            return
        pool = pool_of(await self._group(source), source)
        if is_filling(pool):
            raise Unsuitable(
                f"its {describe_pool(pool)}, and a full pool would stop the brick",
                hint=f"delete old snapshots, or enlarge the pool with `lvextend {pool.vg_name}/"
                f"{pool.lv_name}`. If files were deleted, run `fstrim` on the brick",
            )

    async def room_below(self, location: Location) -> Room:
        pool = pool_of(await self._group(location), location)
        free = int(pool.lv_size * (100 - pool.data_percent) / 100)
        return Room(f"its thin pool {pool.vg_name}/{pool.lv_name}", pool.lv_size, free)

    async def has_reserve(self, location: Location) -> bool:
        """Return whether the pool is larger than its volumes together, not counting snapshots."""
        group = await self._group(location)
        pool = pool_of(group, location)
        volumes = (each for each in group if each.pool_lv == pool.lv_name)
        own = (each for each in volumes if each.lv_name == location.name or not _is_copy(each))
        return pool.lv_size > sum(each.lv_size for each in own)

    async def extend(self, location: Location, like: Location) -> None:
        """Make a volume as large as another one of its group, if it is smaller."""
        group = await self._group(location)
        if (size := _present(group, like).lv_size) > _present(group, location).lv_size:
            await _change("lvextend", "--size", f"{size}b", self._full_name(location))

    async def duplicate(
        self, source: Location, target: Location, mount: str, *, live: bool = False
    ) -> None:
        # A copy must not appear at boot, because it has the UUID by which fstab finds the brick.
        skipped = ("--setactivationskip", "n" if live else "y")
        await _change("lvcreate", "-s", *skipped, "--name", target.name, self._full_name(source))

    async def settle(self, target: Location) -> None:
        pass

    async def exists(self, location: Location) -> bool:
        return _find(await self._group(location), location.name) is not None

    async def rename(self, location: Location, target: Location) -> None:
        await _change("lvrename", self._full_name(location), target.name)

    async def remove(self, location: Location) -> None:
        found = _find(await self._group(location), location.name)
        if found is not None and found.segtype == "thin":  # Never a pool, whatever a record says.
            await _change("lvremove", "-f", f"{found.vg_name}/{found.lv_name}")

    async def attach(self, location: Location) -> Words:
        found = _present(await self._group(location), location)
        if not found.is_active:
            await _change("lvchange", "-ay", "-K", f"{found.vg_name}/{found.lv_name}")
        options = [each for each in location.options.split(",") if each not in ("", "ro", "nouuid")]
        options += ["nouuid"] if location.fstype == "xfs" else []
        options += durable_names.missing(location.fstype, options)
        return mount_commands.of_disk(location.fstype or "auto", found.lv_dm_path, options)

    async def detach(self, location: Location) -> None:
        found = _find(await self._group(location), location.name)
        if found is not None and found.is_active:
            await _change("lvchange", "-an", f"{found.vg_name}/{found.lv_name}")

    async def usage(self, location: Location) -> Usage:
        found = _present(await self._group(location), location)
        device = f"/dev/{found.vg_name}/{found.lv_name}"
        return Usage(device, found.vg_name, found.lv_size, found.data_percent)

    async def copies(self, near: Location) -> list[Location]:
        return copies_among(await self._list(), near)

    async def _list(self) -> list[Volume]:
        volumes = await lvm_report.volumes()
        self._names = {each.vg_uuid: each.vg_name for each in volumes}
        return volumes

    async def _group(self, location: Location) -> list[Volume]:
        """Return the volumes of the location's group, whatever the group is called now."""
        return _group_among(await self._list(), location)

    def _full_name(self, location: Location) -> str:
        """Every operation begins with `locate`, `check` or `exists`, so the names are current."""
        return f"{self._names.get(location.disk, location.group)}/{location.name}"


def copies_among(volumes: Sequence[Volume], near: Location) -> list[Location]:
    """Return the thin volumes of the location's group. Raises DeviceAway."""
    group = _group_among(volumes, near)
    return [replace(near, name=each.lv_name) for each in group if each.pool_lv]


def filling_pools(volumes: Sequence[Volume], locations: Sequence[Location]) -> list[str]:
    """Describe the pools of these locations that are close to full."""
    groups = ((each, _members(volumes, each)) for each in locations)
    pools = {pool_of(group, each) for each, group in groups if _find(group, each.name)}
    return sorted(describe_pool(pool) for pool in pools if is_filling(pool))


def is_filling(pool: Volume) -> bool:
    percent = max(pool.data_percent, pool.metadata_percent)
    return percent >= FULL_PERCENT or bool(pool.lv_health_status)


def pool_of(group: Sequence[Volume], location: Location) -> Volume:
    return _present(group, replace(location, name=_present(group, location).pool_lv))


def _is_copy(volume: Volume) -> bool:
    return bool(volume.origin) or volume.lv_name.startswith("gd2_")


def _group_among(volumes: Sequence[Volume], location: Location) -> list[Volume]:
    if members := _members(volumes, location):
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


async def _change(program: str, *arguments: str) -> None:
    await run(command_lines.lvm_change(program, *arguments), CHANGE_S, kill=False)
