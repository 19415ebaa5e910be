"""Gives a brick the directories of the shards, and has them marked, before clients can reach it.

The first write on a new graph makes the shard xlator create these directories, always with the same
gfids. That would succeed only on the empty brick. With a quorum, the call fails and marks nothing, so
self-heal finds the same directory on all bricks, and never enters it. Two replicas need no quorum, so
there the empty brick accuses the full one, and self-heal deletes all shards.
"""

import contextlib
import os
import uuid
from pathlib import Path

import msgspec

from gd2raft.brick import marks
from gd2raft.brick.tree import GFID, directory_link
from gd2raft.core import model
from gd2raft.core.copies import new_copies
from gd2raft.core.options.option_values import truth
from gd2raft.core.volumes.brick_layout import handle_of
from gd2raft.core.volumes.volume_paths import REMOVE_ME_GFID, ROOT_GFID, SHARDS_GFID
from gd2raft.durable_files import sync_directory
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster import brick_connection
from gd2raft.gluster.diagnostics.query import QueryFailed, VolumeAction
from gd2raft.healing import assistance, marking
from gd2raft.process.disk_calls import DISKS

DIRECTORIES = {SHARDS_GFID: ".shard", REMOVE_ME_GFID: ".shard/.remove_me"}
PARENTS = {SHARDS_GFID: ROOT_GFID, REMOVE_ME_GFID: SHARDS_GFID}
MODE = 0o755
DISK_S = 60.0
"""Clients must not reach a brick early only because its disk is slow."""
MARK_S = 4.0
"""A new mount fails if it has reached no brick after ten seconds."""
EVERYTHING = (1, 1, 1)
"""The counters that self-heal itself sets for a directory that it has just created."""


class Lacking(msgspec.Struct, frozen=True):
    """The id of the brick that lacks the directories."""

    brick: str


class Existing(msgspec.Struct, frozen=True):
    gfids: list[str]


async def prepare(context: FeatureContext, volume: model.Volume, brick: model.Brick) -> None:
    """Create the directories that other bricks of the set have.

    If another peer does not answer, a new brick gets them anyway, and its comparison sets the marks.
    """
    if volume.kind == "distribute" or not truth(volume.options.get("features.shard", "off")):
        return
    with contextlib.suppress(OSError):  # Health reports a disk that fails or hangs.
        if await _existing(brick):
            return
        others = {each.peer_id for each in volume.subvol_of(brick).bricks if each.id != brick.id}
        peers = sorted(others & context.online())
        replies = await MARK.send(context, volume, Lacking(brick.id), peers=peers, timeout_s=MARK_S)
        wanted = {gfid for reply in replies.values.values() for gfid in reply.gfids}
        is_new = brick.index in new_copies.unfilled(context.view(), volume.name)
        if is_new and replies.values.keys() != others:
            wanted = set(DIRECTORIES)
        gfids = [gfid for gfid in DIRECTORIES if gfid in wanted]
        if gfids:
            await DISKS.run(brick.path, create, brick.path, gfids, timeout_s=DISK_S)
            assistance.record(context, volume, brick, "created the directory of the shards")


def create(brick: str, gfids: list[str]) -> None:
    """Create directories as a brick would. Each gets its name last, so none is left half made."""
    for gfid in gfids:
        target = Path(brick, DIRECTORIES[gfid])
        draft = Path(brick, f".glusterfs/gd2-{gfid}")
        draft.mkdir(exist_ok=True)
        draft.chmod(MODE)
        os.setxattr(draft, GFID, uuid.UUID(gfid).bytes)
        handle = Path(brick, handle_of(gfid))
        handle.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
        handle.unlink(missing_ok=True)
        os.symlink(directory_link(PARENTS[gfid], os.fsencode(target.name)), handle)
        draft.rename(target)
        sync_directory(target.parent)


async def _existing(brick: model.Brick) -> list[str]:
    """Return the gfids of those directories that a brick has. Raises TimeoutError."""

    def read() -> list[str]:
        return [gfid for gfid, path in DIRECTORIES.items() if os.path.isdir(f"{brick.path}/{path}")]

    return await DISKS.run(brick.path, read, timeout_s=DISK_S)


async def _mark(context: FeatureContext, volume: model.Volume, wanted: Lacking) -> Existing:
    """Mark the directories on this peer's other bricks of the set, and return their gfids."""
    lacking = next((brick for brick in volume.bricks() if brick.id == wanted.brick), None)
    if lacking is None:
        raise QueryFailed("this peer does not know the new brick yet")
    found = []
    for brick in volume.subvol_of(lacking).bricks:
        if brick.peer_id != context.peer_id or brick.id == lacking.id:
            continue
        gfids = await _existing(brick)
        found += gfids
        if gfids and context.processes.status(brick.path).online:
            with contextlib.suppress(OSError):  # Another source or the comparison sets the marks.
                await accuse(context, volume, brick, lacking, gfids)
    return Existing(found)


async def accuse(
    context: FeatureContext,
    volume: model.Volume,
    source: model.Brick,
    lacking: model.Brick,
    gfids: list[str],
) -> None:
    is_dispersed = volume.kind == "disperse"
    accusation = {marks.against(volume.pending_name(lacking)): EVERYTHING}
    counters = marking.DIRTY if is_dispersed else accusation
    async with brick_connection.connected(context, volume, source, marking.CONNECTION_S) as link:
        for gfid in gfids:
            await link.add_to_counters(gfid, counters, wide=is_dispersed)


MARK = VolumeAction("mark-shard-directories", _mark, arguments=Lacking)
