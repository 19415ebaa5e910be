"""Carries out one step of a repair's plan.

The place is judged again first, and once more under GlusterFS's lock for the file. Nothing is done
unless the plan covers every action that results.
"""

import asyncio
import contextlib
import itertools
import posixpath
from collections.abc import Collection, Iterable, Iterator, Sequence

from msgspec.structs import replace

from gd2raft.core.copies.entries import is_within, position, readable
from gd2raft.features.check import explanations, importing
from gd2raft.features.check.actions import Actor
from gd2raft.features.check.cases import Case
from gd2raft.features.check.examiner import Examiner
from gd2raft.features.check.file_exam import FileExam, Options
from gd2raft.features.check.healer import Healer
from gd2raft.features.check.ledger import Ledger
from gd2raft.features.check.rules import plan
from gd2raft.features.check.rules.coverage import covers
from gd2raft.features.check.rules.judge import Judgement, judge
from gd2raft.features.check.rules.plan import Step
from gd2raft.features.check.rules.sites import Site
from gd2raft.features.check.rules.verdicts import ADDITIVE, Choice, Verdict
from gd2raft.features.check.scan import requests
from gd2raft.features.check.scan.requests import Busy, Impossible
from gd2raft.features.check.walk import Walk
from gd2raft.sunrpc.brick_access import Lock

ROUNDS = 10
BUSY_PAUSE_S = 0.5
SKIPPED = "the repair skipped it, because it has changed since the check"
PREPARING = ("unprotect", "merge", "adopt", "label", "link", "relink", "name", "import", "align")
"""After one of these, the path is examined again. Without its link, a copy cannot be locked."""
DEEP = Options(deep=True)


class Repairer:
    """`sound` has the places that were found without any problem after their step."""

    def __init__(self, examiner: Examiner, healer: Healer, ledger: Ledger) -> None:
        self._examiner = examiner
        self._bricks = examiner.bricks
        self._healer = healer
        self._kept = self._bricks.kept_directory
        self._ledger = ledger
        self._listed = {group[0].place for group in ledger.earlier}
        self._clearances = ("unasked",) if ledger.run.cause else ("asked", "unasked")
        self.sound: set[str] = set()

    async def carry_out(self, step: Step) -> str:
        """Return why the step did not succeed, or "" if it did."""
        fills = step.does("create", directory=True) and await self._is_sound_below(step)
        failure = await self._rounds(step, fills=fills)
        if not failure and step.does("create", "adopt", directory=True):
            await (self._healer.until_filled(step.site.place) if fills else self._fill(step))
        await self._healer.create_link_files(step.site.place)
        return failure

    async def direct_self_heal(self, step: Step) -> None:
        """Tell self-heal which copies of a file are right, without starting it.

        `carry_out` repeats whatever fails here, and reports it.
        """
        if all(action.remedy in ("data", "attributes") for action in step.actions):
            await self._rounds(step, fills=False, waits=False)

    async def recount(self, steps: Collection[Step]) -> None:
        """Correct quota's counts of the directories that these steps concern, from the bottom up."""
        places = set[tuple[str, int]]()
        if self._bricks.has_quota:
            for step in steps:
                places.update(_counted_in(step))
        for path, brick in sorted(places, key=lambda pair: position(pair[0]), reverse=True):
            with contextlib.suppress(Busy, Impossible):  # What is still wrong is listed afterwards.
                await self._bricks.ask(
                    self._bricks.all[brick], requests.Count(path=path, correct=True), str
                )
        for step in steps:
            for action in step.actions:
                if action.remedy == "recount":
                    self._note(step.site.place, action)

    async def _rounds(self, step: Step, *, fills: bool, waits: bool = True) -> str:
        """Examine the place and act on it, until it is sound. Return the reason of a failure."""
        failure = ""
        done = list[tuple[Verdict, ...]]()
        for number in range(ROUNDS):
            try:
                case = await self._examine_if_unchanged(step) if number == 0 else None
                case = case or await self._examiner.examine(step.site.place, DEEP)
                if case is None:
                    if step.does("import") and not done:
                        # An earlier repair may have stopped after it had set the original aside.
                        await importing.resume(self._bricks, step.site.place)
                    self.sound.add(step.site.place)
                    return ""
                choice, actions = _actions(case, step)
                if case.healing and waits and all(a.remedy == "spread" for a in actions):
                    if await self._healer.until_healed(case.exams):
                        continue
                    return ""
                # A client may have changed the file since the plan was shown.
                if not actions or not covers(step.actions, actions):
                    changed = not done and _is_different(case, step, actions)
                    return SKIPPED if changed else ""
                if not self._are_cleared(actions):
                    return SKIPPED
                if done.count(actions) > 1:
                    break  # The same actions have not helped twice.
                await self._perform(case, step, choice, actions, fills=fills)
                done.append(actions)
                failure = "the damage was still there afterwards"
            except Busy as error:
                failure = str(error)
                await asyncio.sleep(BUSY_PAUSE_S)
            except Impossible as error:
                failure = str(error)
                break
        return f"the repair did not succeed ({failure})"

    async def _examine_if_unchanged(self, step: Step) -> Case | None:
        """Return the case of a small file if it looks as the plan says, which saves one lock."""
        if not step.site.small or step.does("spread", "remove", *PREPARING):
            return None
        case = await self._examiner.examine(step.site.place, replace(DEEP, tentative=True))
        if case and not case.healing and case.judgement.actions == step.actions:
            return case
        return None

    def _are_cleared(self, actions: Iterable[Verdict]) -> bool:
        return all(action.cleared in self._clearances for action in actions)

    def _note(self, place: str, action: Verdict, first: int = 0) -> None:
        names = [self._bricks.names[first + brick] for brick in action.bad]
        self._ledger.note_change(explanations.describe_change(readable(place), action, names))

    async def _perform(
        self, case: Case, step: Step, choice: Choice, actions: Sequence[Verdict], *, fills: bool
    ) -> None:
        if case.evidence is None or actions[0].remedy == "move":
            for action in actions:
                await self._outside(case, action)
                self._note(case.place, action)
                await self._refresh(action)
            return
        width = self._bricks.width
        path = case.place
        direct = [action for action in actions if action.remedy != "spread"]
        for number, group in itertools.groupby(direct, lambda action: action.bad[0] // width):
            exam = case.exams[number]
            own = [action.within_set(width) for action in group]
            actor = Actor(self._bricks, exam, self._kept, step.site.owner, fills=fills)
            await self._perform_in_set(case, exam, actor, choice, own)
        if not direct:  # A lookup lets self-heal act, so the sets must agree with themselves first.
            await self._healer.spread(path)
            self._note(path, actions[0])
        elif len(direct) < len(actions) and any(a.remedy in ("remove", "adopt") for a in direct):
            self._healer.owes_lookup.add(path)

    async def _perform_in_set(
        self, case: Case, exam: FileExam, actor: Actor, choice: Choice, actions: list[Verdict]
    ) -> None:
        if any(action.remedy in PREPARING for action in actions):
            actions = [a for a in actions if a.remedy in (*PREPARING, "remove")]
        # Copying can take long, so it happens before the lock makes clients wait.
        for action in actions:
            if action.remedy == "data":
                await actor.keep_ranges(action)
        async with contextlib.AsyncExitStack() as stack:
            for action in actions:
                if action.remedy == "import":
                    brick = exam.subvol.bricks[_imported(action, choice, self._bricks.width)]
                    staging = importing.staged(self._bricks, brick, exam.path)
                    await stack.enter_async_context(staging)
            before = exam.found
            await stack.enter_async_context(exam.locked())
            # A client may have written or renamed the file until now, so judge it once more.
            await exam.confirm(before)
            await self._require_same(case, exam, choice, actions)
            for action in actions:
                if action.remedy == "import":  # The staged copy takes the name afterwards.
                    await actor.act(replace(action, remedy="remove"))
                else:
                    await actor.act(action)
                self._note(exam.path, action, exam.subvol.number * self._bricks.width)

    async def _require_same(
        self, case: Case, exam: FileExam, choice: Choice, actions: list[Verdict]
    ) -> None:
        """Raise Busy unless the evidence under the lock leads to the same actions."""
        evidence, _ = await self._examiner.evidence(case.place, case.exams)
        width = self._bricks.width
        number = exam.subvol.number
        now = []
        for action in judge(evidence, choice).actions:
            if action.bad[0] // width == number:
                now.append(action.within_set(width))
        other_sources = {a.good for a in actions} - {a.good for a in now}
        if other_sources or not (covers(now, actions) and self._are_cleared(now)):
            raise Busy("clients kept changing the file")

    async def _outside(self, case: Case, action: Verdict) -> None:
        """Act on something that is known by its gfid: a misnamed directory or a nameless file."""
        verb = "remove-nameless" if action.remedy == "remove" else action.remedy
        width = self._bricks.width
        for number, bricks in itertools.groupby(action.bad, lambda brick: brick // width):
            subvol = self._bricks.sets[number]
            async with contextlib.AsyncExitStack() as stack:
                if action.paths:
                    path = action.paths[-1]
                    await stack.enter_async_context(
                        self._bricks.locked_path(subvol, path, deep=False)
                    )
                else:
                    lock = Lock(subvol.xlator, action.gfid)
                    await stack.enter_async_context(self._bricks.locked(subvol, [lock]))
                change = requests.Change(
                    action=verb,
                    kept=self._kept,
                    path=action.target or case.place,
                    gfid=action.gfid,
                    last=bool(action.loss),
                    locked=subvol.has_locks,
                )
                for brick in bricks:
                    await self._bricks.ask(self._bricks.all[brick], change, list[str])

    async def _refresh(self, action: Verdict) -> None:
        """Make the other bricks forget a directory's former name, if it was renamed behind them."""
        for brick, path in itertools.product(action.good, action.paths):
            change = requests.Change(action="refresh", kept=self._kept, path=path)
            await self._bricks.ask(self._bricks.all[brick], change, list[str])

    async def _is_sound_below(self, step: Step) -> bool:
        """Return whether self-heal may fill a directory.

        It copies each file from any brick, which would give a wrong copy the majority. It also
        does not stop when the disk is full.
        """
        top = step.site.place
        doubts = list[str]()
        size = 0
        has_problems = any(place != top and is_within(place, top) for place in self._listed)
        if has_problems or step.does("adopt", "merge", "remove"):
            return False
        walk = Walk(self._examiner, deep=True, offsets={}, unreadable=doubts.append)
        async with contextlib.aclosing(walk.files(top, below=True)) as stretches:
            async for stretch in stretches:
                if stretch.cases or doubts:
                    return False
                size += stretch.size
        return await self._bricks.have_room((b for a in step.actions for b in a.bad), size)

    async def _fill(self, step: Step) -> None:
        """Copy the sound files of a directory one by one. The others have steps of their own."""
        walk = Walk(self._examiner, deep=False, offsets={}, unreadable=lambda text: None)
        async for path in walk.differing(step.site.place):
            if path in self._listed:
                continue
            case = await self._examiner.probe(path, DEEP)()
            if case is not None and case.evidence is not None:
                choice = replace(step.choice, overrides=False)
                actions = judge(case.evidence, choice).actions
                if actions and all(a.remedy in ADDITIVE and not a.loss for a in actions):
                    inner = Step(Site(place=path, path=readable(path)), actions, choice)
                    await self._rounds(inner, fills=False, waits=False)
        await self._healer.until_filled(step.site.place)


def _actions(case: Case, step: Step) -> tuple[Choice, tuple[Verdict, ...]]:
    """Judge a case with the step's choice.

    If that leaves it open, the source that the plan showed for a new copy settles it. That is the
    case once a foreign or bare copy has got its gfid, and in a directory that has been merged.
    """
    if case.evidence is None:
        chosen = (option.actions for option in case.options if option.choice == step.choice)
        return step.choice, next(chosen, case.judgement.actions)
    judgement = case.judgement if step.choice == Choice() else judge(case.evidence, step.choice)

    def due(found: Judgement) -> tuple[Verdict, ...]:
        return tuple(action for action in found.actions if not _is_for_later(action, step))

    if not judgement.is_open:
        return step.choice, due(judgement)
    for shown in step.actions:
        relabelled = shown.remedy == "attributes" and step.does("merge", "label")
        if (relabelled or shown.remedy in ("create", "name")) and shown.good:
            choice = Choice(frozenset(shown.good[:1]))
            if (actions := due(judge(case.evidence, choice))) and covers(step.actions, actions):
                return choice, actions
    return step.choice, due(judgement)


def _is_for_later(action: Verdict, step: Step) -> bool:
    return action.remedy == "recount" or (plan.is_deferred(action) and not step.does("index"))


def _is_different(case: Case, step: Step, actions: Sequence[Verdict]) -> bool:
    """Return whether an untouched case is more than what the plan was going to leave open."""
    if case.healing or all(_is_for_later(verdict, step) for verdict in case.judgement.verdicts):
        return False
    return bool(actions) or not (step.site.is_open and step.actions == step.site.actions)


def _counted_in(step: Step) -> Iterator[tuple[str, int]]:
    for action in step.actions:
        paths = action.paths or [step.site.place]
        own = paths if action.directory or action.remedy == "recount" else []
        parents = [posixpath.dirname(path) for path in paths if action.remedy != "recount"]
        yield from itertools.product(filter(None, [*own, *parents]), action.bad)


def _imported(action: Verdict, choice: Choice, width: int) -> int:
    """Return the position of the copy to import, which is the chosen one if there is a choice."""
    for brick in choice.bricks:
        if brick % width in action.bad:
            return brick % width
    return action.bad[0]
