"""Run a step's blocking work in a thread that is awaited even if the step is cancelled.

A thread cannot be stopped. Without the wait, a step that timed out on a slow disk would keep
writing while its undo runs, and could recreate what the undo has removed.
"""

from __future__ import annotations

import asyncio
import contextvars
from collections.abc import Callable
from functools import partial
from typing import ParamSpec, TypeVar

P = ParamSpec("P")
R = TypeVar("R")


async def in_thread(function: Callable[P, R], *arguments: P.args, **named: P.kwargs) -> R:
    """Run a function like asyncio.to_thread, but delay cancellation until the thread ends."""
    call = partial(contextvars.copy_context().run, function, *arguments, **named)
    # Do not use a task, because a SystemExit raised in a task would stop the daemon.
    work = asyncio.get_running_loop().run_in_executor(None, call)
    try:
        return await asyncio.shield(work)
    except asyncio.CancelledError:
        await asyncio.wait([work])
        raise
