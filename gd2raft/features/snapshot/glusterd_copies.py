"""Finds the logical volumes that hold the bricks of glusterd's snapshots, clones and restored volumes.

glusterd mounts such a brick at .../gluster/snaps/ID/brickN. Its files describe the logical volume
in one of three ways:

    made by 10              `device_path` names it.
    made by 11              It is called ID_K, where K is N - 1. `origin_path` lies in its group.
    made by 10, kept by 11  It is called ID_K, where K counts only the bricks of its own peer.
                            glusterd 11 has dropped `device_path`, and has added no `origin_path`.

Only the brick's own peer can complete that description, by asking LVM.
"""

import os
import re
import uuid
from collections.abc import Sequence
from typing import NamedTuple

from msgspec.structs import replace

from gd2raft import mount_table
from gd2raft.core import model
from gd2raft.core.storage.devices import hex_of
from gd2raft.core.storage.disk_copies import DiskCopy, Location
from gd2raft.devices import lvm_report
from gd2raft.gluster.glusterd_directory import GlusterdVolume, Values
from gd2raft.mount_table import Mount

LVM = "LVM"
NEVER_TAKEN = "-1"
_PATH = re.compile(r"(?P<mount>.*/gluster/snaps/(?P<id>[^/]+)/brick(?P<number>\d+))(/.*)?")


class CopiedBrick(NamedTuple):
    """A brick on a copy. `origin` is the path of the brick that it was copied from, or ""."""

    peer_id: str
    path: str
    mount: str
    origin: str
    location: Location

    def as_brick(self, volume: str, brick: model.Brick) -> DiskCopy:
        """Return the record for the brick of a clone or of a restored volume."""
        copy = self._copy(hex_of(brick.id), f"volume {volume}", volume, self.origin or self.path)
        # As with glusterd, deleting the volume leaves its data on the disk.
        return replace(copy, mounted=True, is_brick=True, keep_data=True)

    def in_snapshot(self, name: str, volume_id: str, volume: str, source: str) -> DiskCopy:
        """Return the record for a snapshot, whose own volume has the id `volume_id`."""
        identity = uuid.uuid5(uuid.UUID(volume_id), self.path).hex
        return replace(self._copy(identity, f"snapshot {name}", volume, source), mark=volume_id)

    def _copy(self, identity: str, owner: str, volume: str, source: str) -> DiskCopy:
        return DiskCopy(
            id=identity,
            peer_id=self.peer_id,
            owner=owner,
            volume=volume,
            source=source,
            mount=self.mount,
            path=self.path,
            location=self.location,
        )


def is_copy_path(path: str) -> bool:
    return _PATH.fullmatch(path) is not None


def of_volume(old: GlusterdVolume) -> list[CopiedBrick | None]:
    """Describe each brick in order, with None for one that is not on a copy.

    Raises ValueError for a copy that gd2raft could not mount, and KeyError for damaged files.
    """
    found: list[CopiedBrick | None] = []
    for brick in old.listed_bricks():
        if _is_copied(old, brick):
            _check_backend(old, brick)
            earlier = [each for each in found if each and each.peer_id == brick["uuid"]]
            found.append(_described(brick, len(earlier)))
        else:
            found.append(None)
    return found


def _is_copied(old: GlusterdVolume, brick: Values) -> bool:
    if brick.get("snap-status") == NEVER_TAKEN:
        return False
    if old.info.get("parent_volname", "N/A") != "N/A" or is_copy_path(brick["path"]):
        return True
    # A brick that was added later is an ordinary one, and so is one that ZFS has rolled back.
    is_from_snapshot = bool(old.info.get("restored_from_snap", "").strip("0-"))
    has_origin = brick.get("origin_path", brick["path"]) != brick["path"]
    return is_from_snapshot and (has_origin or "device_path" in brick)


def _check_backend(old: GlusterdVolume, brick: Values) -> None:
    plugin = "ZFS" if brick.get("fs-type") == "zfs" else old.info.get("snap_plugin")
    for backend in (plugin, brick.get("snap-type")):
        if backend and backend.upper() != LVM:
            raise ValueError(f"its bricks are on {backend.upper()}, which gd2raft does not support")


def _described(brick: Values, own_number: int) -> CopiedBrick:
    path = brick["path"].rstrip("/")
    if (parts := _PATH.fullmatch(path)) is None:
        raise ValueError(f"its brick {path} is not where glusterd mounts the copies of bricks")
    if "device_path" in brick:
        group, name = logical_volume(brick["device_path"])
    else:
        number = int(parts["number"]) - 1 if "origin_path" in brick else own_number
        group, name = "", f"{parts['id']}_{number}"
    location = Location(
        backend="lvm",
        name=name,
        group=group,
        subdir=path.removeprefix(parts["mount"]).strip("/"),
        fstype=brick.get("fs-type", ""),
        options=brick.get("mnt-opts", ""),
    )
    return CopiedBrick(brick["uuid"], path, parts["mount"], brick.get("origin_path", ""), location)


def logical_volume(device: str) -> tuple[str, str]:
    """Return the group and the name of a logical volume. Raises ValueError.

    >>> logical_volume("/dev/vg1/abc_0"), logical_volume("/dev/mapper/my--vg-abc_0")
    (('vg1', 'abc_0'), ('my-vg', 'abc_0'))
    """
    if found := re.fullmatch(r"/dev/mapper/((?:[^-]|--)+)-(.+)", device):
        return found[1].replace("--", "-"), found[2].replace("--", "-")
    if found := re.fullmatch(r"/dev/([^/]+)/([^/]+)", device):
        return found[1], found[2]
    raise ValueError(f"{device} is not an LVM logical volume")


class OwnDisks(NamedTuple):
    """The logical volumes and the mounts of this machine."""

    volumes: Sequence[lvm_report.Volume]
    mounts: Sequence[Mount]

    @classmethod
    async def read(cls) -> OwnDisks:
        """Raises ProvisionFailed."""
        return cls(await lvm_report.volumes(), mount_table.mounts())

    def located(self, copy: DiskCopy) -> DiskCopy | None:
        """Return the copy with its group and its present name, or None if LVM does not have it."""
        assert copy.location is not None
        if (mount := self.mounted_at(copy.mount)) is not None:
            found = self.behind(mount)
        else:
            found = self._named(copy.location, copy.source)
        if found is None:
            return None
        where = replace(copy.location, disk=found.vg_uuid, group=found.vg_name, name=found.lv_name)
        return replace(copy, location=where)

    def mounted_at(self, point: str) -> Mount | None:
        parent, name = os.path.split(point)
        real = os.path.join(os.path.realpath(parent), name)  # glusterd may say /var/run for /run.
        return next((mount for mount in reversed(self.mounts) if mount.point == real), None)

    def behind(self, mount: Mount) -> lvm_report.Volume | None:
        return next((each for each in self.volumes if each.device == mount.device), None)

    def _named(self, location: Location, origin: str) -> lvm_report.Volume | None:
        """Return the only volume with that name, or the one in the group that the files suggest."""
        named = [each for each in self.volumes if each.lv_name == location.name]
        if len(named) > 1:
            beside = self.behind(mount_table.holding(self.mounts, origin))
            group = location.group or (beside.vg_name if beside else "")
            named = [each for each in named if each.vg_name == group]
        return named[0] if len(named) == 1 else None
