"""Goes through all files of a volume, and examines those whose copies do not look alike."""

import asyncio
import stat
import time
from collections.abc import (
    AsyncGenerator,
    AsyncIterator,
    Awaitable,
    Callable,
    Collection,
    Mapping,
)
from functools import partial

import msgspec
from msgspec.structs import replace

from gd2raft.core import model
from gd2raft.core.copies.entries import RANGE_BYTES, Entry, Look, is_within, position, shard_of
from gd2raft.features.check.bricks import BrickSet
from gd2raft.features.check.cases import Case
from gd2raft.features.check.examiner import Examiner, Probe
from gd2raft.features.check.file_exam import FileExam, Options, is_small
from gd2raft.features.check.refill_room import FragmentLengths
from gd2raft.features.check.rules import distribution, marks
from gd2raft.features.check.rules.evidence import look_alike
from gd2raft.features.check.scan import requests
from gd2raft.features.check.scan.merge import Window, all_of, windows

LOOKS_AT_ONCE = 50
# Confirming problems takes seconds, so the walk first collects this many, or for this long.
SUSPECTS_MAX = 1000
SUSPECT_S = 15.0
Seen = dict[str, dict[int, Look]]
"""What the bricks of a set have just answered about some paths."""


class Stretch(msgspec.Struct, frozen=True):
    """The outcome for a range of paths or gfids. `end` is its last one, or "" for the last range."""

    cases: list[Case]
    end: str
    files: int = 0
    size: int = 0
    fraction: float = 1.0
    lengths: tuple[int, ...] = ()


class Triage(msgspec.Struct):
    """The paths of a window that need a closer look. The first two have a list for each set."""

    differing: list[list[str]]
    large: list[list[str]]
    spread: list[str] = []
    bulky: set[str] = set()  # Directories and large files are not examined in batches.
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
        self._examiner = examiner
        self._bricks = examiner.bricks
        self._deep = deep
        self._offsets = offsets
        self._unreadable = unreadable
        self._lengths = FragmentLengths(self._bricks.sets)
        self._moves: set[tuple[tuple[int, ...], str]] = set()
        self._recent: set[str] = set()  # Even a quick check compares these files' contents.
        self.ahead_s = 0.0
        self.ahead_path = ""  # The file that is dated furthest in the future.

    async def files(
        self, top: str, after: str = "", *, below: bool = False
    ) -> AsyncGenerator[Stretch]:
        """Examine a path and its contents, or with `below` only its contents."""
        found = list[tuple[Probe, Case]]()
        files = 0
        size = 0
        deadline = 0.0
        start = top if below else after
        async for window, triage in self._windows(top, start):
            deadline = deadline if found else time.monotonic() + SUSPECT_S
            found += await self._suspects(triage)
            files = files + triage.files
            size = size + triage.size
            self._lengths.add(window.entries)
            can_wait = 0 < len(found) < SUSPECTS_MAX and all(case.is_small for _, case in found)
            if not (can_wait and window.end and time.monotonic() < deadline):
                cases = await self._confirmed(found)
                lengths = self._lengths.take()
                yield Stretch(cases, window.end, files, size, window.fraction, lengths)
                found = []
                files = 0
                size = 0

    async def only(self, paths: Collection[str]) -> Stretch:
        """Examine these paths, but nothing in them."""
        sets = self._bricks.sets
        triage = Triage([[] for _ in sets], [[] for _ in sets], sorted(paths), set(paths))
        return Stretch(await self._confirmed(await self._suspects(triage)), "", len(paths))

    async def uneven_names(self, directory: str) -> AsyncIterator[set[str]]:
        """Yield the paths in a directory that only some bricks of a set have.

        In the root, also yield the directories that only some sets have.
        """
        start = requests.ListPage(top=directory, names_only=True)
        read = partial(self._bricks.ask, type_=requests.Page)
        async for window in windows(read, self._bricks.online, start):
            for subvol in self._bricks.sets:
                names = [{e.path for e in window.entries[subvol.bricks[n]]} for n in subvol.online]
                if names and (uneven := names[0].union(*names) - names[0].intersection(*names)):
                    yield uneven
            by_brick = [
                {e.path for e in each if e.is_directory} for each in window.entries.values()
            ]
            if uneven := set[str]().union(*by_brick) - by_brick[0].intersection(*by_brick):
                yield uneven

    async def _suspects(self, triage: Triage) -> list[tuple[Probe, Case]]:
        within = await all_of(self._in_set(subvol, triage) for subvol in self._bricks.sets)
        return await self._places(triage, [exam for exams in within for exam in exams])

    async def _confirmed(self, found: list[tuple[Probe, Case]]) -> list[Case]:
        cases = [case for case in await self._examiner.confirmed(found) if self._is_news(case)]
        return [case for case in cases if not self._is_below_misnamed(case.place)]

    async def differing(self, top: str) -> AsyncIterator[str]:
        """Yield the paths below a directory whose listings differ, from the top down."""
        async for _, triage in self._windows(top, top):
            paths = {*triage.spread, *(path for each in triage.differing for path in each)}
            for path in sorted(paths, key=position):
                yield path

    async def healing(self, top: str) -> AsyncIterator[tuple[BrickSet, list[str]]]:
        """Yield the paths that self-heal has yet to finish with, some at a time."""
        async for _, triage in self._windows(top):
            for subvol in self._bricks.sets:
                exams = await self._exams(subvol, triage.differing[subvol.number], contents=False)
                if healing := [exam.path for exam in exams if exam.outcome.healing]:
                    yield subvol, healing

    async def _windows(
        self, top: str, after: str = ""
    ) -> AsyncIterator[tuple[Window[model.Brick], Triage]]:
        start = requests.ListPage(top=top, after=after, deep=self._deep)
        sets = self._bricks.sets
        async for window in windows(self._page, self._bricks.online, start):
            listed = window.entries
            yield window, await asyncio.to_thread(sort_out, sets, listed, self._deep, self._recent)
            if self._recent:
                self._recent -= {entry.path for entries in listed.values() for entry in entries}

    async def _page(self, brick: model.Brick, wanted: requests.ListPage) -> requests.Page:
        if not self._deep:
            wanted = replace(wanted, changed_since=self._bricks.changed_since(brick))
        page = await self._bricks.ask(brick, wanted, requests.Page)
        self._recent.update(page.entries[at].path for at in page.recent)
        if page.ahead_s > self.ahead_s:
            self.ahead_s = page.ahead_s
            self.ahead_path = page.ahead_path
        for error in page.errors:
            self._unreadable(f"brick {self._bricks.name(brick)} cannot read {error}")
        await self._bricks.pace(brick, files=len(page.entries), size=page.bytes_read)
        return page

    def _is_news(self, case: Case) -> bool:
        """Note misnamed directories. Each of them shows under both of its names."""
        moves = {(v.bad, v.target) for v in case.judgement.verdicts if v.remedy == "move"}
        is_news = not moves or not moves <= self._moves
        self._moves |= moves
        return is_news

    def _is_below_misnamed(self, path: str) -> bool:
        """Return whether a path is in a directory that must be renamed before it can be compared."""
        tops = (top for _, target in self._moves for top in target.split("\0"))
        return any(path != top and is_within(path, top) for top in tops)

    def _options(self, path: str) -> Options:
        advance = partial(self._offsets.__setitem__, path)
        deep = self._deep or path in self._recent
        return Options(deep=deep, offset=self._offsets.get(path, 0), advance=advance)

    async def _exam(
        self, subvol: BrickSet, seen: Seen, path: str, *, contents: bool = True
    ) -> FileExam | None:
        def attempt() -> Awaitable[FileExam]:
            exam = FileExam(self._bricks, subvol, path, self._options(path))
            return exam.run(seen.pop(path, None), contents=contents)

        return await self._examiner.patiently(path, attempt)

    async def _exams(
        self, subvol: BrickSet, paths: list[str], *, contents: bool = True
    ) -> list[FileExam]:
        exams = list[FileExam | None]()
        for first in range(0, len(paths), LOOKS_AT_ONCE):
            seen = await self._still_differing(subvol, paths[first : first + LOOKS_AT_ONCE])
            small = {path: k for path, k in seen.items() if k and is_small(k.values())}
            work = partial(self._exam, subvol, small, contents=contents)
            exams += await self._bricks.each(list(seen), work, small.__contains__)
        return list(filter(None, exams))

    async def _in_set(self, subvol: BrickSet, triage: Triage) -> list[FileExam]:
        """Return the exams that have found something in one set."""
        large = dict.fromkeys(triage.large[subvol.number])
        differing = (path for path in triage.differing[subvol.number] if path not in large)
        exams = await self._exams(subvol, [p for p in differing if not self._is_below_misnamed(p)])
        for path in large:
            if self._is_below_misnamed(path):
                continue
            if exam := await self._exam(subvol, {}, path):
                exams.append(exam)
        return [exam for exam in exams if exam.outcome.verdicts or exam.outcome.healing]

    async def _places(self, triage: Triage, exams: list[FileExam]) -> list[tuple[Probe, Case]]:
        """Examine the suspect paths in all sets together, and return them from the top down."""
        done: dict[str, list[FileExam]] = {path: [] for path in await self._spread(triage)}
        for exam in exams:
            done.setdefault(exam.path, []).append(exam)
        examiner = self._examiner
        bulky = triage.bulky | {e.path for e in exams if not is_small(e.found.looks.values())}

        async def examine(path: str) -> tuple[Probe, Case] | None:
            options = self._options(path)
            case = await examiner.patiently(  # A second attempt must not reuse outdated exams.
                path, lambda: examiner.examine(path, options, done.pop(path, ()))
            )
            return (examiner.probe(path, options), case) if case and not case.is_implied else None

        paths = sorted(done, key=position)
        return list(filter(None, await self._bricks.each(paths, examine, lambda p: p not in bulky)))

    async def _still_differing(self, subvol: BrickSet, paths: list[str]) -> Seen:
        """Read many paths again at once, because most differ only while a client is writing."""
        try:
            looks = await self._bricks.look_at_all(subvol, paths, deep=True)
        except requests.Impossible:
            return {path: {} for path in paths}
        await all_of(self._bricks.pace(subvol.bricks[at], files=len(paths)) for at in subvol.online)
        seen = dict(zip(paths, looks, strict=True))
        sound = await all_of(self._is_sound(subvol, path, seen[path]) for path in paths)
        return {
            path: seen[path] for path, is_sound in zip(paths, sound, strict=True) if not is_sound
        }

    async def _is_sound(self, subvol: BrickSet, path: str, looks: dict[int, Look]) -> bool:
        """Return whether a path is flawless on the bricks that have its directory, and they suffice."""
        awaited = await self._bricks.awaited(subvol, path, looks)
        placed = {at: look for at, look in looks.items() if look.parent and at not in awaited}
        entries = {at: k.entry for at, k in looks.items() if k.entry and at not in awaited}
        if not entries:
            return True
        lacking = len(placed) + len(awaited) < len(looks)
        shape = subvol.shape
        spare = shape.is_dispersed and len(shape.clients) > shape.fragments + 1
        if lacking and len(placed) < shape.quorum() + spare:
            return False
        unread = (self._deep or lacking) and any(e.size > RANGE_BYTES for e in entries.values())
        versions = {at: look.directory_version for at, look in looks.items()}
        return (
            not marks.is_unlistable(shape, versions)
            and entries.keys() == placed.keys()
            and look_alike(subvol.shape, entries, len(placed))
            and not unread
        )

    async def _spread(self, triage: Triage) -> list[str]:
        """Return the paths about which the sets may disagree, and the shards that may be remnants."""
        if not self._bricks.is_whole:
            return []
        files = await self._bricks.resolve(list(triage.shards)) if triage.shards else {}
        lost = (g for g in triage.shards if all(k.deleting for k in files.get(g, {}).values()))
        return [*triage.spread, *(path for gfid in lost for path in triage.shards[gfid])]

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
                probes = (self._examiner.probe(f"/.shard/{gfid}.{n}", options) for n in numbers)
                yield Stretch(await self._examiner.lasting(probes), "")

    async def nameless(
        self, brick: model.Brick, after: str, known: Collection[str]
    ) -> AsyncIterator[Stretch]:
        """Find the files on a brick that have no name. A quick check reads only self-heal's list."""
        while True:
            wanted = requests.ListNameless(after=after, everything=self._deep)
            found = await self._bricks.ask(brick, wanted, requests.Nameless)
            await self._bricks.pace(brick, files=found.examined // 4)
            probes = (
                self._examiner.probe(f"<gfid:{g}>", Options(deep=False))
                for g in found.gfids
                if g not in known
            )
            yield Stretch(await self._examiner.lasting(probes), found.after)
            if not (after := found.after):
                return


def sort_out(
    sets: list[BrickSet],
    listed: Mapping[model.Brick, list[Entry]],
    deep: bool,
    recent: Collection[str],
) -> Triage:
    triage = Triage([[] for _ in sets], [[] for _ in sets])
    spread: dict[str, dict[int, Entry]] = {}
    for subvol in sets:
        copies: dict[str, dict[int, Entry]] = {}
        for at in subvol.online:
            for entry in listed[subvol.bricks[at]]:
                copies.setdefault(entry.path, {})[at] = entry
        for path, entries in copies.items():
            first = next(iter(entries.values()))
            spread.setdefault(path, {})[subvol.number] = first
            # A second look compares the contents of small files.
            if path in recent or not look_alike(subvol.shape, entries, len(subvol.online)):
                triage.differing[subvol.number].append(path)
            if any(entry.miscounted or entry.has_lost_mode for entry in entries.values()):
                triage.spread.append(path)
            if (deep or path in recent) and stat.S_ISREG(first.mode):
                triage.size += first.size * subvol.shape.fragments
                if first.size > RANGE_BYTES:
                    triage.large[subvol.number].append(path)
    xlators = [subvol.xlator for subvol in sets]
    for path, entries in spread.items():
        if path.startswith("/.shard/") and (shard := shard_of(path)):
            triage.shards.setdefault(shard[0], []).append(path)
        ordinary = len(entries) == 1 and not any(
            e.placement or e.is_directory or e.needs_link for e in entries.values()
        )
        if len(sets) > 1 and not ordinary and distribution.needs_look(xlators, entries):
            triage.spread.append(path)
    triage.files = len(spread)
    entries_of = ((path, e) for path in triage.spread for e in spread[path].values())
    triage.bulky = {path for path, e in entries_of if e.is_directory or e.size > RANGE_BYTES}
    return triage
