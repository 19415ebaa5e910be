"""An in-memory pool that runs one transaction, with faults chosen by number.

A `World` runs a plan to its end. At every commit and step it calls `choose(options)`, where 0 means
no fault. The explorer in test_interrupted.py tries all choices, one or two at a time. Peers and
leaders follow the real rules: TransactionMachine decides, and core.phases.fence guards every step.
"""

import contextlib
from collections.abc import Callable, Sequence
from typing import Any

import msgspec
from examples import INITIATOR, PEERS, apply, planned

from gd2raft.core import model
from gd2raft.core.kv import Commit, Expect, KeyValueState, Operation
from gd2raft.core.plan import Change, Plan, Step, make_commit
from gd2raft.core.transactions.phases import (
    Leftover,
    Phase,
    Remembered,
    StepOutcome,
    StepProblem,
    Transaction,
    details_of,
    fence,
)
from gd2raft.core.transactions.transaction import (
    Finish,
    Instruction,
    Propose,
    Run,
    TransactionMachine,
    steps_of,
)
from gd2raft.daemon.registry import steps

KINDS = {name: code.kind for name, code in steps().items()}
ID = "77777777-1111-4111-8111-111111111111"
LEADERS_MAX = 12
CLEARED_BY = ("transaction-resume", "transaction-abort")
"""An administrator's two ways to clear a stuck transaction. They do not count as faults."""

Effect = tuple[str, str, bytes]


class LeaderDied(Exception):
    pass


class World:
    """`choose(options)` returns one of the options. The first option means no fault."""

    def __init__(
        self,
        state: KeyValueState,
        plan: Plan,
        expect: tuple[Expect, ...],
        choose: Callable[[Sequence[str]], str],
    ) -> None:
        self.state = state
        self.plan = plan
        self.expect = expect
        self.choose = choose
        self.before = {effect_of(step) for step in steps_of(plan.before)}
        self.effects: set[Effect] = set()
        self.down: set[str] = set()
        self.late: list[tuple[int, Step, int]] = []  # (points until it arrives, step, revision)
        self.committed = False  # the changes are in the state
        self.was_stuck = False

    # the whole transaction, across leaders

    def live(self) -> None:
        with contextlib.suppress(LeaderDied):
            self.drive(self.begin(), lambda life: life.start())
        for _ in range(LEADERS_MAX):
            item = self.state.get(model.TRANSACTIONS + ID)
            if item is None:
                break
            record = model.load("", item.value, Transaction)
            if record.phase is Phase.STUCK:
                self.clear(record)
            item = self.state.get(model.TRANSACTIONS + ID)
            assert item is not None
            record = model.load("", item.value, Transaction)
            try:
                self.drive(
                    TransactionMachine(
                        record, record.decoded_plan(), (), self.state, owner="next", kinds=KINDS
                    ),
                    lambda life, at=item.modified: life.resume(at),
                )
            except LeaderDied:
                continue
        for _ in range(20):
            self.arrivals()
        self.peers_return()

    def begin(self) -> TransactionMachine:
        record = Transaction(
            id=ID,
            command="c",
            phase=Phase.PREPARING,
            plan=msgspec.to_builtins(self.plan),
            initiator=INITIATOR,
            started=1.0,
            digest="d",
        )
        return TransactionMachine(
            record, self.plan, self.expect, self.state, owner="o", kinds=KINDS
        )

    def clear(self, record: Transaction) -> None:
        """Clear a stuck transaction as an administrator would. A leader must then continue it."""
        self.was_stuck = True
        assert record.problems, "stuck without a reason"
        assert not any(problem["kind"] == "unreachable" for problem in record.problems), (
            "stuck because of an offline peer"
        )
        assert not self.committed, "stuck after the commit"
        for name in self.plan.locks:
            assert self.state.get(model.lock_key(name)) is not None, (
                "a stuck transaction lost its locks"
            )
        self.command(self.choose(CLEARED_BY))

    def command(self, name: str) -> None:
        plan, expect = planned(name, {"transaction": ID}, self.state)
        apply(self.state, make_commit(self.state, expect, plan.changes))

    # one leader

    def drive(
        self, life: TransactionMachine, first: Callable[[TransactionMachine], Instruction]
    ) -> Finish:
        instruction = first(life)
        while not isinstance(instruction, Finish):
            self.arrivals()
            instruction = (
                self.propose(life, instruction.commit)
                if isinstance(instruction, Propose)
                else self.run(life, instruction)
            )
        return instruction

    def propose(self, life: TransactionMachine, commit: Commit) -> Instruction:
        """Commit. The leader may die before the entry is stored, or before it learns of the commit."""
        how = self.choose(("done", "leader dies before", "leader dies after"))
        if how == "leader dies before":
            raise LeaderDied
        result, _ = self.state.apply(Operation(commit=commit))
        if result.outcome == "done":
            self.note_commit()
        if how == "leader dies after":
            raise LeaderDied
        return (
            life.committed(result.revision)
            if result.outcome == "done"
            else life.conflicted(result.moved)
        )

    def note_commit(self) -> None:
        item, result = self.state.get(model.TRANSACTIONS + ID), self.state.get(model.RESULTS + ID)
        if item is not None and model.load("", item.value, Transaction).phase is Phase.COMPLETING:
            self.committed = True
        if result is not None and model.load("", result.value, Remembered).error is None:
            self.committed = True

    def run(self, life: TransactionMachine, run: Run) -> Instruction:
        names = ["done"]
        for i, step in enumerate(run.steps):
            names += [f"leader dies after {i}", f"fails {i}", f"aborted {i}"]
            if step.peer_id not in self.down:
                names += [
                    f"{how} {i}"
                    for how in (
                        "down before",
                        "dies without",
                        "dies with",
                        "late 1",
                        "late 2",
                        "late 4",
                    )
                ]
        how, _, number = self.choose(names).rpartition(" ")
        outcomes = []
        for i, step in enumerate(run.steps):
            mine = how if number == str(i) else ""
            if mine.startswith("late") and not run.undo:
                self.late.append((int(mine.split()[1]), step, run.revision))
                raise LeaderDied
            if mine == "leader dies after" or mine.startswith("late"):
                self.execute(step, run.undo, run.revision)
                raise LeaderDied
            if mine == "aborted":
                self.command("transaction-abort")
                return life.taken_over()
            outcomes.append(self.outcome(step, run, mine))
        return life.ran(tuple(outcomes))

    def outcome(self, step: Step, run: Run, how: str) -> StepOutcome:
        if how in ("down before", "dies without", "dies with"):
            if how == "dies with":
                self.execute(step, run.undo, run.revision)
            self.down.add(step.peer_id)
            return trouble(step, "gone", unreachable=True, begun=how != "down before")
        if step.peer_id in self.down:
            return trouble(step, "down", unreachable=True, begun=False)
        if how == "fails":
            if not run.undo:
                self.execute(step, False, run.revision)  # half done, which the undo must handle
            return trouble(step, "disk full")
        return self.execute(step, run.undo, run.revision)

    def execute(self, step: Step, undo: bool, revision: int) -> StepOutcome:
        """Handle a step that arrives at a peer."""
        if step.peer_id in self.down:
            return trouble(step, "down", unreachable=True)
        refusal = fence(self.state.get(model.TRANSACTIONS + ID), ID, revision, undo=undo)
        if refusal is not None:
            return trouble(step, refusal)
        if undo:
            assert not self.committed, "undone after the commit"
            self.effects.discard(effect_of(step))
        elif effect_of(step) in self.before:
            assert not self.committed or effect_of(step) in self.effects, (
                "a step before ran after the commit"
            )
            self.effects.add(effect_of(step))
        return StepOutcome(facts={"fsid": 7})

    def arrivals(self) -> None:
        """Deliver the delayed steps that a dead leader had sent."""
        arrived = [(step, revision) for left, step, revision in self.late if left <= 1]
        self.late = [(left - 1, step, revision) for left, step, revision in self.late if left > 1]
        for step, revision in arrived:
            self.execute(step, False, revision)

    def peers_return(self) -> None:
        """Bring every peer back and undo its leftovers, as transaction/undo_worker.py does."""
        self.down.clear()
        for peer in PEERS:
            for key, item in self.state.list(model.leftovers_prefix(peer) + ID):
                for undo in model.load(key, item.value, Leftover).undo:
                    self.effects.discard(effect_of(Step(undo.kind, peer, undo.arguments)))
                apply(
                    self.state,
                    make_commit(self.state, (Expect(key, item.modified),), (Change(key),)),
                )


def effect_of(step: Step) -> Effect:
    return step.peer_id, step.kind, msgspec.json.encode(step.arguments, order="sorted")


def trouble(step: Step, error: str, **more: Any) -> StepOutcome:
    problem = StepProblem(peer_id=step.peer_id, step=step.kind, error=error, **more)
    details_of(problem)
    return StepOutcome(problem=problem)
