"""Goes through all files of a volume, and examines those whose copies do not look alike."""

from __future__ import annotations

import asyncio
import stat
from collections.abc import AsyncGenerator, AsyncIterator, Callable, Iterable, Mapping
from functools import partial

import msgspec

from gd2raft.core import model
from gd2raft.core.copies import distribution
from gd2raft.core.copies.entries import RANGE_BYTES, Entry, Look, position, shard_of
from gd2raft.core.copies.verdicts import below_same_parent, look_alike
from gd2raft.features.check.bricks import BrickSet
from gd2raft.features.check.cases import Case
from gd2raft.features.check.examiner import Examiner, Probe
from gd2raft.features.check.file_exam import Options
from gd2raft.gluster.scan import requests
from gd2raft.gluster.scan.merge import all_of, windows

LOOKS_AT_ONCE = 50


class Stretch(msgspec.Struct, frozen=True):
    """The outcome for a range of paths or gfids. `end` is its last one, or "" for the last range."""

    cases: list[Case]
    end: str
    files: int = 0
    size: int = 0
    fraction: float = 1.0


class Triage(msgspec.Struct):
    """The paths of a window that need a closer look. The first two have a list for each set."""

    differing: list[list[str]]
    large: list[list[str]]
    spread: list[str] = []
    shards: dict[str, list[str]] = {}
    files: int = 0
    size: int = 0


class Walk:
    """`offsets` records how far large files are done, and `unreadable` receives read errors."""

    def __init__(
        self,
        examiner: Examiner,
        *,
        deep: bool,
        offsets: dict[str, int],
        unreadable: Callable[[str], None],
    ) -> None:
        self._examiner, self._bricks, self._deep = examiner, examiner.bricks, deep
        self._offsets, self._unreadable = offsets, unreadable

    async def files(self, top: str, after: str = "") -> AsyncGenerator[Stretch, None]:
        start = requests.ListPage(top=top, after=after, deep=self._deep)
        async for window in windows(self._page, self._bricks.online, start):
            triage = await asyncio.to_thread(
                sort_out, self._bricks.sets, window.entries, self._deep
            )
            within = await all_of(self._in_set(subvol, triage) for subvol in self._bricks.sets)
            found = [pair for pairs in within for pair in pairs] + await self._across(triage)
            cases = sorted(await self._examiner.confirmed(found), key=lambda c: position(c.place))
            yield Stretch(cases, window.end, triage.files, triage.size, window.fraction)

    async def _page(self, brick: model.Brick, wanted: requests.ListPage) -> requests.Page:
        page = await self._bricks.ask(brick, wanted, requests.Page)
        for error in page.errors:
            self._unreadable(f"brick {self._bricks.name(brick)} cannot read {error}")
        await self._bricks.pace(brick, files=len(page.entries), size=page.bytes_read)
        return page

    async def _in_set(self, subvol: BrickSet, triage: Triage) -> list[tuple[Probe, Case]]:
        large = triage.large[subvol.number]
        differing = await self._still_differing(subvol, triage.differing[subvol.number])
        found = []
        for path in dict.fromkeys((*differing, *large)):
            options = Options(
                deep=self._deep,
                offset=self._offsets.get(path, 0),
                advance=partial(self._offsets.__setitem__, path),
            )
            probe = self._examiner.within(subvol, path, options)
            if case := await probe():
                found.append((probe, case))
        return found

    async def _still_differing(self, subvol: BrickSet, paths: list[str]) -> list[str]:
        """Read many paths again at once, because most differ only while a client is writing."""
        left = []
        for first in range(0, len(paths), LOOKS_AT_ONCE):
            some = paths[first : first + LOOKS_AT_ONCE]
            request = requests.LookAt(paths=some, deep=self._deep)
            try:
                answers = await self._bricks.ask_set(subvol, request, list[Look])
            except requests.Impossible:
                left += some
                continue
            await all_of(self._bricks.pace(subvol.bricks[at], files=len(some)) for at in answers)
            for number, path in enumerate(some):
                looks = below_same_parent({at: each[number] for at, each in answers.items()})
                entries = {at: look.entry for at, look in looks.items() if look.entry}
                if entries and not (
                    look_alike(subvol.shape, entries, len(looks))
                    and not self._is_large(entries.values())
                ):
                    left.append(path)
        return left

    def _is_large(self, entries: Iterable[Entry]) -> bool:
        return self._deep and any(entry.size > RANGE_BYTES for entry in entries)

    async def _across(self, triage: Triage) -> list[tuple[Probe, Case]]:
        if not self._bricks.is_whole:
            return []
        files = await self._bricks.resolve(list(triage.shards)) if triage.shards else {}
        lost = (
            path for gfid, paths in triage.shards.items() if gfid not in files for path in paths
        )
        probes = map(self._examiner.across, dict.fromkeys((*triage.spread, *lost)))
        return [(probe, case) for probe in probes if (case := await probe())]

    async def shards(self, path: str) -> AsyncIterator[Stretch]:
        """Examine the further shards of a file, which are stored in another directory."""
        looks = await all_of(
            self._bricks.look(each, path, deep=False) for each in self._bricks.sets
        )
        files = {(k.entry.gfid, k.shards) for each in looks for k in each.values() if k.entry}
        for gfid, count in dict(sorted(files)).items():
            for first in range(1, count + 1, LOOKS_AT_ONCE):
                numbers = range(first, min(count + 1, first + LOOKS_AT_ONCE))
                options = Options(deep=self._deep)
                probes = (self._examiner.probes(f"/.shard/{gfid}.{n}", options) for n in numbers)
                yield Stretch(await self._examiner.lasting(p for each in probes for p in each), "")

    async def nameless(self, brick: model.Brick, after: str) -> AsyncIterator[Stretch]:
        """Find the files on a brick that have no name. A quick check reads only self-heal's list."""
        subvol = next(each for each in self._bricks.sets if brick in each.bricks)
        while True:
            wanted = requests.ListNameless(after=after, everything=self._deep)
            found = await self._bricks.ask(brick, wanted, requests.Nameless)
            await self._bricks.pace(brick, files=found.examined // 4)
            probes = (self._examiner.nameless(subvol, gfid) for gfid in found.gfids)
            yield Stretch(await self._examiner.lasting(probes), found.after)
            if not (after := found.after):
                return


def sort_out(sets: list[BrickSet], listed: Mapping[model.Brick, list[Entry]], deep: bool) -> Triage:
    triage = Triage([[] for _ in sets], [[] for _ in sets])
    spread: dict[str, dict[int, Entry]] = {}
    for subvol in sets:
        copies: dict[str, dict[int, Entry]] = {}
        for at in subvol.online:
            for entry in listed[subvol.bricks[at]]:
                copies.setdefault(entry.path, {})[at] = entry
        for path, entries in copies.items():
            first = spread.setdefault(path, {})[subvol.number] = next(iter(entries.values()))
            if not look_alike(subvol.shape, entries, len(subvol.online)):
                triage.differing[subvol.number].append(path)
            if deep and stat.S_ISREG(first.mode):
                triage.size += first.size * subvol.shape.fragments
                if first.size > RANGE_BYTES:
                    triage.large[subvol.number].append(path)
    xlators = [subvol.xlator for subvol in sets]
    for path, entries in spread.items():
        if path.startswith("/.shard/") and (shard := shard_of(path)):
            triage.shards.setdefault(shard[0], []).append(path)
        ordinary = len(entries) == 1 and not any(
            e.placement or e.is_directory for e in entries.values()
        )
        if len(sets) > 1 and not ordinary and distribution.judge(xlators, entries):
            triage.spread.append(path)
    triage.files = len(spread)
    return triage
