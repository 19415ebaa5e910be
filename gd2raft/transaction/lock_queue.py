"""The leader's queue in which commands that need the same locks wait in order of arrival.

The locks themselves are in the state, where they also exclude other leaders. This queue exists only
in the leader's memory. It keeps commands from racing each other with plans that cannot be
committed. This module must not depend on what a lock protects.
"""

import asyncio
import contextlib
import time
from collections.abc import AsyncIterator, Iterable


class _Queue:
    def __init__(self) -> None:
        self.lock = asyncio.Lock()  # asyncio.Lock wakes its waiters in order.
        self.users = 0
        self.since = 0.0  # When the current holder acquired it.


class Busy(Exception):
    """One command held `name` for longer than the others are willing to wait."""

    def __init__(self, name: str) -> None:
        super().__init__(name)
        self.name = name


class LockQueue:
    def __init__(self) -> None:
        self._queues: dict[str, _Queue] = {}

    @contextlib.asynccontextmanager
    async def take(
        self, names: Iterable[str], patience_s: float, deadline: float
    ) -> AsyncIterator[None]:
        """Hold the lock of each of the names.

        Raises Busy if a single command holds one of them for `patience_s` while this one waits. If
        the queue keeps moving, waits until `deadline` (on time.monotonic).
        """
        async with contextlib.AsyncExitStack() as held:
            for name in sorted(set(names)):  # A fixed order prevents deadlocks.
                await held.enter_async_context(self._take_one(name, patience_s, deadline))
            yield

    @contextlib.asynccontextmanager
    async def _take_one(self, name: str, patience_s: float, deadline: float) -> AsyncIterator[None]:
        queue = self._queues.setdefault(name, _Queue())
        queue.users += 1
        try:
            await self._wait(name, queue, patience_s, deadline)
            try:
                queue.since = time.monotonic()
                yield
            finally:
                queue.lock.release()
        finally:
            queue.users -= 1
            if not queue.users:
                del self._queues[name]

    @staticmethod
    async def _wait(name: str, queue: _Queue, patience_s: float, deadline: float) -> None:
        if not queue.lock.locked():
            # Acquire it without yielding to other tasks, so that a fresh plan stays valid.
            await queue.lock.acquire()
            return
        came = time.monotonic()
        getting = asyncio.ensure_future(queue.lock.acquire())
        try:
            while not getting.done():
                left_s = min(max(came, queue.since) + patience_s, deadline) - time.monotonic()
                if left_s <= 0:
                    raise Busy(name)
                await asyncio.wait([getting], timeout=left_s)
        except BaseException:
            if not getting.cancel() and not getting.cancelled():
                queue.lock.release()  # It was acquired just as we gave up.
            raise
