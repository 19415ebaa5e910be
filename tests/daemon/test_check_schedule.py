"""The default check schedule, run against a real state with a simulated clock."""

import asyncio
import time
from typing import Any

import pytest
from health_kit import run_checks
from memory_store import MemoryStore
from msgspec.structs import replace
from pool_kit import Pool, peer_id
from running_controllers import ControllerHost
from scheduler_kit import SimulatedLeader, at
from snapshot_kit import do, started, take, volume
from waiting import until

from gd2raft.core.plan import Request
from gd2raft.core.volumes import schedules
from gd2raft.extension import scheduler
from gd2raft.features.check import default_schedule, monitoring, records
from gd2raft.features.check.upkeep import CHECKS

pytestmark = pytest.mark.fast
START = "2026-03-01 00:00"


class Leader(SimulatedLeader):
    """Creates the volume v, and ends each check at once with the given gaps."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        super().__init__(pool := started(3, replica=3), monkeypatch, START, CHECKS)
        self.runs: list[records.Run] = []
        self.gaps: tuple[str, ...] = ()
        pool.store(records.SCHEDULES + "v", default_schedule.for_volume(volume(pool), self.now))

    async def run_command(self, command: str, request: Request, timeout_s: float) -> None:
        await super().run_command(command, request, timeout_s)
        self.end_check()

    def end_check(self) -> None:
        (run,) = records.all_runs(self.view())
        progress = replace(run.progress, ended=self.now, incomplete=self.gaps)
        self.runs.append(replace(run, progress=progress, checked=0 if self.gaps else self.now))
        self.pool.store(records.RUNS + "v", self.runs[-1])


def codes(pool: Pool) -> list[str]:
    return [each.code.name for each in run_checks(monitoring.CHECKS, pool.view())]


def scheduled(pool: Pool) -> list[str]:
    return [schedule.volume for schedule in records.all_schedules(pool.view())]


def test_new_volumes_and_clones_get_a_schedule_if_they_have_redundancy() -> None:
    pool = started(3, replica=3)
    pool.volume("plain", "node1:/plain")
    pool.volume("dispersed", "node1:/d", "node2:/d", "node3:/d", disperse=3)
    take(pool)
    do(pool, "snapshot-clone", snapshot="s", clonename="restored")
    do(pool, "volume-clone", volume="v", name="clone")
    assert scheduled(pool) == ["clone", "dispersed", "restored", "v"]
    do(pool, "volume-delete", volume="dispersed")
    assert scheduled(pool) == ["clone", "restored", "v"]


def test_a_volume_without_a_schedule_has_a_notice_until_it_is_checked_or_scheduled() -> None:
    pool = Pool()
    pool.volume("v", "node1:/b", "node2:/b", "node3:/b", replica=3)
    do(pool, "check-unschedule", volume="v")
    assert (scheduled(pool), codes(pool)) == ([], [])
    do(pool, "volume-start", volume="v")
    assert codes(pool) == ["NEVER_CHECKED"]
    do(pool, "check-schedule", volume="v", quick="weekly")
    assert codes(pool) == []
    do(pool, "check-unschedule", volume="v")
    do(pool, "volume-check", volume="v")
    assert codes(pool) == ["NEVER_CHECKED"]
    (run,) = records.all_runs(pool.view())
    pool.store(records.RUNS + "v", replace(run, checked=2000.0))
    assert codes(pool) == []


def test_the_checks_of_many_volumes_are_spread_and_spare_the_first_day() -> None:
    now, one = at(START), volume(started(3, replica=3))
    made = [default_schedule.for_volume(replace(one, id=str(n)), now) for n in range(300)]
    assert min(schedules.next_run(each, now) for each in made) >= now + schedules.DAY_S
    deep = [time.gmtime(schedules.end_of(each, "monthly", now)) for each in made]
    assert len({each.tm_mday for each in deep}) >= 20
    assert len({each.tm_hour for each in deep}) == 24


def test_a_year_has_weekly_and_monthly_checks_and_no_repair(monkeypatch: Any) -> None:
    leader = Leader(monkeypatch)
    leader.lead_until("2027-03-01 00:00")
    assert sum(run.progress.deep for run in leader.runs) == 12
    assert 52 <= len(leader.runs) <= 65
    assert not any(run.then_repair or run.progress.action == "repair" for run in leader.runs)
    assert codes(leader.pool) == []


@pytest.mark.parametrize("obstacle", ["stopped volume", "offline peer"])
def test_a_check_that_must_wait_stores_nothing_and_runs_later(
    monkeypatch: Any, obstacle: str
) -> None:
    """A restored server would otherwise fork the history before it meets its partner."""
    leader = Leader(monkeypatch)
    if obstacle == "offline peer":
        leader.pool.online.remove(peer_id(2))
    else:
        do(leader.pool, "volume-stop", volume="v")
    revision = leader.pool.state.revision
    leader.lead_until("2026-05-01 00:00")
    assert (leader.pool.state.revision, codes(leader.pool)) == (revision, [])
    leader.pool.online.add(peer_id(2))
    if obstacle == "stopped volume":
        do(leader.pool, "volume-start", volume="v")
    leader.lead_until("2026-05-01 00:01")
    assert (leader.runs[0].progress.deep, codes(leader.pool)) == (True, [])


def test_an_incomplete_check_is_reported_once_the_schedule_has_been_due(monkeypatch: Any) -> None:
    leader = Leader(monkeypatch)
    leader.gaps = ("brick node2:/b: it is offline",)
    do(leader.pool, "volume-check", volume="v")
    leader.end_check()
    assert codes(leader.pool) == []
    leader.lead_until("2026-03-09 00:00")
    assert codes(leader.pool) == ["CHECK_MISSED"]


def test_a_schedule_runs_when_the_clock_is_set_forward(monkeypatch: pytest.MonkeyPatch) -> None:
    leader, host, runs = Leader(monkeypatch), ControllerHost("p1", MemoryStore()), list[str]()
    leader.clock.monotonic = lambda: 0.0
    monkeypatch.setattr(scheduler, "SLEEP_MAX_S", 0.001)

    async def run(context: object, schedule: schedules.Schedule, due: object) -> None:
        runs.append(schedule.volume)

    async def body() -> None:
        await host.write({records.SCHEDULES + "v": records.all_schedules(leader.view())[0]})
        async with host.running(replace(CHECKS, run=run).controller()):
            assert runs == []
            leader.now += 70 * schedules.DAY_S
            await until(lambda: runs == ["v"])

    asyncio.run(body())
