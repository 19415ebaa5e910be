"""Writes snapshots, clones and their limits into glusterd's working directory, for an undo.

By now all disk copies are thin logical volumes (core/glusterd/takeover.py refuses the others), so
glusterd can use those that gd2raft made like its own. This module performs no I/O.
"""

from __future__ import annotations

from collections.abc import Mapping

from msgspec.structs import replace

import gd2volgen
from gd2raft.core import model
from gd2raft.core.glusterd import workdir
from gd2raft.core.storage import disk_copies
from gd2raft.core.storage.disk_copies import DiskCopy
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


def added_to(
    found: Files, view: model.View, known: GlusterdDirectory | None, peer_id: str
) -> Files:
    """Return the files of `way_back` together with those that snapshots change.

    `known` is what the directory holds now. It may belong to an earlier identity of this peer, and
    it is None if this peer never ran glusterd.
    """
    known = known or GlusterdDirectory(own={}, peers={}, options={}, volumes=())
    reused = known.own.get("UUID") == peer_id
    before = _current(known) if reused else {}
    edited = _Edited(found, before)
    volumes = [v for v in view.volumes() if edited.read(f"vols/{v.name}/info")]
    _limits(edited, view, volumes)
    for volume in volumes:
        _clone(edited, view, volume)
        is_new = before.get(f"vols/{volume.name}/info", {}).get("volume-id") != volume.id
        if is_new and "features.uss" in volume.options:
            edited.update(f"vols/{volume.name}/snapd.info", SNAPD_INFO)
    # glusterd does not start if a snapshot's volume is missing. It fetches both from its peers.
    wanted = [snapshot for volume in volumes for snapshot in stored.of_volume(view, volume.name)]
    ids = {snapshot.id for snapshot in wanted} if reused else set()
    kept = {each.name for each in known.snapshots if each.info.get("snap-id") in ids}
    edited.files |= {f"snaps/{s.name}": None for s in known.snapshots if s.name not in kept}
    for snapshot in wanted:
        if snapshot.name in kept:
            status = "1" if snapshot.active else "2"
            edited.update(f"snaps/{snapshot.name}/{snapshot.volume_name}/info", {"status": status})
        else:
            edited.files |= _new_snapshot(view, snapshot, peer_id)
    return edited.files


class _Edited:
    """Changes single keys of files that are about to be written, or that already exist."""

    def __init__(self, files: Files, before: Mapping[str, Values]) -> None:
        self.files = dict(files)
        self._before = before

    def read(self, name: str) -> Values:
        if name in self.files:
            return parse((self.files[name] or b"").decode())
        return self._before.get(name, {})

    def update(self, name: str, values: Values) -> None:
        if (merged := self.read(name) | values) != self.read(name):
            self.files[name] = text_of(merged).encode()


def _current(known: GlusterdDirectory) -> dict[str, Values]:
    found = {"options": known.options}
    for old in known.volumes:
        found[f"vols/{old.name}/info"] = old.info
        found |= {f"vols/{old.name}/bricks/{name}": each for name, each in old.bricks.items()}
    return found | {f"snaps/{s.name}/{s.volume.name}/info": s.volume.info for s in known.snapshots}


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


def _clone(edited: _Edited, view: model.View, volume: model.Volume) -> None:
    """Make glusterd mount the bricks of a clone. Any id in restored_from_snap causes that."""
    directory = f"vols/{volume.name}"
    for brick in view.as_advertised(volume).bricks():
        if (copy := disk_copies.under(view, brick)) is None or copy.keep_data:
            continue
        edited.update(f"{directory}/bricks/{workdir.brick_name(brick, view.host)}", _disk(copy))
        if edited.read(f"{directory}/info").get("restored_from_snap", NO_ID) == NO_ID:
            edited.update(f"{directory}/info", {"restored_from_snap": volume.id})


def _disk(copy: DiskCopy) -> Values:
    assert copy.location is not None
    return {
        "device_path": f"/dev/{copy.location.group}/{copy.location.name}",
        "mount_dir": f"/{copy.location.subdir}",
        "fs-type": copy.location.fstype,
        "mnt-opts": copy.location.options,
    }


def _new_snapshot(view: model.View, snapshot: Snapshot, peer_id: str) -> Files:
    copies = stored.copies_of(view, snapshot)
    volume = view.as_advertised(served(view, snapshot).volume).with_bricks(
        lambda b: replace(b, path=copies[b.id].natural_path) if b.id in copies else b
    )
    bricks = {
        workdir.brick_name(brick, view.host): {
            **way_back.NEW_BRICK,
            **parse(workdir.brick_text(snapshot.source, brick, view.host)),
            **(_disk(copies[brick.id]) if brick.id in copies else {"snap-status": "-1"}),
        }
        for brick in volume.bricks()
    }
    base = {**way_back.NEW_VOLUME, "version": "1", "parent_volname": snapshot.volume}
    own = {"snap-id": snapshot.id, "status": snapshots.IN_USE, "snap-restored": "0"}
    own |= {"desc": snapshot.description} if snapshot.description else {}
    texts = {
        "info": text_of(
            way_back.info(replace(volume, options=snapshot.source.options), base, bricks)
        ),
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
