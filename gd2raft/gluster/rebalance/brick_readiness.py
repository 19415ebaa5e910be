"""Delays the start of a rebalance until every brick of the volume is reachable.

Rebalance processes do not coordinate which peer moves a file. Each one counts the peers of a
subvolume whose bricks it found at startup, and the first of them also takes the share of the
missing ones. If a daemon is offline for just two seconds at that moment, two processes move the
same files and the later one counts thousands of failures. A process also begins without a brick
whose port it has not learned within ten seconds, which can leave a wrong copy there. The wait
therefore has no deadline.

A new process reaches a returning brick sooner than the clients do. If it changed a layout then, they
would miss that brick's files and could create them again, so they get time to reconnect. This module
must not depend on what a job does.
"""

import asyncio
import math
from collections.abc import Callable, Sequence
from dataclasses import dataclass

import structlog

from gd2raft.sunrpc.portmap import port_of_brick
from gd2raft.tasks import cancel_tasks

WARN_S = 10.0
ANSWER_S = 3.0
"""A slower daemon is too slow for the process, which needs two of its answers within ten seconds."""
AGAIN_S = 0.3

log = structlog.get_logger("rebalance")

Where = tuple[str, str]
"""The host and path of a brick."""


@dataclass
class _Wait:
    job: str
    bricks: Sequence[Where]
    task: asyncio.Task[None]
    missing: Sequence[Where] = ()
    is_over: bool = False


class BrickReadiness:
    """Waits for bricks. `changed(volume)` is called when the volume's job can start."""

    def __init__(self, changed: Callable[[str], None], reconnect_s: float) -> None:
        self._changed = changed
        self._reconnect_s = reconnect_s
        self._waits: dict[str, _Wait] = {}  # by volume
        self._turn = asyncio.Lock()

    async def close(self) -> None:
        await cancel_tasks(*(wait.task for wait in self._waits.values()))

    def complete(
        self, volume: str, job: str, bricks: Sequence[Where], *, has_failed: bool = False
    ) -> bool:
        """Return whether the job may start. The first call begins polling the bricks.

        A job that has failed may have met an outage that was too short for the polls to see.
        """
        if not bricks:
            return True
        wait = self._waits.get(volume)
        if wait is None or (wait.job, wait.bricks) != (job, bricks):
            self.forget(volume)
            task = asyncio.create_task(self._wait(volume, has_failed), name=f"bricks of {volume}")
            wait = self._waits[volume] = _Wait(job, bricks, task)
        return wait.is_over

    def missing(self, volume: str) -> Sequence[Where]:
        """Return the bricks that the job is still waiting for."""
        return wait.missing if (wait := self._waits.get(volume)) else ()

    def forget(self, volume: str) -> None:
        """Stop polling the bricks of a volume, and forget that they were reachable."""
        if wait := self._waits.pop(volume, None):
            wait.task.cancel()

    async def _wait(self, volume: str, has_failed: bool) -> None:
        had_outage = await self._ask(volume) or has_failed
        while had_outage:
            await asyncio.sleep(self._reconnect_s)
            had_outage = await self._ask(volume)
        self._waits[volume].is_over = True
        self._changed(volume)

    async def _ask(self, volume: str) -> bool:
        """Poll until all bricks answer, and return whether any was missing."""
        wait, now = self._waits[volume], asyncio.get_running_loop().time
        warn_at, began = now() + WARN_S, now()
        while missing := await _not_found(wait.missing) or await self._ask_all(wait.bricks):
            wait.missing = missing
            if now() > warn_at:
                warn_at = math.inf
                log.warning(
                    "a rebalance waits for bricks that this peer cannot reach; check `gd2 health`",
                    volume=volume,
                    bricks=missing,
                )
            await asyncio.sleep(AGAIN_S + min(now() - began, ANSWER_S))  # Let slow daemons recover.
            began = now()
        were_missing, wait.missing = wait.missing, ()
        return bool(were_missing)

    async def _ask_all(self, bricks: Sequence[Where]) -> list[Where]:
        """Ask for one volume at a time.

        A daemon surveys a replica's set before it reveals the port. On busy peers, the questions of
        several volumes would make each other late for as long as they are repeated.
        """
        async with self._turn:
            return await _not_found(bricks)


async def _not_found(bricks: Sequence[Where]) -> list[Where]:
    ports = await asyncio.gather(*(port_of_brick(host, path, ANSWER_S) for host, path in bricks))
    return [brick for brick, port in zip(bricks, ports, strict=True) if not port]
