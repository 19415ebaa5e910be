"""Warns about a schedule whose snapshots have no room reserved in their thin pool."""

import contextlib

from gd2raft.commands import lookup
from gd2raft.core import model
from gd2raft.core.findings import brick_name
from gd2raft.core.storage import devices
from gd2raft.core.wording import some
from gd2raft.devices.run_command import ProvisionFailed
from gd2raft.devices.snapshots import backends
from gd2raft.extension.admission import Admission
from gd2raft.feature_context import FeatureContext
from gd2raft.features.snapshot.commands.schedule import SnapshotSchedule
from gd2raft.gluster.diagnostics.query import Query

QUERY_S = 12.0
DANGER = "no room reserved for snapshots, and a full pool stops its bricks"


def _on_devices(view: model.View, request: SnapshotSchedule) -> list[str]:
    volume = lookup.volume(view, request.volume)
    spaces = filter(None, (devices.space_of(view, brick) for brick in volume.bricks()))
    if not any(space.metadata and space.pool <= space.size for space in spaces):
        return []
    return [
        f"the thin pools of volume {volume.name} have {DANGER}; create the volume with "
        "`snapshot-factor 1.5` or more, or enlarge its pools with `lvextend`"
    ]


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


async def _on_own_pools(context: FeatureContext, request: SnapshotSchedule) -> list[str]:
    view = context.view()
    volume = lookup.volume(view, request.volume)
    exposed = (await QUERY.send(context, volume, {}, timeout_s=QUERY_S)).merged()
    names = [brick_name(view, b) for b in volume.bricks() if exposed.get(b.id)]
    if not names:
        return []
    return [
        f"the thin pool of {some(names)} has {DANGER}; make it larger than its volumes with "
        "`lvextend`"
    ]


WARNINGS = Admission(requests=(SnapshotSchedule,), cautions=_on_devices, warnings=_on_own_pools)
