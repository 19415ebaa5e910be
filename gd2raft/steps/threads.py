"""Run a step's blocking work in a thread that is awaited even if the step is cancelled.

A thread cannot be stopped. Without the wait, a step that timed out on a slow disk would keep
writing while its undo runs, and could recreate what the undo has removed. The thread is the
step's own, so calls that hang on another disk cannot delay it.
"""

import asyncio
import contextvars
from collections.abc import Callable
from concurrent.futures import Future
from functools import partial

from gd2raft.process.threads import THREADS


async def in_thread[**P, R](function: Callable[P, R], *arguments: P.args, **named: P.kwargs) -> R:
    """Run a function like asyncio.to_thread, but delay cancellation until the thread ends."""
    call = partial(contextvars.copy_context().run, function, *arguments, **named)
    # Do not use a task, because a SystemExit raised in a task would stop the daemon.
    THREADS.submit(result := Future[R](), call)
    work = asyncio.wrap_future(result)
    try:
        return await asyncio.shield(work)
    except asyncio.CancelledError:
        await asyncio.wait([work])
        raise
