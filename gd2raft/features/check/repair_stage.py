"""The stage of a run that repairs. It has four phases, and a restart continues within a phase.

The first carries out the plan. The second tries once more what has failed, because a later step may
have cleared the way, and lists what is left. The third examines what the check could not see.
The fourth opens the names whose link files have changed, as a new client would.
"""

import itertools
import time
from collections.abc import Iterator

from msgspec.structs import replace

from gd2raft.core.copies.entries import is_within, readable
from gd2raft.features.check import cases, lookups, majority_watch, plans
from gd2raft.features.check.bricks import FILES_AT_ONCE, Bricks, BrickSet
from gd2raft.features.check.cases import Case, Finding
from gd2raft.features.check.commands import GFID_PATH
from gd2raft.features.check.examiner import Examiner
from gd2raft.features.check.healer import Healer
from gd2raft.features.check.ledger import Ledger
from gd2raft.features.check.repairer import DEEP, Repairer
from gd2raft.features.check.rules import plan
from gd2raft.features.check.rules.plan import Step
from gd2raft.features.check.scan.merge import all_of
from gd2raft.features.check.walk import Walk

HEAL_PATIENCE_S = 15.0
"""How long a repair waits in all for the files that the check had left to self-heal."""


class RepairStage:
    def __init__(self, ledger: Ledger, examiner: Examiner) -> None:
        self._ledger = ledger
        self._examiner = examiner
        run = ledger.run
        assert run.earlier is not None
        self._earlier = run.earlier
        self._wish = plans.wish_of(examiner.bricks.volume, run)
        self._plan = plan.make([g[0].site for g in ledger.earlier if g[0].site], self._wish)
        self._steps: dict[str, list[int]] = {}
        for number, step in enumerate(self._plan.steps):
            self._steps.setdefault(step.site.place, []).append(number)
        self._gfids = {a.gfid for step in self._plan.steps for a in step.actions} - {""}
        self._healer = Healer(
            examiner, (g[0].place for g in ledger.earlier if g[0].place not in self._steps)
        )
        self._repairer = Repairer(examiner, self._healer, ledger)
        self._succeeded: set[int] = set()
        for step in self._plan.steps:
            examiner.merged.update(
                path for path, _ in _uncovered(step) if step.does("merge", "move")
            )

    async def proceed(self) -> None:
        phases = (self._carry_out, self._list_what_is_left, self._look_behind, self._open_names)
        try:
            while (phase := self._ledger.run.phase) < len(phases):
                await phases[phase]()
                self._ledger.run = replace(self._ledger.run, phase=phase + 1, item=0, after="")
        finally:
            await self._healer.close()

    async def _carry_out(self) -> None:
        ledger = self._ledger
        steps = self._plan.steps
        # The pass that heals the first file would guess the source of every dirty file on its list.
        for step in steps[ledger.run.item :]:
            if step.site.endangered and await self._is_reachable(step.site.place):
                await self._repairer.direct_self_heal(step)
        while (item := ledger.run.item) < len(steps):
            end = item + plan.together(steps[item : item + FILES_AT_ONCE])
            await all_of(map(self._attempt, range(item, end)))
            ledger.update(files=ledger.run.progress.files + end - item, fraction=end / len(steps))
            ledger.add([], item=end)
        await self._repairer.recount(steps)

    async def _attempt(self, number: int) -> None:
        step = self._plan.steps[number]
        ready = await self._is_reachable(step.site.place) and not self._waits(step, number)
        if ready and not await self._repairer.carry_out(step):
            self._succeeded.add(number)

    def _waits(self, step: Step, number: int) -> bool:
        """Return whether self-heal would be let into a directory in which a step has failed."""
        earlier = (
            enumerate(self._plan.steps[:number]) if any(map(plan.is_deferred, step.actions)) else ()
        )
        failed = (each.site.place for n, each in earlier if n not in self._succeeded)
        return any(is_within(place, step.site.place) for place in failed)

    async def _list_what_is_left(self) -> None:
        ledger = self._ledger
        while (item := ledger.run.item) < len(ledger.earlier):
            following = ledger.earlier[item : item + FILES_AT_ONCE]
            groups = list(itertools.takewhile(self._needs_only_a_look, following)) or following[:1]
            outcomes = await all_of(map(self._left_of, groups))
            for group, (left, found) in zip(groups, outcomes, strict=True):
                if not any(case.healing and not case.is_directory for case in found):
                    gone = max(0, len(group) - len(left))
                    ledger.update(repaired=ledger.run.progress.repaired + gone)
                ledger.add(left, found, item=ledger.run.item + 1)

    def _needs_only_a_look(self, group: list[Finding]) -> bool:
        site = group[0].site
        return bool(
            site and site.small and self._succeeded.issuperset(self._steps.get(site.place, ()))
        )

    def _may_have_changed(self, group: list[Finding]) -> bool:
        """Return whether a place is within the request, or is another name of a repaired file."""
        site = group[0].site
        if site is not None and not self._gfids.isdisjoint(site.gfids):
            return True
        wanted = self._wish.includes(group[0].problem.path, group[0].place)
        has_no_plan = site is None or site.outdated
        return group[0].place in self._steps or (wanted and (bool(self._steps) or has_no_plan))

    async def _left_of(self, group: list[Finding]) -> tuple[list[Finding], list[Case]]:
        place = group[0].place
        examiner = self._examiner
        failure = ""
        if not (self._may_have_changed(group) and await self._is_reachable(place)):
            return group, []
        for number in self._steps.get(place, ()):
            if failure or number in self._succeeded:
                continue
            step = self._plan.steps[number]
            if not self._waits(step, number):
                failure = await self._repairer.carry_out(step)
                await self._repairer.recount([step])
        if place in self._repairer.sound:
            return await self._verify_result(group), []
        found = await examiner.lasting(
            [examiner.probe(place, DEEP)], [each.stamp for each in group]
        )
        left = [finding for case in found for finding in await examiner.describe(case)]
        if readable(place) in self._ledger.skipped and not left:
            return group, []
        if not found:
            return await self._verify_result(group), []
        return [cases.as_failed(each, failure) if failure else each for each in left], found

    async def _verify_result(self, group: list[Finding]) -> list[Finding]:
        """Return a problem if the copies are equal, but hold the data that the plan had outvoted."""
        steps = [self._plan.steps[number] for number in self._steps.get(group[0].place, ())]
        if any(step.choice.bricks for step in steps):  # The administrator may choose that data.
            return []
        return await majority_watch.overwritten(self._examiner.bricks, group)

    async def _look_behind(self) -> None:
        """Examine the directories that were restored, and the files that waited for self-heal."""
        ledger = self._ledger
        examiner = self._examiner
        tops = dict(pair for step in self._plan.steps for pair in _uncovered(step))
        # The check skips both names of a misnamed directory, and the old one can still be in use.
        tops |= {path: True for step in self._plan.steps for a in step.actions for path in a.paths}
        for top, deep in tops.items():
            if not any(
                is_within(top, other) and other != top and tops[other] >= deep for other in tops
            ):
                await self._healer.until_filled(top)
                walk = Walk(examiner, deep=deep, offsets={}, unreadable=ledger.note_gap)
                async for stretch in walk.files(top):
                    await ledger.record(examiner, stretch.cases)
        deadline = time.monotonic() + HEAL_PATIENCE_S
        for place in self._earlier.healing:
            if self._wish.includes(readable(place), place) and place not in self._steps:
                probe = examiner.probe(place, DEEP)
                if (case := await probe()) and time.monotonic() < deadline:
                    await self._healer.until_healed(case.exams, deadline - time.monotonic())
                await ledger.record(examiner, await examiner.lasting([probe]) if case else [])

    async def _open_names(self) -> None:
        """A lookup lets self-heal act, so this leaves out whatever lies below an open problem."""
        ledger = self._ledger
        bricks = self._examiner.bricks
        paths = []
        can_have_link_files = len(bricks.sets) > 1 and bricks.is_whole
        steps = self._plan.steps if can_have_link_files else []
        for step in steps:
            place = step.site.place
            settled = place[0] == "/" and ledger.places.isdisjoint((place, *plan.ancestors(place)))
            if settled and step.does("remove", "spread") and await _has_file(bricks, place):
                paths.append(place)
        for path, why in (await lookups.unreachable(bricks.context, bricks.volume, paths)).items():
            if await _has_file(bricks, path):  # A client may have deleted it meanwhile.
                ledger.note_gap(
                    f"a new mount cannot open {readable(path)} after the repair ({why})"
                )

    async def _is_reachable(self, place: str) -> bool:
        """Return whether a path exists only in sets that have all their bricks online."""
        bricks = self._examiner.bricks
        if bricks.is_whole or GFID_PATH.fullmatch(place):
            return bricks.is_whole
        return {subvol.is_whole for subvol in await sets_with(bricks, place)} == {True}


def _uncovered(step: Step) -> Iterator[tuple[str, bool]]:
    """Yield the paths that a step makes comparable, and whether their contents are yet unread."""
    for action in step.actions:
        if action.paths:
            yield action.paths[-1], True
        elif action.directory and action.remedy in ("create", "adopt", "merge", "index", "spread"):
            yield step.site.place, False


async def _has_file(bricks: Bricks, path: str) -> bool:
    looks = [await bricks.look(subvol, path, deep=False) for subvol in bricks.sets]
    return any(k.entry and not k.entry.is_link_file for each in looks for k in each.values())


async def sets_with(bricks: Bricks, path: str) -> list[BrickSet]:
    return [
        subvol
        for subvol in bricks.sets
        if any(look.entry for look in (await bricks.look(subvol, path, deep=False)).values())
    ]
