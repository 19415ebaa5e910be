"""Answers a detach as soon as it is committed, as the `gluster` command expects.

glusterd also answers first and notifies the departing peer afterwards. Once the detach is
committed, any leader will complete it. All that remains is to notify the departing peer, which then
writes its new identity to disk.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Coroutine
from typing import Any

from gd2raft.core import model
from gd2raft.store.interface import Store
from gd2raft.tasks import Tasks
from gd2raft.transaction.messages import Done


class EarlyDetach:
    def __init__(self) -> None:
        self._running = Tasks()

    async def answer(self, store: Store, peer_id: str, detach: Coroutine[Any, Any, Done]) -> Done:
        """Return once the peer's record is gone from the local state, while `detach` continues.

        An error that `detach` raises before that point is propagated.
        """
        running, changed = self._running.spawn(detach, "detach"), asyncio.Event()
        # Errors raised later have already been logged by the leader.
        running.add_done_callback(lambda _: running.cancelled() or running.exception())
        running.add_done_callback(lambda _: changed.set())
        with contextlib.closing(store.watch(model.PEERS)) as watch:
            watch.tell(changed.set)
            while not running.done():
                await changed.wait()
                changed.clear()
                if not running.done() and store.get(model.peer_key(peer_id)) is None:
                    return Done(store.revision, {"peer": peer_id})
        return running.result()

    async def finished(self) -> None:
        """Wait until all detached peers have been notified, since one may be probed next."""
        if self._running:
            await asyncio.wait(self._running)
