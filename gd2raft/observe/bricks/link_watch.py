"""Samples each of this peer's bricks once after it has started (link_sample.py).

A brick with broken links is sampled again until they are repaired. Otherwise the task sleeps.
"""

import asyncio
import time
from collections.abc import Callable, Mapping

from gd2raft.observe.bricks import link_sample
from gd2raft.process.disk_calls import DISKS, Budget
from gd2raft.tasks import loop_time, wait_event

AGAIN_S, DISK_S = 1.0, 10.0
ONE = Budget("samples of links", 1)
"""A hung disk delays the other bricks' samples only once."""
SHARE_MAX, PAUSE_MAX_S = 0.05, 0.5
"""Sampling takes this share of a core, so that it does not delay a boot with many bricks."""
UNSURE_MAX = 3
"""A busy brick always has files that are being created, so its sample is repeated only so often."""


class LinkWatch:
    """Calls `on_change` when `broken` changes, which describes each sampled brick's fault or is ""."""

    def __init__(self, on_change: Callable[[], None]) -> None:
        self.broken: dict[str, str] = {}
        self._pids: Mapping[str, int] = {}
        self._due: dict[str, int] = {}  # The number of samples that each brick may still need.
        self._next_at = 0.0
        self._on_change = on_change
        self._wake = asyncio.Event()

    def watch(self, pids: Mapping[str, int]) -> None:
        """Take the pid of each started volume's brick by path, which is 0 if it has no process."""
        for path in self.broken.keys() - pids.keys():
            del self.broken[path]
        for path, pid in pids.items():
            if pid and pid != self._pids.get(path):
                self._due[path] = UNSURE_MAX
                self._wake.set()
        self._pids = pids

    async def run(self) -> None:
        while True:
            self._wake.clear()
            for path in list(self._due):
                await asyncio.sleep(self._next_at - loop_time())
                await self._sample(path)
            await wait_event(self._wake, AGAIN_S if self._due else None)

    async def _sample(self, path: str) -> None:
        left = self._due.pop(path)
        if not self._pids.get(path):  # An administrator may be copying a brick that does not run.
            return
        try:
            sample, cpu_s = await DISKS.run(path, _timed_sample, path, timeout_s=DISK_S, budget=ONE)
        except TimeoutError:
            self._due.setdefault(path, left)
            return
        self._next_at = loop_time() + min(PAUSE_MAX_S, cpu_s / SHARE_MAX)
        if sample.example or (sample.unsure and left > 1):
            self._due.setdefault(path, UNSURE_MAX if sample.example else left - 1)
        if not sample.example and sample.unsure and left > 1:
            return
        if path in self._pids and bool(self.broken.get(path)) != bool(sample.example):
            self.broken[path] = sample.example and f"one of them is {sample.example}"
            self._on_change()


def _timed_sample(path: str) -> tuple[link_sample.Sample, float]:
    began = time.thread_time()
    return link_sample.take(path), time.thread_time() - began
