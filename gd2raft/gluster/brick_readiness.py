"""Delays the start of a rebalance until every brick of the volume is reachable.

Rebalance processes do not coordinate which peer moves a file. Each one counts the peers of a
subvolume whose bricks it found at startup, and the first of them also takes the share of the
missing ones. If a daemon is offline for just two seconds at that moment, two processes move the
same files and the later one counts thousands of failures. This module must not depend on what a job
does.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Sequence

import structlog

from gd2raft.sunrpc.portmap import port_of_brick
from gd2raft.tasks import cancel_tasks

WAIT_S = 10.0
"""Maximum wait for bricks. By then the pool knows of any that is offline, which pauses the job."""
AGAIN_S = 0.3
ASK_S = 1.0

log = structlog.get_logger("rebalance")

Where = tuple[str, str]
"""The host and path of a brick."""


class BrickReadiness:
    """Waits for bricks. `changed(volume)` is called when the volume's job can start."""

    def __init__(self, changed: Callable[[str], None]) -> None:
        self._changed = changed
        self._over: dict[str, str] = {}  # The job that has started or may start, by volume.
        self._tasks: dict[str, asyncio.Task[None]] = {}  # The polling task, by volume.
        self._missing: dict[str, list[Where]] = {}

    async def close(self) -> None:
        await cancel_tasks(*self._tasks.values())

    def complete(self, volume: str, job: str, bricks: Sequence[Where]) -> bool:
        """Return whether the job may start. The first call begins polling the bricks."""
        if not bricks or self._over.get(volume) == job:
            return True
        if volume not in self._tasks:
            task = self._tasks[volume] = asyncio.create_task(
                self._ask(volume, job, bricks), name=f"bricks of {volume}"
            )
            task.add_done_callback(lambda _: self._tasks.pop(volume, None))
        return False

    def missing(self, volume: str) -> list[Where]:
        """Return the bricks that the job is still waiting for."""
        return self._missing.get(volume, [])

    def forget(self, volume: str) -> None:
        """Forget that the bricks of a volume were reachable."""
        self._over.pop(volume, None)

    async def _ask(self, volume: str, job: str, bricks: Sequence[Where]) -> None:
        loop = asyncio.get_running_loop()
        until = loop.time() + WAIT_S
        while missing := await self._not_found(bricks):
            if loop.time() > until:
                log.warning(
                    "some bricks of a rebalance are unreachable; check `gd2 volume status`",
                    volume=volume,
                    bricks=missing,
                )
                break
            self._missing[volume] = missing
            await asyncio.sleep(AGAIN_S)
        self._missing.pop(volume, None)
        self._over[volume] = job
        self._changed(volume)

    async def _not_found(self, bricks: Sequence[Where]) -> list[Where]:
        ports = await asyncio.gather(*(port_of_brick(host, path, ASK_S) for host, path in bricks))
        return [brick for brick, port in zip(bricks, ports, strict=True) if not port]
