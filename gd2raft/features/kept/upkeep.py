"""Expires the kept copies on this peer's bricks, and stores how much space the rest takes.

A brick is scanned only when its kept copies have changed or one of them is due. The usage is
committed only when it differs. A peer without kept copies has no timer.
"""

import asyncio
import time
from collections import defaultdict
from typing import NamedTuple

from gd2raft.core import model
from gd2raft.core.kv import Commit, Event, Put
from gd2raft.core.storage.placement import shown
from gd2raft.core.wording import counted
from gd2raft.extension import expiry
from gd2raft.extension.controller import Key, KeyedController
from gd2raft.feature_context import FeatureContext
from gd2raft.features.check import records as checks
from gd2raft.features.kept import brick_index, items, records
from gd2raft.features.kept.brick_files import Shelf
from gd2raft.features.kept.records import BrickKey, BrickUsage, Usage, key_of
from gd2raft.features.kept.shelves import Shelves, Unreadable
from gd2raft.observe.events import journal

NAME = "upkeep of kept copies"
BRICKS_AT_ONCE = 8
DISK_S = 30.0
COMMIT_S = 10.0
RETRY_S = 60.0
LOOK_S = 3600.0
DEPARTED_S = 30.0
"""The usage of a removed brick stays stored this long, so that the command can warn about it."""


class Measured(NamedTuple):
    """`usage` is None for a brick without kept copies. `due` is the next expiry, or 0."""

    fingerprint: tuple[object, ...] = ()
    usage: BrickUsage | None = None
    due: float = 0.0


def _key(volume: str, brick: BrickKey) -> Key:
    return Key(volume, brick[1], brick)


class Upkeep:
    def __init__(self, context: FeatureContext) -> None:
        self._context = context
        self._measured: dict[Key, Measured] = {}
        self._departed_at: dict[Key, float] = {}
        self._seen: set[Key] = set()
        self._measuring: dict[Key, asyncio.Lock] = defaultdict(asyncio.Lock)
        self._slots = asyncio.Semaphore(BRICKS_AT_ONCE)
        self._storing = asyncio.Lock()

    def volumes(self) -> set[str]:
        own = self._context.view().bricks_of(self._context.peer_id).volumes
        return {*own, *(key.subject for key in self._stored())}

    def keys(self, name: str) -> list[Key]:
        """Return the bricks that may hold kept copies. The run that kept them has left a record."""
        checked = self._context.view().reader.get(checks.RUNS + name) is not None
        present = [key for key in self._bricks(name) if checked or key in self._seen]
        return present + [key for key in self._stored() if key.subject == name]

    def forget(self, key: Key) -> None:
        self._seen.discard(key)
        for table in (self._measured, self._departed_at, self._measuring):
            table.pop(key, None)

    async def reconcile(self, key: Key) -> float | None:
        if (found := self._bricks(key.subject).get(key)) is None:
            return await self._depart(key)
        try:
            measured = await self.measure(*found)
            clock = self._context.instance(expiry.Clock)
            if 0 < measured.due <= time.time() and (now := await clock.trusted_now()) is not None:
                async with self._slots:
                    await self._expire(*found, now)
                measured = await self.measure(*found)
        except Unreadable:
            return RETRY_S
        if measured.usage is None:
            return None
        left_s = measured.due - time.time() if measured.due else LOOK_S
        return min(left_s, LOOK_S) if left_s > 0 else RETRY_S

    def measure_soon(self, volume: model.Volume, holder: model.Brick | None = None) -> None:
        """Update the stored usage in the background. `holder` is known to have kept copies."""
        if holder is not None:
            self._seen.add(_key(volume.name, key_of(holder)))
        self._context.wake(NAME, volume.name)

    async def measure(self, volume: model.Volume, brick: model.Brick) -> Measured:
        """Measure a brick and store its usage. Raises Unreadable or StoreError."""
        key = _key(volume.name, key_of(brick))
        async with self._measuring[key], self._slots:
            known = self._measured.get(key, Measured())
            measured = await self._measure_brick(volume, brick, known)
            self._measured[key] = measured
        await self._store(key)
        return measured

    def _bricks(self, name: str) -> dict[Key, tuple[model.Volume, model.Brick]]:
        view = self._context.view()
        is_own = name in view.bricks_of(self._context.peer_id).volumes
        if not is_own or (volume := view.volume(name)) is None:
            return {}
        return {_key(name, key_of(b)): (volume, b) for b in self._context.bricks(volume)}

    def _stored(self) -> dict[Key, BrickUsage]:
        usage = records.usage_of(self._context.view(), self._context.peer_id)
        return {_key(each.volume, each.key): each for each in usage.bricks}

    async def _depart(self, key: Key) -> float | None:
        """Remove the usage of a brick that this peer no longer has."""
        now = time.monotonic()
        left_s = self._departed_at.setdefault(key, now) + DEPARTED_S - now
        if self._stored()[key].last and left_s > 0:
            return left_s
        self._measured[key] = Measured()
        await self._store(key)
        return DEPARTED_S  # By then the key has disappeared, and is forgotten.

    async def _measure_brick(
        self, volume: model.Volume, brick: model.Brick, known: Measured
    ) -> Measured:
        repair = records.running_repair(self._context.view(), volume.name)

        def look(shelf: Shelf) -> tuple[object, ...]:
            return brick_index.fingerprint(shelf, sorted({*brick_index.runs_of(shelf)} - {repair}))

        shelves = self._context.instance(Shelves)
        if (fingerprint := await shelves.work(volume, brick, look, DISK_S)) == known.fingerprint:
            return known if fingerprint else Measured()
        found = await shelves.scan(volume, brick, DISK_S)
        if not (kept := items.grouped(each.piece for each in found if each.piece.run != repair)):
            return Measured(fingerprint)
        usage = BrickUsage(
            volume=volume.name,
            brick=brick.id,
            path=brick.path,
            epoch=brick.epoch,
            size=sum(item.size for item in kept),
            last=sum(item.last for item in kept),
        )
        return Measured(fingerprint, usage, min(filter(None, (i.expires for i in kept)), default=0))

    async def _store(self, key: Key) -> None:
        """Store a brick's usage if it differs. All bricks of this peer share one record."""
        async with self._storing:
            stored = self._stored()
            if stored.get(key) == self._measured.get(key, Measured()).usage:
                return
            latest = stored | {other: each.usage for other, each in self._measured.items()}
            usage = Usage(bricks=tuple(filter(None, map(latest.get, sorted(latest)))))
            at = records.USAGE + self._context.peer_id
            commit = (
                Commit((), (Put(at, model.dump(usage)),)) if usage.bricks else Commit((), (), (at,))
            )
            await self._context.store.commit(commit, timeout_s=COMMIT_S)

    async def _expire(self, volume: model.Volume, brick: model.Brick, now: float) -> None:
        shelves = self._context.instance(Shelves)
        found = await shelves.scan(volume, brick, DISK_S)
        kept = items.grouped(each.piece for each in found)
        # Items that are due within a minute go too, so that one repair causes few passes.
        expired = {item.id for item in kept if 0 < item.expires <= now + RETRY_S}
        doomed = [each for each in found if each.piece.item in expired]
        removed = await shelves.remove(volume, brick, doomed, DISK_S)
        gone = expired - removed.errors.keys()
        expiry.log_deleted("kept copies", [i.path for i in kept if i.id in gone], volume.name)
        if count := len(gone):
            data = {
                "brick": brick.path,
                "items": counted(count, "item"),
                "size": shown(removed.size),
            }
            event = journal.Event(
                name="KEPT_EXPIRED",
                at=now,
                peer_id=self._context.peer_id,
                volume=volume.name,
                data={"peer": self._context.view().host(brick.peer_id), **data},
            )
            await journal.record(self._context, event)


def _volumes_of(context: FeatureContext, event: Event) -> list[str]:
    """Ignore the progress of a repair, and the checks of other peers' volumes."""
    if not event.key.startswith(checks.RUNS):
        return [event.key.removeprefix(model.VOLUMES)]
    view = context.view()
    name = event.key.removeprefix(checks.RUNS)
    is_own = name in view.bricks_of(context.peer_id).volumes
    return [name] if is_own and not records.running_repair(view, name) else []


CONTROLLER = KeyedController(
    name=NAME,
    keys=lambda context, name: context.instance(Upkeep).keys(name),
    reconcile=lambda context, key: context.instance(Upkeep).reconcile(key),
    watches=(checks.RUNS,),
    watches_own_volumes=True,
    subjects=lambda context: context.instance(Upkeep).volumes(),
    subjects_of=_volumes_of,
    forget=lambda context, key: context.instance(Upkeep).forget(key),
)
