"""What every part with work in the background needs and asyncio lacks."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Coroutine
from typing import Any, TypeVar

T = TypeVar("T")


async def cancel_tasks(*tasks: asyncio.Future[Any] | None) -> None:
    """Return when they have ended, in whatever way. None stands for one that was never started."""
    started = [task for task in tasks if task is not None]
    for task in started:
        task.cancel()
    await asyncio.gather(*started, return_exceptions=True)


async def wait_event(event: asyncio.Event, timeout_s: float | None) -> bool:
    """Wait until it is set: False after `timeout_s` (None: no limit)."""
    try:
        async with asyncio.timeout(timeout_s):
            return await event.wait()
    except TimeoutError:
        return False


async def wait_until(
    condition: Callable[[], bool], changed: asyncio.Event, timeout_s: float | None
) -> bool:
    """The same for a condition, which is looked at whenever `changed` is set."""
    try:
        async with asyncio.timeout(timeout_s):
            while not condition():
                changed.clear()
                await changed.wait()
    except TimeoutError:
        return False
    return True


def loop_time() -> float:
    """Seconds on the event loop's clock, which a simulation drives."""
    return asyncio.get_running_loop().time()


class Worker:
    """A part whose own work, `_run`, is one task from start() until close()."""

    _task: asyncio.Task[None] | None = None

    def start(self) -> asyncio.Task[None]:
        """Unless it runs: work that ends by itself can be started whenever there is some."""
        if self._task is None or self._task.done():
            self._task = asyncio.create_task(self._run(), name=type(self).__name__)
        return self._task

    async def close(self) -> None:
        await cancel_tasks(self._task)

    async def _run(self) -> None:
        raise NotImplementedError


class Tasks(dict[asyncio.Task[Any], None]):
    """Those that are under way; the loop holds a task only weakly. A dict keeps their order:
    simulations replay exactly.
    """

    def spawn(self, work: Coroutine[Any, Any, T], name: str | None = None) -> asyncio.Task[T]:
        task = asyncio.create_task(work, name=name)
        self[task] = None
        task.add_done_callback(self.pop)
        return task
