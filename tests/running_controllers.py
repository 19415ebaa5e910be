"""Runs controllers with the daemon's runner, on a store in memory."""

import asyncio
import contextlib
from collections.abc import AsyncIterator, Callable, Mapping
from typing import Any

import msgspec

from bench.simulation.memberships import KnownPool
from gd2raft.core import model
from gd2raft.core.changes import Listener, Listeners, OwnVolumes
from gd2raft.core.plan import Change, make_commit
from gd2raft.daemon.controllers.runner import ControllerRunner
from gd2raft.extension.controller import AnyController
from gd2raft.store.state_watch import StateWatch


async def settle() -> None:
    """Let every task that is ready run until it waits."""
    for _ in range(50):
        await asyncio.sleep(0)


class ControllerHost(KnownPool):
    """The parts of a FeatureContext that every controller uses."""

    def instance(self, factory: Callable[[Any], Any]) -> Any:
        if factory not in self._instances:
            self._instances[factory] = factory(self)
        return self._instances[factory]

    def bricks(self, volume: model.Volume) -> list[model.Brick]:
        return [brick for brick in volume.bricks() if brick.peer_id == self.peer_id]

    async def write(self, records: Mapping[str, object]) -> None:
        """Store the records, and delete those that are None."""
        changes = [Change(key, msgspec.to_builtins(record)) for key, record in records.items()]
        await self.store.commit(make_commit(self.store, (), changes), timeout_s=5)
        await settle()

    @contextlib.asynccontextmanager
    async def running(self, *controllers: AnyController) -> AsyncIterator[ControllerRunner]:
        """Run the controllers as a daemon that has just started would."""
        self._instances: dict[object, object] = {}
        runner = ControllerRunner(self, controllers)  # type: ignore[arg-type]
        self.wake = runner.wake
        own = OwnVolumes(
            lambda: self.view().bricks_of(self.peer_id).volumes, runner.own_volume_listeners()
        )
        listeners = Listeners([*runner.listeners(), Listener.of(own.on_events, model.VOLUMES)])
        watch = StateWatch(self.store, listeners.tell)
        watch.start()
        runner.start()
        try:
            await settle()
            yield runner
        finally:
            watch.close()
            await runner.close()
