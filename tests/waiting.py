"""`until` for tests that run in an event loop, which the lab's `until` would block."""

import asyncio
import inspect
from collections.abc import Callable

DEADLINE_S = 30.0
"""Generous: machines of CI are slow and shared. No test measures time with it."""
POLL_S = 0.005


async def until(
    condition: Callable[[], object], what: str = "the condition", within_s: float = DEADLINE_S
) -> None:
    """Wait for the condition. After `within_s` seconds, raise an AssertionError with `what`."""
    loop = asyncio.get_running_loop()
    deadline = loop.time() + within_s
    while not (await seen if inspect.iscoroutine(seen := condition()) else seen):
        assert loop.time() < deadline, f"not within {within_s:g} s: {what}"
        await asyncio.sleep(POLL_S)
