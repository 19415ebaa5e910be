"""A peer that begins to lead takes the pool over: it moves on what was left unfinished, and looks
again while it leads.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Awaitable, Callable

import structlog

from gd2raft.core import model
from gd2raft.store.interface import Store, StoreError

CHECK_S = 1.0
"""While this peer leads and a transaction is in the state, it looks so often whether somebody moves
that on.
"""

log = structlog.get_logger("resume")


class Resumer:
    """`resume` moves transactions on that nobody does; `taken` is told when this peer leads and has
    all that was committed before.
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
        """This peer leads and no transaction is in the state: one that comes now has to `wake` it, and only now: they must not put off its look."""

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
        """Until the role has changed; while it leads and there is something to take over or to look
        at, CHECK_S at most.
        """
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
