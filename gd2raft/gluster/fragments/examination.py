"""Compares a returning brick's recent changes with the rest of its set, before the brick starts.

A client raises a directory's version only when it unlocks it, and leaves no mark if a brick has
stopped in between. Such entries are listed for self-heal after every outage.

A crash also undoes writes without a trace in the marks. It can undo their change times too, so the
other bricks then search as well. A fragment is outdated only if sound ones contradict it, because
self-heal then overwrites it. Whatever remains in doubt is left to the automatic check.

Healing a directory deletes the old names that a crash has brought back, together with their
fragments. Directories are therefore listed only when no heal needs a changed fragment any more.

Every step can be repeated, so an interrupted examination simply starts again.
"""

from __future__ import annotations

import asyncio
import itertools
import time
from collections import Counter
from collections.abc import Iterable, Iterator
from typing import TypeVar

from msgspec.structs import replace

from gd2raft.durable_files import sync_file_system
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster.fragments import on_disk, reports, verdicts
from gd2raft.gluster.fragments.reports import FragmentQuery, FragmentReport
from gd2raft.gluster.fragments.survivors import Survivors
from gd2raft.gluster.fragments.verdicts import State, Verdict
from gd2raft.tasks import loop_time

T = TypeVar("T")
SEARCH_S, CRASH_SEARCH_S = 5.0, 600.0
COMPARE_S = 300.0
"""The files that have not been compared by then, which are the largest, are left to the check."""
FILES_AT_ONCE, RANGES_AT_ONCE = 200, 64


class Examination:
    """The methods raise TooFew or OSError. `listed` and `outdated` count what has been changed."""

    def __init__(self, context: FeatureContext, path: str, survivors: Survivors) -> None:
        self._context, self._path, self._survivors = context, path, survivors
        self._doubtful: dict[str, tuple[int, list[int]]] = {}  # The length and the sources.
        self._holes_end: dict[str, int] = {}  # All bricks have a hole up to this offset.
        self._left_to_check = False
        self._indispensable: set[str] = set()
        self._directories: set[str] = set()  # They lack a mark after a crash.
        self.listed = self.outdated = 0

    async def examine_after_stop(self, since: float) -> None:
        await self._survivors.find()
        await self._search(since, crashed=False)

    async def examine_after_crash(self, since: float) -> bool:
        """Return whether every recent change has been found and compared."""
        await self._survivors.find()
        complete = await self._search(since, crashed=True)
        await self.list_directories()
        await self._compare()
        if self.outdated:
            await self._context.disks.run(self._path, sync_file_system, self._path)
        return complete and not self._doubtful and not self._left_to_check

    async def list_directories(self) -> bool:
        """List the directories that are behind after a crash. Return False if it is too early."""
        while self._directories and self._indispensable:
            gfids = list(itertools.islice(self._indispensable, FILES_AT_ONCE))
            for _, own, others in await self._states(gfids):
                if verdicts.is_indispensable(own, others, self._survivors.needed):
                    return False
            self._indispensable.difference_update(gfids)
        await self._list(self._directories)
        self._directories.clear()
        return True

    async def _search(self, since: float, *, crashed: bool) -> bool:
        searching = [self._survivors.own, *(self._survivors.bricks if crashed else ())]
        positions = dict.fromkeys(searching, "")
        deadline = loop_time() + (CRASH_SEARCH_S if crashed else SEARCH_S)
        while positions and loop_time() < deadline:
            answers = await self._ask(
                FragmentQuery(since=since, age_s=time.time() - since), positions
            )
            pages = {at: answer.changed for at, answer in answers.items()}
            positions = {at: page.position for at, page in pages.items() if page.position}
            changed = {g for page in pages.values() for g in page.gfids if g not in self._doubtful}
            for gfids in _batches(changed, FILES_AT_ONCE):
                found = await self._judge(gfids, crashed=crashed)
                if crashed:
                    await self._outdate([gfid for gfid in found if found[gfid] is Verdict.OUTDATE])
        return not positions

    async def _judge(self, gfids: list[str], *, crashed: bool) -> dict[str, Verdict]:
        """List the entries that are behind, and return what a crash would mean for each."""
        found, unmarked, needed = {}, set[str](), self._survivors.needed
        for gfid, own, others in await self._states(gfids):
            found[gfid] = verdicts.judge_crash(own, others, needed)
            if found[gfid] is Verdict.COMPARE and own.length:
                self._doubtful[gfid] = own.length, verdicts.sources(own, others, needed)
            if verdicts.is_indispensable(own, others, needed):
                self._indispensable.add(gfid)
            if verdicts.lacks_mark(own, others, needed):
                (self._directories if crashed and own.kind == "directory" else unmarked).add(gfid)
        await self._list(unmarked)
        return found

    async def _states(self, gfids: list[str]) -> list[tuple[str, State, dict[int, State]]]:
        """Return each gfid that this brick has, with its own state and those of the others."""
        answers = await self._ask(FragmentQuery(states=gfids))
        return [
            (gfid, own, {at: a.states[gfid] for at, a in answers.items() if gfid in a.states})
            for gfid, own in answers.pop(self._survivors.own).states.items()
        ]

    async def _list(self, unmarked: set[str]) -> None:
        for gfids in _batches(unmarked, FILES_AT_ONCE):
            await self._ask(FragmentQuery(mark=gfids))
            self.listed += len(gfids)

    async def _compare(self) -> None:
        own, needed, deadline = self._survivors.own, self._survivors.needed, loop_time() + COMPARE_S
        for ranges in _batches(self._ranges(), RANGES_AT_ONCE):
            if loop_time() >= deadline:
                return
            answers, stale = await self._ask(FragmentQuery(sums=ranges)), set()
            for number, (gfid, offset) in enumerate(ranges):
                length, sources = self._doubtful[gfid]
                sums = {at: answers[at].sums[number] for at in (own, *sources) if at in answers}
                self._left_to_check |= sum(bool(sums.get(at)) for at in sources) < needed
                if verdicts.is_contradicted(own, sums, needed):
                    stale.add(gfid)
                self._holes_end[gfid] = min(
                    answers[at].next_data[number] if answers[at].next_data else 0 for at in sums
                )
                if offset + on_disk.RANGE_BYTES >= length:
                    del self._doubtful[gfid], self._holes_end[gfid]
            await self._outdate(sorted(stale))

    def _ranges(self) -> Iterator[tuple[str, int]]:
        """Skip the holes that earlier answers have shown, but end each file with its last range."""
        size = on_disk.RANGE_BYTES
        for gfid in sorted(self._doubtful, key=self._doubtful.__getitem__):
            offset, last = 0, self._doubtful[gfid][0] - 1
            while offset <= last and gfid in self._doubtful:
                offset = max(offset, min(self._holes_end.get(gfid, 0), last) // size * size)
                yield gfid, offset
                offset += size

    async def _outdate(self, contradicted: list[str]) -> None:
        """The marks on the other bricks make `ok-to-stop` protect their fragments."""
        if not contradicted:
            return
        for gfid in contradicted:
            self._doubtful.pop(gfid, None)
        answers = await self._survivors.ask(
            lambda _: FragmentQuery(states=contradicted, verify=contradicted)
        )
        suspect = {g for each in answers.values() for g in each.suspect if g in each.states}
        usable = Counter(gfid for each in answers.values() for gfid in each.states)
        suspect.update(gfid for gfid in contradicted if usable[gfid] < self._survivors.needed)
        self._left_to_check |= bool(suspect)
        gfids = [gfid for gfid in contradicted if gfid not in suspect]
        await self._ask(FragmentQuery(mark=gfids))
        await self._context.disks.run(self._path, on_disk.outdate, self._path, gfids)
        self.outdated += len(gfids)

    async def _ask(
        self, question: FragmentQuery, positions: dict[int, str] | None = None
    ) -> dict[int, FragmentReport]:
        """Return the answers of the survivors and of the returning brick, which read in parallel."""

        def of(at: int) -> FragmentQuery:
            return replace(question, position=(positions or {}).get(at))

        own = self._survivors.own
        found, others = await asyncio.gather(
            reports.read(self._context, self._path, of(own)), self._survivors.ask(of)
        )
        return others | {own: found}


def _batches(items: Iterable[T], size: int) -> Iterator[list[T]]:
    rest = iter(items)
    while batch := list(itertools.islice(rest, size)):
        yield batch
