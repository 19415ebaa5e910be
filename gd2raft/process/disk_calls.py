"""Runs the calls that block when a brick's disk hangs, and tracks those that have not returned."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import TypeVar

T = TypeVar("T")
THREADS_MAX = 64
"""Each brick on a hung disk blocks one thread, so the daemon's shared threads are not used."""


class DiskCalls:
    """This daemon's one instance is `context.instance(DiskCalls)`."""

    def __init__(self, _context: object) -> None:
        self._threads = ThreadPoolExecutor(THREADS_MAX, thread_name_prefix="disk")
        self._running: dict[object, str] = {}

    def run(self, brick_path: str, work: Callable[[], T]) -> asyncio.Future[T]:
        def tracked() -> T:
            self._running[call := object()] = brick_path
            try:
                return work()
            finally:
                del self._running[call]

        return asyncio.get_running_loop().run_in_executor(self._threads, tracked)

    def oldest(self, brick_path: str) -> object:
        """Identify the call that has been waiting longest for the brick's disk, or return None."""
        return next((c for c, path in self._running.copy().items() if path == brick_path), None)

    def close(self) -> None:
        self._threads.shutdown(wait=False, cancel_futures=True)
