"""The transaction state machine: each event goes in, and one instruction comes out.

The machine neither commits nor runs steps. It only returns what its driver must do next.

    begin ──> preparing ──> change ──> completing ──> end
      │           │
      │           ├─ a step walks a large brick ──> walking ──> preparing or undoing
      │           └─ a step failed ──> undoing ──> abort (or stuck, if an undo failed)
      └─ conflict ──> ended

A plan without steps needs only one commit. A plan without `before` steps combines begin and change
in one commit. core/transactions/phases.py lists the phases and every possible commit.

The Transaction record exists from begin to end. A new leader finds it and calls `resume`, which
undoes a transaction that was preparing and completes one that was completing.

A peer runs a step only while its own state has the record at the same revision and in the right
phase. This fences off a deposed leader that still believes it leads, and a delayed step that
arrives after the undo has begun.
"""

import enum
from collections.abc import Iterable, Iterator, Mapping
from typing import Any

import msgspec

from gd2raft.core import model
from gd2raft.core.guards.consent import Consent
from gd2raft.core.kv import ABSENT, Commit, Expect, Put
from gd2raft.core.plan import Barrier, Change, Plan, Step, StepKind, make_commit
from gd2raft.core.transactions.endings import (
    ABANDONED,
    PROBLEMS_MAX,
    error_of,
    filled_in,
    left_behind,
    leftovers,
    warnings_of,
)
from gd2raft.core.transactions.phases import (
    POSSIBLE,
    WALKING,
    Phase,
    Remembered,
    Replay,
    StepOutcome,
    StepProblem,
    Transaction,
    details_of,
)


class Propose(msgspec.Struct, frozen=True):
    """Instructs the driver to propose a commit and then call `committed` or `conflicted`."""

    commit: Commit


class Run(msgspec.Struct, frozen=True):
    """Instructs the driver to run or undo steps concurrently, fenced by `revision`.

    The driver then calls `ran`, or `taken_over` if the transaction's record has changed.
    """

    steps: tuple[Step, ...]
    undo: bool
    revision: int


class Finish(msgspec.Struct, frozen=True):
    """Reports that this driver has nothing more to do.

    `outcome` is one of: done, failed (the command was undone), stuck, conflict (nothing happened,
    so plan again), walking (see walks.py) and lost (another driver has taken over).
    """

    outcome: str
    revision: int = 0
    problems: tuple[StepProblem, ...] = ()
    moved: tuple[str, ...] = ()


Instruction = Propose | Run | Finish


class _At(enum.Enum):
    BEGIN = "begin"
    PREPARING = "preparing"
    WALK = "walk"
    CHANGE = "change"
    COMPLETING = "completing"
    END = "end"
    UNDO = "undo"
    UNDOING = "undoing"
    ABORT = "abort"
    ENDED = "ended"


class TransactionMachine:
    """The state machine of one transaction.

    Call `start` or `resume`, then answer each instruction with one event until Finish is returned.
    `kinds` describes the steps that this daemon knows. It determines which steps need no undo and
    how a failed step is explained to the user.
    """

    def __init__(
        self,
        record: Transaction,
        plan: Plan,
        expect: tuple[Expect, ...],
        reader: model.Reader,
        *,
        owner: str,
        kinds: Mapping[str, StepKind[Any]] = frozendict(),
        replay: Replay | None = None,
    ) -> None:
        plan.check()
        self.record = record
        self.plan = plan
        self._expect = expect
        self._reader = reader
        self._owner = owner
        self._replay = replay or record.replay
        self._kinds = kinds
        self._traceless = frozenset(name for name, kind in kinds.items() if kind.traceless)
        self._view = model.View(reader)
        self._at = _At.BEGIN
        self._phase: Phase | None = None  # The stored record's phase, or None without a record.
        self._barrier = 0
        self._facts: list[dict[str, Any]] = []
        self._problems: list[StepProblem] = []
        self._offsets = tuple(sum(len(b) for b in plan.before[:i]) for i in range(len(plan.before)))
        self._undone = set(record.undone)
        self._left: list[tuple[Step, StepProblem]] = []  # Undos that are left to their peers.
        self._undo_from = 0
        self._undo_at: tuple[int, ...] = ()
        self.revision = 0
        self.remembered: Remembered | None = None  # The result, once it has been proposed.

    @property
    def undone(self) -> bool:
        """Return whether the last proposed commit ends the transaction's rollback."""
        return self._at is _At.ABORT

    @property
    def consent_to_commit(self) -> Consent | None:
        """Return the caller's consent while the last steps before the commit run, or else None."""
        is_last = self._at is _At.PREPARING and self._barrier == len(self.plan.before) - 1
        return self._replay.tokens if is_last and self._replay else None

    # entering

    def start(self) -> Instruction:
        if not self.plan.before:
            return self._propose_change(first=True)
        self._at = _At.BEGIN
        commit = make_commit(self._reader, self._expectations_to_begin(), self.plan.claims)
        return Propose(_and(commit, put=(*self._lock_puts(), self._record_put(Phase.PREPARING))))

    def resume(self, revision: int) -> Instruction:
        """Continue a transaction whose stored record was last written at `revision`."""
        self.revision = revision
        self._phase = self.record.phase
        if self._phase is Phase.COMPLETING:
            return self._enter_completing()
        self._undo_from = len(self.plan.before)
        return self._enter_undoing()

    def repeat_after_walks(self, revision: int, warnings: Iterable[str]) -> Instruction:
        """Lock again and repeat the `before` steps, whose findings may be outdated."""
        self._problems += [
            StepProblem(peer_id="", step="", error=text, unreachable=True) for text in warnings
        ]
        return self._lock_again(revision, Phase.PREPARING)

    def undo_after_walks(self, revision: int, problems: Iterable[StepProblem]) -> Instruction:
        self._at, self._problems, self._undo_from = _At.UNDO, list(problems), self.record.reached
        cause = self.record.cause or details_of(self._problems[0])
        return self._lock_again(revision, Phase.UNDOING, cause=cause)

    def _lock_again(self, revision: int, phase: Phase, **fields: Any) -> Instruction:
        self.revision, self._phase = revision, self.record.phase
        free = tuple(Expect(model.lock_key(name), ABSENT) for name in self.record.released)
        self.record = msgspec.structs.replace(self.record, released=(), **fields)
        puts = (*self._lock_puts(), self._record_put(phase))
        return Propose(Commit((*self._expect, *self._unmoved, *free), puts))

    # events

    def committed(self, revision: int) -> Instruction:
        at = self._at
        if at is _At.ABORT:
            return self._finish("stuck" if self._phase is Phase.STUCK else "failed")
        self.revision = revision
        if at is _At.BEGIN:
            self._at = _At.PREPARING
            self._barrier = 0
            return self._run_before()
        if at is _At.WALK:
            return self._finish("walking")
        if at is _At.CHANGE:
            return self._enter_completing() if self.plan.after else self._finish("done")
        if at is _At.UNDO:
            return self._next_undo()
        assert at is _At.END, f"internal error: a transaction committed in unexpected state {at}"
        return self._finish("done")

    def conflicted(self, moved: tuple[str, ...]) -> Instruction:
        """Handle a proposed commit that was rejected because an expectation failed."""
        if self.revision:  # After the begin, commits depend only on the transaction's own record.
            return self.taken_over(moved)
        self._at = _At.ENDED
        return Finish("conflict", moved=moved)

    def taken_over(self, moved: tuple[str, ...] = ()) -> Finish:
        """Stop because a new leader or an administrator's abort has changed the record.

        The driver that took over finishes the transaction.
        """
        self._at = _At.ENDED
        return Finish("lost", self.revision, moved=moved)

    def ran(
        self, outcomes: tuple[StepOutcome, ...], objection: StepProblem | None = None
    ) -> Instruction:
        """Handle the outcomes of the last Run, given in the order of its steps.

        An `objection` of the driver has the command undone instead of committed.
        """
        if self._at is _At.PREPARING:
            explained = self._explained(self.plan.before[self._barrier], outcomes)
            return self._ran_before(explained, objection)
        if self._at is _At.COMPLETING:
            return self._ran_after(self._explained(self.plan.after[self._barrier], outcomes))
        assert self._at is _At.UNDOING, (
            f"internal error: a transaction ran steps in unexpected state {self._at}"
        )
        steps = steps_of(self.plan.before)
        return self._ran_undo(self._explained([steps[index] for index in self._undo_at], outcomes))

    def _explained(
        self, steps: Iterable[Step], outcomes: tuple[StepOutcome, ...]
    ) -> tuple[StepOutcome, ...]:
        """Add the peer's name and an explanation for the user to each failed outcome."""
        found = []
        for step, outcome in zip(steps, outcomes, strict=True):
            if (problem := outcome.problem) is not None:
                host = self._view.host(step.peer_id)
                problem = msgspec.structs.replace(
                    problem, host=host, meaning=self._meaning(step, problem)
                )
            found.append(StepOutcome(facts=outcome.facts, problem=problem))
        return tuple(found)

    def _meaning(self, step: Step, problem: StepProblem) -> str:
        kind = self._kinds.get(step.kind)
        if self._at is _At.UNDOING:
            return (
                filled_in(kind.left if kind else "", step)
                or "the command's changes on this peer have not been undone"
            )
        if self._at is _At.PREPARING and (step.must or not problem.unreachable):
            return ""  # The command fails with this error, so no more explanation is needed.
        return filled_in(kind.missed if kind else "", step)

    # doing

    def _run_before(self) -> Instruction:
        steps = self.plan.before[self._barrier]
        once = (step.kind in self._kinds and self._kinds[step.kind].once for step in steps)
        if self._barrier < self.record.reached and all(once):
            return self._ran_before((StepOutcome(),) * len(steps))
        return Run(steps, False, self.revision)

    def _ran_before(
        self, outcomes: tuple[StepOutcome, ...], objection: StepProblem | None = None
    ) -> Instruction:
        steps, offset = self.plan.before[self._barrier], self._offsets[self._barrier]
        self._facts += [o.facts for o in outcomes]
        grave = []
        for index, (step, outcome) in enumerate(zip(steps, outcomes, strict=True)):
            if (problem := outcome.problem) is None:
                continue
            self._problems.append(problem)
            if not problem.begun and self._barrier >= self.record.reached:
                self._undone.add(offset + index)
            if step.must or not problem.unreachable:
                grave.append(problem)
        self._barrier += 1
        reached = max(self._barrier, self.record.reached)
        if objection is not None and not grave:
            grave.append(objection)
        if failures := [problem for problem in grave if problem.kind != WALKING]:
            self._problems, self._undo_from = failures, reached
            return self._enter_undoing()
        if grave:
            return self._propose_walking(reached)
        if self._barrier < len(self.plan.before):
            return self._run_before()
        return self._propose_change(first=False)

    def _propose_walking(self, reached: int) -> Instruction:
        """Unlock the volumes that exist. The claims stay, and so does the lock on a new name."""
        self._at = _At.WALK
        released = tuple(
            name
            for name in self.plan.locks
            if name.startswith("volume/") and self._view.volume(name.removeprefix("volume/"))
        )
        replay = self._replay if released else None
        self.record = msgspec.structs.replace(
            self.record, reached=reached, released=released, replay=replay
        )
        unlocked = tuple(map(model.lock_key, released))
        return Propose(Commit(self._unmoved, (self._record_put(Phase.WALKING),), unlocked))

    def _propose_change(self, *, first: bool) -> Instruction:
        """Propose the commit that makes the plan's changes.

        If it is the transaction's `first` commit, it also carries the plan's expectations and takes
        the locks.
        """
        self._at = _At.CHANGE
        expect = self._expectations_to_begin() if first else self._unmoved
        changes = tuple(self._with_facts(c) for c in (*self._claims_if(first), *self.plan.changes))
        commit = make_commit(self._reader, expect, changes)
        if not self.plan.after:
            freed = () if first else (*self._locks, self._txn_key)
            self._move(None)
            return Propose(_and(commit, put=(self._result_put(),), delete=freed))
        locks = self._lock_puts() if first else ()
        return Propose(_and(commit, put=(*locks, self._record_put(Phase.COMPLETING))))

    def _claims_if(self, first: bool) -> tuple[Change, ...]:
        changed = {c.key for c in self.plan.changes}
        return tuple(c for c in self.plan.claims if c.key not in changed) if first else ()

    def _with_facts(self, change: Change) -> Change:
        if change.facts_from < 0 or change.record is None:
            return change
        return Change(change.key, {**change.record, **self._facts[change.facts_from]})

    # completing

    def _enter_completing(self) -> Instruction:
        self._at = _At.COMPLETING
        self._barrier = 0
        if self.record.giving_up:
            self._problems.append(
                StepProblem(
                    peer_id="",
                    step="abort",
                    error="an administrator aborted the wait for the command to take effect",
                )
            )
        if not self.plan.after or self.record.giving_up:
            return self._propose_end()
        return Run(self.plan.after[0], False, self.revision)

    def _ran_after(self, outcomes: tuple[StepOutcome, ...]) -> Instruction:
        self._problems += [o.problem for o in outcomes if o.problem is not None]
        self._barrier += 1
        if self._barrier < len(self.plan.after):
            return Run(self.plan.after[self._barrier], False, self.revision)
        return self._propose_end()

    def _propose_end(self) -> Instruction:
        self._at = _At.END
        return self._propose_last(self.plan.last)

    # undoing

    def _enter_undoing(self) -> Instruction:
        """Start the undo by committing the new phase, so that peers reject delayed steps."""
        if self._phase is Phase.UNDOING or not any(self._to_undo(range(self._undo_from))):
            return self._next_undo()
        self._at = _At.UNDO
        cause = (
            details_of(self._problems[0])
            if self._problems
            else self.record.cause or details_of(ABANDONED)
        )
        return self._propose_phase(Phase.UNDOING, cause=cause)

    def _to_undo(self, barriers: Iterable[int]) -> Iterator[tuple[int, Step]]:
        """Yield the index and step of everything that must be undone, in reverse order."""
        for barrier in sorted(barriers, reverse=True):
            for index, step in reversed(
                tuple(enumerate(self.plan.before[barrier], self._offsets[barrier]))
            ):
                if index not in self._undone and step.kind not in self._traceless:
                    yield index, step

    def _next_undo(self) -> Instruction:
        self._at = _At.UNDOING
        while self._undo_from > 0:
            self._undo_from -= 1
            if found := tuple(self._to_undo((self._undo_from,))):
                self._undo_at = tuple(index for index, _ in found)
                return Run(tuple(step for _, step in found), True, self.revision)
        return self._propose_abort()

    def _ran_undo(self, outcomes: tuple[StepOutcome, ...]) -> Instruction:
        steps, grave = steps_of(self.plan.before), []
        for index, outcome in zip(self._undo_at, outcomes, strict=True):
            step = steps[index]
            if (problem := outcome.problem) is None:
                self._undone.add(index)
            elif self.record.giving_up or problem.unreachable or problem.away:
                self._left.append((step, problem))
            else:
                grave.append(problem)
        if grave:
            self._problems += grave
            self._at = _At.ABORT
            # The record explains the failure. It stays, with the locks and claims, until an
            # administrator clears it.
            listed = tuple(map(details_of, grave[:PROBLEMS_MAX]))
            return self._propose_phase(Phase.STUCK, problems=listed)
        return self._next_undo()

    def _propose_abort(self) -> Instruction:
        """Release the claims and locks once every step is undone or left to its peer."""
        self._at = _At.ABORT
        self._problems += [left_behind(problem) for _, problem in self._left]
        claims = (Change(c.key) for c in self.plan.claims)
        left = leftovers(self.record, self.plan, self._left, self._reader)
        return self._propose_last((*claims, *left))

    def _propose_last(self, changes: tuple[Change, ...]) -> Instruction:
        """Propose the final commit, which replaces the record and the locks with the result."""
        self._move(None)
        commit = make_commit(self._reader, self._unmoved, changes)
        return Propose(
            _and(commit, put=(self._result_put(),), delete=(*self._locks, self._txn_key))
        )

    def _propose_phase(self, phase: Phase, **fields: Any) -> Instruction:
        """Propose a commit that only updates the record's phase and its list of undone steps."""
        undone = tuple(sorted(self._undone))
        self.record = msgspec.structs.replace(self.record, undone=undone, **fields)
        return Propose(Commit(self._unmoved, (self._record_put(phase),)))

    def _finish(self, outcome: str) -> Finish:
        self._at = _At.ENDED
        return Finish(outcome, self.revision, tuple(self._problems))

    # records

    @property
    def _txn_key(self) -> str:
        return model.TRANSACTIONS + self.record.id

    @property
    def _unmoved(self) -> tuple[Expect, ...]:
        return (Expect(self._txn_key, self.revision),)

    @property
    def _locks(self) -> tuple[str, ...]:
        return tuple(model.lock_key(name) for name in self.plan.locks)

    def _expectations_to_begin(self) -> tuple[Expect, ...]:
        free = tuple(
            Expect(key, ABSENT)
            for key in (*self._locks, self._txn_key, model.RESULTS + self.record.id)
        )
        return (*self._expect, *free)

    def _lock_puts(self) -> tuple[Put, ...]:
        record = self.record
        lock = model.Lock(
            transaction=record.id, owner=self._owner, command=record.command, since=record.started
        )
        return tuple(Put(key, model.dump(lock)) for key in self._locks)

    def _record_put(self, phase: Phase) -> Put:
        self._move(phase)
        self.record = msgspec.structs.replace(self.record, phase=phase)
        return Put(self._txn_key, model.dump(self.record))

    def _move(self, phase: Phase | None) -> None:
        assert (self._phase, phase) in POSSIBLE, (
            f"internal error: invalid transaction phase change from {self._phase} to {phase}"
        )
        self._phase = phase

    def _result_put(self) -> Put:
        error = error_of(self.record, self._problems, undone=self.undone)
        self.remembered = Remembered(
            command=self.record.command,
            revision=self.revision,
            result=self.plan.result,
            warnings=warnings_of(self._problems),
            error=error,
            digest=self.record.digest,
            hook=self.plan.hook if error is None else None,
        )
        return Put(model.RESULTS + self.record.id, model.dump(self.remembered))


def _and(commit: Commit, *, put: tuple[Put, ...] = (), delete: tuple[str, ...] = ()) -> Commit:
    return Commit(commit.expect, (*commit.put, *put), (*commit.delete, *delete))


def steps_of(barriers: tuple[Barrier, ...]) -> tuple[Step, ...]:
    return tuple(step for barrier in barriers for step in barrier)
