"""Runs commands on the leader and resumes the transactions that an earlier leader left.

Each command runs once, and commands that need the same locks run in turn. planner.py creates the
plans and driver.py executes them. Every command has its own task, so that it is not left half done
if its caller disconnects.
"""

import asyncio
import contextlib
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
from gd2raft.core.transactions import walks
from gd2raft.core.transactions.phases import Phase, Transaction
from gd2raft.core.transactions.transaction import Finish, TransactionMachine
from gd2raft.membership import Membership
from gd2raft.store.interface import StoreError
from gd2raft.tasks import cancel_tasks
from gd2raft.transaction import after_walks
from gd2raft.transaction.driver import COMMIT_TIMEOUT_S, Driver
from gd2raft.transaction.lock_queue import Busy, LockQueue
from gd2raft.transaction.messages import CommandCall, Done, RunStep
from gd2raft.transaction.plan_checks import broken_plans
from gd2raft.transaction.planner import Asked, Planner
from gd2raft.transaction.results import answer_of, check_key, locked, remembered, stuck, unavailable

PLAN_SHARE = 0.9
"""The share of its timeout that a command may spend before it starts.

The rest leaves time to report to the caller why it did not start.
"""
RETRY_S = 1.0
RETRY_BROKEN_S = 10.0
"""Delay before resuming a transaction that failed here with an internal error."""
RUNNING_MAX = 1024

log = structlog.get_logger("engine")


class _Planned(NamedTuple):
    """A transaction that has not started, planned on the state at `revision`."""

    machine: TransactionMachine
    revision: int


class LeaderEngine:
    """Runs commands while this peer leads. `step_kinds` holds every step that a plan may use."""

    def __init__(
        self,
        membership: Membership,
        run_step: RunStep,
        *,
        commands: dict[str, Command[Any]],
        step_kinds: dict[str, StepKind[Any]],
        options: object,
        check_clients: after_walks.CheckClients | None = None,
    ) -> None:
        self._membership = membership
        self._check_clients = check_clients
        self._store = membership.store
        self._step_kinds = step_kinds
        self._planner = Planner(membership, commands, step_kinds, options)
        self._driver = Driver(membership, run_step, commands, step_kinds, check_clients)
        self._running: dict[str, asyncio.Task[Done]] = {}
        self._digests: dict[str, str] = {}  # The digests of the running requests.
        self._queue = LockQueue()
        # transaction id -> (revision of its record, earliest time of the next attempt)
        self._not_before: dict[str, tuple[int, float]] = {}

    # Commands

    async def run(self, call: CommandCall) -> Done:
        """Run a command to completion, or return its stored result if it has already run.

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
                    "internal error in a transaction; please report this bug (see `gd2 support-bundle --help`)",
                    transaction=transaction_id,
                    exc_info=error,
                )

        task.add_done_callback(ended)
        return task

    async def _logged(self, call: CommandCall) -> Done:
        """Run the command and log one line, so that it can be traced by its request id."""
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
        """Stop driving. Unfinished transactions stay in the state for the next leader."""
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
        """Run the command while holding its queues, and plan it again if the state has changed.

        If the new plan needs additional locks, return that plan instead of a result.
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
            if finish.outcome in ("lost", "walking"):
                return await self._wait_for_other(call)
            if finish.outcome == "stuck":
                raise stuck(machine.record, finish.revision)
            if finish.outcome != "conflict":
                assert machine.remembered is not None, (
                    f"internal error: a transaction ended as {finish.outcome} without an answer"
                )
                return answer_of(machine.remembered, finish.revision, call.id)
            if (ended := remembered(self._store, call)) is not None:
                return ended
            await self._wait_for_locks(machine.plan, deadline)
            if time.monotonic() >= deadline:
                raise Conflict(
                    "the state kept changing while the command was planned, because other "
                    "commands ran at the same time",
                    hint="try again",
                    code="too-busy",
                )

    async def _plan(self, asked: Asked) -> _Planned | Done:
        """Plan the command on the current state, or return the result of an earlier attempt.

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
                # The refusal may be caused by the effect of an earlier attempt of this call.
                if (ended := await self._before(asked.call)) is not None:
                    return ended
                if current:
                    raise

    async def _before(self, call: CommandCall) -> Done | None:
        """Return the result of an earlier attempt of this call, or None if the call is new."""
        if (ended := remembered(self._store, call)) is not None:
            return ended
        return (
            await self._wait_for_other(call)
            if self._store.get(model.TRANSACTIONS + call.id) is not None
            else None
        )

    async def _is_current(self, revision: int) -> bool:
        """Return whether a refusal was based on the newest state.

        A new or deposed leader may have an older state. An accepted plan needs no such check,
        because its commit fails if the state has changed.
        """
        try:
            return await self._store.linearizable(timeout_s=COMMIT_TIMEOUT_S) == revision
        except StoreError as error:
            raise unavailable(error) from error

    # Waiting for other transactions

    async def _wait_for_other(self, call: CommandCall) -> Done:
        deadline = time.monotonic() + call.timeout_s
        while time.monotonic() < deadline:
            if (ended := remembered(self._store, call)) is not None:
                return ended
            if (item := self._store.get(model.TRANSACTIONS + call.id)) is not None:
                record = model.load("", item.value, Transaction)
                if record.phase is Phase.STUCK:
                    raise stuck(record, item.modified)
                if record.reached:  # The initiator waits, because it can outlast many leaders.
                    raise walks.unfinished(model.View(self._store), record, item.modified)
            await self._changed(model.RESULTS + call.id, deadline)
        raise OutcomeUnknown(
            f"transaction {call.id} has not finished yet; check it with `gd2 transaction list`"
        )

    async def _wait_for_locks(self, plan: Plan, deadline: float) -> None:
        """Wait for locks held outside the queue, by an inherited transaction or a stuck one."""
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
        """Wait for a change under `key`, for at most half a second and not past the deadline."""
        watch = self._store.watch(key)
        try:
            async with asyncio.timeout(max(0.01, min(0.5, deadline - time.monotonic()))):
                await watch.__anext__()
        except TimeoutError:
            pass
        finally:
            watch.close()

    # Resuming interrupted transactions

    async def resume_all(self) -> None:
        """Finish or undo every transaction in the state that this peer is not already driving.

        This is called when the peer becomes leader and periodically afterwards, because a commit
        that timed out or an administrator's command may also leave such a transaction.
        """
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
                # A reachable peer failed to undo it, so an administrator must act first.
                continue
            if record.phase is not Phase.WALKING:
                log.info(
                    "resuming an interrupted transaction",
                    transaction=record.id,
                    command=record.command,
                    phase=record.phase.value,
                )
            elif not after_walks.is_due(self._membership, record):
                continue
            self._driver.driven.add(record.id)
            self._spawn(f"resumed {record.id}", self._resume(record, item.modified))

    def _try_again(self, identity: str, seconds: float) -> None:
        """Delay the next attempt to resume a transaction, unless its record changes."""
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
            if record.phase is not Phase.WALKING:
                finish = await self._driver.drive(machine, machine.resume(revision))
            elif (finish := await self._after_walks(machine, revision)).outcome == "walking":
                return Done(revision, {})
        except CommandError as error:
            log.warning(
                "can't resume an interrupted transaction, trying again; if this repeats, run "
                "`gd2 health`",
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

    async def _after_walks(self, machine: TransactionMachine, revision: int) -> Finish:
        """Continue a walking transaction, unless it must still wait for a lock or a peer."""
        locks, view = machine.record.released, model.View(self._store)
        with contextlib.suppress(Busy):
            async with self._queue.take(locks, LOCK_WAIT_S, time.monotonic() + RETRY_BROKEN_S):
                if not any(map(view.lock, locks)) and (
                    woken := await after_walks.wake(
                        self._membership, self._planner, self._check_clients, machine, revision
                    )
                ):
                    return await self._driver.drive(*woken)
        return Finish("walking", revision)


def queued_for(plan: Plan) -> tuple[str, ...]:
    """Return the names that the command queues for: its locks, or else the keys it changes."""
    return plan.locks or tuple(change.key for change in plan.changes)
