"""The one way to call a brick, a device or a mount, so that a hung disk delays only its own users.

A thread that waits for a disk cannot be stopped. Each place therefore has a small budget of threads
for each kind of call, and cannot use up the budget of another place. One call must touch only one
place. A call that has not answered has found "unknown", and never "nothing".
"""

import asyncio
import contextvars
import errno
import os
import threading
from collections.abc import Callable
from concurrent.futures import Future
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple

from gd2raft.process.threads import THREADS


class Budget(NamedTuple):
    """A kind of call, and how many such calls may run at once in one place."""

    name: str
    threads: int


QUERIES = Budget("calls with a deadline", 4)
LONG_WORK = Budget("calls without a deadline", 4)
BRIEF = Budget("calls that a working disk answers at once", 4)
"""Only these calls show that a brick hangs, because any other may merely have much to read."""


class DiskHangs(TimeoutError):
    """A place has not answered in time. Like every TimeoutError, this is an OSError."""

    def __init__(self, place: str) -> None:
        super().__init__(errno.ETIMEDOUT, "its disk does not respond", place)


@dataclass
class _Calls:
    """The calls of one budget in one place, oldest first. `running` says which are overdue."""

    running: dict[Future[Any], bool] = field(default_factory=dict)
    waiting: dict[Future[Any], Callable[[], Any]] = field(default_factory=dict)


class DiskCalls:
    """The process has one instance, DISKS, which features receive as `context.disks`."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._calls: dict[tuple[str, Budget], _Calls] = {}

    async def run[*Arguments, T](
        self,
        place: str | Path,
        work: Callable[[*Arguments], T],
        *arguments: *Arguments,
        timeout_s: float | None = None,
        budget: Budget | None = None,
    ) -> T:
        """Call `work` in a thread. `place` is the path of the brick, device or mount that it uses.

        Raises DiskHangs after `timeout_s`, or at once if overdue calls fill the budget. Work that
        has begun continues after a timeout or a cancellation, and other work never begins.
        """
        key = os.fspath(place), budget or (LONG_WORK if timeout_s is None else QUERIES)
        call = self._submit(key, partial(contextvars.copy_context().run, lambda: work(*arguments)))
        try:
            async with asyncio.timeout(timeout_s) as deadline:
                return await asyncio.wrap_future(call)
        except TimeoutError:
            if not deadline.expired():
                raise
            with self._lock:
                if call in (running := self._calls.get(key, _Calls()).running):
                    running[call] = True
            raise DiskHangs(key[0]) from None

    def oldest(self, place: str) -> object:
        """Identify the BRIEF call that has been waiting longest for the place, or return None."""
        with self._lock:
            return next(iter(self._calls.get((place, BRIEF), _Calls()).running), None)

    def _submit[T](self, key: tuple[str, Budget], work: Callable[[], T]) -> Future[T]:
        (place, budget), call = key, Future[T]()
        call.add_done_callback(partial(self._ended, key))
        with self._lock:
            calls = self._calls.setdefault(key, _Calls())
            if sum(calls.running.values()) >= budget.threads:
                raise DiskHangs(place)
            calls.waiting[call] = work
            _advance(calls, budget)
        return call

    def _ended(self, key: tuple[str, Budget], call: Future[Any]) -> None:
        with self._lock:
            calls = self._calls[key]
            calls.waiting.pop(call, None)
            calls.running.pop(call, None)
            _advance(calls, key[1])
            if not calls.running:
                del self._calls[key]


def _advance(calls: _Calls, budget: Budget) -> None:
    if calls.waiting and len(calls.running) < budget.threads:
        call = next(iter(calls.waiting))
        calls.running[call] = False
        THREADS.submit(call, calls.waiting.pop(call))


DISKS = DiskCalls()
