"""Detects a brick whose process is suspended, or whose disk does not respond.

The daemon already writes or reads the stamp of every brick that is in use, and that call blocks when
the disk hangs. An idle brick gets a probe, which causes no I/O. This does not detect a deadlock
inside the brick's process.
"""

import asyncio
import contextlib
import os
from collections.abc import Callable
from typing import NamedTuple

from gd2raft.core import model
from gd2raft.feature_context import FeatureContext
from gd2raft.process import procfs
from gd2raft.process.disk_calls import BRIEF, DISKS, DiskHangs
from gd2raft.tasks import wait_event

LOOK_S = 5.0
LOOKS = 5
"""A brick hangs if this many looks in a row find the same obstacle, which takes 20 to 25 s.

Looks are counted instead of seconds, so that a pause of the whole machine is not taken for a hang.
"""
PROBE_S = 0.1
"""Waiting briefly for each probe lets one thread serve all working disks."""
SUSPENDED, DISK = "its process is suspended", "its disk does not respond"


class Stall(NamedTuple):
    """`obstacle` is SUSPENDED or identifies a blocked call. It is None if the brick works."""

    obstacle: object = None
    looks: int = 0

    def after(self, obstacle: object) -> Stall:
        if obstacle is None:
            return Stall()
        continues = obstacle is self.obstacle or self is RECORDED
        return Stall(obstacle, self.looks + 1 if continues else 1)

    @property
    def why(self) -> str:
        """Return why the brick hangs, or "" if it does not."""
        if self.looks < LOOKS:
            return ""
        return SUSPENDED if self.obstacle is SUSPENDED else DISK


RECORDED = Stall(looks=LOOKS)
"""The state of a brick that hung before this daemon started."""


class HangWatch:
    """Calls `on_change` when a brick begins or ceases to hang. `stalls` is keyed by path."""

    def __init__(self, context: FeatureContext, on_change: Callable[[], None]) -> None:
        self.stalls: dict[str, Stall] = {}
        self._context, self._on_change = context, on_change
        self._paths: list[str] = []
        self._wake = asyncio.Event()

    def watch(self, bricks: list[model.Brick]) -> None:
        self._paths = [brick.path for brick in bricks]
        status = self._context.processes.status
        kept = {path: stall for path, stall in self.stalls.items() if status(path).online}
        self.stalls = {path: kept.get(path, Stall()) for path in self._paths}
        if bricks:
            self._wake.set()

    async def run(self) -> None:
        while True:
            if not self._paths:
                self._wake.clear()
                await wait_event(self._wake, None)
            await asyncio.gather(self._look(), asyncio.sleep(LOOK_S))

    async def _look(self) -> None:
        for path in self._paths:
            obstacle = await self._obstacle(path)
            if (before := self.stalls.get(path)) is not None:
                self.stalls[path] = before.after(obstacle)
                if self.stalls[path].why != before.why:
                    self._on_change()

    async def _obstacle(self, path: str) -> object:
        if not (status := self._context.processes.status(path)).online:
            return None
        if procfs.is_suspended(status.pid):
            return SUSPENDED
        if DISKS.oldest(path) is None:
            with contextlib.suppress(DiskHangs):
                await DISKS.run(path, _probe, path, timeout_s=PROBE_S, budget=BRIEF)
        return DISKS.oldest(path)


def _probe(path: str) -> None:
    """Block while the file system is frozen. The kernel waits before it looks for the name."""
    with contextlib.suppress(OSError):
        os.rmdir(f"{path}/.glusterfs/gd2raft-never-exists")
