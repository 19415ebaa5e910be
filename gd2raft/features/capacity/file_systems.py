"""Keeps the file system ids in this peer's brick claims current.

Bricks with one id divide its space between them. The id of XFS is its device number, which another
disk can have after a reboot. So the ids are read again when the daemon starts or a volume changes.
While a takeover can be undone, the claims also say where each brick lies in its file system.
"""

import os
import uuid
from pathlib import Path

from msgspec.structs import replace

from gd2raft.core import model, plan
from gd2raft.core.glusterd import takeover
from gd2raft.core.kv import Expect
from gd2raft.devices.snapshots import btrfs
from gd2raft.extension.controller import Key, KeyedController
from gd2raft.feature_context import FeatureContext
from gd2raft.steps.brick_paths import volume_id_of

COMMIT_S, AGAIN_S, UNMOUNTED_S = 10.0, 0.5, 5.0


def mount_dir(path: str) -> str:
    """Return a path below the highest directory of its file system, as glusterd does. Blocks."""
    top, device = Path(path), os.stat(path).st_dev
    while top != top.parent and top.parent.stat().st_dev == device:
        top = top.parent
    return str("/" / Path(path).relative_to(top))


def _current(
    claim: model.BrickClaim, path: str, volume_id: str, may_return: bool
) -> model.BrickClaim | None:
    """Return the claim with the present facts, or None if the brick's disk is not mounted."""
    try:
        if volume_id_of(path) != uuid.UUID(volume_id).bytes:
            return None
        if may_return:
            claim = replace(claim, mount_dir=mount_dir(path))
        if (fsid := os.statvfs(path).f_fsid) in (0, claim.fsid):
            return claim
        return replace(claim, fsid=fsid, inode=os.stat(path).st_ino, btrfs=btrfs.uuid_of(path))
    except OSError:
        return None


async def _reconcile(context: FeatureContext, key: Key) -> float | None:
    path, at = key.part, model.brick_key(context.peer_id, key.part)
    volume, item = context.view().volume(key.subject), context.store.get(at)
    if volume is None or item is None:
        return None
    claim = model.load(at, item.value, model.BrickClaim)
    may_return = takeover.of(context.store) is not None
    current = await context.disks.run(path, _current, claim, path, volume.id, may_return)
    if current is None:
        return UNMOUNTED_S if volume.state is model.VolumeState.STARTED else None
    if current == claim:
        return None
    if (view := context.view()).lock(f"volume/{volume.name}"):
        return AGAIN_S
    change = plan.put(view, at, current)
    commit = plan.make_commit(view.reader, (Expect(at, item.modified),), (change,))
    if (await context.store.commit(commit, timeout_s=COMMIT_S)).outcome != "done":
        return AGAIN_S
    if current.fsid == claim.fsid:
        return None
    await context.store.linearizable(timeout_s=COMMIT_S)
    await context.reload_brick(volume.name, path)  # This also notifies the volume's other bricks.
    return None


def _keys(context: FeatureContext, name: str) -> list[Key]:
    view = context.view()
    volume = view.volume(name) if name in view.bricks_of(context.peer_id).volumes else None
    if volume is None:
        return []
    if volume.state is model.VolumeState.CREATED and takeover.of(view.reader) is None:
        return []
    return [Key(name, brick.path) for brick in context.bricks(volume)]


CONTROLLER = KeyedController(
    name="identification of the bricks' file systems",
    keys=_keys,
    reconcile=_reconcile,
    watches_own_volumes=True,
    subjects=lambda context: context.view().bricks_of(context.peer_id).volumes,
)
