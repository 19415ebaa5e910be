"""Undoes by itself what a transaction left on this peer, and throws away the notes of those that
need no undo any more.

A transaction that was undone while this peer couldn't be reached has a Leftover in the state: this
peer runs the undos, then deletes it. The notes that steps write before they touch anything
(steps/notes.py) are kept until the transaction is gone from the state; without a Leftover it was
committed or undone, and the note is of no use. A state that may be old says nothing.
"""

from __future__ import annotations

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
from gd2raft.transaction.step_locks import StepLocks
from gd2raft.transaction.step_runner import Do, StepError

RETRY_S = 10.0
COMMIT_TIMEOUT_S = 5.0
SWEEP_AFTER_S = 0.2
"""So long after a transaction has ended its notes are thrown away: to remove a file that was
fsynced takes longer than all else at the end of a transaction, and the client waits for that."""
ID_CHARS = 36

log = structlog.get_logger("undo-worker")


class Notes(Protocol):
    """What steps have noted for their undo, by names that begin with the transaction's id
    (steps/notes.py).
    """

    def list(self) -> Sequence[str]: ...
    async def remove(self, names: Sequence[str]) -> None: ...


class UndoWorker(Worker):
    """See the module's docstring."""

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
        # transaction -> why it couldn't be undone at the last try
        self._told: dict[str, tuple[str, str]] = {}
        self._wake = asyncio.Event()
        self._busy = asyncio.Lock()

    def on_events(self, events: Sequence[Event] | None) -> None:
        """The state changed (None: anything may have)."""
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
            # an old state has leftovers that were seen to long ago; it is told when the state is
            # current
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
            log.info("the undo of an interrupted command is waiting for the store", why=str(error))
            await asyncio.sleep(RETRY_S)
            self._wake.set()

    # leftovers

    def _leftovers(self) -> list[tuple[str, Versioned]]:
        return self._membership.store.list(model.leftovers_prefix(self._membership.peer_id))

    async def make_way(self, transaction: str) -> None:
        """Before a step of a transaction: what was left here is undone.

        StepError when it can't be and concerns the same things.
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
                _, why = self._told.get(leftover.transaction, ("", ""))
                raise StepError(
                    f"what {leftover.command} {leftover.transaction} left here is not undone yet"
                    + (f": {why}" if why else ""),
                    "mend that, it is tried again and again; `gd2 transaction list` shows it, `forget` gives it up",
                )

    async def tidy(self) -> None:
        """One try to undo everything that was left here."""
        if not self._leftovers():
            return
        async with self._busy:
            for key, item in self._leftovers():
                leftover = model.load(key, item.value, Leftover)
                if await self._undo_all(leftover):
                    await self._forget(key, item)

    async def _undo_all(self, leftover: Leftover) -> bool:
        """In their order; the first that fails ends this try."""
        for undo in leftover.undo:
            try:
                await self._undo(leftover.transaction, undo)
            except (StepError, TimeoutError, msgspec.MsgspecError) as error:
                self._tell(leftover.transaction, undo.kind, str(error))
                return False
        self._told.pop(leftover.transaction, None)
        log.info(
            "undid the steps of an interrupted transaction on this peer",
            transaction=leftover.transaction,
            command=leftover.command,
        )
        return True

    def _tell(self, transaction: str, kind: str, why: str) -> None:
        """Once: a disk may be away for weeks."""
        if self._told.get(transaction) != (kind, why):
            self._told[transaction] = (kind, why)
            log.warning(
                "can't undo the steps of a failed command yet",
                transaction=transaction,
                step=kind,
                why=why,
            )

    async def _undo(self, transaction: str, undo: Undo) -> None:
        kind = self._kinds.get(undo.kind)
        if kind is None:
            raise StepError(
                f"this peer's daemon has no step {undo.kind!r}",
                "upgrade it, or install there what brings the step",
            )
        arguments = msgspec.convert(undo.arguments, kind.arguments)
        async with (
            asyncio.timeout(kind.timeout_s),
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

    # notes

    async def _sweep_notes(self) -> None:
        """Remove the notes of transactions that are gone: this peer had what they needed it to
        know.
        """
        if not self._membership.current:
            return
        names = self._notes.list()
        store, mine = self._membership.store, model.leftovers_prefix(self._membership.peer_id)
        # a note's transaction was in the state before it was written
        over = [
            n
            for n in names
            if all(
                store.get(prefix + n[:ID_CHARS]) is None for prefix in (model.TRANSACTIONS, mine)
            )
        ]
        if over:
            await self._notes.remove(over)
