"""Background tasks: supervision, cancellation and waits with a deadline.

Long-running work runs under `supervised`, directly or as a `Worker`, so that it cannot die silently.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Awaitable, Callable, Coroutine, Generator
from dataclasses import dataclass
from typing import Any, NamedTuple, TypeVar

T = TypeVar("T")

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


class _Watched(Generator[Any, Any, T]):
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


async def supervised(name: str, work: Callable[[], Awaitable[T]]) -> T:
    """Call `work` until it returns, and return its result.

    Each exception is logged and listed by `failures`. The pause before the next call doubles.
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
                _failures[key] = Failure(name, type(error).__name__, loop_time())
                activity.errors += 1
                activity.error, activity.failed_at = type(error).__name__, time.time()
                message = f"background task '{name}' failed and restarts in {pause_s:g} s"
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


def start_supervised(name: str, work: Callable[[], Awaitable[T]]) -> asyncio.Task[T]:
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


class Tasks(dict[asyncio.Task[Any], None]):
    """Holds running tasks, which the event loop references only weakly.

    A dict keeps them in order, so that simulations replay exactly.
    """

    def spawn(self, work: Coroutine[Any, Any, T], name: str | None = None) -> asyncio.Task[T]:
        task = asyncio.create_task(work, name=name)
        self[task] = None
        task.add_done_callback(self.pop)
        return task
