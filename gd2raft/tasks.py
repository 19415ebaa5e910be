"""Background tasks: supervision, cancellation and waits with a deadline.

Long-running work runs under `supervised`, so that it cannot die silently. A `Worker` runs one such
task, and a `KeyedQueue` runs one for each item that has work.
"""

import asyncio
import time
from collections.abc import Awaitable, Callable, Coroutine, Generator, Hashable
from dataclasses import dataclass
from functools import partial
from typing import Any, NamedTuple

RESTART_FIRST_S, RESTART_MAX_S = 1.0, 15.0
RECOVERED_AFTER_S = 300.0
"""Work that has run this long since its last restart is no longer reported as failing."""
FINISHED_MAX = 50
"""Finished work is remembered by its name, and a name can contain the path of a brick."""


class Failure(NamedTuple):
    """The latest failure of supervised work. `error` is only the name of the exception's type,
    because its message may contain a secret. `at` is on the event loop's clock.
    """

    task: str
    error: str
    at: float
    item: str = ""

    def __str__(self) -> str:
        return f"{_titled(self.task, self.item)} ({self.error})"


def _titled(name: str, item: str) -> str:
    return f"{name} for {item}" if item else name


@dataclass
class Activity:
    """What all supervised work of one name has done. The times are in epoch seconds."""

    calls: int = 0
    """The number of `supervised` calls that have not returned."""
    ran_at: float = 0.0
    errors: int = 0
    error: str = ""
    failed_at: float = 0.0


_failures: dict[object, Failure] = {}
_activities: dict[str, Activity] = {}


class _Watched[T](Generator[Any, Any, T]):
    """Awaits work, and notes each time that it continues. Most work is a loop that never returns."""

    def __init__(self, work: Awaitable[T], activity: Activity) -> None:
        self._steps, self._activity = work.__await__(), activity

    def __await__(self) -> Generator[Any, Any, T]:
        return self

    def send(self, value: Any) -> Any:
        self._activity.ran_at = time.time()
        return self._steps.send(value)

    def throw(self, *error: Any) -> Any:
        self._activity.ran_at = time.time()
        return self._steps.throw(*error)


async def cancel_tasks(*tasks: asyncio.Future[Any] | None) -> None:
    """Cancel the tasks and wait until they have ended. None stands for one never started."""
    started = [task for task in tasks if task is not None]
    for task in started:
        task.cancel()
    await asyncio.gather(*started, return_exceptions=True)


async def wait_event(event: asyncio.Event, timeout_s: float | None) -> bool:
    """Wait for the event. Return False after `timeout_s`, which may be None for no limit."""
    try:
        async with asyncio.timeout(timeout_s):
            return await event.wait()
    except TimeoutError:
        return False


async def wait_until(
    condition: Callable[[], bool], changed: asyncio.Event, timeout_s: float | None
) -> bool:
    """Wait for a condition, checking it whenever `changed` is set. Return False on timeout."""
    try:
        async with asyncio.timeout(timeout_s):
            while not condition():
                changed.clear()
                await changed.wait()
    except TimeoutError:
        return False
    return True


def loop_time() -> float:
    """Return the time in seconds on the event loop's clock, which a simulation can control."""
    return asyncio.get_running_loop().time()


async def supervised[T](name: str, work: Callable[[], Awaitable[T]], item: str = "") -> T:
    """Call `work` until it returns, and return its result.

    Each exception is logged and listed by `failures`. The pause before the next call doubles.
    `item` names what the work is about, if several tasks share one name.
    """
    key, pause_s = object(), RESTART_FIRST_S
    activity = _activities.get(name) or _new_activity(name)
    activity.calls += 1
    try:
        while True:
            began = loop_time()
            try:
                return await _Watched(work(), activity)
            except (Exception, asyncio.CancelledError) as error:
                # CancelledError also comes from awaiting a future that someone else cancelled.
                if (task := asyncio.current_task()) and task.cancelling():
                    raise
                if loop_time() - began >= RECOVERED_AFTER_S:
                    pause_s = RESTART_FIRST_S
                _failures[key] = Failure(name, type(error).__name__, loop_time(), item)
                activity.errors += 1
                activity.error, activity.failed_at = type(error).__name__, time.time()
                title = _titled(name, item)
                message = f"background task '{title}' failed and restarts in {pause_s:g} s"
                asyncio.get_running_loop().call_exception_handler(
                    {"message": message, "exception": error}
                )
            await asyncio.sleep(pause_s)
            pause_s = min(2 * pause_s, RESTART_MAX_S)
    finally:
        activity.calls -= 1
        _failures.pop(key, None)


def _new_activity(name: str) -> Activity:
    finished = sorted((each.ran_at, old) for old, each in _activities.items() if not each.calls)
    for _, old in finished[:-FINISHED_MAX]:
        del _activities[old]
    return _activities.setdefault(name, Activity())


def activities() -> dict[str, Activity]:
    """Return the supervised work of this process, by name."""
    return dict(_activities)


def failures() -> list[Failure]:
    """Return the supervised work of this process that has failed and not yet recovered."""
    return sorted(f for f in _failures.values() if loop_time() - f.at < RECOVERED_AFTER_S)


def start_supervised[T](name: str, work: Callable[[], Awaitable[T]]) -> asyncio.Task[T]:
    """Run `work` under `supervised` in a new task. The caller must keep and cancel the task."""
    return asyncio.create_task(supervised(name, work), name=name)


class Worker:
    """A part that runs `_run` in one supervised task, from `start` until `close`.

    `_run` is called again after an exception, so it must begin by picking up unfinished work.
    """

    task_name = ""
    """Names the task in the log and in `gd2 health`. The default is the name of the class."""
    _task: asyncio.Task[None] | None = None

    def start(self) -> asyncio.Task[None]:
        """Start the task unless it is running. A `_run` that returns can be started again."""
        if self._task is None or self._task.done():
            self._task = start_supervised(self.task_name or type(self).__name__, self._run)
        return self._task

    async def close(self) -> None:
        await cancel_tasks(self._task)

    async def _run(self) -> None:
        raise NotImplementedError


class KeyedQueue[K: Hashable]:
    """Calls `work` for each key that is due, so that a key that hangs or fails delays no other.

    `work` returns the seconds until its next call for that key, or None to wait for `wake`. Calls
    for one key never overlap. A call that raises is repeated by `supervised`, and `str(key)` names
    it in the log and in `gd2 health`. A key has a task only while it is being worked on.
    """

    def __init__(self, name: str, work: Callable[[K], Awaitable[float | None]]) -> None:
        self._name, self._work = name, work
        self._due: set[K] = set()
        self._dropped: set[K] = set()  # Their tasks have been cancelled, and have not ended yet.
        self._tasks: dict[K, asyncio.Task[float | None]] = {}
        self._timers: dict[K, asyncio.TimerHandle] = {}

    def wake(self, key: K) -> None:
        """Call `work` for the key soon. During a call, this causes one more call."""
        self._cancel_timer(key)
        self._due.add(key)
        if key not in self._tasks:
            self._tasks[key] = task = asyncio.create_task(self._supervise(key), name=self._name)
            task.add_done_callback(partial(self._ended, key))

    def drop(self, key: K) -> None:
        """Cancel the key's call and timer. A later call waits until this one has cleaned up."""
        self._cancel_timer(key)
        self._due.discard(key)
        if key in self._tasks and key not in self._dropped:
            self._dropped.add(key)
            self._tasks[key].cancel()

    async def close(self) -> None:
        """Drop all keys, and wait until their calls have ended. The queue can be used again."""
        while keys := [*self._timers, *self._tasks]:
            for key in keys:
                self.drop(key)
            if self._tasks:
                await asyncio.wait(self._tasks.values())

    def _cancel_timer(self, key: K) -> None:
        if (timer := self._timers.pop(key, None)) is not None:
            timer.cancel()

    async def _supervise(self, key: K) -> float | None:
        return await supervised(self._name, partial(self._call, key), str(key))

    async def _call(self, key: K) -> float | None:
        self._due.discard(key)
        delay_s = await self._work(key)
        # A wrong return value must fail here, where the failure is reported.
        return None if delay_s is None else float(delay_s)

    def _ended(self, key: K, task: asyncio.Task[float | None]) -> None:
        del self._tasks[key]
        was_dropped = key in self._dropped
        self._dropped.discard(key)
        if task.cancelled() and not was_dropped:
            return  # The event loop is shutting down.
        if key in self._due:
            self.wake(key)
        elif not was_dropped and (delay_s := task.result()) is not None:
            self._timers[key] = asyncio.get_running_loop().call_later(delay_s, self.wake, key)


class Tasks(dict[asyncio.Task[Any], None]):
    """Holds running tasks, which the event loop references only weakly.

    A dict keeps them in order, so that simulations replay exactly.
    """

    def spawn[T](self, work: Coroutine[Any, Any, T], name: str | None = None) -> asyncio.Task[T]:
        task = asyncio.create_task(work, name=name)
        self[task] = None
        task.add_done_callback(self.pop)
        return task
