"""Converts glusterd's snapshots, and the bricks of volumes made from them, into records.

glusterd keeps each copied brick in a thin logical volume that it mounts itself. gd2raft records the
same logical volumes as disk copies, and mounts them at the same paths.
"""

import asyncio
import contextlib
from collections.abc import Iterator, Mapping

from msgspec.structs import replace

from gd2raft.core import model
from gd2raft.core.options.option_values import truth
from gd2raft.core.storage.disk_copies import DiskCopy
from gd2raft.devices.run_command import ProvisionFailed
from gd2raft.features.snapshot import glusterd_copies
from gd2raft.features.snapshot import records as stored
from gd2raft.features.snapshot.glusterd_copies import OwnDisks
from gd2raft.features.snapshot.records import Limit, Settings, Snapshot
from gd2raft.gluster.glusterd_directory import (
    GlusterdDirectory,
    GlusterdSnapshot,
    GlusterdVolume,
    Values,
)
from gd2raft.takeover.records import volume_of

IN_USE = "2"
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


def own_copies(directory: GlusterdDirectory) -> dict[str, DiskCopy]:
    """Return this peer's disk copies with their groups, which only it can see.

    A copy that LVM does not have stays as glusterd describes it, which may be without a group.
    """
    own = [
        copy
        for copy in records(directory).values()
        if isinstance(copy, DiskCopy) and copy.peer_id == directory.own["UUID"]
    ]
    disks = OwnDisks((), ())
    if own:
        with contextlib.suppress(ProvisionFailed):
            disks = asyncio.run(OwnDisks.read())
    return {copy.key: disks.located(copy) or copy for copy in own}


def not_found(directory: GlusterdDirectory) -> Iterator[tuple[str, str]]:
    """Yield each copy on this peer that gd2raft could never mount, and what to do about it."""
    try:
        own = own_copies(directory)
    except KeyError, ValueError:  # The other checks report such files.
        return
    for copy in own.values():
        if copy.location and not copy.location.group:
            yield (
                f"the logical volume {copy.location.name} of {copy.owner} is missing here, or "
                "exists in several volume groups",
                f"reconnect its disk until `lvs` lists it once, or delete {copy.owner}",
            )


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
    for old in directory.volumes:
        try:
            glusterd_copies.of_volume(old)
        except KeyError:
            continue  # The check of the volume reports incomplete files.
        except ValueError as error:
            yield (
                f"volume {old.name} was restored or cloned from a snapshot, and gd2raft could not "
                f"mount its bricks: {error}",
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


def _bricks_on_copies(old: GlusterdVolume) -> list[DiskCopy]:
    copied = glusterd_copies.of_volume(old)
    bricks = zip(volume_of(old).bricks(), copied, strict=True)
    return [found.as_brick(old.name, brick) for brick, found in bricks if found]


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
    for brick, found in zip(source.bricks(), glusterd_copies.of_volume(old.volume), strict=True):
        if found:
            copy = found.in_snapshot(old.name, hidden.id, parent.name, brick.path)
            copies[brick.id] = replace(copy, mounted=active)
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


def _explained(error: Exception) -> str:
    return f"its files lack {error}" if isinstance(error, KeyError) else str(error)
