"""Examines this peer's dispersed bricks before they start, and releases the holds of 1.1.0."""

import contextlib
import itertools
from collections.abc import Iterator

import msgspec
import structlog

from gd2raft.core import model
from gd2raft.core.volumes.volume_paths import Gfid
from gd2raft.core.wording import counted
from gd2raft.extension.controller import Key, KeyedController
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster.diagnostics.query import Query
from gd2raft.gluster.fragments import holds, reports
from gd2raft.gluster.fragments.examination import Examination
from gd2raft.gluster.fragments.holds import Fragment
from gd2raft.gluster.fragments.survivors import Survivors, TooFew
from gd2raft.gluster.restored_bricks.local_brick import LocalBrick
from gd2raft.gluster.restored_bricks.start_check import StartCheck
from gd2raft.healing import assistance
from gd2raft.tasks import loop_time

PATIENCE_S = 10.0
"""A crashed brick waits this long for enough other bricks to answer."""
DELAYED_S = 120.0
"""The changes of this long before a stop are examined for versions that a client had yet to store."""
DISK_S, RETRY_S, LOOK_S = 10.0, 10.0, 2.0
REST_FACTOR = 10
"""The pause between two looks at all holds is this many times as long as a look."""
GFIDS_AT_ONCE = 500

log = structlog.get_logger("fragments")


class HeldFragmentQuery(msgspec.Struct, frozen=True):
    bricks: list[str] = []
    gfids: list[Gfid] = []


class _Unfinished(dict[str, Examination]):
    """By path, the examinations that may have directories to list. After a restart, the check finds them."""

    def __init__(self, _: FeatureContext) -> None:
        super().__init__()


async def before_start(context: FeatureContext, path: str) -> None:
    """Examine a brick whose process is about to start. No failure keeps it offline."""
    if (local := context.instance(StartCheck).bricks.at(path)) and local.volume.kind == "disperse":
        with contextlib.suppress(OSError):
            await _examine(context, local)
        context.wake(CONTROLLER.name, local.volume.name)


async def _examine(context: FeatureContext, local: LocalBrick) -> None:
    if (stamp := local.stamp) is None or stamp.ended is None:
        return
    path, complete = local.brick.path, False
    since = await reports.lost_since(context, stamp)
    subvol = next(subvol for subvol in local.volume.subvols if local.brick in subvol.bricks)
    ask, patience_s = (
        context.instance(StartCheck).exchange.ask_peer,
        0 if since is None else PATIENCE_S,
    )
    survivors = Survivors(ask, local.volume.name, subvol, stamp, patience_s, context.online)
    work, why = Examination(context, path, survivors), "some files could not be compared"
    try:
        if since is None:
            await work.examine_after_stop(stamp.ended.at - DELAYED_S)
        else:
            log.info("comparing a crashed brick with its set before it starts", brick=path)
            complete = await work.examine_after_crash(since)
            context.instance(_Unfinished)[path] = work
            log.info("compared a crashed brick", brick=path, outdated=work.outdated)
    except (TooFew, OSError) as error:
        why = str(error)
    if not (verified := complete or since is None):
        log.warning(
            "a crashed brick starts unverified; wait for the automatic check", brick=path, why=why
        )
    _record(context, local, work.outdated + work.listed)
    await local.note_examined(verified=verified)


def _record(context: FeatureContext, local: LocalBrick | None, count: int) -> None:
    if local and count:
        change = f"marked {counted(count, 'stale fragment')} for self-heal"
        assistance.record(context, local.volume, local.brick, change)


async def _reconcile(context: FeatureContext, key: Key) -> float | None:
    pauses_s = await _list_directories(context, key.part), await _release_holds(context, key)
    return max(filter(None, pauses_s), default=None)


async def _list_directories(context: FeatureContext, path: str) -> float | None:
    if work := context.instance(_Unfinished).get(path):
        before = work.listed
        with contextlib.suppress(TooFew, OSError):
            if not await work.list_directories():
                return LOOK_S
        del context.instance(_Unfinished)[path]
        _record(context, context.instance(StartCheck).bricks.at(path), work.listed - before)
    return None


async def _release_holds(context: FeatureContext, key: Key) -> float | None:
    path = key.part
    bricks = context.instance(StartCheck).bricks
    listing, needed, began = holds.held(path), False, loop_time()
    try:
        while (gfids := await context.disks.run(path, _some, listing)) and (own := bricks.at(path)):
            if (spare := await _spare(context, own.volume, own.brick, gfids)) is None:
                return LOOK_S
            await context.disks.run(path, holds.release, path, spare)
            needed |= len(spare) < len(gfids)
    except OSError:  # Health reports a disk that is full, fails or hangs.
        return RETRY_S
    return max(LOOK_S, REST_FACTOR * (loop_time() - began)) if needed else None


async def _spare(
    context: FeatureContext, volume: model.Volume, own: model.Brick, gfids: list[str]
) -> list[str] | None:
    """Return the files that need no hold, or None if too few bricks answer to know every rename."""
    subvol = next(subvol for subvol in volume.subvols if own in subvol.bricks)
    ids, peers = [b.id for b in subvol.bricks], sorted({b.peer_id for b in subvol.bricks})
    found = (
        await VERSIONS.send(context, volume, HeldFragmentQuery(ids, gfids), peers=peers)
    ).merged()
    if own.id not in found or len(found) < subvol.data_count:
        return None
    silent = [Fragment()] * (len(ids) - len(found))
    rows = zip(gfids, found.pop(own.id), *found.values(), strict=True)
    return [gfid for gfid, held, *others in rows if not holds.is_needed(held, others + silent)]


def _keys(context: FeatureContext, name: str) -> list[Key]:
    volume = context.view().volume(name)
    if not volume or volume.kind != "disperse" or volume.state is not model.VolumeState.STARTED:
        return []
    return [Key(name, brick.path) for brick in context.bricks(volume.with_joining())]


def _some(gfids: Iterator[str]) -> list[str]:
    return list(itertools.islice(gfids, GFIDS_AT_ONCE))


async def _fragments(
    context: FeatureContext, volume: model.Volume, wanted: HeldFragmentQuery
) -> dict[str, list[Fragment]]:
    found = {}
    for brick in (brick for brick in context.bricks(volume) if brick.id in wanted.bricks):
        with contextlib.suppress(OSError):
            found[brick.id] = await context.disks.run(
                brick.path, holds.read, brick.path, wanted.gfids, timeout_s=DISK_S
            )
    return found


VERSIONS = Query("fragment-versions", _fragments, arguments=HeldFragmentQuery, members_only=True)
QUERIES = (VERSIONS, reports.QUERY)
CONTROLLER: KeyedController = KeyedController(
    name="unhealed fragments",
    keys=_keys,
    reconcile=_reconcile,
    watches_own_volumes=True,
    needs_current_state=False,
)
