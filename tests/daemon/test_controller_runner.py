"""The runner keeps the promises that `Controller` makes."""

import asyncio
import contextlib
from collections.abc import AsyncIterator
from typing import Any

import pytest
from memory_store import MemoryStore
from running_controllers import settle
from waiting import until

from bench.simulation.memberships import KnownPool
from gd2raft import tasks
from gd2raft.core.changes import Changes, tell
from gd2raft.core.kv import Event
from gd2raft.core.plan import BadExtension, Unavailable
from gd2raft.daemon.controllers import runner
from gd2raft.daemon.controllers.runner import ControllerRunner
from gd2raft.extension.controller import Controller

pytestmark = pytest.mark.fast


class Probe:
    """A controller that counts its calls, and returns or raises `outcomes` one by one."""

    def __init__(self, *outcomes: object, **fields: Any) -> None:
        self.outcomes = list(outcomes)
        self.calls = self.cancelled = self.stops = 0
        self.gate = asyncio.Event()
        self.gate.set()
        self.pool: Any = KnownPool("p1", MemoryStore())
        self.controller = Controller(
            name="probe", reconcile=self.reconcile, watches=("things/",), stop=self.stop, **fields
        )
        self.runner = ControllerRunner(self.pool, [self.controller])

    async def reconcile(self, context: object) -> Any:
        self.calls += 1
        try:
            await self.gate.wait()
        except asyncio.CancelledError:
            self.cancelled += 1
            raise
        outcome = self.outcomes.pop(0) if self.outcomes else None
        if isinstance(outcome, Exception):
            raise outcome
        return outcome

    async def stop(self, context: object) -> None:
        self.stops += 1

    async def change(self, *keys: str) -> None:
        """Announce changes of these keys, or of everything if none is given."""
        tell(self.runner.listeners(), Changes([Event(1, k, b"") for k in keys]) if keys else None)
        await settle()

    @contextlib.asynccontextmanager
    async def running(self) -> AsyncIterator[Probe]:
        self.runner.start()
        try:
            await settle()
            yield self
        finally:
            await self.runner.close()


def test_a_controller_runs_at_the_start_and_after_relevant_changes_only() -> None:
    async def body() -> None:
        async with Probe(is_relevant=lambda _, event: event.key != "things/dull").running() as p:
            await p.change("others/a", "things/dull")
            assert p.calls == 1
            await p.change("things/a")
            assert p.calls == 2
            await p.change()
            assert p.calls == 3
            p.runner.wake("probe")
            await settle()
            assert p.calls == 4

    asyncio.run(body())


def test_changes_during_a_call_cause_exactly_one_more_call() -> None:
    async def body() -> None:
        probe = Probe()
        probe.gate.clear()
        async with probe.running():
            await probe.change("things/a")
            await probe.change("things/b")
            assert probe.calls == 1
            probe.gate.set()
            await settle()
            assert probe.calls == 2

    asyncio.run(body())


def test_a_returned_delay_schedules_the_next_call() -> None:
    async def body() -> None:
        async with Probe(0.001, 0.0).running() as probe:
            await until(lambda: probe.calls == 3)

    asyncio.run(body())


def test_a_leader_only_controller_follows_the_leadership_and_stops_with_the_daemon() -> None:
    async def body() -> None:
        probe = Probe(leader_only=True)
        probe.pool.leader = False
        probe.gate.clear()
        async with probe.running():
            await probe.change("things/a")
            assert probe.calls == 0
            for leads, expected in ((True, (1, 0, 0)), (False, (1, 1, 1)), (True, (2, 1, 1))):
                probe.pool.leader = leads
                probe.runner.role_changed()
                await settle()
                assert (probe.calls, probe.cancelled, probe.stops) == expected
        assert (probe.cancelled, probe.stops) == (2, 2)

    asyncio.run(body())


@pytest.mark.parametrize("needs_current_state", [True, False])
def test_a_controller_waits_for_the_current_state_unless_it_opts_out(
    needs_current_state: bool,
) -> None:
    async def body() -> None:
        probe = Probe(needs_current_state=needs_current_state)
        probe.pool.current = False
        async with probe.running():
            assert probe.calls == (0 if needs_current_state else 1)
            probe.pool.current = True
            await probe.change()
            assert probe.calls == (1 if needs_current_state else 2)

    asyncio.run(body())


@pytest.mark.parametrize(
    ("outcome", "reported"),
    [(KeyError("bug"), ["KeyError"]), ("soon", ["ValueError"]), (Unavailable("no quorum"), [])],
)
def test_a_failed_call_is_retried_and_reported_unless_the_store_was_unavailable(
    outcome: object, reported: list[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(tasks, "RESTART_FIRST_S", 0.001)
    monkeypatch.setattr(runner, "UNAVAILABLE_RETRY_S", 0.001)

    async def body() -> None:
        async with Probe(None, outcome).running() as probe:
            probe.gate.clear()
            await probe.change("things/a")
            probe.gate.set()
            probe.gate.clear()  # The retry stays blocked.
            await until(lambda: probe.calls == 3)
            assert [failure.error for failure in tasks.failures()] == reported
            probe.gate.set()
            await until(lambda: not tasks.failures())

    asyncio.run(body())


def test_a_filter_that_raises_wakes_the_controller() -> None:
    async def body() -> None:
        async with Probe(is_relevant=lambda _, event: {}[event.key]).running() as probe:
            await probe.change("things/a")
            assert probe.calls == 2

    asyncio.run(body())


def test_two_controllers_cannot_share_a_name() -> None:
    probe = Probe()
    with pytest.raises(BadExtension, match="two controllers are named 'probe'"):
        ControllerRunner(probe.pool, [probe.controller, probe.controller])
