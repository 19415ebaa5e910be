"""Queries that mark the root of a brick, so that self-heal fills the other bricks of its set."""

from __future__ import annotations

import asyncio
import contextlib

import msgspec

from gd2raft.brick import marks, pending_marks
from gd2raft.core import model
from gd2raft.core.volumes.volume_paths import ROOT_GFID
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster import brick_connection
from gd2raft.gluster.diagnostics.query import DiskQuery, Query, QueryFailed

CONNECTION_S = 8.0
DIRTY = {marks.EC_DIRTY: (2, 2)}
"""The counters for names and for attributes. A count of 1 could be a client's change in flight.

Any client that opens the root heals its attributes and clears their counter. The counter for
names remains until every name in the root exists on all bricks.
"""


class Sources(msgspec.Struct, frozen=True):
    """The client indices of bricks."""

    indices: list[int]


async def _mark_dirty(context: FeatureContext, volume: model.Volume, wanted: Sources) -> Sources:
    """Mark this peer's dispersed bricks through their processes, and return those that were marked."""
    marked = []
    for brick in volume.bricks():
        if brick.peer_id == context.peer_id and brick.index in wanted.indices:
            with contextlib.suppress(OSError):
                async with brick_connection.connected(context, volume, brick, CONNECTION_S) as link:
                    await link.add_to_counters(ROOT_GFID, DIRTY, wide=True)
                marked.append(brick.index)
    return Sources(marked)


class Marking(msgspec.Struct, frozen=True, kw_only=True):
    """Marks the named clients as pending on the brick's root, or removes those marks."""

    brick: str
    clients: list[str]
    remove: bool = False


async def _mark_replica(marking: Marking) -> dict[str, str]:
    change = pending_marks.unmark if marking.remove else pending_marks.mark
    try:
        await asyncio.to_thread(change, marking.brick, marking.clients)
    except OSError as error:
        raise QueryFailed(
            f"cannot mark brick {marking.brick} for self-heal: {error.strerror}; check its disk"
        ) from error
    return {}


DIRTY_ROOT = Query("dirty-root", _mark_dirty, arguments=Sources, members_only=True)
REPLICA_ROOT = DiskQuery("brick-mark", _mark_replica, Marking)
