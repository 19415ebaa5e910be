"""Examines single places of a volume: a path in all sets, or a gfid that has no name."""

import asyncio
import contextlib
import hashlib
import itertools
import posixpath
import time
from collections.abc import Awaitable, Callable, Iterable, Sequence
from functools import partial

from msgspec.structs import replace

from gd2raft.core.copies.entries import is_within, readable, shard_of
from gd2raft.features.check import cases, majority_watch
from gd2raft.features.check.bricks import Bricks, BrickSet
from gd2raft.features.check.cases import Case, Finding
from gd2raft.features.check.commands import GFID_PATH
from gd2raft.features.check.file_exam import FileExam, Options
from gd2raft.features.check.rules import directories, nameless
from gd2raft.features.check.rules.evidence import Evidence, Home
from gd2raft.features.check.rules.judge import Judgement, judge
from gd2raft.features.check.rules.verdicts import Verdict
from gd2raft.features.check.scan import requests
from gd2raft.features.check.scan.merge import all_of
from gd2raft.features.check.scan.requests import Busy, Impossible, Resolved

SETTLE_S = (1.0, 2.0)
"""Operations of the distribute and shard layers take several steps that no one lock covers. So a
case counts only if it is still the same after each of these pauses.
"""
BUSY_PAUSES_S = (0.05, 0.2, 0.5, 1.0, 2.0)

Probe = Callable[[], Awaitable[Case | None]]


class Examiner:
    """`skipped` is called with each place that cannot be examined, and the reason.

    `merged` has the directories that are to be merged.
    """

    def __init__(self, bricks: Bricks, skipped: Callable[[str, str], None]) -> None:
        self.bricks = bricks
        self._skipped = skipped
        self.merged: set[str] = set()

    def probe(self, place: str, options: Options) -> Probe:
        return partial(self.patiently, place, partial(self.examine, place, options))

    async def patiently[T](self, place: str, attempt: Callable[[], Awaitable[T]]) -> T | None:
        try:
            for pause_s in BUSY_PAUSES_S:
                with contextlib.suppress(Busy):
                    return await attempt()
                await asyncio.sleep(pause_s)
            return await attempt()
        except (Busy, Impossible) as error:
            self._skipped(readable(place), str(error))
            return None

    async def lasting(self, probes: Iterable[Probe], known: Sequence[str] = ()) -> list[Case]:
        """Return the cases that do not go away. Those with a `known` stamp have lasted already."""
        found = [(probe, case) for probe in probes if (case := await probe())]
        return await self.confirmed(found, known)

    async def confirmed(
        self, found: list[tuple[Probe, Case]], known: Sequence[str] = ()
    ) -> list[Case]:
        """Return the cases that last. Damage that a lock has proven only needs to stay untouched."""
        proven = [pair for pair in found if _is_plain(pair[1]) and pair[1].stamp not in known]
        places = {case.place for _, case in proven}
        end = time.monotonic() + sum(SETTLE_S)
        left = await self._repeated([p for p in found if p[1].place not in places], known)
        await asyncio.sleep(end - time.monotonic() if proven else 0)
        same = await self.bricks.each([case for _, case in proven], _is_untouched, _is_plain)
        left += (case for _, case in itertools.compress(proven, same))
        left += await self._repeated([p for p, s in zip(proven, same, strict=True) if not s], known)
        order = {case.place: number for number, (_, case) in enumerate(found)}
        return sorted(left, key=lambda case: order.get(case.place, 0))

    async def _repeated(self, found: list[tuple[Probe, Case]], known: Sequence[str]) -> list[Case]:
        def is_certain(case: Case) -> bool:
            return case.stamp in known or any(e.offsets for e in _proven_by_locks(case))

        async def repeated(pair: tuple[Probe, Case]) -> tuple[Probe, Case] | None:
            probe, case = pair
            again = case if is_certain(case) else await probe()
            # A file that has changed since was in use, unless a lock proves the damage.
            if again and (again.stamp == case.stamp or _proven_by_locks(again)):
                return probe, again
            return None

        for pause_s in SETTLE_S:
            if all(is_certain(case) for _, case in found):
                break
            await asyncio.sleep(pause_s)
            left = await self.bricks.each(found, repeated, lambda pair: pair[1].is_small)
            found = list(filter(None, left))
        return [case for _, case in found]

    async def examine(
        self, place: str, options: Options, done: Iterable[FileExam] = ()
    ) -> Case | None:
        """Examine a place once. `done` are exams of it in single sets. Raises Busy or Impossible."""
        if match := GFID_PATH.fullmatch(place):
            return await self._nameless(match[1])
        known = {exam.subvol.number: exam for exam in done}
        missing = (each for each in self.bricks.sets if each.number not in known)
        for exam in await all_of(FileExam(self.bricks, s, place, options).run() for s in missing):
            known[exam.subvol.number] = exam
        exams = [known[number] for number in sorted(known)]
        holders = []
        for exam in exams:
            if any(file.is_regular and not file.is_pointer for file in exam.found.files):
                holders.append(exam)
        if len(holders) > 1:  # Only digests can show whether two sets have the same data.
            await all_of(exam.sum_up() for exam in holders)
        evidence, deleting = await self.evidence(place, exams)
        evidence = replace(evidence, miscounted=await self._miscounted(evidence))
        judgement = judge(evidence)
        if not judgement.verdicts and not judgement.healing:
            return None
        files = [
            (brick, look.entry.gfid, 0 if look.entry.is_directory else look.inode)
            for brick, look in evidence.looks.items()
            if look.entry
        ]
        stamp = _stamp(judgement.verdicts, (files, deleting, evidence.miscounted))
        return Case(place=place, judgement=judgement, stamp=stamp, evidence=evidence, exams=exams)

    async def evidence(self, path: str, exams: Sequence[FileExam]) -> tuple[Evidence, list[int]]:
        """Add what lies outside the path. Also return what changes while shards are being deleted."""
        sets = tuple(exam.found for exam in exams)
        evidence = Evidence(
            path=path, sets=sets, subvolumes=tuple(s.xlator for s in self.bricks.sets)
        )
        if not self.bricks.is_whole or not any(each.files for each in sets):
            return evidence, []
        if shard := shard_of(path):
            owner = (await self.bricks.resolve([shard[0]])).get(shard[0], {}).values()
            deleting = [each.deleting for each in owner]
            return replace(evidence, ownerless=all(deleting)), deleting
        gfids = directories.gfids_to_locate(evidence)
        located = await self.bricks.resolve(gfids) if gfids else {}
        homes = {
            gfid: {b: Home(at.path, "".join(at.entries)) for b, at in known.items() if at.path}
            for gfid, known in located.items()
        }
        return replace(evidence, homes=homes), []

    async def _miscounted(self, evidence: Evidence) -> dict[int, str]:
        bricks = self.bricks
        if not (bricks.has_quota and bricks.is_whole):
            return {}
        holders = [
            b for b, look in evidence.looks.items() if look.entry and look.entry.is_directory
        ]
        request = requests.Count(path=evidence.path)
        errors = await all_of(bricks.ask(bricks.all[brick], request, str) for brick in holders)
        return {brick: error for brick, error in zip(holders, errors, strict=True) if error}

    async def _nameless(self, gfid: str) -> Case | None:
        """Find a file that has no name on any brick of a set."""
        known = (await self.bricks.resolve([gfid])).get(gfid, {})
        width = self.bricks.width
        verdicts = []
        for subvol in self.bricks.sets:
            if not subvol.is_whole:
                continue  # An offline brick may have a name for it.
            own = {brick: each for brick, each in known.items() if brick // width == subvol.number}
            if own and not any(each.named for each in own.values()):
                elsewhere = any(k.named and k.is_file for k in known.values())
                is_file = not elsewhere and any(each.is_file for each in own.values())
                name = await self._free_name(subvol, own.values()) if is_file else ""
                verdicts.append(
                    nameless.judge(subvol.shape, gfid, own, is_file=is_file, free_name=name)
                )
        if not verdicts:
            return None
        first = verdicts[0].bad[0] // width * width
        bricks = range(first, first + width)
        options = []
        if not verdicts[0].remedy:
            options = list(nameless.options(self.bricks.sets[0].shape, verdicts[0], bricks))
        return Case(
            place=f"<gfid:{gfid}>",
            judgement=Judgement(tuple(verdicts)),
            stamp=_stamp(verdicts, gfid),
            options=tuple(options),
        )

    async def _free_name(self, subvol: BrickSet, copies: Iterable[Resolved]) -> str:
        """Return a path that is on record for a file, and that no other file has taken."""
        for entry in sorted({entry for each in copies for entry in each.entries}):
            parent, _, name = entry.partition("/")
            if not GFID_PATH.fullmatch(f"gfid:{parent}"):
                continue
            if above := await self.bricks.path_of(parent):
                path = posixpath.join(above, name)
                looks = await all_of(
                    self.bricks.look(s, path, deep=False) for s in self.bricks.sets
                )
                entries = (look.entry for each in looks for look in each.values())
                if all(entry is None or entry.is_link_file for entry in entries):
                    return path
        return ""

    async def describe(self, case: Case) -> list[Finding]:
        """Explain a case, and keep the data that self-heal endangers.

        The problem of a shard names the user's file.
        """
        path = case.place
        prefix = ""
        verdicts = case.judgement.verdicts
        shard = shard_of(path) if verdicts else None
        if shard and (whole := await self.bricks.path_of(shard[0])):
            path = whole
            prefix = f"shard {shard[1]}: "
        if any(verdict.remedy == "merge" for verdict in verdicts):
            self.merged.add(case.place)
        merged = any(is_within(case.place, top) and top != case.place for top in self.merged)
        found = list(cases.findings(self.bricks, case, readable(path), prefix, merged=merged))
        if found and (site := found[0].site):
            found[0] = replace(found[0], site=await majority_watch.keep(self.bricks, case, site))
        return found


def _is_plain(case: Case) -> bool:
    """Return whether the looks at a small file are all the evidence, and were taken under a lock."""
    further = case.healing or shard_of(case.place) or any(exam.offsets for exam in case.exams)
    return case.is_small and not further and bool(_proven_by_locks(case))


async def _is_untouched(case: Case) -> bool:
    with contextlib.suppress(Busy, Impossible):
        return all([await exam.is_unchanged() for exam in case.exams])
    return False


def _proven_by_locks(case: Case) -> list[FileExam]:
    """Return the exams that have seen a difference within their set under the lock."""
    if any(v.remedy == "move" or v.kind == "shard" for v in case.judgement.verdicts):
        return []
    locked = (exam for exam in case.exams if exam.subvol.has_locks)
    return [exam for exam in locked if exam.outcome.verdicts or exam.outcome.healing]


def _stamp(verdicts: Iterable[Verdict], files: object) -> str:
    text = repr(([verdict.kind for verdict in verdicts], files))
    return hashlib.sha256(text.encode()).hexdigest()[:16]
