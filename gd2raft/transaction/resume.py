"""Resumes unfinished transactions when this peer becomes leader, and periodically afterwards."""

import asyncio
import contextlib
from collections.abc import Awaitable, Callable

import structlog

from gd2raft.core import model
from gd2raft.store.interface import Store, StoreError

CHECK_S = 1.0
"""Interval at which the leader checks that every transaction in the state is being driven."""

log = structlog.get_logger("resume")


class Resumer:
    """The leader's loop that resumes transactions.

    `resume` advances the transactions that nothing is driving. `taken` is called when this peer has
    become leader and has everything that was committed before.
    """

    def __init__(
        self, store: Store, resume: Callable[[], Awaitable[object]], taken: Callable[[], None]
    ) -> None:
        self._store = store
        self._resume = resume
        self._taken = taken
        self._led = self._role_changed = False
        self._wake = asyncio.Event()
        self.rests = False
        """True while this peer leads and the state has no transaction.

        A new transaction must call `wake` only then. Waking at other times would postpone the
        check.
        """

    def wake(self) -> None:
        self._wake.set()

    def role_changed(self) -> None:
        self._role_changed = True
        self._wake.set()

    async def run(self) -> None:
        while True:
            await self._until_look()
            leads = self._leads()
            if leads and not self._led:
                try:
                    await self._store.linearizable(timeout_s=5.0)
                except StoreError as error:
                    log.info("the new leader can't resume transactions yet", why=str(error))
                    continue
                self._taken()
            if leads:
                await self._resume()
            self._led = leads

    async def _until_look(self) -> None:
        """Wait until the role changes, or for CHECK_S if this peer leads and has work to check."""
        with contextlib.suppress(TimeoutError):
            while not self._role_changed:
                leads = self._leads()
                busy = leads and (not self._led or bool(self._store.list(model.TRANSACTIONS)))
                self.rests = leads and not busy
                self._wake.clear()
                async with asyncio.timeout(CHECK_S if busy else None):
                    await self._wake.wait()
        self._role_changed = self.rests = False

    def _leads(self) -> bool:
        return self._store.status().role == "leader"
