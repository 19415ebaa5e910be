"""The stages of a check or a repair. They advance `Stages.run`, from which a restart continues."""

from __future__ import annotations

import itertools
from collections.abc import AsyncIterator, Iterable
from typing import Any

from msgspec.structs import replace

from gd2raft.core.copies.entries import exchanged, is_within, readable, unescaped
from gd2raft.features.check.bricks import Bricks, BrickSet
from gd2raft.features.check.cases import Case, Finding
from gd2raft.features.check.commands import GFID_PATH
from gd2raft.features.check.examiner import Examiner
from gd2raft.features.check.file_exam import Options
from gd2raft.features.check.records import Run
from gd2raft.features.check.repairer import Repairer
from gd2raft.features.check.walk import Stretch, Walk
from gd2raft.gluster.scan.requests import Impossible

PROBLEMS_MAX = 20_000
TOO_MANY = f"it ended after {PROBLEMS_MAX} problems; repair them and check again"
DEEP_KINDS = ("contents", "fragment", "unreadable", "orphan")
"""A quick check can miss these, so it examines the earlier problems of these kinds again."""
LAST_KINDS = ("metadata", "orphan", "shard")
"""The repair of these can depend on that of others, such as the files within a directory."""


class Stages:
    def __init__(self, run: Run, findings: list[Finding], earlier: list[Finding]) -> None:
        self.run, self.findings = run, findings
        self.offsets = dict(run.offsets)
        self._places = {finding.place for finding in findings}
        self._skipped: set[str] = set()
        groups: dict[str, list[Finding]] = {}
        for finding in earlier:
            groups.setdefault(finding.place, []).append(finding)
        self._earlier = sorted(groups.values(), key=lambda g: g[0].problem.kind in LAST_KINDS)

    def update(self, **progress: Any) -> None:
        self.run = replace(self.run, progress=replace(self.run.progress, **progress))

    def note_gap(self, reason: str) -> None:
        self.run = replace(self.run, progress=self.run.progress.with_gap(reason))

    def _skip(self, path: str, why: str) -> None:
        self._skipped.add(path)
        self.note_gap(f"{path} was not examined ({why})")

    def _add(self, findings: Iterable[Finding], cases: Iterable[Case] = (), **fields: Any) -> None:
        """Record the outcome of a step together with the point after it."""
        findings, healing = list(findings), [readable(c.place) for c in cases if c.healing]
        self.findings += findings
        self._places.update(finding.place for finding in findings)
        self.run = replace(
            self.run,
            progress=self.run.progress.with_problems(finding.problem for finding in findings),
            healing=self.run.healing + len(healing),
            healing_path=self.run.healing_path or next(iter(healing), ""),
            **fields,
        )

    async def proceed(self, bricks: Bricks) -> None:
        """Do what remains of the run. Raises Unavailable, after which it can be called again."""
        examiner = Examiner(bricks, self.run.source, self._skip)
        walk = Walk(
            examiner, deep=self.run.progress.deep, offsets=self.offsets, unreadable=self.note_gap
        )
        if self.run.stage == "files":
            await self._files(examiner, walk)
            self.run = replace(self.run, stage="nameless", item=0, after="")
        if self.run.stage == "nameless":
            if not self.run.paths:
                await self._nameless(examiner, walk)
            self.run = replace(self.run, stage="earlier", item=0, after="")
        await self._earlier_problems(examiner)

    async def _files(self, examiner: Examiner, walk: Walk) -> None:
        tops = self.run.paths or ("/",)
        while (item := self.run.item) < len(tops) and not self._is_full():
            async for stretch in self._stretches(examiner, walk, tops[item]):
                await self._record(examiner, stretch)
                self.update(fraction=(item + stretch.fraction) / len(tops))
                if self._is_full():
                    return
            self.run = replace(self.run, item=item + 1, after="")

    async def _stretches(self, examiner: Examiner, walk: Walk, top: str) -> AsyncIterator[Stretch]:
        path, bricks = exchanged(top), examiner.bricks
        if (match := GFID_PATH.fullmatch(top)) and not (path := await bricks.path_of(match[1])):
            yield Stretch(await examiner.lasting(examiner.probes(top, Options(deep=False))), "", 1)
            return
        if unescaped(path) != path and not await _sets_with(bricks, path):
            path = unescaped(path)
        files = 0
        async for stretch in walk.files(path, self.run.after):
            files += stretch.files
            yield stretch
        if not files and not self.run.after:
            self.note_gap(f"{top} does not exist on any brick")
        elif path != "/":
            async for stretch in walk.shards(path):
                yield replace(stretch, end=self.run.after)

    async def _record(self, examiner: Examiner, stretch: Stretch) -> None:
        cases = [case for case in stretch.cases if case.place not in self._places]
        findings = [finding for case in cases for finding in await examiner.describe(case)]
        self.offsets.clear()
        progress = self.run.progress
        self.update(files=progress.files + stretch.files, size=progress.size + stretch.size)
        self._add(findings, cases, after=stretch.end or self.run.after)

    def _is_full(self) -> bool:
        if full := len(self.findings) >= PROBLEMS_MAX:
            self.note_gap(TOO_MANY)
        return full

    async def _nameless(self, examiner: Examiner, walk: Walk) -> None:
        bricks = list(examiner.bricks.volume.bricks())
        while (item := self.run.item) < len(bricks) and not self._is_full():
            try:
                if bricks[item] in examiner.bricks.online:
                    async for stretch in walk.nameless(bricks[item], self.run.after):
                        await self._record(examiner, stretch)
                        if self._is_full():
                            return
            except Impossible as error:
                self.note_gap(f"the files without a name were not listed ({error})")
            self.run = replace(self.run, item=item + 1, after="")

    def _is_wanted(self, finding: Finding) -> bool:
        places = (finding.problem.path, readable(finding.place))
        return not self.run.paths or any(
            is_within(p, top) for p in places for top in self.run.paths
        )

    async def _earlier_problems(self, examiner: Examiner) -> None:
        """Go through the problems of the previous run, to repair them or to keep those that stand."""
        while (item := self.run.item) < len(self._earlier):
            group, cases = self._earlier[item], list[Case]()
            if self.run.stage == "repair":
                if any(map(self._is_wanted, group)):
                    group, cases = await self._repair(examiner, group)
                self.update(fraction=(item + 1) / len(self._earlier))
            elif group[0].place in self._places:
                group = []
            elif any(map(self._is_wanted, group)) and not self.run.progress.incomplete:
                group = await self._examine_again(examiner, group)
            self._add(group, cases, item=item + 1)

    async def _examine_again(self, examiner: Examiner, group: list[Finding]) -> list[Finding]:
        """Return what stands of earlier problems at a place where this check has found none."""
        if self.run.progress.deep or not any(f.problem.kind in DEEP_KINDS for f in group):
            return []
        probes = examiner.probes(group[0].place, Options(deep=True))
        cases = await examiner.lasting(probes, [finding.stamp for finding in group])
        return [finding for case in cases for finding in await examiner.describe(case)]

    async def _repair(
        self, examiner: Examiner, group: list[Finding]
    ) -> tuple[list[Finding], list[Case]]:
        place, stamps = group[0].place, [finding.stamp for finding in group]
        if not self.run.source and not any(finding.problem.repairable for finding in group):
            return group, []
        if not examiner.bricks.is_whole and not await _is_reachable(examiner, place):
            return group, []
        repairer = Repairer(examiner, f"{int(self.run.progress.started)}-{self.run.id[:8]}")
        cases, failure = await repairer.repair(place, stamps, shards=self._can_remove_shards())
        left = [finding for case in cases for finding in await examiner.describe(case)]
        if readable(place) in self._skipped and not left:
            return group, []
        if failure:
            left = [_failed(finding, failure) for finding in left]
        progress, gone = (
            self.run.progress,
            0 if any(c.healing for c in cases) else len(group) - len(left),
        )
        self.update(files=progress.files + 1, repaired=progress.repaired + max(0, gone))
        return left, cases

    def _can_remove_shards(self) -> bool:
        """Return whether a file that cannot be found by its gfid is certain not to exist."""
        hiding = {"gfid", "gfid-link"}.intersection(self.run.progress.counts)
        return self.run.earlier is not None and self.run.earlier.whole and not hiding

    def keep_earlier(self) -> None:
        """Take over the earlier problems that a run has not reached, because it ends early."""
        first = self.run.item if self.run.stage in ("earlier", "repair") else 0
        groups = (group for group in self._earlier[first:] if group[0].place not in self._places)
        self._add(itertools.chain.from_iterable(list(groups)), item=len(self._earlier))


async def _is_reachable(examiner: Examiner, place: str) -> bool:
    """Return whether a path exists only in sets that have all their bricks online."""
    if GFID_PATH.fullmatch(place):
        return False
    return {subvol.is_whole for subvol in await _sets_with(examiner.bricks, place)} == {True}


async def _sets_with(bricks: Bricks, path: str) -> list[BrickSet]:
    return [
        subvol
        for subvol in bricks.sets
        if any(look.entry for look in (await bricks.look(subvol, path, deep=False)).values())
    ]


def _failed(finding: Finding, why: str) -> Finding:
    if not finding.problem.repairable:
        return finding
    detail = f"{finding.problem.detail}; the repair did not succeed ({why})"
    return replace(finding, problem=replace(finding.problem, detail=detail))
