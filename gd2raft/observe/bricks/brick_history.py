"""Keeps the last hour of throughput and latency of this peer's bricks in memory.

Only profiled volumes (`gd2 volume profile VOLUME start`) are sampled, whether or not anyone is
watching. No data is sent until it is requested. The task sleeps while no volume is profiled.
"""

import asyncio
import time
from collections import deque
from collections.abc import Awaitable, Callable, Mapping
from typing import Any

from gd2raft.core import model
from gd2raft.core.monitoring.clients import throughput
from gd2raft.core.monitoring.clients.throughput import SLOT_S, SLOTS_KEPT, Load
from gd2raft.feature_context import FeatureContext
from gd2raft.queries.built_in import PROFILE, History, ProfileWanted
from gd2raft.queries.kind import Answered
from gd2raft.tasks import Worker

AskHere = Callable[[str, str, Mapping[str, Any]], Awaitable[Answered]]
"""Runs a query on this peer: (volume, query name, arguments) -> answer."""


class _Brick:
    def __init__(self, counted: Load) -> None:
        self.slots: deque[tuple[int, Load]] = deque(maxlen=SLOTS_KEPT)
        self._counted = counted
        self._at = time.monotonic()

    def record(self, slot: int, counted: Load) -> None:
        now = time.monotonic()
        if rate := throughput.rate(self._counted, counted, now - self._at):
            self.slots.append((slot, rate))
        self._counted = counted
        self._at = now


class BrickHistory(Worker):
    """Samples profiled bricks. Call start(), then changed() when a volume may have changed."""

    task_name = "brick throughput history"

    def __init__(self, context: FeatureContext, ask: AskHere) -> None:
        self._context = context
        self._ask = ask
        self._bricks: dict[str, _Brick] = {}
        self._wake = asyncio.Event()

    def changed(self) -> None:
        self._wake.set()

    async def answer(
        self, here: object, volume: model.Volume, arguments: object
    ) -> dict[str, History]:
        known = [brick.id for brick in volume.bricks() if brick.id in self._bricks]
        return {brick: {"slots": list(self._bricks[brick].slots)} for brick in known}

    async def _run(self) -> None:
        while True:
            self._wake.clear()
            volumes = self._profiled()
            for gone in self._bricks.keys() - {b.id for v in volumes for b in v.bricks()}:
                del self._bricks[gone]
            slot = round(time.time() / SLOT_S)
            await asyncio.gather(*(self._record(volume, slot) for volume in volumes))
            if not volumes:
                await self._wake.wait()
            await asyncio.sleep((round(time.time() / SLOT_S) + 1) * SLOT_S - time.time())

    def _profiled(self) -> list[model.Volume]:
        return list(filter(throughput.is_profiled, self._context.started_volumes()))

    async def _record(self, volume: model.Volume, slot: int) -> None:
        wanted = ProfileWanted(option="info-cumulative-peek")
        answered = await self._ask(volume.name, PROFILE.name, wanted)
        for brick, profile in PROFILE.decode({"": answered}).merged().items():
            if "cumulative" not in profile:
                continue
            counted = throughput.counted(profile["cumulative"])
            if brick in self._bricks:
                self._bricks[brick].record(slot, counted)
            else:
                self._bricks[brick] = _Brick(counted)
