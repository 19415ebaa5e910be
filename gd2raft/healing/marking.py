"""Marks a directory of a brick, so that self-heal copies all its names to the other bricks."""

import contextlib
import os
from collections.abc import Iterable

import msgspec

from gd2raft.brick import heal_index, marks, pending_marks
from gd2raft.core import model
from gd2raft.core.options.option_values import truth
from gd2raft.core.options.options import GRANULAR_HEAL
from gd2raft.core.volumes.brick_layout import is_internal
from gd2raft.core.volumes.volume_paths import ROOT_GFID, Gfid
from gd2raft.core.wording import counted
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster import brick_connection
from gd2raft.gluster.diagnostics.query import (
    DiskAction,
    QueryFailed,
    VolumeAction,
)
from gd2raft.healing import assistance
from gd2raft.process.disk_calls import DISKS

CONNECTION_S = 8.0
DIRTY = {marks.EC_DIRTY: (2, 2)}
"""The counters for names and for attributes. A count of 1 could be a client's change in flight.

Any client that opens the root heals its attributes and clears their counter. The counter for
names remains until every name in the root exists on all bricks.
"""
ALL_NAMES = (1, 0, 1)
"""On a directory, the counter for data makes self-heal compare all names."""


class Sources(msgspec.Struct, frozen=True):
    """The client indices of bricks."""

    indices: list[int]


async def _mark_dirty(context: FeatureContext, volume: model.Volume, wanted: Sources) -> Sources:
    """Mark this peer's dispersed bricks, and return those that were marked."""
    marked = []
    for brick in volume.bricks():
        if brick.peer_id == context.peer_id and brick.index in wanted.indices:
            with contextlib.suppress(OSError):
                await _mark_root(context, volume, brick)
                marked.append(brick.index)
    return Sources(marked)


async def _mark_root(context: FeatureContext, volume: model.Volume, brick: model.Brick) -> None:
    """Mark a running brick through its process, because clients change the same counters."""
    if volume.state is model.VolumeState.STARTED:
        async with brick_connection.connected(context, volume, brick, CONNECTION_S) as link:
            await link.add_to_counters(ROOT_GFID, DIRTY, wide=True)
    else:
        await DISKS.run(brick.path, _mark_stopped_root, brick.path)


def _mark_stopped_root(path: str) -> None:
    # An empty root has nothing to copy, and may be the mount point of a missing disk.
    if not all(map(is_internal, os.listdir(path))):
        pending_marks.mark_dispersed(path, DIRTY[marks.EC_DIRTY])


class Marking(msgspec.Struct, frozen=True, kw_only=True):
    """Marks the named clients as pending on the brick's root, or removes those marks."""

    brick: str
    clients: list[str]
    remove: bool = False


async def _mark_replica(marking: Marking) -> dict[str, str]:
    change = pending_marks.unmark if marking.remove else pending_marks.mark
    try:
        await DISKS.run(marking.brick, change, marking.brick, marking.clients)
    except OSError as error:
        raise QueryFailed(
            f"cannot mark brick {marking.brick} for self-heal: {error.strerror}; check its disk"
        ) from error
    return {}


class Lacking(msgspec.Struct, frozen=True):
    """The replicas that lack names of each directory, in the set of the brick with the id `source`."""

    source: str
    accused: dict[Gfid, list[str]]


async def mark_unrecorded(
    context: FeatureContext, volume: model.Volume, brick: model.Brick, gfids: Iterable[str]
) -> None:
    """Ask for a full heal of those directories whose missed names a source has not recorded.

    Self-heal takes any replica that is not accused as its source. A granular heal fails for ever if
    that one has no record, even if another one has. Raises OSError.
    """
    if volume.kind != "replicate" or not truth(volume.options.get(GRANULAR_HEAL, "off")):
        return
    members = heal_index.members_of(volume, brick) - {volume.pending_name(brick)}
    if found := await DISKS.run(brick.path, heal_index.behind_in, brick.path, gfids, members):
        peers = sorted({each.peer_id for each in _set_of(volume, brick.id)})
        await UNRECORDED.send(context, volume, Lacking(brick.id, found), peers=peers)


def _set_of(volume: model.Volume, brick_id: str) -> list[model.Brick]:
    for subvol in volume.subvols:
        if any(brick.id == brick_id for brick in subvol.bricks):
            return list(subvol.bricks)
    return []


async def _mark_sources(context: FeatureContext, volume: model.Volume, wanted: Lacking) -> Sources:
    """Another replica already accuses the same ones, so the direction of the heal cannot change."""
    marked = []
    for brick in _set_of(volume, wanted.source):
        if brick.peer_id != context.peer_id:
            continue
        # A replica that is accused itself must not accuse others, or there is a split-brain.
        own_name = volume.pending_name(brick)
        own = {gfid: names for gfid, names in wanted.accused.items() if own_name not in names}
        found = await DISKS.run(brick.path, heal_index.unrecorded, brick.path, own)
        if not found:
            continue
        with contextlib.suppress(OSError):
            async with brick_connection.connected(context, volume, brick, CONNECTION_S) as link:
                for gfid, accused in found.items():
                    counters = {marks.against(name): ALL_NAMES for name in accused}
                    await link.add_to_counters(gfid, counters, wide=False)
            marked.append(brick.index)
            assistance.record(
                context,
                volume,
                brick,
                f"set {counted(len(found), 'mark')} for the full heal of a directory",
            )
    return Sources(marked)


UNRECORDED = VolumeAction("mark-unrecorded-names", _mark_sources, arguments=Lacking)
DIRTY_ROOT = VolumeAction("dirty-root", _mark_dirty, arguments=Sources)
REPLICA_ROOT = DiskAction("brick-mark", _mark_replica, Marking)
