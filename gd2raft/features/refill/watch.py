"""The leader measures the bricks that the record `Filling` lists, and stores their progress.

The progress has a key of its own, because the plans of commands depend on that record, and would
conflict with each measurement.
"""

import asyncio
import time

from msgspec.structs import replace

from gd2raft.core import model
from gd2raft.core.copies import new_copies, refills
from gd2raft.core.copies.refills import PROGRESS, Refill, Refills
from gd2raft.core.kv import Commit, Put
from gd2raft.core.monitoring import conditions
from gd2raft.core.monitoring.volumes.codes import HEAL_PENDING
from gd2raft.extension.controller import Key, KeyedController
from gd2raft.feature_context import FeatureContext
from gd2raft.features.refill import progress
from gd2raft.features.refill.sampling import DISK_S, SAMPLE, TALLY, File, SampleQuery

LOOK_S, LOOK_S_MAX = 5.0, 60.0
REST_FACTOR = 20
"""The pause is this many times as long as the measurement, which spares a slow disk."""
COMMIT_S = 10.0


async def _reconcile(context: FeatureContext, key: Key) -> float | None:
    view, began, at = context.view(), time.monotonic(), PROGRESS + key.subject
    volume, unfilled = view.volume(key.subject), new_copies.unfilled(view, key.subject)
    if volume is None or not unfilled:
        await context.store.commit(Commit((), (), (at,)), timeout_s=COMMIT_S)
        return None
    new = [brick for brick in volume.bricks() if brick.index in unfilled]
    found = await asyncio.gather(*(_measure(context, volume, brick) for brick in new))
    rest_s = min(LOOK_S_MAX, REST_FACTOR * (time.monotonic() - began))
    measured = Refills(bricks=tuple(filter(None, found)))
    if measured != refills.stored(context.view(), volume.name):
        await context.store.commit(Commit((), (Put(at, model.dump(measured)),)), timeout_s=COMMIT_S)
    return max(LOOK_S, rest_s)


async def _measure(
    context: FeatureContext, volume: model.Volume, brick: model.Brick
) -> Refill | None:
    """Return a brick's progress. It stays as it was while a brick cannot be read."""
    view = context.view()
    known = refills.stored(view, volume.name).of(brick)
    bricks = next(subvol.bricks for subvol in volume.subvols if brick in subvol.bricks)
    if (known and known.finished) or brick.reset or not (source := _source(view, volume, bricks)):
        return known
    wanted = SampleQuery(source.path)
    samples = await SAMPLE.send(context, None, wanted, peers=[source.peer_id], timeout_s=DISK_S)
    if (sample := samples.values.get(source.peer_id)) is None:
        return known
    wanted = SampleQuery(brick.path, sample.files)
    if brick.type is model.BrickType.ARBITER:
        wanted = SampleQuery(
            brick.path, [File(file.gfid, 0, 0, file.pending) for file in sample.files]
        )
    elif volume.kind == "disperse":  # Self-heal writes out the holes.
        wanted = SampleQuery(brick.path, [replace(file, used=file.length) for file in sample.files])
    tallies = await TALLY.send(context, None, wanted, peers=[brick.peer_id], timeout_s=DISK_S)
    if (tally := tallies.values.get(brick.peer_id)) is None:
        return known
    reported = ((b, c) for b in bricks for c in conditions.stored(view, b.peer_id).found)
    healing = any((c.code, c.brick) == (HEAL_PENDING.name, b.id) for b, c in reported)
    known = known or Refill(brick=brick.id, peer_id=brick.peer_id, epoch=brick.epoch)
    return progress.advance(known, tally, sample.scale, time.time(), healing=healing)


def _source(
    view: model.View, volume: model.Volume, bricks: tuple[model.Brick, ...]
) -> model.Brick | None:
    """Return a brick of the set that has all data, which may itself have just been filled."""
    unfilled, known = new_copies.unfilled(view, volume.name), refills.stored(view, volume.name)
    lost = conditions.lost_bricks(view, bricks)
    for brick in bricks if volume.state is model.VolumeState.STARTED else ():
        is_filled = brick.index not in unfilled or ((own := known.of(brick)) and own.finished)
        if is_filled and brick.id not in lost and brick.type is not model.BrickType.ARBITER:
            return brick
    return None


def _keys(context: FeatureContext, name: str) -> list[Key]:
    get = context.view().reader.get
    return [Key(name)] if get(new_copies.FILLING + name) or get(PROGRESS + name) else []


def _volumes(context: FeatureContext) -> set[str]:
    reader = context.view().reader
    return {
        key.removeprefix(p) for p in (new_copies.FILLING, PROGRESS) for key, _ in reader.list(p)
    }


CONTROLLER = KeyedController(
    name="progress of refills",
    keys=_keys,
    reconcile=_reconcile,
    watches=(new_copies.FILLING,),
    subjects=_volumes,
    leader_only=True,
)
