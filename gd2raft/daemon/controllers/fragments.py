"""Protects the fragments on this peer's bricks, before each brick starts and while it runs."""

from __future__ import annotations

import contextlib
import itertools
import time
from collections.abc import Iterator

import msgspec
import structlog

from gd2raft.core import model
from gd2raft.core.pool.feature_levels import enabled
from gd2raft.core.volumes.volume_paths import Gfid
from gd2raft.core.wording import counted
from gd2raft.extension.controller import Key, KeyedController
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster.diagnostics.query import Query
from gd2raft.gluster.fragments import holds, testimony
from gd2raft.gluster.fragments.examination import Examination
from gd2raft.gluster.fragments.holds import Fragment
from gd2raft.gluster.fragments.survivors import Survivors, TooFew
from gd2raft.gluster.generations.gate import Gate
from gd2raft.gluster.generations.local_brick import LocalBrick
from gd2raft.healing import assistance
from gd2raft.tasks import loop_time

PATIENCE_S = 10.0
"""A crashed brick waits this long for enough other bricks to answer."""
DELAYED_S = 120.0
"""The changes of this long before a stop are examined for versions that a client had yet to store."""
HOLD_S = 5.0
"""A brick waits this long for its holds. The rest are made while it runs."""
DISK_S, RETRY_S, LOOK_S = 10.0, 10.0, 2.0
REST_FACTOR = 10
"""The pause between two looks at all holds is this many times as long as a look."""
GFIDS_AT_ONCE = 500

log = structlog.get_logger("fragments")


class Wanted(msgspec.Struct, frozen=True):
    bricks: list[str] = []
    gfids: list[Gfid] = []


class Fragments:
    """This daemon's one instance is `context.instance(Fragments)`. A key's part is a brick's path."""

    def __init__(self, context: FeatureContext) -> None:
        self._context = context
        self._unheld: dict[str, Iterator[str]] = {}

    def forget(self, key: Key) -> None:
        self._unheld.pop(key.part, None)

    async def before_start(self, path: str) -> None:
        """Prepare a brick whose process is about to start. No failure keeps it offline."""
        if (local := self._brick(path)) is None or local.volume.kind != "disperse":
            return
        if enabled(self._context.view(), "held-fragments"):
            with contextlib.suppress(OSError):
                await self._hold(path, holds.hold_unhealed(path))
        with contextlib.suppress(OSError):
            await self._examine(local)
        self._context.wake(CONTROLLER.name, local.volume.name)

    async def _examine(self, local: LocalBrick) -> None:
        if (stamp := local.stamp) is None or stamp.ended is None:
            return
        context, path, complete = self._context, local.brick.path, False
        since = await testimony.lost_since(context, stamp)
        subvol = next(subvol for subvol in local.volume.subvols if local.brick in subvol.bricks)
        ask, patience_s = (
            context.instance(Gate).exchange.ask_peer,
            0 if since is None else PATIENCE_S,
        )
        work = Examination(
            context, path, Survivors(ask, local.volume.name, subvol, stamp, patience_s)
        )
        with contextlib.suppress(TooFew, OSError):
            if since is None:
                await work.after_stop(stamp.ended.at - DELAYED_S)
            else:
                log.info("comparing a crashed brick with its set before it starts", brick=path)
                complete = await work.after_crash(since)
                log.info("compared a crashed brick", brick=path, outdated=work.outdated)
        if not (verified := complete or since is None):
            log.warning(
                "a crashed brick starts unverified; wait for the automatic check", brick=path
            )
        if count := work.outdated + work.listed:
            change = f"marked {counted(count, 'stale fragment')} for self-heal"
            assistance.record(context, local.volume, local.brick, change)
        await local.note_examined(verified=verified)

    async def tend_holds(self, path: str) -> float | None:
        """Make the remaining holds, and release those that the set no longer needs."""
        disks, listing, needed = self._context.disks, holds.held(path), False
        try:
            while steps := self._unheld.pop(path, None):
                await self._hold(path, steps)
            began = loop_time()
            while (gfids := await disks.run(path, _some, listing)) and (local := self._brick(path)):
                if (spare := await self._spare(local.volume, local.brick, gfids)) is None:
                    return LOOK_S
                await disks.run(path, holds.release, path, spare)
                needed |= len(spare) < len(gfids)
        except OSError:  # Health reports a disk that is full, fails or hangs.
            return RETRY_S
        return max(LOOK_S, REST_FACTOR * (loop_time() - began)) if needed else None

    def _brick(self, path: str) -> LocalBrick | None:
        return self._context.instance(Gate).bricks.at(path)

    async def _hold(self, path: str, steps: Iterator[str]) -> None:
        if not await self._context.disks.run(path, _finishes, steps, timeout_s=DISK_S):
            self._unheld[path] = steps

    async def _spare(
        self, volume: model.Volume, own: model.Brick, gfids: list[str]
    ) -> list[str] | None:
        """Return the files that need no hold, or None unless every brick of the set answers."""
        bricks = next(subvol.bricks for subvol in volume.subvols if own in subvol.bricks)
        wanted, peers = Wanted([b.id for b in bricks], gfids), sorted({b.peer_id for b in bricks})
        found = (await VERSIONS.send(self._context, volume, wanted, peers=peers)).merged()
        if len(found) < len(bricks):
            return None
        rows = zip(gfids, found.pop(own.id), *found.values(), strict=True)
        return [gfid for gfid, held, *others in rows if not holds.is_needed(held, others)]


def _keys(context: FeatureContext, name: str) -> list[Key]:
    volume = context.view().volume(name)
    if not volume or volume.kind != "disperse" or volume.state is not model.VolumeState.STARTED:
        return []
    return [Key(name, brick.path) for brick in context.bricks(volume.with_joining())]


def _finishes(steps: Iterator[str]) -> bool:
    deadline = time.monotonic() + HOLD_S
    return all(time.monotonic() < deadline for _ in steps)


def _some(gfids: Iterator[str]) -> list[str]:
    return list(itertools.islice(gfids, GFIDS_AT_ONCE))


async def _fragments(
    context: FeatureContext, volume: model.Volume, wanted: Wanted
) -> dict[str, list[Fragment]]:
    found = {}
    for brick in (brick for brick in context.bricks(volume) if brick.id in wanted.bricks):
        with contextlib.suppress(OSError):
            found[brick.id] = await context.disks.run(
                brick.path, holds.read, brick.path, wanted.gfids, timeout_s=DISK_S
            )
    return found


VERSIONS = Query("fragment-versions", _fragments, arguments=Wanted, members_only=True)
QUERIES = (VERSIONS, testimony.QUERY)
CONTROLLER: KeyedController = KeyedController(
    name="holds on unhealed fragments",
    keys=_keys,
    reconcile=lambda context, key: context.instance(Fragments).tend_holds(key.part),
    forget=lambda context, key: context.instance(Fragments).forget(key),
    watches_own_volumes=True,
    needs_current_state=False,
)
