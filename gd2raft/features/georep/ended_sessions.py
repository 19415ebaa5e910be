"""Keeps deleting a volume's old changelogs after its last session was deleted.

Changelogs stay enabled, as with glusterd, because glusterfind or a new session may need them. A new
session must not continue across deleted changelogs, so its reset is stored before any is deleted.
"""

from gd2raft.core import model
from gd2raft.core.kv import Commit, Expect, Put
from gd2raft.core.volumes.schedules import DAY_S
from gd2raft.extension import expiry
from gd2raft.feature_context import FeatureContext
from gd2raft.features.georep import progress, records
from gd2raft.process.disk_calls import DISKS

COMMIT_S = 10.0


def volumes(context: FeatureContext, name: str) -> list[model.Volume]:
    """Return the volume of this name if it is started on this peer and has a deleted session."""
    if not context.view().reader.list(f"{records.ENDED}{name}/", limit=1):
        return []
    return [volume for volume in context.started_volumes() if volume.name == name]


async def clean(context: FeatureContext, ended: list[model.Volume], now: float) -> None:
    for volume in ended:
        await context.store.linearizable(timeout_s=COMMIT_S)  # A new session may exist.
        if before := await _release(context, volume.name, now):
            for brick in context.bricks(volume):
                days = await DISKS.run(brick.path, progress.remove_changelogs, brick.path, before)
                await expiry.record(context, "changelogs", days, volume.name)


async def _release(context: FeatureContext, volume: str, now: float) -> float | None:
    """Give up the sessions' positions if they are due, and return the time up to which to delete."""
    view = context.view()
    # A secondary that was promoted needs its changelogs for the way back.
    if records.sessions(view, volume) or view.reader.get(records.SECONDARIES + volume):
        return None
    items = view.reader.list(f"{records.ENDED}{volume}/")
    ended = [model.load(key, item.value, records.Ended) for key, item in items]
    if not ended or any(not e.keep_days or now < e.at + e.keep_days * DAY_S for e in ended):
        return None
    resets = (records.RESETS + key.removeprefix(records.ENDED) for key, _ in items)
    if puts := tuple(
        Put(key, model.dump(records.Reset())) for key in resets if not view.reader.get(key)
    ):
        commit = Commit(tuple(Expect(key, item.modified) for key, item in items), puts)
        if (await context.store.commit(commit, timeout_s=COMMIT_S)).outcome != "done":
            return None
    return now - max(each.keep_days for each in ended) * DAY_S
