"""Runs blocking calls so that none of them waits for another to return.

A pool of a fixed size stops working once that many calls hang. This one always has a spare thread
while a call is waiting. Its callers limit how many of their calls can hang (disk_calls.py).
"""

import contextlib
import os
import threading
from collections import deque
from collections.abc import Callable
from concurrent.futures import Future
from typing import Any

SPARE_MAX, LINGER_S = 2, 2.0
"""Further threads end after this idle time. Starting one blocks the caller until it is scheduled."""


class Threads:
    """The threads do not keep the process alive, because a hung call may never return."""

    def __init__(self) -> None:
        self._reset()
        os.register_at_fork(after_in_child=self._reset)

    def _reset(self) -> None:
        self._changed = threading.Condition()
        self._calls = deque[tuple[Future[Any], Callable[[], Any]]]()
        self._spare = 0

    def submit[T](self, result: Future[T], work: Callable[[], T]) -> None:
        """Set `result` to the outcome of `work`, unless it is cancelled before the work begins."""
        with self._changed:
            self._calls.append((result, work))
            self._provide()

    def _provide(self) -> None:
        if self._spare:
            self._changed.notify()
            return
        # At the system's limit of threads, the call waits for a thread that becomes free.
        with contextlib.suppress(RuntimeError):
            threading.Thread(target=self._serve, name="disk", daemon=True).start()
            self._spare += 1

    def _serve(self) -> None:
        while call := self._take():
            _call(*call)
            del call  # An idle thread must not keep the result alive.
            with self._changed:
                self._spare += 1

    def _take(self) -> tuple[Future[Any], Callable[[], Any]] | None:
        """Wait for a call, or return None if this thread is no longer needed."""
        with self._changed:
            if self._spare > SPARE_MAX:
                self._changed.wait_for(lambda: self._calls, LINGER_S)
            if self._spare > SPARE_MAX and not self._calls:
                self._spare -= 1
                return None
            self._changed.wait_for(lambda: self._calls)
            call = self._calls.popleft()
            self._spare -= 1
            if self._calls:
                self._provide()
            return call


def _call[T](result: Future[T], work: Callable[[], T]) -> None:
    if result.set_running_or_notify_cancel():
        try:
            result.set_result(work())
        except BaseException as error:
            result.set_exception(error)


THREADS = Threads()
