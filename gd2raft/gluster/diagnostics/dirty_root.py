"""Marks the root of a disperse set for self-heal, so that it fills an empty brick of that set."""

from __future__ import annotations

import contextlib

import msgspec

from gd2raft.brick import marks
from gd2raft.core import model
from gd2raft.core.volumes.volume_paths import ROOT_GFID
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster import brick_connection
from gd2raft.gluster.diagnostics.query import Query

CONNECTION_S = 8.0
DIRTY = {marks.EC_DIRTY: (2, 2)}
"""The counters for names and for attributes. A count of 1 could be a client's change in flight.

Any client that opens the root heals its attributes and clears their counter. The counter for
names remains until every name in the root exists on all bricks.
"""


class Sources(msgspec.Struct, frozen=True):
    """The client indices of bricks."""

    indices: list[int]


async def _mark(context: FeatureContext, volume: model.Volume, wanted: Sources) -> Sources:
    """Mark this peer's bricks through their processes, and return those that were marked."""
    marked = []
    for brick in volume.bricks():
        if brick.peer_id == context.peer_id and brick.index in wanted.indices:
            with contextlib.suppress(OSError):
                async with brick_connection.connected(context, volume, brick, CONNECTION_S) as link:
                    await link.add_to_counters(ROOT_GFID, DIRTY, wide=True)
                marked.append(brick.index)
    return Sources(marked)


MARK = Query("dirty-root", _mark, arguments=Sources, members_only=True)
