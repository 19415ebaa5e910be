"""Finds out which back end stores a brick, and returns the back end of a location."""

import os
from collections.abc import Mapping

from msgspec.structs import replace

from gd2raft import mount_table
from gd2raft.core.paths import upwards
from gd2raft.core.storage.disk_copies import DiskCopy, Location
from gd2raft.core.wording import some
from gd2raft.devices.run_command import ProvisionFailed
from gd2raft.devices.snapshots import directories
from gd2raft.devices.snapshots.backend import Backend, Site, Unsuitable, Usage
from gd2raft.devices.snapshots.btrfs import STORE, Btrfs
from gd2raft.devices.snapshots.loop import Images
from gd2raft.devices.snapshots.thin import Thin
from gd2raft.mount_table import Mount
from gd2raft.process.disk_calls import DISKS

BTRFS, IMAGES, THIN = Btrfs(), Images(), Thin()
BACKENDS: Mapping[str, Backend] = {"btrfs": BTRFS, "loop": IMAGES, "lvm": THIN}
HINT = (
    "snapshots and clones need bricks in btrfs subvolumes, on LVM thin volumes or on gd2raft's "
    "devices. `gd2 volume replace-brick` moves a replicated brick there"
)


def of(location: Location) -> Backend:
    return BACKENDS[location.backend]


def location_of(copy: DiskCopy) -> Location:
    if copy.location is None:
        raise ProvisionFailed(f"brick {copy.source} was not copied for {copy.owner}")
    return copy.location


async def usage(copy: DiskCopy) -> Usage:
    """Return the size and fill level of a copy on this peer. Raises ProvisionFailed."""
    location = location_of(copy)
    return await of(location).usage(location)


async def remove(location: Location) -> None:
    if location.backend == "directory":
        await directories.remove(location.name)
    else:
        await of(location).remove(location)


async def detect(path: str) -> Site:
    """Find out where the brick directory is stored. Raises Unsuitable or ProvisionFailed."""
    try:
        real = await DISKS.run(path, lambda: os.path.realpath(path, strict=True))
    except OSError as error:
        raise Unsuitable(
            f"its directory cannot be read: {error.strerror}",
            hint="check that its disk is mounted",
        ) from error
    table = mount_table.mounts()
    mount = mount_table.holding(table, real)
    inside = f"{mount.root}/{real.removeprefix(mount.point).strip('/')}".strip("/")
    location = await _locate(mount, inside)
    top = f"/{location.name}" if location.backend == "btrfs" else "/"
    mounts = tuple(
        replace(each, root=each.root.removeprefix(top).strip("/"))
        for each in table
        if each.device == mount.device and top in ("/", each.root, *upwards(each.root))
    )
    whole = next((each.point for each in mounts if not each.root), None)
    if whole is None and not mounts:  # A subvolume that is reached through its parent.
        whole = real.removesuffix(location.subdir)
    alone = whole is not None and await DISKS.run(path, _holds_only, whole, location.subdir)
    return Site(location, mounts, alone)


async def check_planned(path: str) -> None:
    """Raise ProvisionFailed if a brick at this path could not be copied. It need not exist yet."""
    real = await DISKS.run(path, os.path.realpath, path)
    existing = await DISKS.run(path, lambda: next(filter(os.path.exists, (*upwards(real), "/"))))
    mount = mount_table.holding(mount_table.mounts(), existing)
    is_btrfs_top = (mount.fstype, mount.root, mount.point) == ("btrfs", "/", existing)
    if is_btrfs_top and existing not in (real, "/"):
        return  # The top level cannot be a brick, but a directory in it can.
    location = (await detect(existing)).location
    if existing == real:
        await check_in_one_piece(path, location)
    await of(location).check(location)


async def check_in_one_piece(path: str, location: Location | None) -> None:
    """Raise Unsuitable if the brick contains a subvolume or a mount, which no copy would include."""
    real = await DISKS.run(path, os.path.realpath, path)
    found = [
        f"a mount at {m.point}" for m in mount_table.mounts() if m.point.startswith(f"{real}/")
    ]
    if location is not None and location.backend == "btrfs":
        found += [f"the btrfs subvolume {real}/{name}" for name in await BTRFS.nested(location)]
    if found:
        raise Unsuitable(
            f"it contains {some(found)}, which a snapshot does not include",
            hint="stop the volume, and replace that with an ordinary directory that has the same "
            "files and extended attributes",
        )


def can_exchange(site: Site, copy: Location) -> bool:
    """Return whether a copy of `copy` can take the place of the brick's whole file system."""
    live = site.location
    same_disk = live.disk == copy.disk if copy.disk else live.group == copy.group
    if not (site.is_alone and same_disk and live.subdir == copy.subdir):
        return False
    if live.backend == "btrfs":  # fstab may name a mounted subvolume by its id, which would change.
        return bool(live.name) and (not site.mounts or live.name.startswith(STORE))
    return True


async def _locate(mount: Mount, inside: str) -> Location:
    if mount.fstype == "zfs":
        raise Unsuitable("it is on ZFS, where gd2raft cannot make snapshots", hint=HINT)
    if mount.fstype == "btrfs":
        return await BTRFS.locate(mount, inside)
    if found := await IMAGES.locate(mount, inside) or await THIN.locate(mount, inside):
        return found
    raise Unsuitable(
        f"its file system ({mount.fstype} on {mount.source}) cannot make snapshots", hint=HINT
    )


def _holds_only(directory: str, subdir: str) -> bool:
    for name in filter(None, subdir.split("/")):
        if set(os.listdir(directory)) - {name, "lost+found"}:
            return False
        directory = os.path.join(directory, name)
    return True
