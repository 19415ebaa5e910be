"""Examines single places of a volume: a path within a set, a path across the sets, or a gfid."""

from __future__ import annotations

import asyncio
import contextlib
import hashlib
import stat
from collections.abc import Awaitable, Callable, Iterable, Sequence
from functools import partial

from msgspec.structs import replace

from gd2raft.core.copies import distribution
from gd2raft.core.copies.entries import Entry, readable, shard_of
from gd2raft.core.copies.verdicts import CHOSEN, Verdict
from gd2raft.features.check import cases
from gd2raft.features.check.bricks import Bricks, BrickSet
from gd2raft.features.check.cases import Case, Finding
from gd2raft.features.check.commands import GFID_PATH
from gd2raft.features.check.file_exam import FileExam, Options
from gd2raft.gluster.scan.merge import all_of
from gd2raft.gluster.scan.requests import Busy, Impossible

SETTLE_S = (1.0, 2.0)
"""Operations of the distribute and shard layers take several steps that no one lock covers. So a
case counts only if it is still the same after each of these pauses.
"""
BUSY_PAUSES_S = (0.05, 0.2, 0.5, 1.0, 2.0)

Probe = Callable[[], Awaitable[Case | None]]


class Examiner:
    """`skipped` is called with each place that cannot be examined, and the reason."""

    def __init__(self, bricks: Bricks, source: str, skipped: Callable[[str, str], None]) -> None:
        self.bricks, self._source, self._skipped = bricks, source, skipped

    def probes(self, place: str, options: Options) -> list[Probe]:
        """Return everything that can be examined at a place."""
        if match := GFID_PATH.fullmatch(place):
            return [self.nameless(subvol, match[1]) for subvol in self.bricks.sets]
        within = [self.within(subvol, place, options) for subvol in self.bricks.sets]
        return [*within, self.across(place)]

    def within(self, subvol: BrickSet, path: str, options: Options) -> Probe:
        return partial(self._patiently, path, partial(self._within, subvol, path, options))

    def across(self, path: str) -> Probe:
        return partial(self._patiently, path, partial(self._across, path))

    def nameless(self, subvol: BrickSet, gfid: str) -> Probe:
        return partial(self._patiently, f"<gfid:{gfid}>", partial(self._nameless, subvol, gfid))

    async def _patiently(self, place: str, probe: Probe) -> Case | None:
        try:
            for pause_s in BUSY_PAUSES_S:
                with contextlib.suppress(Busy):
                    return await probe()
                await asyncio.sleep(pause_s)
            return await probe()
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
        def is_certain(case: Case) -> bool:
            return case.stamp in known or (
                bool(case.verdicts and case.exam and case.exam.contents)
                and bool(case.subvol and case.subvol.has_locks)
            )

        for pause_s in SETTLE_S:
            if all(is_certain(case) for _, case in found):
                break
            await asyncio.sleep(pause_s)
            earlier, found = found, []
            for probe, case in earlier:
                again = case if is_certain(case) else await probe()
                # A file that has changed since was in use, unless a lock proves the damage.
                if again and (
                    again.stamp == case.stamp
                    or (again.subvol and again.subvol.has_locks and again.exam)
                ):
                    found.append((probe, again))
        return [case for _, case in found]

    async def _within(self, subvol: BrickSet, path: str, options: Options) -> Case | None:
        if not subvol.online:
            return None
        exam = await FileExam(
            self.bricks, subvol, path, replace(options, source=self._source)
        ).run()
        if not (exam.judgement.verdicts or exam.judgement.healing):
            return None
        files = [(look.inode, look.entry and look.entry.gfid) for look in exam.looks.values()]
        return Case(
            place=path,
            verdicts=exam.judgement.verdicts,
            stamp=_stamp(exam.judgement.verdicts, files),
            subvol=subvol,
            exam=exam,
            looks={subvol.number: exam.looks},
            healing=exam.judgement.healing,
        )

    async def _across(self, path: str) -> Case | None:
        sets, shard = self.bricks.sets, shard_of(path)
        if not self.bricks.is_whole or (len(sets) == 1 and shard is None):
            return None
        looks = dict(enumerate(await all_of(self.bricks.look(s, path, deep=False) for s in sets)))
        entries: dict[int, Entry] = {}
        for number, copies in looks.items():
            if len({look.entry and look.entry.identity for look in copies.values()}) > 1:
                return None  # The set must first agree with itself.
            if (entry := next(iter(copies.values())).entry) and entry.gfid:
                entries[number] = entry
        verdict = distribution.judge([s.xlator for s in sets], entries) if len(sets) > 1 else None
        if shard and entries and not await self.bricks.resolve([shard[0]]):
            verdict = Verdict("shard", "the shard belongs to no file", tuple(entries), "remove")
        if verdict is None:
            return None
        files = [
            (look.entry.gfid, 0 if stat.S_ISDIR(look.entry.mode) else look.inode)
            for copies in looks.values()
            for look in copies.values()
            if look.entry
        ]
        verdicts = [self._with_choice(verdict, entries)]
        return Case(place=path, verdicts=verdicts, stamp=_stamp([verdict], files), looks=looks)

    def _with_choice(self, verdict: Verdict, entries: dict[int, Entry]) -> Verdict:
        chosen = [
            n for n in verdict.bad if self._source in (b.id for b in self.bricks.sets[n].bricks)
        ]
        if (
            verdict.kind != "duplicate"
            or not chosen
            or any(e.is_directory for e in entries.values())
        ):
            return verdict
        bad = tuple(number for number in verdict.bad if number not in chosen)
        return replace(verdict, bad=bad, good=tuple(chosen), remedy="remove", proof=CHOSEN)

    async def _nameless(self, subvol: BrickSet, gfid: str) -> Case | None:
        """Find a file that has no name on any brick of its set."""
        known = (await self.bricks.resolve([gfid])).get(gfid, {})
        copies = {
            at: known[brick.id] for at, brick in enumerate(subvol.bricks) if brick.id in known
        }
        if not subvol.is_whole or not copies or any(each.named for each in copies.values()):
            return None
        detail = "the file has no name on any brick, so it can be neither healed nor deleted"
        verdicts = [Verdict("orphan", detail, tuple(copies), "remove")]
        return Case(
            place=f"<gfid:{gfid}>", verdicts=verdicts, stamp=_stamp(verdicts, gfid), subvol=subvol
        )

    async def describe(self, case: Case) -> list[Finding]:
        """Explain a case. The problem of a shard names the user's file."""
        path, prefix = case.place, ""
        if (
            case.verdicts
            and (shard := shard_of(path))
            and (whole := await self.bricks.path_of(shard[0]))
        ):
            path, prefix = whole, f"shard {shard[1]}: "
        return list(cases.findings(self.bricks, case, readable(path), prefix))


def _stamp(verdicts: Iterable[Verdict], files: object) -> str:
    text = repr(([verdict.kind for verdict in verdicts], files))
    return hashlib.sha256(text.encode()).hexdigest()[:16]
