"""Runs the features' metric collectors for a scrape.

Anyone may be able to scrape, and a collector may read a disk that hangs. Each collector therefore
runs at most once at a time and for a bounded share of the time, and a scrape does not wait long.
"""

import asyncio
from collections.abc import Sequence

import structlog

from gd2raft.extension.feature import Collector
from gd2raft.feature_context import FeatureContext
from gd2raft.tasks import cancel_tasks, loop_time

WAIT_S = 3.0
SHARE_MAX = 0.05
"""A result is reused until its collector has used no more than this share of the time."""
REUSE_S_MAX = 60.0


class FeatureMetrics:
    def __init__(self, context: FeatureContext, collectors: Sequence[Collector]) -> None:
        self._context = context
        self._collectors = collectors
        self._latest: dict[Collector, asyncio.Task[str]] = {}
        self._due: dict[Collector, float] = {}

    async def text(self) -> str:
        """Return the metrics, without those of a collector that takes longer than WAIT_S."""
        for collector in self._collectors:
            task = self._latest.get(collector)
            if task is None or (task.done() and loop_time() >= self._due[collector]):
                self._latest[collector] = asyncio.create_task(self._collect(collector))
        if running := [task for task in self._latest.values() if not task.done()]:
            await asyncio.wait(running, timeout=WAIT_S)
        return "".join(task.result() for task in self._latest.values() if task.done())

    async def close(self) -> None:
        await cancel_tasks(*self._latest.values())
        self._latest.clear()

    async def _collect(self, collector: Collector) -> str:
        began = loop_time()
        try:
            return "".join(await collector(self._context))
        except Exception as error:  # One feature must not cost the operator all other metrics.
            name = collector.__module__
            structlog.get_logger("metrics").error(
                "cannot collect the metrics of one feature, so they are missing from /metrics; "
                "please report this bug (see `gd2 support-bundle --help`)",
                of=name,
                exc_info=error,
            )
            return ""
        finally:
            self._due[collector] = began + min(REUSE_S_MAX, (loop_time() - began) / SHARE_MAX)
