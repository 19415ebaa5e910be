"""Measures this peer's bricks and snapshots every hour, even if nobody asks."""

from gd2raft.extension.controller import Controller
from gd2raft.feature_context import FeatureContext
from gd2raft.features.capacity.disks import measure, own_bricks
from gd2raft.features.capacity.history import History
from gd2raft.features.capacity.snapshot_space import SnapshotSpace

EVERY_S = 3600.0


async def _reconcile(context: FeatureContext) -> float:
    facts = await measure(context, own_bricks(context))
    # The directory of a brick that is not running may be on the root file system.
    used = {
        brick: f.size.used if f.online and f.size.capacity else None for brick, f in facts.items()
    }
    await context.instance(History).record(used)
    await context.instance(SnapshotSpace).held()
    return EVERY_S


async def _stop(context: FeatureContext) -> None:
    await context.instance(SnapshotSpace).close()


CONTROLLER = Controller(name="sampling of used space", reconcile=_reconcile, stop=_stop)
