"""Clears the data mark of a symbolic link, pipe, socket or device on a dispersed volume.

Such a file has no data, so self-heal never clears that counter. Yet self-heal itself sets it when it
creates a missing pipe, socket or device. The file would stay in the heal index for ever.
"""

import contextlib
from collections.abc import Collection

from gd2raft.brick.marks import EC_DIRTY
from gd2raft.core import model
from gd2raft.core.wording import counted
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster import brick_connection
from gd2raft.gluster.fragments import on_disk
from gd2raft.healing import assistance
from gd2raft.healing.marking import CONNECTION_S
from gd2raft.sunrpc.brick_locks import Rejected


async def unblock(
    context: FeatureContext, volume: model.Volume, brick: model.Brick, gfids: Collection[str]
) -> None:
    """Turn each such mark into one for metadata, which self-heal settles. Raises OSError."""
    if volume.kind != "disperse":
        return
    states = await context.disks.run(brick.path, on_disk.states, brick.path, gfids)
    if stuck := {g: s.dirty[0] for g, s in states.items() if s.kind == "other" and s.dirty[0]}:
        async with brick_connection.connected(context, volume, brick, CONNECTION_S) as link:
            for gfid, count in stuck.items():
                with contextlib.suppress(Rejected):  # It has been deleted.
                    await link.add_to_counters(gfid, {EC_DIRTY: (-count, 1)}, wide=True)
        files = counted(len(stuck), "special file")
        assistance.record(context, volume, brick, f"corrected the marks of {files}")
