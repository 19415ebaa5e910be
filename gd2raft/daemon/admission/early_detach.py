"""A detach that is answered at its commit, as `gluster` expects it: glusterd answers first and
tells the leaver afterwards.

From that commit on the command is completed by whoever leads. What is left is to tell the leaver,
which takes its new identity to its disk.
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
        """Returns when the peer's record is gone from this peer's state; `detach` goes on.

        Raises what that raises before.
        """
        running, changed = self._running.spawn(detach, "detach"), asyncio.Event()
        # the leader has logged what it raises later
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
        """Returns when all leavers have been told: one of them may be probed next."""
        if self._running:
            await asyncio.wait(self._running)
