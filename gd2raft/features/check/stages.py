"""The stages of a check: all files, the files without a name, and the problems of the run before."""

from collections.abc import AsyncIterator
from itertools import zip_longest

from msgspec.structs import replace

from gd2raft.core.copies.entries import exchanged, unescaped
from gd2raft.core.monitoring import conditions
from gd2raft.core.monitoring.volumes.codes import FORMAT_MISMATCH
from gd2raft.features.check import damaged_bricks, future_times, majority_watch, refill_room
from gd2raft.features.check.bricks import FILES_AT_ONCE, Bricks
from gd2raft.features.check.cases import Case, Finding
from gd2raft.features.check.commands import GFID_PATH
from gd2raft.features.check.examiner import Examiner
from gd2raft.features.check.file_exam import Options
from gd2raft.features.check.ledger import Ledger
from gd2raft.features.check.records import PENDING_FILES_MAX
from gd2raft.features.check.repair_stage import RepairStage, sets_with
from gd2raft.features.check.rules.plan import Wish, ancestors
from gd2raft.features.check.scan.merge import all_of
from gd2raft.features.check.scan.requests import Impossible
from gd2raft.features.check.walk import Stretch, Walk

PROBLEMS_MAX = 20_000
TOO_MANY = f"it ended after {PROBLEMS_MAX} problems; a repair with --wait also finds the rest"
DEEP_KINDS = ("contents", "fragment", "unreadable", "orphan")
"""A quick check can miss these, so it examines the earlier problems of these kinds again."""


class Stages(Ledger):
    async def proceed(self, bricks: Bricks) -> None:
        """Do what remains of the run. Raises Unavailable, after which it can be called again."""
        bricks.earlier = {g[0].place: g[0].site for g in self.earlier if g[0].site}
        examiner = Examiner(bricks, self.skip)
        examiner.merged.update(f.place for f in self.findings if f.site and f.site.merges)
        if self.run.stage == "repair":
            await RepairStage(self, examiner).proceed()
            return
        walk = Walk(
            examiner, deep=self.run.progress.deep, offsets=self.offsets, unreadable=self.note_gap
        )
        if self.run.stage == "files":
            is_limited = self.run.cause and self.run.paths
            await (self._pending if is_limited else self._files)(examiner, walk)
            if self.run.lengths and not self.run.paths:
                self.run = await refill_room.judged(bricks, self.run)
            self.run = replace(self.run, stage="nameless", item=0, after="")
        if self.run.stage == "nameless":
            if not self.run.paths:
                await self._nameless(examiner, walk)
            self.run = replace(self.run, stage="earlier", item=0, after="")
        await self._earlier_problems(examiner)
        self._note_misfit(bricks)

    def _note_misfit(self, bricks: Bricks) -> None:
        """Do not call a volume consistent whose copies are equal, but are read in the wrong way."""
        for peer_id in bricks.volume.peer_ids():
            for found in conditions.stored(bricks.context.view(), peer_id).found:
                if (found.code, found.volume) == (FORMAT_MISMATCH.name, self.run.volume):
                    self.note_gap(f"clients do not read what was compared, because {found.why}")

    async def _files(self, examiner: Examiner, walk: Walk) -> None:
        tops = self.run.paths or ("/",)
        if not (self.run.paths or self.run.item or self.run.after):
            self.run = replace(self.run, ahead_s=0.0, ahead_path="")
        while (item := self.run.item) < len(tops) and not self._is_full():
            async for stretch in self._stretches(examiner, walk, tops[item]):
                self.run = future_times.noted(self.run, walk.ahead_path, walk.ahead_s)
                await self._record(examiner, stretch)
                self.update(fraction=(item + stretch.fraction) / len(tops))
                if self._is_full():
                    return
            self.run = replace(self.run, item=item + 1, after="")

    async def _pending(self, examiner: Examiner, walk: Walk) -> None:
        """Examine the files that waited for self-heal, and compare the names in such directories."""
        bricks = examiner.bricks
        places = self.run.paths
        counted = set[str]()
        if len(places) >= PENDING_FILES_MAX:
            self.note_gap(
                f"only {len(places)} of the files that waited for self-heal were examined; "
                f"`gd2 volume check {self.run.volume}` examines all"
            )
        while (item := self.run.item) < len(places) and not self._is_full():
            some = places[item : item + FILES_AT_ONCE]
            gfids = (match[1] for place in some if (match := GFID_PATH.fullmatch(place)))
            paths = set(await all_of(map(bricks.path_of, gfids))) - {""}
            for directory in sorted(paths):
                async for uneven in walk.uneven_names(directory):
                    paths |= uneven if len(paths) < PROBLEMS_MAX else set()
            above = {each for path in paths if bricks.has_quota for each in ancestors(path)}
            await self._record(examiner, await walk.only((paths | above) - counted))
            counted |= paths | above
            self.run = replace(self.run, item=item + len(some))
            self.update(fraction=self.run.item / len(places))

    async def _stretches(self, examiner: Examiner, walk: Walk, top: str) -> AsyncIterator[Stretch]:
        path = exchanged(top)
        bricks = examiner.bricks
        if (match := GFID_PATH.fullmatch(top)) and not (path := await bricks.path_of(match[1])):
            yield Stretch(await examiner.lasting([examiner.probe(top, Options(deep=False))]), "", 1)
            return
        if unescaped(path) != path and not await sets_with(bricks, path):
            path = unescaped(path)
        if path != "/" and not self.run.after:  # A file cannot be repaired without its directory.
            above = (
                examiner.probe(each, Options(deep=False))
                for each in reversed(list(ancestors(path)))
            )
            found = [(p, case) for p in above if (case := await p()) and _is_about_names(case)]
            cases = await examiner.confirmed(found)
            yield Stretch(cases, "", fraction=0.0)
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
        await self.record(examiner, stretch.cases, after=stretch.end or self.run.after)
        self.offsets.clear()
        lengths = zip_longest(self.run.lengths, stretch.lengths, fillvalue=0)
        self.run = replace(self.run, lengths=tuple(map(sum, lengths)))
        progress = self.run.progress
        self.update(files=progress.files + stretch.files, size=progress.size + stretch.size)

    def _is_full(self) -> bool:
        if full := len(self.findings) >= PROBLEMS_MAX:
            self.note_gap(TOO_MANY)
            self.run = damaged_bricks.cut_short(self.run)
        return full

    async def _nameless(self, examiner: Examiner, walk: Walk) -> None:
        bricks = list(examiner.bricks.volume.bricks())
        while (item := self.run.item) < len(bricks) and not self._is_full():
            try:
                if bricks[item] in examiner.bricks.online:
                    async for stretch in walk.nameless(
                        bricks[item], self.run.after, self._known_gfids()
                    ):
                        await self._record(examiner, stretch)
                        if self._is_full():
                            return
            except Impossible as error:
                self.note_gap(f"the files without a name were not listed ({error})")
            self.run = replace(self.run, item=item + 1, after="")

    def _known_gfids(self) -> set[str]:
        """Return the gfids of the listed files. Their links may look nameless, but are not."""
        return {gfid for finding in self.findings if finding.site for gfid in finding.site.gfids}

    async def _earlier_problems(self, examiner: Examiner) -> None:
        """Go through the problems of the previous run, and keep those that stand."""
        wish = Wish(paths=self.run.paths)
        while (item := self.run.item) < len(self.earlier):
            group = self.earlier[item]
            gaps = self.run.progress.incomplete
            if group[0].place in self.places:
                group = []
            elif wish.includes(group[0].problem.path, group[0].place) and not gaps:
                group = await self._examine_again(examiner, group)
            self.add(group, item=item + 1)

    async def _examine_again(self, examiner: Examiner, group: list[Finding]) -> list[Finding]:
        """Return what stands of earlier problems at a place where this check has found none."""
        site = group[0].site
        is_watched = site is not None and site.is_watched
        if is_watched and (lost := await majority_watch.overwritten(examiner.bricks, group)):
            return lost
        if self.run.progress.deep or not any(f.problem.kind in DEEP_KINDS for f in group):
            return []
        probe = examiner.probe(group[0].place, Options(deep=True))
        cases = await examiner.lasting([probe], [finding.stamp for finding in group])
        return [finding for case in cases for finding in await examiner.describe(case)]


def _is_about_names(case: Case) -> bool:
    return any(v.kind in ("missing", "foreign", "gfid", "renamed") for v in case.judgement.verdicts)
