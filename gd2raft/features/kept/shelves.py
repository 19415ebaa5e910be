"""This peer's bricks as places for kept copies: their latest scans, and work on them in threads.

A brick is read from its disk, so neither its process nor its volume has to run.
"""

import asyncio
import contextlib
import os
import uuid
from collections.abc import Callable, Sequence
from typing import NamedTuple

from gd2raft.core import model
from gd2raft.feature_context import FeatureContext
from gd2raft.features.kept import brick_index, records, removal
from gd2raft.features.kept.brick_files import Shelf
from gd2raft.features.kept.brick_index import Found
from gd2raft.process.disk_calls import Budget
from gd2raft.steps.brick_paths import VOLUME_ID

CACHE_S = 60.0
IN_TURN = Budget("kept copies", 1)
BUSY = "its disk is busy or does not respond"


class Unreadable(Exception):
    """A brick's kept copies cannot be read now. The text says why."""


class Slow(Unreadable):
    """The disk has not answered in time. If the work has `started`, it continues."""

    def __init__(self, *, started: bool) -> None:
        super().__init__(BUSY)
        self.started = started


class Scan(NamedTuple):
    fingerprint: tuple[object, ...]
    found: list[Found]


def shelf_of(volume: model.Volume, brick: model.Brick) -> Shelf:
    arbiter = brick.type is model.BrickType.ARBITER
    return Shelf(brick.id, brick.path, volume.kind == "disperse", arbiter)


class Shelves:
    def __init__(self, context: FeatureContext) -> None:
        self._context = context
        self._scans: dict[Shelf, Scan] = {}

    async def work[T](
        self, volume: model.Volume, brick: model.Brick, job: Callable[[Shelf], T], timeout_s: float
    ) -> T:
        """Run `job` in a thread once the brick's earlier jobs have ended. Raises Unreadable.

        A job that has begun always runs to its end, so a hanging disk costs only one thread.
        """
        started = False

        def begin() -> T:
            nonlocal started
            started = True
            return _checked(volume, brick, job)

        try:
            # A long scan is no hang, so the next request must wait for it and not fail at once.
            async with asyncio.timeout(timeout_s):
                return await self._context.disks.run(brick.path, begin, budget=IN_TURN)
        except TimeoutError:
            raise Slow(started=started) from None
        except OSError as error:
            raise Unreadable(error.strerror or str(error)) from error

    async def scan(
        self, volume: model.Volume, brick: model.Brick, timeout_s: float, *, recent: bool = False
    ) -> list[Found]:
        """Return a brick's pieces in the order of their keys. `recent` accepts the last scan."""
        loop = asyncio.get_running_loop()

        def forget_later(shelf: Shelf) -> None:
            loop.call_later(CACHE_S, lambda: self._scans.pop(shelf, None))

        def job(shelf: Shelf) -> list[Found]:
            known = self._scans.get(shelf)
            runs = brick_index.runs_of(shelf)
            fingerprint = brick_index.fingerprint(shelf, runs)
            if known is None or not (recent or known.fingerprint == fingerprint):
                found = sorted(brick_index.scan(shelf, runs), key=lambda each: each.piece.key)
                known = Scan(fingerprint, found)
                self._scans[shelf] = known
                with contextlib.suppress(RuntimeError):  # The daemon is stopping.
                    loop.call_soon_threadsafe(forget_later, shelf)
            return known.found

        return await self.work(volume, brick, job, timeout_s)

    async def remove(
        self, volume: model.Volume, brick: model.Brick, wanted: Sequence[Found], timeout_s: float
    ) -> removal.Removed:
        """Delete these pieces, unless a repair or a restore is using them."""
        view = self._context.view()
        repair = records.running_repair(view, volume.name)
        restored = records.item_being_restored(view, volume.name)
        used = {f.piece.item for f in wanted if f.piece.run == repair or f.piece.item == restored}

        def job(shelf: Shelf) -> removal.Removed:
            self._scans.pop(shelf, None)
            return removal.remove(shelf, [each for each in wanted if each.piece.item not in used])

        removed = await self.work(volume, brick, job, timeout_s)
        removed.errors |= dict.fromkeys(used, "a repair or a restore is using it")
        return removed


def _checked[T](volume: model.Volume, brick: model.Brick, job: Callable[[Shelf], T]) -> T:
    marked = os.path.isdir(brick.path) and VOLUME_ID in os.listxattr(brick.path)
    if not marked or os.getxattr(brick.path, VOLUME_ID) != uuid.UUID(volume.id).bytes:
        raise Unreadable("its disk is not mounted")
    return job(shelf_of(volume, brick))
