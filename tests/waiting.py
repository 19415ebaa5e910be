"""Waiting for what nothing announces, with a deadline: the only place where tests sleep."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable
from typing import TypeVar

T = TypeVar("T")

DEADLINE_S = 30.0
"""Generous: machines of CI are slow and shared. No test measures time with it."""
POLL_S = 0.005


async def until(
    condition: Callable[[], object], what: str = "the condition", within_s: float = DEADLINE_S
) -> None:
    """AssertionError that says `what` if it has not come true `within_s` seconds from now."""
    loop = asyncio.get_running_loop()
    deadline = loop.time() + within_s
    while not condition():
        assert loop.time() < deadline, f"not within {within_s:g} s: {what}"
        await asyncio.sleep(POLL_S)


def eventually(condition: Callable[[], T], what: str, within_s: float = DEADLINE_S) -> T:
    """The same outside of an event loop; gives the first true value."""
    deadline = time.monotonic() + within_s
    while not (value := condition()):
        assert time.monotonic() < deadline, f"not within {within_s:g} s: {what}"
        time.sleep(2 * POLL_S)
    return value
