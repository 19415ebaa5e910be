"""Records the copies of bricks that a takeover by release 1.3.0 or earlier has left out.

Those releases did not recognize the copies of glusterd 11, so their snapshots had no bricks, and
nothing mounted their clones and restored volumes at boot. Each peer reads its own glusterd's files
again, which `gd2 takeover finish` has archived. It only adds records, and only for logical volumes
that exist.
"""

import asyncio
import os
import re
import tarfile
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

import msgspec
import structlog
from msgspec.structs import replace

from gd2raft.core import model, plan
from gd2raft.core.glusterd import takeover
from gd2raft.core.storage import disk_copies
from gd2raft.core.storage.disk_copies import DiskCopy
from gd2raft.devices.run_command import ProvisionFailed
from gd2raft.extension.controller import Controller
from gd2raft.feature_context import FeatureContext
from gd2raft.features.snapshot import glusterd_copies, records
from gd2raft.features.snapshot.glusterd_copies import CopiedBrick, OwnDisks
from gd2raft.gluster import glusterd_directory
from gd2raft.gluster.glusterd_directory import GlusterdDirectory, GlusterdVolume

COMMIT_S, AGAIN_S, DISK_MISSING_S = 10.0, 0.5, 60.0
BATCH_MAX = 50
_DESCRIPTION = re.compile(
    r"glusterd/(glusterd\.info|snaps/[^/]+/info|(vols|snaps/[^/]+)/[^/]+/(info|bricks/[^/]+))"
)
"""The files in the archive that describe volumes and snapshots."""

log = structlog.get_logger("takeover")


class _Journal(msgspec.Struct):
    """The part of the takeover's journal that says where glusterd's files are."""

    phase: str
    workdir: str


class Missed(NamedTuple):
    """A copy without a usable record. `snapshot` is its snapshot's name, or "" for a volume's."""

    copy: DiskCopy
    snapshot: str = ""
    brick_id: str = ""


def glusterds_files(state: Path) -> GlusterdDirectory | None:
    """Return the directory as glusterd left it, or None if this peer has no such files. Blocks."""
    try:
        journal = msgspec.json.decode((state / takeover.JOURNAL).read_bytes(), type=_Journal)
        if journal.phase != "finished":
            return glusterd_directory.read(Path(journal.workdir))
        with tarfile.open(state / takeover.ARCHIVE) as tar, tempfile.TemporaryDirectory() as copy:
            _extract_descriptions(tar, Path(copy))
            return glusterd_directory.read(Path(copy, "glusterd"))
    except FileNotFoundError:
        return None


def _extract_descriptions(tar: tarfile.TarFile, target: Path) -> None:
    for member in tar:
        is_wanted = _DESCRIPTION.fullmatch(member.name) and ".." not in member.name.split("/")
        if is_wanted and member.isfile() and (content := tar.extractfile(member)):
            (target / member.name).parent.mkdir(parents=True, exist_ok=True)
            (target / member.name).write_bytes(content.read())


def missed(view: model.View, known: GlusterdDirectory, peer_id: str) -> Iterator[Missed]:
    """Yield this peer's copies that the pool still needs, but cannot find by its records."""
    for old in known.volumes:
        volume = view.volume(old.name)
        if volume is None or volume.id != old.info.get("volume-id"):
            continue
        copied = {(each.peer_id, each.path): each for each in _copied(old) if each}
        for brick in (each for each in volume.bricks() if each.peer_id == peer_id):
            found = copied.get((peer_id, brick.path))
            if found and not _is_usable(disk_copies.under(view, brick)):
                yield Missed(found.as_brick(volume.name, brick))
    by_id = {each.info.get("snap-id"): each.volume for each in known.snapshots}
    for snapshot in (each for each in records.all_snapshots(view) if each.id in by_id):
        recorded = records.copies_of(view, snapshot)
        for brick, found in zip(
            snapshot.source.bricks(), _copied(by_id[snapshot.id]), strict=False
        ):
            if found and found.peer_id == peer_id and not _is_usable(recorded.get(brick.id)):
                copy = found.in_snapshot(
                    snapshot.name, snapshot.volume_id, snapshot.volume, brick.path
                )
                yield Missed(replace(copy, mounted=snapshot.active), snapshot.name, brick.id)


def _copied(old: GlusterdVolume) -> list[CopiedBrick | None]:
    try:
        return glusterd_copies.of_volume(old)
    except KeyError, ValueError:  # Those releases also accepted copies on ZFS.
        return []


def _is_usable(copy: DiskCopy | None) -> bool:
    """The first peer of a takeover leaves the group open, and an old release never fills it in."""
    return copy is not None and (copy.location is None or bool(copy.location.group))


def _located(disks: OwnDisks, copy: DiskCopy) -> DiskCopy | None:
    """Return the copy with its logical volume, unless mounting that would hide a newer brick."""
    was_created_again = disks.mounted_at(copy.mount) is None and os.path.exists(
        f"{copy.path}/.glusterfs"
    )
    return None if was_created_again else disks.located(copy)


def changes(view: plan.View, found: list[Missed]) -> tuple[plan.Change, ...]:
    snapshots: dict[str, records.Snapshot] = {}
    for each in (each for each in found if each.snapshot):
        snapshot = snapshots.get(each.snapshot) or records.lookup(view, each.snapshot)
        copies = {**snapshot.copies, each.brick_id: each.copy.id}
        snapshots[each.snapshot] = replace(snapshot, copies=copies)
    return (
        *(plan.put(view, each.copy.key, each.copy) for each in found),
        *(plan.put(view, snapshot.key, snapshot) for snapshot in snapshots.values()),
    )


def _may_have_missed(view: model.View, peer_id: str) -> bool:
    """Return whether a brick here lacks a copy. This spares most peers the reading of files."""
    copies = disk_copies.of_peer(view, peer_id)
    usable = {copy.path for copy in copies if _is_usable(copy)}
    paths = filter(glusterd_copies.is_copy_path, view.brick_claims(peer_id))
    if len(usable) < len(copies) or any(path not in usable for path in paths):
        return True
    return any(
        brick.peer_id == peer_id and brick.id not in snapshot.copies
        for snapshot in records.all_snapshots(view)
        for brick in snapshot.source.bricks()
    )


async def _reconcile(context: FeatureContext) -> float | None:
    state, peer_id = context.state_dir, context.peer_id
    was_taken_over = await asyncio.to_thread((state / takeover.JOURNAL).exists)
    if not was_taken_over or not _may_have_missed(context.view(), peer_id):
        return None
    known = await asyncio.to_thread(glusterds_files, state)
    if known is None or not any(missed(context.view(), known, peer_id)):
        return None
    try:
        disks = await OwnDisks.read()
    except ProvisionFailed as error:
        log.warning("cannot look for the copies of glusterd's snapshots", cause=str(error))
        return DISK_MISSING_S
    view = plan.View(context.view().reader, context.view().cache)
    found = [
        each._replace(copy=copy)
        for each in missed(view, known, peer_id)
        if (copy := _located(disks, each.copy))
    ][:BATCH_MAX]
    if not found:
        return DISK_MISSING_S
    if not any(view.lock(f"volume/{each.copy.volume}") for each in found):
        wanted = changes(view, found)
        commit = plan.make_commit(view.reader, view.expectations, wanted)
        if (await context.store.commit(commit, timeout_s=COMMIT_S)).outcome == "done":
            owners = sorted({each.copy.owner for each in found})
            log.info("recorded copies of bricks that the takeover had left out", of=owners)
    return AGAIN_S


CONTROLLER = Controller(name="search for glusterd's copies of bricks", reconcile=_reconcile)
