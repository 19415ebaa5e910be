"""Runs commands on the leader: each once, in turn with those that need the same locks. Resumes what
an earlier leader left.

Plans are made by planner.py and carried out by driver.py. Every command runs in a task of its own,
so that a caller who goes away doesn't leave it half done.
"""

from __future__ import annotations

import asyncio
import time
import uuid
from collections.abc import Coroutine
from typing import Any, NamedTuple

import structlog

from gd2raft.core import model
from gd2raft.core.plan import (
    LOCK_WAIT_S,
    Command,
    CommandError,
    Conflict,
    Ids,
    OutcomeUnknown,
    Plan,
    Refused,
    StepKind,
    Unavailable,
)
from gd2raft.core.transactions.phases import Phase, Transaction
from gd2raft.core.transactions.transaction import TransactionMachine
from gd2raft.membership import Membership
from gd2raft.store.interface import StoreError
from gd2raft.tasks import cancel_tasks
from gd2raft.transaction.driver import COMMIT_TIMEOUT_S, Driver
from gd2raft.transaction.lock_queue import Busy, LockQueue
from gd2raft.transaction.messages import CommandCall, Done, RunStep
from gd2raft.transaction.plan_checks import broken_plans
from gd2raft.transaction.planner import Asked, Planner
from gd2raft.transaction.results import answer_of, check_key, locked, remembered, stuck, unavailable

PLAN_SHARE = 0.9
"""Of its time that a command may spend before it begins, so that its caller is told why it didn't.
"""
RETRY_S = 1.0
RETRY_BROKEN_S = 10.0
"""So long after a transaction broke here (a bug) it is taken up again."""
RUNNING_MAX = 1024

log = structlog.get_logger("engine")


class _Planned(NamedTuple):
    """A transaction that hasn't begun, planned on the state of `revision`."""

    machine: TransactionMachine
    revision: int


class LeaderEngine:
    """See the module's docstring.

    `step_kinds`: every step that a plan may name.
    """

    def __init__(
        self,
        membership: Membership,
        run_step: RunStep,
        *,
        commands: dict[str, Command[Any]],
        step_kinds: dict[str, StepKind[Any]],
        options: object,
    ) -> None:
        self._store = membership.store
        self._step_kinds = step_kinds
        self._planner = Planner(membership, commands, step_kinds, options)
        self._driver = Driver(membership, run_step, step_kinds)
        self._running: dict[str, asyncio.Task[Done]] = {}
        self._digests: dict[str, str] = {}  # of the requests that run
        self._queue = LockQueue()
        # transaction -> (revision of its record, when to try that one again)
        self._not_before: dict[str, tuple[int, float]] = {}

    # commands

    async def run(self, call: CommandCall) -> Done:
        """Run a command to its end, or find out how it ended when it was run before.

        Raises CommandError.
        """
        self._driver.check_leading()
        task = self._running.get(call.id)
        if task is None:
            if len(self._running) >= RUNNING_MAX:
                raise Unavailable(
                    f"{RUNNING_MAX} commands are running already",
                    hint="try again later",
                    code="busy",
                )
            task = self._spawn(call.id, self._logged(call))
            self._digests[call.id] = call.digest
        check_key(self._digests.get(call.id, ""), call.digest)
        try:
            return await asyncio.shield(task)
        except asyncio.CancelledError as error:
            if (
                not task.cancelled()
                or (caller := asyncio.current_task()) is None
                or caller.cancelling()
            ):
                raise
            raise OutcomeUnknown("this daemon stopped while the command ran") from error

    def _spawn(self, transaction_id: str, work: Coroutine[Any, Any, Done]) -> asyncio.Task[Done]:
        task = asyncio.create_task(work, name=f"transaction {transaction_id}")
        self._running[transaction_id] = task

        def ended(task: asyncio.Task[Done]) -> None:
            self._running.pop(transaction_id, None)
            self._digests.pop(transaction_id, None)
            if (
                not task.cancelled()
                and (error := task.exception()) is not None
                and not isinstance(error, CommandError)
            ):
                log.error(
                    "internal error in a transaction", transaction=transaction_id, exc_info=error
                )

        task.add_done_callback(ended)
        return task

    async def _logged(self, call: CommandCall) -> Done:
        """One line a command, so that a bad night can be read back by its request id."""
        began = time.monotonic()
        outcome = "interrupted"
        try:
            done = await self._attempts(call)
            outcome = "done"
            return done
        except CommandError as error:
            outcome = f"{error.code}: {error.message}"
            raise
        finally:
            log.info(
                "command",
                command=call.command,
                request_id=call.request_id,
                transaction=call.id,
                initiator=call.initiator,
                user=call.user,
                outcome=outcome,
                ms=round((time.monotonic() - began) * 1000, 1),
            )

    async def close(self) -> None:
        """Stop driving; what is under way is left in the state for the next leader."""
        await cancel_tasks(*self._running.values())

    async def _attempts(self, call: CommandCall) -> Done:
        if (ended := await self._before(call)) is not None:
            return ended
        asked = self._planner.decoded(call)
        deadline = time.monotonic() + PLAN_SHARE * call.timeout_s
        planned = await self._plan(asked)
        while not isinstance(planned, Done):
            try:
                async with self._queue.take(
                    queued_for(planned.machine.plan), LOCK_WAIT_S, deadline
                ):
                    planned = await self._with_locks(asked, planned, deadline)
            except Busy as error:
                raise locked(self._store, error.name, time.time()) from error
        return planned

    async def _with_locks(
        self, asked: Asked, planned: _Planned, deadline: float
    ) -> Done | _Planned:
        """Run it while it holds the queue of all that it needs; plan again when the state has moved.

        When that plan needs others: that plan.
        """
        call, names, stale = asked.call, set(queued_for(planned.machine.plan)), False
        while True:
            if stale or planned.revision != self._store.revision:
                again = await self._plan(asked)
                if isinstance(again, Done) or set(queued_for(again.machine.plan)) - names:
                    return again
                planned = again
            machine, stale = planned.machine, True
            finish = await self._driver.drive(machine, machine.start())
            if finish.outcome == "lost":
                return await self._wait_for_other(call)
            if finish.outcome == "stuck":
                raise stuck(machine.record, finish.revision)
            if finish.outcome != "conflict":
                assert machine.remembered is not None, f"{finish.outcome} without an answer"
                return answer_of(machine.remembered, finish.revision, call.id)
            if (ended := remembered(self._store, call)) is not None:
                return ended
            await self._wait_for_locks(machine.plan, deadline)
            if time.monotonic() >= deadline:
                raise Conflict(
                    "the state kept changing while the command was planned",
                    hint="try again",
                    code="too-busy",
                )

    async def _plan(self, asked: Asked) -> _Planned | Done:
        """A plan on the state as it is now, or how the same call ended when it came before.

        Raises Refused.
        """
        while True:
            seen = self._store.revision
            try:
                with broken_plans(asked.command, asked.call.request_id):
                    ids = Ids(lambda: str(uuid.uuid4()), time.time())
                    return _Planned(self._planner.machine(asked, ids), seen)
            except Refused:
                current = await self._is_current(seen)
                # what is there already, and refused, may be its own effect
                if (ended := await self._before(asked.call)) is not None:
                    return ended
                if current:
                    raise

    async def _before(self, call: CommandCall) -> Done | None:
        """How the same call ended when it came before; None when it is new."""
        if (ended := remembered(self._store, call)) is not None:
            return ended
        return (
            await self._wait_for_other(call)
            if self._store.get(model.TRANSACTIONS + call.id) is not None
            else None
        )

    async def _is_current(self, revision: int) -> bool:
        """Whether a refusal was decided on the newest state: one that just began to lead, or is
        deposed, may have an older one.

        (A plan that isn't refused needs no such care: its commit fails when the state has moved.)
        """
        try:
            return await self._store.linearizable(timeout_s=COMMIT_TIMEOUT_S) == revision
        except StoreError as error:
            raise unavailable(error) from error

    # what ended before, or elsewhere

    async def _wait_for_other(self, call: CommandCall) -> Done:
        deadline = time.monotonic() + call.timeout_s
        while time.monotonic() < deadline:
            if (ended := remembered(self._store, call)) is not None:
                return ended
            item = self._store.get(model.TRANSACTIONS + call.id)
            if (
                item is not None
                and (record := model.load("", item.value, Transaction)).phase is Phase.STUCK
            ):
                raise stuck(record, item.modified)
            await self._changed(model.RESULTS + call.id, deadline)
        raise OutcomeUnknown(f"transaction {call.id} has not ended yet")

    async def _wait_for_locks(self, plan: Plan, deadline: float) -> None:
        """Those that something outside of the queue holds: what an earlier leader left, or a stuck
        command.
        """
        for name in plan.locks:
            key, holder, since = model.lock_key(name), "", 0.0
            while (item := self._store.get(key)) is not None:
                held, now = model.load(key, item.value, model.Lock), time.monotonic()
                if held.transaction != holder:
                    holder, since = held.transaction, now
                if now >= min(since + LOCK_WAIT_S, deadline):
                    raise locked(self._store, name, time.time())
                await self._changed(key, min(since + LOCK_WAIT_S, deadline))

    async def _changed(self, key: str, deadline: float) -> None:
        """Wait until something under `key` changes, at most half a second (the caller looks again)
        and not past the deadline.
        """
        watch = self._store.watch(key)
        try:
            async with asyncio.timeout(max(0.01, min(0.5, deadline - time.monotonic()))):
                await watch.__anext__()
        except TimeoutError:
            pass
        finally:
            watch.close()

    # what an earlier leader left

    async def resume_all(self) -> None:
        """Finish or undo every transaction in the state that nobody moves on here. Called when this
        peer starts to lead, and again and again while it does: a commit that ran into its deadline,
        or an administrator, may have left one."""
        found = self._store.list(model.TRANSACTIONS)
        now = time.monotonic()
        self._not_before = {
            i: when
            for i, when in self._not_before.items()
            if self._store.get(model.TRANSACTIONS + i) is not None
        }
        for key, item in found:
            record = model.load(key, item.value, Transaction)
            revision, at = self._not_before.get(record.id, (0, 0.0))
            if record.id in self._driver.driven or (revision == item.modified and now < at):
                continue
            if record.phase is Phase.STUCK:
                # a peer that answers could not undo it: somebody has to look at that peer first
                continue
            log.info(
                "resuming an interrupted transaction",
                transaction=record.id,
                command=record.command,
                phase=record.phase.value,
            )
            self._driver.driven.add(record.id)
            self._spawn(f"resumed {record.id}", self._resume(record, item.modified))

    def _try_again(self, identity: str, seconds: float) -> None:
        """Not before so many seconds, unless its record is changed."""
        if (item := self._store.get(model.TRANSACTIONS + identity)) is not None:
            self._not_before[identity] = (item.modified, time.monotonic() + seconds)

    async def _resume(self, record: Transaction, revision: int) -> Done:
        try:
            machine = TransactionMachine(
                record,
                record.decoded_plan(),
                (),
                self._store,
                owner=record.command,
                kinds=self._step_kinds,
            )
            finish = await self._driver.drive(machine, machine.resume(revision))
        except CommandError as error:
            log.warning(
                "can't resume an interrupted transaction, trying again",
                transaction=record.id,
                why=str(error),
            )
            self._try_again(record.id, RETRY_S)
            return Done(revision, {})
        except Exception:
            self._try_again(record.id, RETRY_BROKEN_S)
            raise
        finally:
            self._driver.driven.discard(record.id)
        log.info("a resumed transaction ended", transaction=record.id, outcome=finish.outcome)
        return Done(finish.revision, machine.plan.result)


def queued_for(plan: Plan) -> tuple[str, ...]:
    """What commands wait for each other for: their locks; one that takes none, the keys that it changes."""
    return plan.locks or tuple(change.key for change in plan.changes)
