"""Writes snapshots, clones and their limits into glusterd's working directory, for an undo.

By now all disk copies are thin logical volumes (core/glusterd/takeover.py refuses the others), so
glusterd can use those that gd2raft made like its own. This module performs no I/O.
"""

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from msgspec.structs import replace

import gd2volgen
from gd2raft import mount_table
from gd2raft.core import model
from gd2raft.core.glusterd import workdir
from gd2raft.core.storage import disk_copies
from gd2raft.core.storage.devices import hex_of
from gd2raft.core.storage.disk_copies import DiskCopy
from gd2raft.features.georep import takeover as georep
from gd2raft.features.georep.records import INDEXING, is_on
from gd2raft.features.snapshot import glusterd_copies
from gd2raft.features.snapshot import records as stored
from gd2raft.features.snapshot.records import Snapshot
from gd2raft.features.snapshot.volfiles import served
from gd2raft.gluster.glusterd_directory import GlusterdDirectory, Values, parse, text_of
from gd2raft.gluster.volgen_input import Describer
from gd2raft.takeover import snapshots, way_back
from gd2raft.takeover.rebalances import NO_ID
from gd2raft.takeover.way_back import Files

SNAPD_INFO = {"snapd-port": "0"}
"""glusterd does not start if a volume with features.uss lacks this file."""
MARKER = "marker.tstamp"
"""glusterd cannot restore a snapshot of a geo-replicated volume without this file."""
RESTORED_ID, RESTORED_NAME = "restored_from_snapname_id", "restored_from_snapname"
ONLY_IN_10 = ("device_path",)
ONLY_IN_11 = ("origin_path", "snap-type", "snap_plugin", RESTORED_ID, RESTORED_NAME)
"""The keys of one version. The other one drops them, or mistakes them for keys of its own."""


class Target(NamedTuple):
    """The peer that returns, and the version of its glusterd.

    `points` has, for each copy on that peer by id, the mount points in the copy's volume group.
    `mounts` is that peer's mount table.
    """

    peer_id: str
    is_11: bool = False
    points: Mapping[str, Sequence[str]] = {}
    mounts: Sequence[mount_table.Mount] = ()


class Handed(NamedTuple):
    """The files, and the names that glusterd 11 expects for the logical volumes, by copy id."""

    files: Files
    names: dict[str, str]


def added_to(
    found: Files, view: model.View, known: GlusterdDirectory | None, target: Target
) -> Handed:
    """Return the files of `way_back` together with those that snapshots change.

    `known` is what the directory holds now. It may belong to an earlier identity of this peer, and
    it is None if this peer never ran glusterd.
    """
    known = known or GlusterdDirectory(own={}, peers={}, options={}, volumes=())
    reused = known.own.get("UUID") == target.peer_id
    before = _current(known) if reused else {}
    edited = _Edited(found, before)
    names: dict[str, str] = {}
    volumes = [v for v in view.volumes() if edited.read(f"vols/{v.name}/info")]
    _limits(edited, view, volumes)
    for volume in volumes:
        _mount_dirs(edited, view, volume)
        names |= _on_copies(edited, view, volume, target)
        is_new = before.get(f"vols/{volume.name}/info", {}).get("volume-id") != volume.id
        if is_new and "features.uss" in volume.options:
            edited.update(f"vols/{volume.name}/snapd.info", SNAPD_INFO)
    # glusterd does not start if a snapshot's volume is missing. It fetches both from its peers.
    wanted = [snapshot for volume in volumes for snapshot in stored.of_volume(view, volume.name)]
    ids = {snapshot.id for snapshot in wanted} if reused else set()
    kept = {each.name for each in known.snapshots if each.info.get("snap-id") in ids}
    edited.files |= {f"snaps/{s.name}": None for s in known.snapshots if s.name not in kept}
    for snapshot in wanted:
        if snapshot.name not in kept:
            volume_info = edited.read(f"vols/{snapshot.volume}/info")
            edited.files |= _new_snapshot(view, snapshot, volume_info, target.peer_id)
        directory = f"snaps/{snapshot.name}/{snapshot.volume_name}"
        edited.update(f"{directory}/info", {"status": "1" if snapshot.active else "2"})
        copies = stored.copies_of(view, snapshot)
        in_order = [copies.get(brick.id) for brick in snapshot.source.bricks()]
        _describe_copies(edited, view, directory, in_order, target)
        names |= _names(snapshot.volume_name, in_order)
    return Handed(edited.files, names)


class _Edited:
    """Changes single keys of files that are about to be written, or that already exist."""

    def __init__(self, files: Files, before: Mapping[str, Values]) -> None:
        self.files = dict(files)
        self._before = before

    def read(self, name: str) -> Values:
        if name in self.files:
            return parse((self.files[name] or b"").decode())
        return self._before.get(name, {})

    def update(self, name: str, values: Values, without: Sequence[str] = ()) -> None:
        merged = {key: v for key, v in (self.read(name) | values).items() if key not in without}
        if merged != self.read(name):
            self.files[name] = text_of(merged).encode()


def _current(known: GlusterdDirectory) -> dict[str, Values]:
    found = {"options": known.options}
    directories = {f"vols/{old.name}": old for old in known.volumes}
    directories |= {f"snaps/{s.name}/{s.volume.name}": s.volume for s in known.snapshots}
    for directory, old in directories.items():
        found[f"{directory}/info"] = old.info
        found |= {f"{directory}/bricks/{name}": each for name, each in old.bricks.items()}
    return found


def _limits(edited: _Edited, view: model.View, volumes: list[model.Volume]) -> None:
    settings = stored.settings(view)
    if settings != snapshots.settings_of(edited.read("options")):
        values = {
            snapshots.HARD_LIMIT: str(settings.hard_limit),
            snapshots.SOFT_LIMIT: str(settings.soft_limit_percent),
            snapshots.AUTO_DELETE: "enable" if settings.auto_delete else "disable",
            snapshots.ACTIVATE: "enable" if settings.activate_on_create else "disable",
        }
        edited.update("options", values)
    for volume in volumes:
        name, limit = f"vols/{volume.name}/info", stored.own_limit(view, volume.name)
        if limit != snapshots.limit_of(edited.read(name)).hard_limit:
            edited.update(name, {snapshots.HARD_LIMIT: str(limit)})


def _brick_file(edited: _Edited, directory: str, number: int) -> str:
    return f"{directory}/bricks/{edited.read(f'{directory}/info')[f'brick-{number}']}"


def _mount_dirs(edited: _Edited, view: model.View, volume: model.Volume) -> None:
    """Say where each brick lies in its file system, because glusterd looks for its copies there."""
    for number, brick in enumerate(volume.bricks()):
        claim = model.read(
            view.reader, model.brick_key(brick.peer_id, brick.path), model.BrickClaim
        )
        if claim is not None and claim.mount_dir:
            file = _brick_file(edited, f"vols/{volume.name}", number)
            edited.update(file, {"mount_dir": claim.mount_dir})


def _on_copies(
    edited: _Edited, view: model.View, volume: model.Volume, target: Target
) -> dict[str, str]:
    """Make glusterd mount the bricks of a clone or restored volume, and return their names."""
    directory = f"vols/{volume.name}"
    copies = [disk_copies.under(view, brick) for brick in volume.bricks()]
    if not any(copies):
        return {}
    _describe_copies(edited, view, directory, copies, target)
    info = edited.read(f"{directory}/info")
    if info.get("restored_from_snap", NO_ID) == NO_ID:  # Any other id causes the mounting.
        edited.update(f"{directory}/info", {"restored_from_snap": volume.id})
    return _names(info[RESTORED_ID] if info.get(RESTORED_NAME) else hex_of(volume.id), copies)


def _names(stem: str, copies: Sequence[DiskCopy | None]) -> dict[str, str]:
    return {copy.id: f"{stem}_{number}" for number, copy in enumerate(copies) if copy}


def _describe_copies(
    edited: _Edited,
    view: model.View,
    directory: str,
    copies: Sequence[DiskCopy | None],
    target: Target,
) -> None:
    """Describe the copies of a volume's bricks, which are in order, in the target's format."""
    foreign = ONLY_IN_10 if target.is_11 else ONLY_IN_11
    edited.update(f"{directory}/info", {"snap_plugin": glusterd_copies.LVM}, foreign)
    for number, copy in enumerate(copies):
        if copy is None or copy.location is None:
            continue
        file = _brick_file(edited, directory, number)
        values = {
            "device_path": f"/dev/{copy.location.group}/{copy.location.name}",
            "origin_path": _origin(view, copy, edited.read(file).get("origin_path", ""), target),
            "mount_dir": f"/{copy.location.subdir}",
            "fs-type": copy.location.fstype,
            "mnt-opts": copy.location.options,
        }
        edited.update(file, {key: value for key, value in values.items() if value}, foreign)


def _origin(view: model.View, copy: DiskCopy, before: str, target: Target) -> str:
    """Return a path by which glusterd 11 finds the copy's volume group, even after a boot.

    glusterd uses only those of its own peer. It accepts any path that exists in that group, so a
    mount point stands in for a brick that has been removed.
    """
    original = before or copy.source
    points = target.points.get(copy.id)
    if not points:
        return original
    point = mount_table.holding(target.mounts, original).point
    if point not in points:
        return points[0]
    return original if original in view.brick_claims(copy.peer_id) else point


def _new_snapshot(view: model.View, snapshot: Snapshot, volume_info: Values, peer_id: str) -> Files:
    copies = stored.copies_of(view, snapshot)
    volume = view.as_advertised(served(view, snapshot).volume).with_bricks(
        lambda b: replace(b, path=copies[b.id].natural_path) if b.id in copies else b
    )
    bricks = {
        workdir.brick_name(brick, view.host): {
            **way_back.NEW_BRICK,
            **parse(workdir.brick_text(snapshot.source, brick, view.host)),
            **({} if brick.id in copies else {"snap-status": glusterd_copies.NEVER_TAKEN}),
        }
        for brick in volume.bricks()
    }
    base = {**way_back.NEW_VOLUME, "version": "1", "parent_volname": snapshot.volume}
    own = {"snap-id": snapshot.id, "status": snapshots.IN_USE, "snap-restored": "0"}
    own |= {"desc": snapshot.description} if snapshot.description else {}
    info = way_back.info(replace(volume, options=snapshot.source.options), base, bricks)
    is_replicated = is_on(snapshot.source, INDEXING)
    if is_replicated:  # A restore replaces the volume's list of sessions with this one.
        info = georep.with_entries(info, georep.entries(volume_info))
    texts = {
        "info": text_of(info),
        **({MARKER: ""} if is_replicated else {}),
        "snapd.info": text_of(SNAPD_INFO),
        **{f"bricks/{name}": text_of(values) for name, values in bricks.items()},
        **_volfiles(view, snapshot, volume, peer_id),
    }
    above = f"snaps/{snapshot.name}"
    return {
        f"{above}/info": text_of({**own, "time-stamp": str(int(snapshot.created))}).encode(),
        **{f"{above}/{volume.name}/{name}": text.encode() for name, text in texts.items()},
    }


def _volfiles(view: model.View, snapshot: Snapshot, volume: model.Volume, peer_id: str) -> Values:
    """Render the snapshot's volfiles, because glusterd regenerates only those of volumes."""
    described = Describer(view, peer_id, workdir.WORKDIR).describe(volume)
    described = replace(described, snapshot=snapshot.name, snapshot_of=snapshot.volume)
    found = {
        f"{volume.name}.tcp-fuse.vol": gd2volgen.client_volfile(described, False),
        f"trusted-{volume.name}.tcp-fuse.vol": gd2volgen.client_volfile(described, True),
    }
    for brick in volume.bricks():
        if brick.peer_id == peer_id:
            name = f"{volume.name}.{gd2volgen.brick_file_stem(brick.host, brick.path)}.vol"
            found[name] = gd2volgen.brick_volfile(described, brick.index)
    return found
