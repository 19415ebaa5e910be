"""Restarts the thread with which a brick stores signatures.

Whenever a brick loads a changed volfile, it stops that thread if it runs, and starts it otherwise.
After every second change of a brick's options, the signer would therefore wait forever.
"""

import asyncio
import time

import structlog

from gd2raft.extension.controller import Controller
from gd2raft.feature_context import FeatureContext
from gd2raft.features.bitrot.commands.common import is_on
from gd2raft.process import procfs

THREAD = "glfs_brssign"
LOAD_S = 3.0
"""A brick may still be loading the volfile that starts or stops the thread."""
EVERY_S = 30.0
POLL_S = 0.2

log = structlog.get_logger("bitrot")


async def _lacking(context: FeatureContext) -> set[tuple[str, str]]:
    """Return the volume and path of each online brick whose process has no such thread."""
    pids = {
        (volume.name, brick.path): status.pid
        for volume in filter(is_on, context.started_volumes())
        for brick in context.bricks(volume)
        if (status := context.processes.status(brick.path)).online
    }
    names = await asyncio.to_thread(lambda: {p: procfs.thread_names(p) for p in {*pids.values()}})
    return {brick for brick, pid in pids.items() if names[pid] and THREAD not in names[pid]}


async def _reconcile(context: FeatureContext) -> float | None:
    if not any(map(is_on, context.started_volumes())):
        return None
    before = await _lacking(context)
    await asyncio.sleep(LOAD_S)
    lacking = await _lacking(context)
    for volume, path in lacking & before:
        log.info("reloading a brick that has stopped storing signatures", volume=volume, brick=path)
        await context.reload_brick(volume, path)
    return LOAD_S if lacking - before else EVERY_S


async def ensure_running(context: FeatureContext, volume: str, path: str) -> None:
    """Leave a brick with its thread, even if it shares its process with other such threads.

    Their names are equal, so only a reload tells whether this brick has one. Callers take turns.
    """
    if await _change_by_reload(context, volume, path) < 0:
        await _change_by_reload(context, volume, path)


async def _change_by_reload(context: FeatureContext, volume: str, path: str) -> int:
    """Reload a brick, and return by how much the number of signing threads has grown."""
    status = context.processes.status(path)
    if not status.online:
        return 0

    async def count() -> int:
        return (await asyncio.to_thread(procfs.thread_names, status.pid)).count(THREAD)

    before = await count()
    await context.reload_brick(volume, path)
    deadline = time.monotonic() + LOAD_S
    while (now := await count()) == before and time.monotonic() < deadline:  # noqa: ASYNC110
        await asyncio.sleep(POLL_S)
    return now - before


CONTROLLER = Controller(name="bitrot signing", reconcile=_reconcile, watches_own_volumes=True)
