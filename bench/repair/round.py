"""One round: build a tree, damage the bricks, repair without and with choices, and judge."""

import random
import shutil
from pathlib import Path

from bench.repair import crashes, faults, results, verdicts
from bench.repair.choices import choices
from bench.repair.history import History
from bench.repair.plans import Choice, Plan, Problem, Repairs, Stuck
from bench.repair.prospects import DATA, Prospects, assess, reason_for_choice
from bench.repair.results import Result
from bench.repair.truth import Truth
from bench.repair.volume import Volume, read_mount
from bench.rig.damage import bricks
from bench.rig.damage.bricks import Brick, State
from bench.rig.rest import RestFailed
from bench.rig.waiting import NotDone

PLANS_PER_PHASE, CHOICES_MAX = 3, 20
NEVER = (False, False, False)
QUOTA = {NEVER: 18, (True, True, True): 1, (True, False, False): 1}
BITROT = {NEVER: 17, (True, True, True): 1, (True, False, False): 1, (True, False, True): 1}
"""The odds that a feature is on for the first version, the later changes and the repair."""


class Round:
    def __init__(self, volume: Volume, seed: int, result: Result, fault_names: list[str]) -> None:
        self._volume, self._result, self._fault_names = volume, result, fault_names
        self._draw = draw = random.Random(f"{seed}/{result.number}")
        self._quota, self._bitrot = (
            draw.choices(list(odds), list(odds.values()))[0] for odds in (QUOTA, BITROT)
        )

    def play(self, *, reuse: bool) -> bool:
        """Fill in the result, and return whether the volume can serve another round."""
        truth, volume, result = self._build(), self._volume, self._result
        has_crash = results.CRASHED in result.counts
        names = [name for name in self._fault_names if name in crashes.FAULTS or not has_crash]
        for blow in (blows := faults.choose(truth, self._draw, names)):
            result.story.append(f"fault: {blow.strike(truth)}")
        volume.let_self_heal_act()
        session = Session(volume, truth, result)
        prospects = session.prospects
        for path, aspects in prospects.undecidable.items():
            result.story.append(f"undecidable: the {' and '.join(sorted(aspects))} of {path}")
            result.counts.add(results.UNDECIDABLE)
        if has_crash:
            session.wait_after_crash(crashes.choose(volume, self._draw, blows))
        if not session.run():
            result.counts |= set() if prospects.undecidable else {results.LEFT_OPEN}
            self._require_repair(prospects, "the volume did not become consistent")
            return False
        if _has_new_identities(truth, session.damaged, session.state):
            volume.restart()
        with volume.mounted() as mount:
            self._judge_consistent(truth, prospects, session.state, mount)
            if not reuse or result.complaints:
                return False
            self._switch(3)
            return volume.empty(mount)

    def _build(self) -> Truth:
        volume, history = self._volume, History(self._draw, sharded=self._volume.layout.sharded)
        shutil.rmtree(model := volume.directory / "truth", ignore_errors=True)
        model.mkdir()
        self._switch(0)
        with volume.mounted() as mount:
            earlier = self._write(history, 0, model, mount)
            self._switch(1)
            self._write(history, 1, model, mount)
        self._switch(2)
        volume.settle()
        stale = self._bitrot[0] and not self._bitrot[1]
        tree, sound = bricks.read_tree(model), volume.state()
        truth = Truth(volume.name, volume.layout, tree, sound, earlier, history.changes, stale)
        truth.is_crawled = self._bitrot[2] or any(self._quota)
        if wrong := list(verdicts.disagreements(truth, sound)):
            raise NotDone(f"the bricks differed before any fault: {wrong[0]}")
        if unknown := assess(truth, sound).undecidable:
            raise NotDone(f"the bricks lacked {', '.join(unknown)} before any fault")
        return truth

    def _write(self, history: History, period: int, model: Path, mount: Path) -> State:
        history.play(history.later if period else history.first, model, mount)
        self._volume.settle()
        if self._bitrot[period]:
            self._volume.until_signed()
        return {} if period else self._volume.state()

    def _switch(self, period: int) -> None:
        """Set quota and bitrot for one of the three periods, or turn them off after the last."""
        volume = self._volume
        features = (
            ("quota", self._quota, volume.set_quota),
            ("bitrot", self._bitrot, volume.set_bitrot),
        )
        for name, periods, switch in features:
            was_on, is_on = (False, *periods, False)[period : period + 2]
            if was_on != is_on:
                switch(is_on)
                if period < 3:
                    when = ("the first version", "the later changes", "the faults")[period]
                    self._result.story.append(f"{name} {'on' if is_on else 'off'} before {when}")

    def _judge_consistent(
        self, truth: Truth, prospects: Prospects, state: State, mount: Path
    ) -> None:
        excused = [path for path in truth.tree if prospects.excuses(path, DATA)]
        known = {
            n
            for image in state.values()
            for n in image.names
            if image.entry(n) and truth.canonical(n) in truth.tree
        }
        wrong = list(verdicts.mount_errors(truth, prospects, *read_mount(mount, known)))
        wrong += verdicts.disagreements(truth, state, excused)
        self._result.complain(results.MISLED, [f"called consistent, but {each}" for each in wrong])
        if wrong:
            self._require_repair(prospects, "the volume is still wrong")
        elif not prospects.undecidable:
            self._result.counts.add(results.REPAIRED)

    def _require_repair(self, prospects: Prospects, outcome: str) -> None:
        if prospects.most_are_right:
            self._result.counts.discard(results.LEFT_OPEN)
            sentence = f"most copies of each file were right, but {outcome}"
            self._result.complain(results.UNREPAIRED, [sentence])


def _has_new_identities(truth: Truth, damaged: State, repaired: State) -> bool:
    """Return whether the repair accepted a gfid that a fault had given to a name.

    The running brick still remembers the former gfid. That is the judge's doing, not the repair's.
    """
    return any(
        new.gfid != old.gfid
        and (place not in damaged[brick].names or damaged[brick].names[place].gfid != old.gfid)
        for brick, image in truth.sound.items()
        for place, new in repaired[brick].names.items()
        if not new.is_pointer
        and (old := image.names.get(place) or image.names.get(truth.canonical(place)))
    )


class Session:
    """What an administrator does with the damaged volume, and what that does to the bricks."""

    def __init__(self, volume: Volume, truth: Truth, result: Result) -> None:
        self._volume, self._truth, self._result = volume, truth, result
        self._repairs = Repairs(volume.call, volume.name)
        self._done: list[Plan] = []
        self._crashed: list[Brick] = []
        self.damaged = self.state = volume.state()
        self.prospects = assess(truth, self.damaged)

    def wait_after_crash(self, crashed: list[Brick]) -> None:
        """Judge what the pool does before the administrator arrives."""
        self._crashed = crashed
        self._say(f"crashed: {', '.join(map(str, crashed))}")
        for text in (events := crashes.record(self._volume, crashed)):
            self._say(f"event: {text}")
        before, self.state = self.state, self._volume.state()
        wrong = crashes.overreach(self._truth, self.prospects, before, self.state, crashed)
        self._result.complain(results.WORSE, list(wrong))
        if any(any(verdicts.changes(brick, before, self.state)) for brick in before):
            self._result.counts.add(results.AUTOMATIC)
            unreported = [] if events else ["bricks were changed unasked, and no event says so"]
            self._result.complain(results.MISLED, unreported)

    def run(self) -> bool:
        """Return whether the volume is called consistent in the end."""
        try:
            self._repairs.check()
            self._choose(self._repair_without_choice())
        except (RestFailed, Stuck) as error:
            self._result.complain(results.UNREPAIRED, [str(error)])
            self._repairs.report = {"result": "failed", "problems": [], "incomplete": []}
        if not self._done:
            self._compare()
        report = self._repairs.report
        self._say(f"result: {report['result']} {' '.join(map(str, report['incomplete']))}")
        for problem in map(Problem.parse, report["problems"]):
            self._say_problem("left", problem)
        given_up = {path for plan in self._done for path in plan.given_up}
        lost = verdicts.losses(self._truth, self.prospects, self.state, given_up)
        self._result.complain(results.WORSE, list(lost))
        return bool(report["result"] == "consistent")

    def _repair_without_choice(self) -> list[Problem]:
        """Carry out plans while they have actions, and return the problems that stay open."""
        for attempt in range(PLANS_PER_PHASE + 1):
            if self._repairs.report["result"] == "incomplete":
                self._repairs.check()
            if not self._repairs.report["problems"]:
                return []
            plan = self._repairs.plan()
            if not plan.actions or attempt == PLANS_PER_PHASE:
                break
            if attempt:
                self._result.counts.add(results.REPLANNED)
            self._carry_out("plan", plan)
        return plan.open

    def _choose(self, problems: list[Problem]) -> None:
        tried: list[Choice] = []
        asked: set[str] = set()
        while problems and len(tried) < CHOICES_MAX:
            for problem in problems:
                if problem.wants_choice and problem.path not in asked:
                    asked.add(problem.path)
                    self._judge_demand(problem)
            possible = choices(self._truth, self.state, problems)
            if (choice := next((each for each in possible if each not in tried), None)) is None:
                return
            tried.append(choice)
            self._result.counts.add(results.CHOSEN)
            title = f"plan for {choice.path} with source {choice.source or 'none'}"
            if (plan := self._repairs.plan(choice)).actions:
                self._carry_out(title, plan)
                problems = self._repair_without_choice()
            else:
                self._say(f"{title}: no actions")

    def _judge_demand(self, problem: Problem) -> None:
        self._say_problem("open", problem)
        if crashes.lacks_witness(self._truth, self.damaged, problem.path, self._crashed):
            return
        if not reason_for_choice(self._truth, self.damaged, self.prospects, problem.path):
            sentence = f"no rule requires a choice for {problem.path}"
            self._result.complain(results.NEEDLESS, [sentence])

    def _carry_out(self, title: str, plan: Plan) -> None:
        self._say(f"{title}:" + (f" gives up {', '.join(plan.given_up)}" if plan.given_up else ""))
        for action in plan.actions[: 2 * results.SHOWN_MAX]:
            self._say(
                f"  {action.place or action.path} on {', '.join(action.bricks)}: {action.text}"
            )
        self._done.append(plan)
        try:
            self._repairs.carry_out(plan)
        finally:
            self._compare()

    def _compare(self) -> None:
        """Self-heal may still be finishing an earlier plan, so all plans so far count."""
        before, self.state = self.state, self._volume.state()
        actions = [action for plan in self._done for action in plan.actions]
        changes = verdicts.unplanned_changes(self._truth, before, self.state, actions)
        self._result.complain(results.MISLED, list(changes))

    def _say_problem(self, title: str, problem: Problem) -> None:
        where = ", ".join(problem.bricks)
        self._say(f"{title}: {problem.path} on {where}: {problem.kind}: {problem.advice}")

    def _say(self, line: str) -> None:
        for brick in self._volume.bricks:
            line = line.replace(brick.name, str(brick))
        self._result.story.append(line.rstrip())
