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

import asyncio
import itertools
import time
from collections import Counter
from collections.abc import Iterator

from msgspec.structs import replace

from gd2raft.durable_files import sync_file_system
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster.fragments import on_disk, reports, verdicts
from gd2raft.gluster.fragments.reports import FragmentQuery, FragmentReport
from gd2raft.gluster.fragments.survivors import Survivors
from gd2raft.gluster.fragments.verdicts import State, Verdict
from gd2raft.tasks import loop_time

SEARCH_S = 5.0
CRASH_SEARCH_S = 600.0
COMPARE_S = 300.0
"""The files that have not been compared by then, which are the largest, are left to the check."""
FILES_AT_ONCE = 200
RANGES_AT_ONCE = 64


class Examination:
    """The methods raise TooFew or OSError. `listed` and `outdated` count what has been changed."""

    def __init__(self, context: FeatureContext, path: str, survivors: Survivors) -> None:
        self._context = context
        self._path = path
        self._survivors = survivors
        self._doubtful: dict[str, tuple[int, list[int]]] = {}  # The length and the sources.
        self._holes_end: dict[str, int] = {}  # All bricks have a hole up to this offset.
        self._left_to_check = False
        self._indispensable: set[str] = set()  # A pending heal needs this brick's fragment.
        self._directories: set[str] = set()  # They lack a mark after a crash.
        self.listed = 0
        self.outdated = 0

    async def examine_after_stop(self, since: float) -> None:
        await self._survivors.find()
        await self._search(since, crashed=False)

    async def examine_after_crash(self, since: float) -> bool:
        """Return whether every recent change has been found and compared."""
        await self._survivors.find()
        complete = await self._search(since, crashed=True)
        await self.list_directories()
        await self._compare()
        if self.outdated:  # Another power cut must not make those fragments current again.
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
        """Judge the files that have changed. Return False if the time ran out first."""
        positions = {self._survivors.own: ""}
        if crashed:  # The crash may have undone the change times on this brick.
            positions |= dict.fromkeys(self._survivors.bricks, "")
        deadline = loop_time() + (CRASH_SEARCH_S if crashed else SEARCH_S)
        while positions and loop_time() < deadline:
            query = FragmentQuery(since=since, age_s=time.time() - since)
            answers = await self._ask(query, positions)
            positions = {}
            changed = set[str]()
            for brick_index, answer in answers.items():
                if answer.changed.position:
                    positions[brick_index] = answer.changed.position
                changed.update(answer.changed.gfids)
            for gfids in itertools.batched(
                changed.difference(self._doubtful), FILES_AT_ONCE, strict=False
            ):
                found = await self._judge(list(gfids), crashed=crashed)
                if crashed:
                    await self._outdate([gfid for gfid in found if found[gfid] is Verdict.OUTDATE])
        return not positions

    async def _judge(self, gfids: list[str], *, crashed: bool) -> dict[str, Verdict]:
        """List the entries that are behind, and return what a crash would mean for each."""
        found = {}
        unmarked = set[str]()
        needed = self._survivors.needed
        for gfid, own, others in await self._states(gfids):
            found[gfid] = verdicts.judge_crash(own, others, needed)
            if found[gfid] is Verdict.COMPARE and own.length:
                self._doubtful[gfid] = own.length, verdicts.sources(own, others, needed)
            if verdicts.is_indispensable(own, others, needed):
                self._indispensable.add(gfid)
            if not verdicts.lacks_mark(own, others, needed):
                continue
            if crashed and own.kind == "directory":
                # Healing it now could delete a fragment that another brick's heal still needs.
                self._directories.add(gfid)
            else:
                unmarked.add(gfid)
        await self._list(unmarked)
        return found

    async def _states(self, gfids: list[str]) -> list[tuple[str, State, dict[int, State]]]:
        """Return each gfid that this brick has, with its own state and those of the others."""
        answers = await self._ask(FragmentQuery(states=gfids))
        own_answer = answers.pop(self._survivors.own)
        found = []
        for gfid, own in own_answer.states.items():
            others = {}
            for brick_index, answer in answers.items():
                if gfid in answer.states:
                    others[brick_index] = answer.states[gfid]
            found.append((gfid, own, others))
        return found

    async def _list(self, unmarked: set[str]) -> None:
        for gfids in itertools.batched(unmarked, FILES_AT_ONCE, strict=False):
            await self._ask(FragmentQuery(mark=list(gfids)))
            self.listed += len(gfids)

    async def _compare(self) -> None:
        """Verify the doubtful fragments by parity, range by range, until the deadline."""
        deadline = loop_time() + COMPARE_S
        for ranges in itertools.batched(self._ranges(), RANGES_AT_ONCE, strict=False):
            if loop_time() >= deadline:
                return
            answers = await self._ask(FragmentQuery(sums=list(ranges)))
            stale = set()
            for number, (gfid, offset) in enumerate(ranges):
                if self._compare_range(gfid, offset, number, answers):
                    stale.add(gfid)
            await self._outdate(sorted(stale))

    def _compare_range(
        self, gfid: str, offset: int, number: int, answers: dict[int, FragmentReport]
    ) -> bool:
        """Return whether the others contradict this range, which was at `number` in the query."""
        own = self._survivors.own
        needed = self._survivors.needed
        length, sources = self._doubtful[gfid]
        sums = {}
        hole_ends = []
        for brick_index in (own, *sources):
            if answer := answers.get(brick_index):
                sums[brick_index] = answer.sums[number]
                hole_ends.append(answer.next_data[number] if answer.next_data else 0)
        readable_sources = [brick_index for brick_index in sources if sums.get(brick_index)]
        if len(readable_sources) < needed:
            self._left_to_check = True  # Nothing contradicts the range, but nothing confirms it.
        self._holes_end[gfid] = min(hole_ends)
        if offset + on_disk.RANGE_BYTES >= length:
            del self._doubtful[gfid]
            del self._holes_end[gfid]
        return verdicts.is_contradicted(own, sums, needed)

    def _ranges(self) -> Iterator[tuple[str, int]]:
        """Skip the holes that earlier answers have shown, but end each file with its last range."""
        size = on_disk.RANGE_BYTES
        for gfid in sorted(self._doubtful, key=self._doubtful.__getitem__):
            offset = 0
            last = self._doubtful[gfid][0] - 1
            while offset <= last and gfid in self._doubtful:
                first_data = min(self._holes_end.get(gfid, 0), last)
                offset = max(offset, first_data // size * size)
                yield gfid, offset
                offset += size

    async def _outdate(self, contradicted: list[str]) -> None:
        """Let self-heal overwrite these fragments, if enough sound ones can rebuild them."""
        if not contradicted:
            return
        for gfid in contradicted:
            self._doubtful.pop(gfid, None)
        answers = await self._survivors.ask(
            lambda _: FragmentQuery(states=contradicted, verify=contradicted)
        )
        # If a source has rotted or has gone, this brick's fragment may be the last sound one.
        suspect = set[str]()
        usable = Counter[str]()
        for answer in answers.values():
            suspect.update(answer.states.keys() & answer.suspect)
            usable.update(answer.states.keys())
        suspect.update(gfid for gfid in contradicted if usable[gfid] < self._survivors.needed)
        self._left_to_check |= bool(suspect)
        gfids = [gfid for gfid in contradicted if gfid not in suspect]
        # The marks come first, because they make `ok-to-stop` protect the other fragments.
        await self._ask(FragmentQuery(mark=gfids))
        await self._context.disks.run(self._path, on_disk.outdate, self._path, gfids)
        self.outdated += len(gfids)

    async def _ask(
        self, query: FragmentQuery, positions: dict[int, str] | None = None
    ) -> dict[int, FragmentReport]:
        """Return the answers of the survivors and of the returning brick, which read in parallel."""

        def query_for(brick_index: int) -> FragmentQuery:
            return replace(query, position=(positions or {}).get(brick_index))

        own = self._survivors.own
        found, others = await asyncio.gather(
            reports.read(self._context, self._path, query_for(own)), self._survivors.ask(query_for)
        )
        return others | {own: found}
