"""Prepares the logical volumes of this peer's snapshots and clones for glusterd, for an undo.

glusterd 11 stores no device. It expects a certain name, in the group that holds the brick's
`origin_path`. An undo therefore renames the logical volumes, and chooses a path in each group. A
peer that returns to the same pool gets the old names back, because the pool's records have them.
"""

import asyncio
import contextlib
import os
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path

from msgspec.structs import replace

from gd2raft import mount_table
from gd2raft.core import model
from gd2raft.core.storage import disk_copies
from gd2raft.core.storage.disk_copies import DiskCopy
from gd2raft.devices import lvm_report
from gd2raft.devices.run_command import ProvisionFailed, run
from gd2raft.devices.snapshots import mounting
from gd2raft.features.snapshot import glusterd_copies
from gd2raft.features.snapshot import records as stored
from gd2raft.features.snapshot.glusterd_copies import OwnDisks
from gd2raft.gluster import glusterd_directory
from gd2raft.takeover.journal import Renaming, TakeoverRefused

LVM_S = 300.0


@contextlib.contextmanager
def _refusing(action: str) -> Iterator[None]:
    try:
        yield
    except (ProvisionFailed, OSError) as error:
        raise TakeoverRefused(
            f"the logical volumes of this peer's snapshots cannot be {action}: {error}. Check "
            "them with `lvs`, delete the snapshots that are lost, and repeat this command"
        ) from error


def activate_own(view: model.View, peer_id: str) -> None:
    """Activate this peer's copies now and at every boot. Raises TakeoverRefused.

    glusterd neither mounts nor deletes the logical volume of a snapshot if it is inactive.
    """
    locations = filter(None, (copy.location for copy in disk_copies.of_peer(view, peer_id)))
    names = [f"{each.group}/{each.name}" for each in locations]
    with _refusing("activated"):
        for change in ("--setactivationskip=n", "--activate=y") if names else ():
            _run("lvm", "lvchange", change, *names)


def mark_as_their_volumes(view: model.View, peer_id: str) -> None:
    """Give this peer's snapshots the volume id of their originals. Raises TakeoverRefused.

    glusterd 11 starts a snapshot's brick only with that id. gd2raft sets its own at every mount.
    """

    async def mark() -> None:
        for snapshot in stored.all_snapshots(view):
            for copy in stored.copies_of(view, snapshot).values():
                if copy.peer_id != peer_id or copy.location is None:
                    continue
                marked = replace(copy, mark=snapshot.source.id, path=copy.natural_path)
                await mounting.mount(marked, copy.location)
                if not copy.mounted:
                    await mounting.unmount(marked, copy.location, detach=False)

    with _refusing("prepared for glusterd"):
        asyncio.run(mark())


def own_disks(copies: Sequence[DiskCopy]) -> OwnDisks:
    """List the disks that hold these copies. Raises TakeoverRefused."""
    with _refusing("listed"):
        return asyncio.run(OwnDisks.read()) if copies else OwnDisks((), ())


def origins(copies: Sequence[DiskCopy], disks: OwnDisks) -> dict[str, list[str]]:
    """Return, by copy id, the mount points in the copy's group. Raises TakeoverRefused.

    The mounts of copies are left out, because they are missing when glusterd starts after a boot.
    """
    points: dict[str, list[str]] = {}
    for mount in disks.mounts:
        if (volume := disks.behind(mount)) and not glusterd_copies.is_copy_path(mount.point):
            points.setdefault(volume.vg_uuid, []).append(mount.point)
    found = {}
    for copy in copies:
        volume = _volume_of(copy, disks)
        if volume.vg_uuid not in points:
            raise TakeoverRefused(
                f"glusterd 11 could not find {copy.owner}, because it needs a mounted file system "
                f"in volume group {volume.vg_name}. Mount another logical volume of that group, add "
                "it to /etc/fstab, and repeat this command"
            )
        found[copy.id] = points[volume.vg_uuid]
    return found


def renamings(
    copies: Sequence[DiskCopy], names: Mapping[str, str], disks: OwnDisks
) -> tuple[Renaming, ...]:
    """Plan to give the copies their `names`, which are keyed by copy id.

    A name may still belong to another logical volume, such as that of a removed brick.
    """
    wanted = {_volume_of(copy, disks): names[copy.id] for copy in copies if copy.id in names}
    needed = {(volume.vg_uuid, name) for volume, name in wanted.items()}
    for volume in disks.volumes:
        if volume not in wanted and (volume.vg_uuid, volume.lv_name) in needed:
            wanted[volume] = _aside(volume)
    return tuple(
        Renaming(volume.lv_uuid, volume.lv_name, name)
        for volume, name in wanted.items()
        if volume.lv_name != name
    )


def rename(names: Mapping[str, str]) -> None:
    """Give logical volumes the names that are keyed by their UUIDs. Raises TakeoverRefused.

    It can be repeated after any interruption.
    """
    with _refusing("renamed"):
        volumes = asyncio.run(lvm_report.volumes()) if names else []
        waiting = [v for v in volumes if names.get(v.lv_uuid, v.lv_name) != v.lv_name]
        needed = {(volume.vg_uuid, names[volume.lv_uuid]) for volume in waiting}
        for number, volume in enumerate(waiting):
            if (volume.vg_uuid, volume.lv_name) in needed:
                _run("lvm", "lvrename", volume.vg_name, volume.lv_name, _aside(volume))
                waiting[number] = replace(volume, lv_name=_aside(volume))
        for volume in waiting:
            _run("lvm", "lvrename", volume.vg_name, volume.lv_name, names[volume.lv_uuid])


def unmount(points: Sequence[str]) -> None:
    """Detach copies that nobody writes to, so that glusterd mounts them under their new names.

    The mount table keeps a device's old name, by which glusterd could not copy it again.
    """
    with _refusing("unmounted"):
        for point in filter(mount_table.is_mounted, points):
            _run("umount", "--lazy", point)


def mounted_under_old_names(workdir: Path) -> list[str]:
    """Return glusterd's volumes that have a brick here whose mount names a missing device."""
    table, volumes = mount_table.mounts(), []
    with contextlib.suppress(glusterd_directory.DirectoryError):  # glusterd may be writing to it.
        known = glusterd_directory.read(workdir)
        for volume in known.volumes:
            paths = filter(glusterd_copies.is_copy_path, known.own_bricks(volume))
            mounts = (mount_table.holding(table, os.path.realpath(path)) for path in paths)
            if any(m.source.startswith("/dev/") and not os.path.exists(m.source) for m in mounts):
                volumes.append(volume.name)
    return volumes


def _volume_of(copy: DiskCopy, disks: OwnDisks) -> lvm_report.Volume:
    assert copy.location is not None
    for volume in disks.volumes:
        group = volume.vg_uuid if copy.location.disk else volume.vg_name
        in_group = group == (copy.location.disk or copy.location.group)
        if in_group and volume.lv_name == copy.location.name:
            return volume
    raise TakeoverRefused(
        f"LVM does not find {copy.location.group}/{copy.location.name}, which belongs to "
        f"{copy.owner}. Reconnect its disk or delete {copy.owner}, and repeat this command"
    )


def _aside(volume: lvm_report.Volume) -> str:
    return f"was_{volume.lv_name}_{volume.lv_uuid[:6]}"


def _run(*words: str) -> None:
    asyncio.run(run(words, LVM_S, kill=False))
