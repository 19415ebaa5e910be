"""Runs a scheduler against a real state with a simulated clock."""

import asyncio
import time
import uuid
from datetime import UTC, datetime
from types import SimpleNamespace
from typing import Any

import pytest
from pool_kit import Pool

from gd2raft.core.kv import Commit
from gd2raft.core.plan import Ids, Request, make_commit
from gd2raft.daemon.registry import commands, registry
from gd2raft.extension import scheduler


def at(text: str) -> float:
    return datetime.fromisoformat(text).replace(tzinfo=UTC).timestamp()


class SimulatedLeader:
    """The parts of a FeatureContext that the scheduler uses."""

    def __init__(
        self,
        pool: Pool,
        monkeypatch: pytest.MonkeyPatch,
        start: str,
        work: scheduler.ScheduledWork[Any],
    ) -> None:
        self.pool, self.view, self.store, self.now = pool, pool.view, self, at(start)
        self.work = work
        self.clock = SimpleNamespace(
            time=lambda: self.now,
            monotonic=lambda: self.now,
            gmtime=lambda: time.gmtime(self.now),
            strftime=time.strftime,
        )
        monkeypatch.setattr(scheduler, "time", self.clock)
        monkeypatch.setattr(scheduler, "SLEEP_MAX_S", 1e9)
        monkeypatch.setattr(pool, "ids", lambda: Ids(lambda: str(uuid.uuid4()), self.now))

    def online(self) -> frozenset[str]:
        return frozenset(self.pool.online)

    async def commit(self, commit: Commit, timeout_s: float) -> None:
        self.pool.commit(commit)

    async def run_command(
        self, command: str, request: Request, timeout_s: float, *_: object
    ) -> list[str]:
        context: Any = self
        for entry in registry().admission:
            if entry.prepare and entry.applies_to(request):
                request = await entry.prepare(context, request) or request
        plan = commands()[command].plan(self.view(), request, self.pool.ids())
        self.pool.commit(make_commit(self.pool.state, (), plan.changes))
        return []

    def lead_until(self, end: str) -> None:
        """Run a new scheduler, as after a change of leader, and sleep as long as it asks."""

        async def lead() -> None:
            own = scheduler.Scheduler(self, self.work)  # type: ignore[arg-type]
            while self.now < at(end):
                keys = dict(self.view().reader.list(self.work.prefix))
                self.now += min([await own.reconcile(key) for key in keys], default=1e9)
            self.now = at(end)

        asyncio.run(lead())
