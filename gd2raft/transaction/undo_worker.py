"""Undoes the steps that transactions left on this peer, and deletes obsolete undo notes.

If a transaction was undone while this peer was unreachable, the state has a Leftover for it. This
peer runs the undos and then deletes the Leftover.

Steps write a note before they change anything (see steps/notes.py). A note is deleted when the
state has neither its transaction nor a Leftover, because the transaction was then committed or
undone. Nothing is done while this peer's state may be out of date.
"""

import asyncio
from collections.abc import Mapping, Sequence
from typing import Any, Protocol

import msgspec
import structlog

from gd2raft.core import model
from gd2raft.core.kv import Event, Expect, Versioned
from gd2raft.core.plan import Change, StepKind, make_commit
from gd2raft.core.transactions.phases import Leftover, Transaction, Undo, held_on
from gd2raft.membership import Membership
from gd2raft.store.interface import StoreError
from gd2raft.tasks import Worker, supervised, wait_event
from gd2raft.timeouts import scaled
from gd2raft.transaction.step_locks import StepLocks
from gd2raft.transaction.step_runner import Do, StepError

RETRY_S = 10.0
COMMIT_TIMEOUT_S = 5.0
SWEEP_AFTER_S = 0.2
"""Delay between the end of a transaction and the deletion of its notes.

Removing an fsynced file is slower than everything else at the end of a transaction, and it would
delay the reply to the client.
"""
ID_CHARS = 36

log = structlog.get_logger("undo-worker")


class Notes(Protocol):
    """The undo notes of steps (steps/notes.py). Each name begins with the transaction's id."""

    def list(self) -> Sequence[str]: ...
    async def remove(self, names: Sequence[str]) -> None: ...


class UndoWorker(Worker):
    """The background task that undoes leftovers and deletes obsolete notes."""

    task_name = "undo of interrupted commands"

    def __init__(
        self,
        membership: Membership,
        do: Do,
        kinds: Mapping[str, StepKind[Any]],
        locks: StepLocks,
        notes: Notes,
    ) -> None:
        self._do = do
        self._kinds = kinds
        self._membership = membership
        self._notes = notes
        self._locks = locks
        # transaction id -> (step, reason) of its last failed undo
        self._reported: dict[str, tuple[str, str]] = {}
        self._wake = asyncio.Event()
        self._busy = asyncio.Lock()

    def on_events(self, events: Sequence[Event] | None) -> None:
        """Handle changes of the state. None means that anything may have changed."""
        mine = model.leftovers_prefix(self._membership.peer_id)
        if events is None or any(
            e.key.startswith(mine) or (e.value is None and e.key.startswith(model.TRANSACTIONS))
            for e in events
        ):
            self._wake.set()

    async def _run(self) -> None:
        while True:
            await wait_event(
                self._wake, RETRY_S if self._membership.current and self._leftovers() else None
            )
            self._wake.clear()
            # An outdated state may contain leftovers that were undone long ago. The worker is woken
            # when the state is current.
            if not self._membership.current:
                continue
            await supervised(self.task_name, self._tidy_and_sweep)

    async def _tidy_and_sweep(self) -> None:
        try:
            await self.tidy()
            if self._notes.list():  # Most peers of a large pool never write a note.
                await asyncio.sleep(SWEEP_AFTER_S)
                await self._sweep_notes()
        except StoreError as error:
            log.info(
                "the undo of an interrupted command is waiting until the pool's state can be "
                "changed again",
                why=str(error),
            )
            await asyncio.sleep(RETRY_S)
            self._wake.set()

    # Leftovers

    def _leftovers(self) -> list[tuple[str, Versioned]]:
        return self._membership.store.list(model.leftovers_prefix(self._membership.peer_id))

    async def make_way(self, transaction: str) -> None:
        """Undo this peer's leftovers before a step of `transaction` runs.

        Raises StepError if a leftover that cannot be undone affects the same resources.
        """
        await self.tidy()
        left = [model.load(key, item.value, Leftover) for key, item in self._leftovers()]
        item = self._membership.store.get(model.TRANSACTIONS + transaction)
        if not left or item is None:
            return
        record = model.load(model.TRANSACTIONS + transaction, item.value, Transaction)
        held = set(held_on(record.decoded_plan(), self._membership.peer_id))
        for leftover in left:
            if held.intersection(leftover.held):
                _, why = self._reported.get(leftover.transaction, ("", ""))
                raise StepError(
                    f"an earlier command ({leftover.command} {leftover.transaction}) is not "
                    "undone yet on this peer" + (f": {why}" if why else ""),
                    "fix the cause, and the undo is retried automatically; `gd2 transaction "
                    "list` shows that command, and `forget` abandons its undo",
                )

    async def tidy(self) -> None:
        """Make one attempt to undo all leftovers on this peer."""
        if not self._leftovers():
            return
        async with self._busy:
            for key, item in self._leftovers():
                leftover = model.load(key, item.value, Leftover)
                if await self._undo_all(leftover):
                    await self._forget(key, item)

    async def _undo_all(self, leftover: Leftover) -> bool:
        """Run the undos in order, stopping at the first failure. Return whether all succeeded."""
        for undo in leftover.undo:
            try:
                await self._undo(leftover.transaction, undo)
            except (StepError, TimeoutError, msgspec.MsgspecError) as error:
                self._tell(leftover.transaction, undo.kind, str(error))
                return False
        self._reported.pop(leftover.transaction, None)
        log.info(
            "undid the steps of an interrupted transaction on this peer",
            transaction=leftover.transaction,
            command=leftover.command,
        )
        return True

    def _tell(self, transaction: str, kind: str, why: str) -> None:
        """Log a failed undo only once, because a disk may be unavailable for weeks."""
        if self._reported.get(transaction) != (kind, why):
            self._reported[transaction] = (kind, why)
            log.warning(
                "can't undo the steps of a failed command yet; fix the cause shown, and the undo "
                "is retried automatically",
                transaction=transaction,
                step=kind,
                why=why,
            )

    async def _undo(self, transaction: str, undo: Undo) -> None:
        kind = self._kinds.get(undo.kind)
        if kind is None:
            raise StepError(
                f"this peer's daemon has no step {undo.kind!r}",
                "upgrade that peer, or install the package that provides the step there",
            )
        arguments = msgspec.convert(undo.arguments, kind.arguments)
        async with (
            asyncio.timeout(scaled(kind.timeout_s)),
            self._locks.take(transaction, undo.kind, arguments),
        ):
            await self._do(undo.kind, transaction, arguments, True)

    async def _forget(self, key: str, item: Versioned) -> None:
        store = self._membership.store
        try:
            await store.commit(
                make_commit(store, (Expect(key, item.modified),), (Change(key),)),
                timeout_s=COMMIT_TIMEOUT_S,
            )
        except StoreError as error:
            log.info(
                "the undo of a transaction's step can't be recorded yet, trying again",
                key=key,
                why=str(error),
            )

    # Notes

    async def _sweep_notes(self) -> None:
        """Delete the notes of transactions that have neither a record nor a leftover here."""
        if not self._membership.current:
            return
        names = self._notes.list()
        store, mine = self._membership.store, model.leftovers_prefix(self._membership.peer_id)
        # A transaction is always in the state before its note is written.
        over = [
            n
            for n in names
            if all(
                store.get(prefix + n[:ID_CHARS]) is None for prefix in (model.TRANSACTIONS, mine)
            )
        ]
        if over:
            await self._notes.remove(over)
