"""Warns about a schedule whose snapshots have no room reserved in their thin pool."""

import contextlib

from gd2raft.core import model
from gd2raft.core.findings import brick_name
from gd2raft.core.wording import some
from gd2raft.devices.run_command import ProvisionFailed
from gd2raft.devices.snapshots import backends
from gd2raft.feature_context import FeatureContext
from gd2raft.features.snapshot.commands.schedule import NO_RESERVE
from gd2raft.gluster.diagnostics.query import Query

QUERY_S = 12.0


async def _without_reserve(
    context: FeatureContext, volume: model.Volume, _: object
) -> dict[str, bool]:
    """Return the bricks of this peer that are in such a pool of the administrator's."""
    found = {}
    for brick in context.bricks(volume):
        with contextlib.suppress(ProvisionFailed):
            location = None if brick.device else (await backends.detect(brick.path)).location
            if location and location.backend == "lvm":
                found[brick.id] = not await backends.THIN.has_reserve(location)
    return found


QUERY = Query("snapshot-reserve", _without_reserve)


async def on_own_pools(context: FeatureContext, volume: model.Volume) -> list[str]:
    view = context.view()
    exposed = (await QUERY.send(context, volume, {}, timeout_s=QUERY_S)).merged()
    names = [brick_name(view, b) for b in volume.bricks() if exposed.get(b.id)]
    if not names:
        return []
    return [
        f"the thin pool of {some(names)} has {NO_RESERVE}; make it larger than its volumes with "
        "`lvextend`"
    ]
