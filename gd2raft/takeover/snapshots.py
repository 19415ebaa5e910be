"""Converts glusterd's snapshots, and the bricks of volumes made from them, into records.

glusterd keeps each copied brick in a thin logical volume that it mounts itself. gd2raft records the
same logical volumes as disk copies, and mounts them at the same paths.
"""

from __future__ import annotations

import asyncio
import re
import uuid
from collections.abc import Iterator, Mapping

from msgspec.structs import replace

from gd2raft.core import model
from gd2raft.core.storage import disk_copies
from gd2raft.core.storage.devices import hex_of
from gd2raft.core.storage.disk_copies import DiskCopy, Location
from gd2raft.core.volumes.option_values import truth
from gd2raft.devices.run_command import ProvisionFailed, run
from gd2raft.features.snapshot import records as stored
from gd2raft.features.snapshot.records import Limit, Settings, Snapshot
from gd2raft.gluster.glusterd_directory import (
    GlusterdDirectory,
    GlusterdSnapshot,
    GlusterdVolume,
    Values,
)
from gd2raft.takeover.journal import TakeoverRefused
from gd2raft.takeover.records import listed_bricks, volume_of

LVM_S = 300.0
IN_USE, NEVER_TAKEN = "2", "-1"
HARD_LIMIT, SOFT_LIMIT = "snap-max-hard-limit", "snap-max-soft-limit"
AUTO_DELETE, ACTIVATE = "auto-delete", "snap-activate-on-create"


def records(directory: GlusterdDirectory) -> dict[str, model.Record]:
    """Return the records of all peers by key. Logical volumes are known by name only."""
    found: dict[str, model.Record] = {}
    if (settings := settings_of(directory.options)) != Settings():
        found[stored.SETTINGS] = settings
    volumes = {old.name: volume_of(old) for old in directory.volumes}
    for old in directory.volumes:
        if (limit := limit_of(old.info)) != Limit():
            found[stored.LIMITS + old.name] = limit
        found |= {copy.key: copy for copy in _bricks_on_copies(old)}
    for each in directory.snapshots:
        snapshot, copies = _snapshot(each, volumes[each.volume.info["parent_volname"]])
        found |= {snapshot.key: snapshot} | {copy.key: copy for copy in copies}
    return found


def own_copies(directory: GlusterdDirectory) -> dict[str, model.Record]:
    """Return this peer's disk copies with the UUIDs of their groups, which only it can see."""
    own = [
        (copy, copy.location)
        for copy in records(directory).values()
        if isinstance(copy, DiskCopy) and copy.peer_id == directory.own["UUID"] and copy.location
    ]
    groups = _group_uuids() if own else {}
    return {
        copy.key: replace(copy, location=replace(location, disk=groups.get(location.group, "")))
        for copy, location in own
    }


def obstacles(directory: GlusterdDirectory) -> Iterator[tuple[str, str]]:
    """Yield what keeps the snapshots from being taken over, and what to do about it."""
    if directory.missed_snapshot_work:
        yield (
            "glusterd has not yet created, deleted or restored some snapshots on a peer that was "
            "offline (see snaps/missed_snaps_list)",
            "start glusterd on all peers, and wait until they have caught up",
        )
    volumes = {old.name: old for old in directory.volumes}
    for each in directory.snapshots:
        delete = f"gluster snapshot delete {each.name}"
        if each.info.get("status") != IN_USE:
            yield (
                f"snapshot {each.name} is being created, deleted or restored",
                "wait until that has finished; if it was interrupted, restart glusterd",
            )
            continue
        try:
            _snapshot(each, volume_of(volumes[each.volume.info["parent_volname"]]))
        except (KeyError, ValueError) as error:
            yield (
                f"snapshot {each.name} cannot be taken over: {_explained(error)}",
                f"delete it ({delete}), or keep glusterd",
            )
    for old in filter(is_from_snapshot, directory.volumes):
        try:
            list(_bricks_on_copies(old))
        except (KeyError, ValueError) as error:
            yield (
                f"volume {old.name} was restored or cloned from a snapshot, and gd2raft could not "
                f"mount its bricks: {_explained(error)}",
                "copy its data to a new volume through mounts of both, or keep glusterd",
            )


def settings_of(options: Mapping[str, str]) -> Settings:
    default = Settings()
    return Settings(
        hard_limit=int(options.get(HARD_LIMIT, default.hard_limit)),
        soft_limit_percent=int(options.get(SOFT_LIMIT, default.soft_limit_percent)),
        auto_delete=bool(truth(options.get(AUTO_DELETE, "off"))),
        activate_on_create=bool(truth(options.get(ACTIVATE, "off"))),
    )


def limit_of(info: Values) -> Limit:
    return Limit(hard_limit=int(info.get(HARD_LIMIT, Limit().hard_limit)))


def is_from_snapshot(volume: GlusterdVolume) -> bool:
    """Return whether the volume was restored or cloned. The id stays after the snapshot is gone."""
    return bool(volume.info.get("restored_from_snap", "").strip("0-"))


def _bricks_on_copies(old: GlusterdVolume) -> Iterator[DiskCopy]:
    if not is_from_snapshot(old):
        return
    for brick, values in zip(volume_of(old).bricks(), listed_bricks(old), strict=True):
        if _was_copied(values):  # A brick that was added later is an ordinary one.
            copy = _copy(hex_of(brick.id), values, f"volume {old.name}", old.name, brick.path)
            # As with glusterd, deleting the volume leaves its data on the disk.
            yield replace(copy, mounted=True, is_brick=True, keep_data=True)


def _snapshot(old: GlusterdSnapshot, parent: model.Volume) -> tuple[Snapshot, list[DiskCopy]]:
    hidden = volume_of(old.volume)
    active = hidden.state is model.VolumeState.STARTED
    # A snapshot does not record the paths of the original bricks, only their numbers.
    current = {(brick.peer_id, brick.index): brick for brick in parent.bricks()}
    source = replace(
        parent,
        subvols=hidden.with_bricks(lambda b: current.get((b.peer_id, b.index), b)).subvols,
        options=hidden.options,
        option_order=hidden.option_order,
        quota_version=hidden.quota_version,
        job="",
    )
    copies = {}
    for brick, values in zip(source.bricks(), listed_bricks(old.volume), strict=True):
        if _was_copied(values):
            identity = uuid.uuid5(uuid.UUID(hidden.id), values["path"]).hex
            copy = _copy(identity, values, f"snapshot {old.name}", parent.name, brick.path)
            copies[brick.id] = replace(copy, mark=hidden.id, mounted=active)
    snapshot = Snapshot(
        id=old.info["snap-id"],
        name=old.name,
        volume_id=hidden.id,
        source=source,
        created=float(old.info["time-stamp"]),
        copies={brick_id: copy.id for brick_id, copy in copies.items()},
        description=old.info.get("desc", ""),
        active=active,
        quota_limits=None,
    )
    return snapshot, list(copies.values())


def _was_copied(brick: Values) -> bool:
    return bool(brick.get("device_path")) and brick.get("snap-status") != NEVER_TAKEN


def _copy(identity: str, brick: Values, owner: str, volume: str, source: str) -> DiskCopy:
    if "zfs" in (brick.get("fs-type"), brick.get("snap-type", "").lower()):
        raise ValueError("its bricks are on ZFS, which gd2raft does not support")
    group, name = logical_volume(brick["device_path"])
    path, subdir = brick["path"].rstrip("/"), brick.get("mount_dir", "").strip("/")
    return DiskCopy(
        id=identity,
        peer_id=brick["uuid"],
        owner=owner,
        volume=volume,
        source=source,
        mount=path.removesuffix(subdir).rstrip("/"),
        path=path,
        location=Location(
            backend="lvm",
            name=name,
            group=group,
            subdir=subdir,
            fstype=brick.get("fs-type", ""),
            options=brick.get("mnt-opts", ""),
        ),
    )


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


def _explained(error: Exception) -> str:
    return f"its files lack {error}" if isinstance(error, KeyError) else str(error)


def activate_own(view: model.View, peer_id: str) -> None:
    """Activate this peer's copies now and at every boot, for an undo. Raises TakeoverRefused.

    glusterd neither mounts nor deletes the logical volume of a snapshot if it is inactive.
    """
    locations = filter(None, (copy.location for copy in disk_copies.of_peer(view, peer_id)))
    names = [f"{each.group}/{each.name}" for each in locations]
    try:
        for change in ("--setactivationskip=n", "--activate=y") if names else ():
            _lvm("lvchange", change, *names)
    except ProvisionFailed as error:
        raise TakeoverRefused(
            f"the logical volumes of this peer's snapshots cannot be activated: {error}. Check "
            "them with `lvs`, delete the snapshots that are lost, and repeat this command"
        ) from error


def _group_uuids() -> dict[str, str]:
    """Return the UUID of each volume group by name, or nothing if LVM cannot list them."""
    try:
        listed = _lvm("vgs", "--noheadings", "-o", "vg_name,vg_uuid")
    except ProvisionFailed:
        return {}
    return {row[0]: row[1] for row in map(str.split, listed.splitlines()) if len(row) == 2}


def _lvm(*words: str) -> str:
    return asyncio.run(run(("lvm", *words), LVM_S, kill=False))
