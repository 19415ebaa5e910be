"""Executes a planned transaction on the leader by committing its changes and running its steps.

The driver makes no decisions. Every instruction comes from the TransactionMachine.
"""

import asyncio
import time
from collections.abc import Mapping
from typing import Any

import msgspec
import structlog

from gd2raft.core import events, model
from gd2raft.core.kv import Commit, Put, TooLarge
from gd2raft.core.plan import (
    Command,
    CommandError,
    OutcomeUnknown,
    Refused,
    Step,
    StepKind,
)
from gd2raft.core.transactions import command_events
from gd2raft.core.transactions.endings import describe
from gd2raft.core.transactions.phases import BEHIND, RESULTS_KEPT, StepOutcome, StepProblem
from gd2raft.core.transactions.transaction import (
    Finish,
    Instruction,
    Propose,
    Run,
    TransactionMachine,
)
from gd2raft.membership import Membership
from gd2raft.store.interface import OutcomeUnknown as StoreOutcomeUnknown
from gd2raft.store.interface import StoreError
from gd2raft.tasks import cancel_tasks
from gd2raft.timeouts import scaled
from gd2raft.transaction.messages import CheckClients, NotLeader, RunStep, StepCall, as_problem
from gd2raft.transaction.results import unavailable

LOOK_EVERY_S = 0.5
UNSEEN_S = 1.0
"""The driver stops waiting for steps when all of their peers have been offline for this long."""
PRUNED_AT_ONCE_MAX = 1000
COMMIT_TIMEOUT_S = 10.0
UNKNOWN_STEP_TIMEOUT_S = 60.0

log = structlog.get_logger("engine")


class Driver:
    """Executes transactions. `driven` holds the ids of those being advanced, not just awaited."""

    def __init__(
        self,
        membership: Membership,
        run_step: RunStep,
        commands: Mapping[str, Command[Any]],
        step_kinds: Mapping[str, StepKind[Any]],
        check_clients: CheckClients | None = None,
    ) -> None:
        self._check_clients = check_clients
        self._membership = membership
        self._store = membership.store
        self._run_step = run_step
        self._event_names = {
            name: (each.event, each.failed_event) for name, each in commands.items()
        }
        self._step_kinds = step_kinds
        self._results = -1  # The number of stored results, or -1 if not counted yet.
        self.driven: set[str] = set()

    def check_leading(self) -> None:
        if self._store.status().role != "leader":
            raise NotLeader(f"peer {self._membership.peer_id} is not the leader")

    async def drive(self, machine: TransactionMachine, instruction: Instruction) -> Finish:
        """Execute the machine's instructions until the transaction finishes.

        Raises CommandError if this peer cannot continue. `resume_all` then picks up the
        transaction, here or on the next leader.
        """
        identity = machine.record.id
        self.driven.add(identity)
        try:
            while not isinstance(instruction, Finish):
                if isinstance(instruction, Propose):
                    instruction = await self._propose(machine, instruction.commit)
                else:
                    outcomes = await self._run(machine, instruction)
                    if outcomes is None:
                        instruction = machine.taken_over()
                    else:
                        instruction = machine.ran(outcomes, await self._objection(machine))
        finally:
            self.driven.discard(identity)
        if instruction.outcome == "stuck":
            log.error(
                "a failed command could not be undone and still holds its locks; `gd2 "
                "transaction show` with this id explains what to do",
                transaction=identity,
                problems=[describe(p) for p in instruction.problems],
            )
        return instruction

    async def _objection(self, machine: TransactionMachine) -> StepProblem | None:
        """Look at open files once more, because a program may have started while the steps ran."""
        consent = machine.consent_to_commit
        if self._check_clients is None or consent is None:
            return None
        try:
            await self._check_clients(machine.plan, consent, is_final=True)
        except CommandError as error:
            return as_problem(error)
        return None

    async def _propose(self, machine: TransactionMachine, commit: Commit) -> Instruction:
        begun = machine.revision > 0
        try:
            self.check_leading()
            commit = self._with_event(machine, self._with_pruned(commit))
            result = await self._store.commit(commit, timeout_s=scaled(COMMIT_TIMEOUT_S))
        except NotLeader as error:
            raise (
                OutcomeUnknown("the leader changed while the command ran") if begun else error
            ) from error
        except StoreOutcomeUnknown as error:
            raise OutcomeUnknown(str(error)) from error
        except (TooLarge, StoreError) as error:
            if begun:
                raise OutcomeUnknown(
                    f"the command was interrupted after it had started: {error}"
                ) from error
            if isinstance(error, TooLarge):
                raise Refused(str(error), code="too-large") from error
            raise unavailable(error) from error
        return (
            machine.committed(result.revision)
            if result.outcome == "done"
            else machine.conflicted(result.moved)
        )

    def _with_event(self, machine: TransactionMachine, commit: Commit) -> Commit:
        """Add the command's event to the commit if that commit finishes the command."""
        if machine.remembered is None:
            return commit
        name, failed_name = self._event_names.get(machine.record.command, ("", ""))
        event = command_events.event_of(
            machine.record,
            machine.remembered,
            undone=machine.undone,
            now=time.time(),
            name=name,
            failed_name=failed_name,
        )
        # The revision keeps the key unique if an Idempotency-Key is reused while its first event is
        # still stored.
        put = Put(
            f"{model.EVENTS}{machine.record.id}.{self._store.revision}", events.encoded(event)
        )
        return Commit(commit.expect, (*commit.put, put), commit.delete)

    def _with_pruned(self, commit: Commit) -> Commit:
        """If the commit adds a result and too many are stored, make it delete the oldest ones."""
        added = sum(p.key.startswith(model.RESULTS) for p in commit.put)
        if not added:
            return commit
        if self._results < 0 or self._results > RESULTS_KEPT + 100:
            items = sorted(self._store.list(model.RESULTS), key=lambda item: item[1].created)
            surplus = min(max(0, len(items) - RESULTS_KEPT), PRUNED_AT_ONCE_MAX)
            old = tuple(key for key, _ in items[:surplus])
            self._results = len(items) - len(old) + added
            return Commit(commit.expect, commit.put, (*commit.delete, *old))
        self._results += added
        return commit

    async def _run(self, machine: TransactionMachine, run: Run) -> tuple[StepOutcome, ...] | None:
        """Run the steps, and send those again that never began on a peer which is online.

        Such a peer was only too busy to accept the connection, or to apply the commit in time.
        """
        if (outcomes := await self._run_once(machine, run)) is None:
            return None
        online = self._membership.online()
        unsent = [
            number
            for number, outcome in enumerate(outcomes)
            if (problem := outcome.problem) and problem.peer_id in online
            if not problem.begun or problem.kind == BEHIND
        ]
        if not unsent:
            return outcomes
        rest = msgspec.structs.replace(run, steps=tuple(run.steps[number] for number in unsent))
        if (again := await self._run_once(machine, rest)) is None:
            return None
        return tuple((dict(enumerate(outcomes)) | dict(zip(unsent, again, strict=True))).values())

    async def _run_once(
        self, machine: TransactionMachine, run: Run
    ) -> tuple[StepOutcome, ...] | None:
        """Run the steps in parallel. Return None if the transaction's record changes meanwhile.

        The wait ends once only offline peers are left, so a dead or hung peer holds locks only
        until it is noticed. Ending one step's wait earlier would gain nothing, and would fail the
        command for a peer that is merely late with its lease.
        """
        tasks = [asyncio.create_task(self._run_one(machine, step, run)) for step in run.steps]
        running, seen = dict(zip(tasks, run.steps, strict=True)), time.monotonic()
        finished = asyncio.gather(*tasks, return_exceptions=True)
        key = model.TRANSACTIONS + machine.record.id
        watch = self._store.watch(key)
        moving: asyncio.Future[Any] = asyncio.ensure_future(watch.__anext__())
        try:
            while running and time.monotonic() - seen < UNSEEN_S:
                await asyncio.wait(
                    [moving, finished], timeout=LOOK_EVERY_S, return_when=asyncio.FIRST_COMPLETED
                )
                item = self._store.get(key)
                if item is None or item.modified != run.revision:
                    return None
                if moving.done():
                    # An overflowing watch is no reason to stop, because the record was just
                    # checked.
                    moving.exception()
                    moving = asyncio.ensure_future(asyncio.sleep(LOOK_EVERY_S))
                if not self._membership.online().isdisjoint(s.peer_id for s in running.values()):
                    seen = time.monotonic()
                running = {task: step for task, step in running.items() if not task.done()}
            return tuple(
                _down(running[task]) if task in running else task.result() for task in tasks
            )
        finally:
            watch.close()
            await cancel_tasks(moving, *tasks)

    async def _run_one(self, machine: TransactionMachine, step: Step, run: Run) -> StepOutcome:
        kind = self._step_kinds.get(step.kind)  # None if another daemon version planned it.
        call = StepCall(
            transaction=machine.record.id,
            revision=run.revision,
            kind=step.kind,
            # Deterministic, so that the next leader identifies the same step.
            arguments=msgspec.json.encode(step.arguments, order="deterministic"),
            undo=run.undo,
            request_id=machine.record.request_id,
            timeout_s=scaled(kind.timeout_s if kind else UNKNOWN_STEP_TIMEOUT_S),
        )
        if run.undo and self._store.get(model.peer_key(step.peer_id)) is None:
            return StepOutcome()  # The peer has left the pool, so there is nothing to undo.
        # A required step is sent to an offline peer, because a new leader may not have seen it yet.
        if not step.must and step.peer_id not in self._membership.online():
            return _down(step, begun=run.undo)
        return await self._run_step(step.peer_id, call)


def _down(step: Step, *, begun: bool = True) -> StepOutcome:
    problem = StepProblem(
        peer_id=step.peer_id,
        step=step.kind,
        error="the peer is down",
        unreachable=True,
        begun=begun,
    )
    return StepOutcome(problem=problem)
