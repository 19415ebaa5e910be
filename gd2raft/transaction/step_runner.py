"""Runs steps on this peer, fenced by the transaction's record in this peer's own state."""

import asyncio
import time
from collections.abc import Awaitable, Callable, Mapping
from typing import Any

import msgspec
import structlog

from gd2raft.core import model
from gd2raft.core.plan import StepKind
from gd2raft.core.transactions.phases import (
    BEHIND,
    DISK_HANGS,
    Phase,
    StepOutcome,
    StepProblem,
    fence,
    phase_of,
)
from gd2raft.membership import Membership
from gd2raft.store.interface import StoreError
from gd2raft.store.raft.errors import StorageError
from gd2raft.tasks import cancel_tasks
from gd2raft.timeouts import scaled
from gd2raft.transaction.messages import StepCall
from gd2raft.transaction.step_locks import StepLocks

STATE_WAIT_S = 10.0
RUNNING_MAX = 2048
"""One command can have a step for each of 1,024 bricks on this peer."""

log = structlog.get_logger("steps")

Do = Callable[[str, str, Any, bool], Any]
"""Runs a step: (step, transaction, arguments, undo) -> awaitable facts. Raises StepError."""


class StepError(Exception):
    """A step failed. `away` is True if an undo needs a disk that is unavailable.

    `refused` is True for a StepRefused. `kind` and `path` are those of StepFailed.
    """

    def __init__(
        self,
        message: str,
        hint: str = "",
        *,
        away: bool = False,
        refused: bool = False,
        kind: str = "",
        path: str = "",
    ) -> None:
        super().__init__(message)
        self.hint = hint
        self.away = away
        self.refused = refused
        self.kind = kind
        self.path = path


class StepRunner:
    """Runs the steps that the leader sends.

    `do` runs the code of a step, and `kinds` holds the steps that this peer supports. `make_way`
    undoes what earlier transactions left on this peer, or raises StepError. `persist` waits until
    this peer's state would survive a power cut.
    """

    def __init__(
        self,
        membership: Membership,
        do: Do,
        kinds: Mapping[str, StepKind[Any]],
        locks: StepLocks,
        make_way: Callable[[str], Awaitable[None]] | None = None,
        persist: Callable[[], Awaitable[None]] | None = None,
    ) -> None:
        self._membership = membership
        self._do = do
        self._kinds = kinds
        self._locks = locks
        self._make_way = make_way
        self._persist = persist
        self._tasks: set[asyncio.Task[StepOutcome]] = set()
        self._starting = asyncio.Lock()

    async def run(self, call: StepCall) -> StepOutcome:
        """Run a step to completion, even if the caller disconnects.

        Failures are returned in the outcome and are not raised.
        """
        if len(self._tasks) >= RUNNING_MAX:
            return self._not_now(
                call, f"{RUNNING_MAX} steps are running on this peer already; try again later"
            )
        task = asyncio.create_task(self._logged(call), name=f"step {call.kind}")
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return await asyncio.shield(task)

    async def close(self) -> None:
        await cancel_tasks(*self._tasks)

    async def _logged(self, call: StepCall) -> StepOutcome:
        began = time.monotonic()
        async with self._starting:  # One step begins in each turn of the loop, so no vote waits.
            await asyncio.sleep(0)
        outcome = await self._run_fenced(call)
        log.info(
            "step",
            step=call.kind,
            undo=call.undo,
            request_id=call.request_id,
            transaction=call.transaction,
            outcome=outcome.problem.error if outcome.problem else "done",
            ms=round((time.monotonic() - began) * 1000, 1),
        )
        return outcome

    async def _run_fenced(self, call: StepCall) -> StepOutcome:
        kind = self._kinds.get(call.kind)
        if kind is None:
            return self._problem(
                call,
                f"this peer's daemon has no step {call.kind!r}",
                hint="upgrade that peer, or install the package that provides the step there",
            )
        try:
            arguments = msgspec.convert(msgspec.json.decode(call.arguments), kind.arguments)
        except msgspec.MsgspecError as error:
            return self._problem(
                call,
                f"the arguments of {call.kind} are malformed: {error}; check that all peers "
                "run the same version",
            )
        store = self._membership.store
        wait_s = 0 if store.status().disk_hangs else scaled(STATE_WAIT_S)
        try:
            await store.wait_revision(call.revision, timeout_s=wait_s)
        except TimeoutError:
            if store.status().disk_hangs:
                hangs = "the disk that holds the pool's state hangs on this peer"
                return self._not_now(call, hangs, kind=DISK_HANGS)
            why = "; its disk is full or read-only" if store.status().disk_full else ""
            return self._not_now(
                call,
                f"this peer's state is too old for the command: it has revision {store.revision} "
                f"of the configuration, but {call.revision} is needed{why}; try again, and run "
                "`gd2 health` if the problem persists",
                kind="" if why else BEHIND,
            )
        if (refusal := self._fenced_off(call)) is not None:
            return self._problem(call, refusal)
        if not self._is_committed(call):
            return await self._run_locked(call, arguments)
        outcome, is_stored = await asyncio.gather(
            self._run_locked(call, arguments), self._store_state()
        )
        if is_stored or outcome.problem:
            return outcome
        return self._problem(
            call,
            "this peer has applied the change, but could not store it on its own disk in time",
            hint="check the disk that holds its state (localstatedir)",
        )

    def _is_committed(self, call: StepCall) -> bool:
        """Return whether the command's changes are already part of the state."""
        item = self._membership.store.get(model.TRANSACTIONS + call.transaction)
        return item is not None and phase_of(item.value) is Phase.COMPLETING

    async def _store_state(self) -> bool:
        """Store the state on which this peer's bricks now run. Return False if that has failed.

        A learner otherwise writes its log seconds later. If the whole pool lost power meanwhile, it
        would start without its new bricks, and stay so until a majority of the voters is back.
        """
        if self._persist is None or self._membership.store.status().cannot_store:
            return True  # Health reports a full or hung disk, and no command waits for it.
        try:
            async with asyncio.timeout(scaled(STATE_WAIT_S)):
                await self._persist()
        except TimeoutError, StoreError, StorageError:
            return False
        return True

    async def _run_locked(self, call: StepCall, arguments: Any) -> StepOutcome:
        try:
            async with asyncio.timeout(call.timeout_s):
                if self._make_way is not None and not call.undo:
                    await self._make_way(call.transaction)
                async with self._locks.take(call.transaction, call.kind, arguments):
                    # The record may have changed during the wait for the lock.
                    if (refusal := self._fenced_off(call)) is not None:
                        return self._problem(call, refusal)
                    facts = await self._do(call.kind, call.transaction, arguments, call.undo)
        except StepError as error:
            away = error.away and call.undo
            return self._problem(
                call,
                str(error),
                hint=error.hint,
                away=away,
                refused=error.refused,
                kind=error.kind,
                path=error.path,
            )
        except TimeoutError:
            return self._problem(
                call,
                f"{call.kind} did not finish within {call.timeout_s:.0f} s",
                hint="a disk of that peer may be hung: check its log and dmesg, then try again",
            )
        except Exception as error:
            log.exception(
                "internal error: a step of a command raised an unexpected error; please report "
                "this bug (see `gd2 support-bundle --help`)",
                step=call.kind,
                transaction=call.transaction,
                request_id=call.request_id,
            )
            return self._problem(
                call,
                f"internal error in {call.kind}: {type(error).__name__}: {error}",
                hint="the daemon's log has the details; please report this bug (see `gd2 support-bundle --help`)",
            )
        return StepOutcome(facts=facts)

    def _fenced_off(self, call: StepCall) -> str | None:
        """Return why the step must not run, or None if the local state agrees with the leader."""
        return fence(
            self._membership.store.get(model.TRANSACTIONS + call.transaction),
            call.transaction,
            call.revision,
            undo=call.undo,
        )

    def _not_now(self, call: StepCall, error: str, kind: str = "") -> StepOutcome:
        """Decline a step. A declined undo is left to this peer, as if the peer were offline."""
        return self._problem(call, error, unreachable=call.undo, kind=kind)

    def _problem(self, call: StepCall, error: str, **more: Any) -> StepOutcome:
        """Return a failed outcome. `more` holds additional fields of the StepProblem."""
        me = self._membership.peer_id
        return StepOutcome(problem=StepProblem(peer_id=me, step=call.kind, error=error, **more))
