"""Lets GlusterFS copy what a repair has marked, and waits for it."""

import asyncio
import contextlib
import time
from collections.abc import Iterable

from gd2raft.core.copies.entries import is_within
from gd2raft.features.check import lookups
from gd2raft.features.check.batches import Batches
from gd2raft.features.check.bricks import BrickSet
from gd2raft.features.check.examiner import Examiner
from gd2raft.features.check.file_exam import FileExam, Options
from gd2raft.features.check.rules.plan import ancestors
from gd2raft.features.check.scan.requests import Busy
from gd2raft.features.check.walk import Walk
from gd2raft.healing.passes import hurry

HEAL_BYTES_PER_S = 2 << 20
HEAL_S = 60.0
"""Self-heal gets this long for a file, plus the time that its size takes at HEAL_BYTES_PER_S."""
BLOCKED_S = 3.0
"""Self-heal cannot finish a directory while a name in it waits for a choice."""
POLL_S = (0.05, 5.0)


class Healer:
    """`owes_lookup` has the paths for which the distribute layer may need a link file.

    `unsettled` has the places whose problems the repair leaves open.
    """

    def __init__(self, examiner: Examiner, unsettled: Iterable[str]) -> None:
        self._blocked = {path for place in unsettled for path in ancestors(place)}
        self._examiner = examiner
        self._bricks = examiner.bricks
        self.owes_lookup: set[str] = set()
        self._lookups = Batches(self._look_up_all)
        self._passes = Batches(self._hurry)

    async def close(self) -> None:
        await self._lookups.close()
        await self._passes.close()

    async def spread(self, *paths: str) -> None:
        """Let the distribute layer create what is missing for these paths."""
        await self._look_up(f"{self._bricks.volume.name}-dht", paths)

    async def create_link_files(self, top: str) -> None:
        if paths := sorted(path for path in self.owes_lookup if is_within(path, top)):
            await self.spread(*paths)
            self.owes_lookup.difference_update(paths)

    async def _look_up(self, xlator: str, paths: Iterable[str]) -> None:
        await self._lookups.submit((xlator, paths))

    async def _look_up_all(self, wanted: list[tuple[str, Iterable[str]]]) -> list[None]:
        for xlator in dict(wanted):
            paths = [path for top, some in wanted if top == xlator for path in some]
            await lookups.look_up(self._bricks.context, self._bricks.volume, xlator, paths)
        return [None] * len(wanted)

    async def _hurry(self, sets: list[int]) -> list[None]:
        await hurry(self._bricks.context, self._bricks.volume, *sorted(set(sets)))
        return [None] * len(sets)

    async def _start(self, subvol: BrickSet, paths: Iterable[str]) -> None:
        """Start self-heal for these paths.

        A pass of the self-heal daemon would also rebuild the short fragments of every other file on
        its list, without verifying them. So dispersed files are healed one by one.
        """
        if subvol.shape.is_dispersed:
            await self._look_up(subvol.xlator, paths)
        else:
            await self._passes.submit(subvol.number)

    async def until_healed(self, exams: Iterable[FileExam], patience_s: float = HEAL_S) -> bool:
        """Return whether self-heal has finished with a path in time."""
        healing = [exam for exam in exams if exam.outcome.healing]
        return all([await self._until_healed(exam, patience_s) for exam in healing])

    async def _until_healed(self, exam: FileExam, patience_s: float) -> bool:
        size = max((k.entry.size for k in exam.found.looks.values() if k.entry), default=0)
        patience_s = min(patience_s, BLOCKED_S) if exam.path in self._blocked else patience_s
        deadline = time.monotonic() + patience_s + size / HEAL_BYTES_PER_S
        pause_s = POLL_S[0]
        while time.monotonic() < deadline:
            await self._start(exam.subvol, [exam.path])
            await asyncio.sleep(pause_s)
            pause_s = min(2 * pause_s, POLL_S[1])
            with contextlib.suppress(Busy):
                again = FileExam(self._bricks, exam.subvol, exam.path, Options(deep=False))
                if not (await again.run(contents=False)).outcome.healing:
                    return True
        return False

    async def until_filled(self, top: str) -> None:
        """Wait while self-heal makes progress with the contents of a directory."""
        walk = Walk(self._examiner, deep=False, offsets={}, unreadable=lambda text: None)
        before: set[str] = set()
        changed_at = time.monotonic()
        pause_s = POLL_S[0]
        while time.monotonic() < changed_at + (BLOCKED_S if top in self._blocked else HEAL_S):
            healing: set[str] = set()
            async for subvol, paths in walk.healing(top):
                healing = healing or set(paths)
                await self._start(subvol, paths)
            if not healing:
                return
            if healing != before:
                before = healing
                changed_at = time.monotonic()
            await asyncio.sleep(pause_s := min(2 * pause_s, POLL_S[1]))
