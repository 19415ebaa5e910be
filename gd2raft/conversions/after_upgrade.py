"""Looks once for two kinds of harm that releases up to 1.3.0 did without leaving a mark.

A replaced brick could stay without shards, and a second set could hide directories at the top. Both
show in the names of one directory, so a limited automatic check finds them without reading the volume.
"""

import time
import uuid

from msgspec.structs import replace

from gd2raft.core import model, plan
from gd2raft.core.options.option_values import truth
from gd2raft.core.volumes.free_space import sets_of
from gd2raft.core.volumes.volume_paths import ROOT_GFID, SHARDS_GFID
from gd2raft.extension.controller import Controller
from gd2raft.feature_context import FeatureContext
from gd2raft.features.check import records
from gd2raft.features.check.records import UPGRADE, Due, UpgradeChecks

SAFE_LEVEL = 11
"""The first level whose daemons do neither harm."""
VOLUMES_AT_ONCE = 10
PAUSE_S = 20.0
"""The pause between two groups of volumes. Each check starts a process for each brick."""
RETRY_S = 1.0
COMMIT_S = 10.0


def suspect_directories(volume: model.Volume) -> tuple[str, ...]:
    """Return the gfids of the directories whose names must be compared."""
    gfids = []
    if len(sets_of(volume)) > 1:
        gfids.append(ROOT_GFID)
    if volume.kind != "distribute" and truth(volume.options.get("features.shard", "off")):
        gfids.append(SHARDS_GFID)
    return tuple(gfids)


def next_changes(view: plan.View, now: float) -> list[plan.Change]:
    """Return the changes that make checks due for the next volumes, or none once all have one."""
    cluster = view.glance.cluster()
    if cluster is None or not 0 < cluster.raised_from < SAFE_LEVEL <= cluster.feature_level:
        return []
    progress = model.read(view.reader, UPGRADE, UpgradeChecks) or UpgradeChecks()
    if progress.done:
        return []
    changes = []
    stored = view.glance.reader.list(
        model.VOLUMES, after=model.volume_key(progress.after), limit=VOLUMES_AT_ONCE
    )
    for key, _ in stored:
        name = key.removeprefix(model.VOLUMES)
        progress = replace(progress, after=name)
        volume = view.volume(name)
        if volume and (gfids := suspect_directories(volume)):
            changes.append(plan.put(view, records.DUE + name, _due(view, name, gfids, now)))
    progress = replace(progress, done=len(stored) < VOLUMES_AT_ONCE)
    return [*changes, plan.put(view, UPGRADE, progress)]


def _due(view: model.View, name: str, gfids: tuple[str, ...], now: float) -> Due:
    """Add the directories to a check that is already due. A new id makes a running one repeat."""
    due = records.due_of(view, name) or Due(
        volume=name, id="", cause="upgrade", since=now, limited=True
    )
    pending = tuple(dict.fromkeys((*gfids, *due.pending)))
    return replace(due, id=str(uuid.uuid4()), pending=pending)


async def _reconcile(context: FeatureContext) -> float | None:
    view = plan.View(context.view().reader, context.view().cache)
    if not (changes := next_changes(view, time.time())):
        return None
    commit = plan.make_commit(view.reader, view.expectations, tuple(changes))
    result = await context.store.commit(commit, timeout_s=COMMIT_S)
    has_queued = result.outcome == "done" and len(changes) > 1
    return PAUSE_S if has_queued else RETRY_S


CONTROLLER = Controller(
    name="checks after an upgrade",
    reconcile=_reconcile,
    watches=(model.CLUSTER,),
    leader_only=True,
)
