"""Expires the kept copies on this peer's bricks, and stores how much space the rest takes.

A brick is scanned only when its kept copies have changed or one of them is due. The usage is
committed only when it differs. A peer without kept copies has no timer.
"""

from __future__ import annotations

import asyncio
import contextlib
import time
from typing import NamedTuple

from gd2raft.core import model
from gd2raft.core.kv import Commit, Event, Put
from gd2raft.core.storage.placement import shown
from gd2raft.core.wording import counted
from gd2raft.extension import expiry, journal
from gd2raft.extension.controller import Controller
from gd2raft.feature_context import FeatureContext
from gd2raft.features.kept import brick_index, items, records
from gd2raft.features.kept.brick_files import Shelf
from gd2raft.features.kept.records import BrickKey, BrickUsage, Usage, key_of
from gd2raft.features.kept.shelves import Shelves, Unreadable
from gd2raft.store.interface import StoreError

DISK_S, COMMIT_S = 30.0, 10.0
RETRY_S, LOOK_S = 60.0, 3600.0
DEPARTED_S = 30.0
"""The usage of a removed brick stays stored this long, so that the command can warn about it."""


class Measured(NamedTuple):
    """`usage` is None for a brick without kept copies. `due` is the next expiry, or 0."""

    fingerprint: tuple[object, ...] = ()
    usage: BrickUsage | None = None
    due: float = 0.0


class Upkeep:
    def __init__(self, context: FeatureContext) -> None:
        self._context = context
        self._measured: dict[BrickKey, Measured] = {}
        self._departed: dict[BrickUsage, float] = {}
        self._seen: set[BrickKey] = set()
        self._turn = asyncio.Lock()
        self._soon: set[asyncio.Task[None]] = set()

    async def reconcile(self) -> float | None:
        delay_s = await self._measure()
        due = {key for key, known in self._measured.items() if 0 < known.due <= time.time()}
        if not due or (now := await self._context.instance(expiry.Clock).trusted_now()) is None:
            return delay_s
        for volume, brick in self._bricks():
            if key_of(brick) in due:
                with contextlib.suppress(Unreadable):
                    await self._expire(volume, brick, now)
        return await self._measure()

    def measure_soon(self, holder: model.Brick | None = None) -> asyncio.Task[None]:
        """Update the stored usage in the background. `holder` is known to have kept copies."""
        if holder is not None:
            self._seen.add(key_of(holder))

        async def measure() -> None:
            while self._context.current:
                with contextlib.suppress(StoreError):
                    await self._measure()
                    return
                if len(self._soon) > 1:  # One task is enough to wait for a quorum.
                    return
                await asyncio.sleep(COMMIT_S)

        self._soon.add(task := asyncio.create_task(measure()))
        task.add_done_callback(self._soon.discard)
        return task

    async def stop(self) -> None:
        for task in self._soon:
            task.cancel()

    def _bricks(self) -> list[tuple[model.Volume, model.Brick]]:
        view = self._context.view()
        volumes = filter(None, map(view.volume, view.bricks_of(self._context.peer_id).volumes))
        return [(volume, brick) for volume in volumes for brick in self._context.bricks(volume)]

    async def _measure(self) -> float | None:
        """Store the usage, and return the seconds until the next look is needed."""
        async with self._turn:
            view, delays, measured = self._context.view(), list[float](), {}
            stored = {u.key: u for u in records.usage_of(view, self._context.peer_id).bricks}
            for volume, brick in self._bricks():
                key = key_of(brick)
                checked = key in stored or records.check_of(view, volume.name) is not None
                if not checked and key not in self._seen:
                    continue  # Only a repair keeps anything, and it leaves a record.
                try:
                    measured[key] = await self._measure_brick(volume, brick)
                except Unreadable:
                    measured[key] = Measured(usage=stored.get(key))
                    delays.append(RETRY_S)
            self._measured, now = measured, time.time()
            gone = (usage for key, usage in stored.items() if key not in measured and usage.last)
            since = {usage: self._departed.get(usage, now) for usage in gone}
            self._departed = {usage: at for usage, at in since.items() if now < at + DEPARTED_S}
            held = [each.usage for each in measured.values() if each.usage]
            await self._store(Usage(bricks=(*held, *self._departed)))
        delays += [LOOK_S] * bool(held) + [DEPARTED_S] * bool(self._departed)
        dues = (each.due - now for each in measured.values() if each.due)
        return min([*delays, *(left_s if left_s > 0 else RETRY_S for left_s in dues)], default=None)

    async def _measure_brick(self, volume: model.Volume, brick: model.Brick) -> Measured:
        known = self._measured.get(key_of(brick), Measured())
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

    async def _store(self, usage: Usage) -> None:
        context = self._context
        if usage != records.usage_of(context.view(), context.peer_id):
            key = records.USAGE + context.peer_id
            puts = (Put(key, model.dump(usage)),) if usage.bricks else ()
            await context.store.commit(Commit((), puts, () if puts else (key,)), timeout_s=COMMIT_S)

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


def _is_relevant(context: FeatureContext, event: Event) -> bool:
    """Ignore the progress of a repair, and the checks of other peers' volumes."""
    if not event.key.startswith(records.CHECKS):
        return True
    view, name = context.view(), event.key.removeprefix(records.CHECKS)
    return name in view.bricks_of(context.peer_id).volumes and not records.running_repair(
        view, name
    )


CONTROLLER = Controller(
    name="upkeep of kept copies",
    reconcile=lambda context: context.instance(Upkeep).reconcile(),
    watches=(records.CHECKS,),
    watches_own_volumes=True,
    is_relevant=_is_relevant,
    stop=lambda context: context.instance(Upkeep).stop(),
)
