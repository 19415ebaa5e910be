"""Two things that every background worker needs and asyncio lacks."""

from __future__ import annotations

import asyncio
import contextlib
from typing import Any


async def cancel_tasks(*tasks: asyncio.Future[Any] | None) -> None:
    """Return when they have ended, in whatever way. None stands for one that was never started."""
    started = [task for task in tasks if task is not None]
    for task in started:
        task.cancel()
    await asyncio.gather(*started, return_exceptions=True)


async def wait_event(event: asyncio.Event, timeout_s: float | None) -> None:
    """Return when it is set, or after `timeout_s` (None: no limit)."""
    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(timeout_s):
            await event.wait()
