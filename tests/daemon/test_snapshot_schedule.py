"""The scheduler of snapshots, run against a real state with a simulated clock."""

import asyncio
import itertools
from typing import Any

import pytest
from pool_kit import Pool
from scheduler_kit import SimulatedLeader, at
from snapshot_kit import do, names, refusal, started, take

from gd2raft.core.volumes import schedules
from gd2raft.extension.scheduler import RETRY_S, Scheduler
from gd2raft.features.snapshot import admission, health, records
from gd2raft.features.snapshot.commands.create import SnapshotSurvey
from gd2raft.features.snapshot.records import Schedule
from gd2raft.features.snapshot.scheduler import SNAPSHOTS

pytestmark = pytest.mark.fast


class Leader(SimulatedLeader):
    """All bricks are online."""

    def __init__(self, pool: Pool, monkeypatch: pytest.MonkeyPatch, start: str) -> None:
        super().__init__(pool, monkeypatch, start, SNAPSHOTS)
        monkeypatch.setattr(admission, "time", self.clock)
        monkeypatch.setattr(admission, "_survey", self.survey)

    async def survey(self, *_: Any) -> SnapshotSurvey:
        return SnapshotSurvey()

    def times(self) -> list[str]:
        return [name.partition("_GMT-2026.")[2][:11] for name in names(self.pool) if "_GMT" in name]

    def missed(self, code: str = "SNAPSHOT_MISSED") -> list[str]:
        found = (each for check in health.CHECKS for each in check.find(self.view()))
        return [finding.what for finding in found if finding.code.name == code]


def test_each_period_keeps_its_newest_snapshots_whoever_leads(monkeypatch: Any) -> None:
    leader = Leader(pool := started(1), monkeypatch, "2026-01-30 10:20")
    take(pool, "manual")
    do(pool, "snapshot-schedule", volume="v", hourly=2, daily=2, monthly=2, at="02:15")
    for end in ("2026-01-30 10:21", "2026-02-01 02:16", "2026-02-01 02:17", "2026-02-03 05:30"):
        leader.lead_until(end)
    monthly, daily = ["01.30-10.20", "02.01-02.15"], ["02.02-02.15", "02.03-02.15"]
    assert leader.times() == [*monthly, *daily, "02.03-04.15", "02.03-05.15"]
    assert names(pool)[0] == "manual" and leader.missed() == []


def test_a_failed_run_is_reported_and_deletes_nothing(monkeypatch: Any) -> None:
    leader = Leader(pool := started(1), monkeypatch, "2026-03-01 00:00")
    do(pool, "snapshot-schedule", volume="v", hourly=2)
    leader.lead_until("2026-03-01 02:30")
    do(pool, "volume-stop", volume="v")
    leader.lead_until("2026-03-01 06:30")
    assert leader.times() == ["03.01-01.00", "03.01-02.00"]
    assert leader.missed() == [
        "a scheduled snapshot of volume v was missed: volume v is not started"
    ]
    do(pool, "volume-start", volume="v")
    leader.lead_until("2026-03-01 06:50")
    assert leader.times()[-1] == "03.01-06.30"
    assert leader.missed() == [] and leader.missed("SNAPSHOT_LATE")
    leader.lead_until("2026-03-01 07:01")
    assert leader.missed() == leader.missed("SNAPSHOT_LATE") == []


def test_runs_that_were_missed_without_a_leader_are_reported(monkeypatch: Any) -> None:
    leader = Leader(pool := started(1), monkeypatch, "2026-03-01 00:00")
    do(pool, "snapshot-schedule", volume="v", daily=7)
    leader.lead_until("2026-03-01 01:00")
    leader.now = at("2026-03-04 09:00")
    leader.lead_until("2026-03-04 10:00")
    assert leader.times() == ["03.01-00.00", "03.04-09.00"]
    assert leader.missed() == [] and leader.missed("SNAPSHOT_LATE")


def test_an_error_at_boot_is_not_reported_once_the_late_snapshot_exists(monkeypatch: Any) -> None:
    leader = Leader(pool := started(1), monkeypatch, "2026-03-01 00:00")
    do(pool, "snapshot-schedule", volume="v", daily=7)
    leader.lead_until("2026-03-01 01:00")
    for day in ("04", "05"):  # The servers are never on at midnight.
        leader.now = at(f"2026-03-{day} 09:00")
        do(pool, "volume-stop", volume="v")
        leader.lead_until(f"2026-03-{day} 09:00:03")
        assert "not started" in leader.missed()[0] and not leader.missed("SNAPSHOT_LATE")
        do(pool, "volume-start", volume="v")
        leader.lead_until(f"2026-03-{day} 09:01")
        assert leader.missed() == []
        assert leader.missed("SNAPSHOT_LATE") == [
            "the latest scheduled snapshot of volume v was taken late"
        ]


def test_a_failed_run_is_repeated_as_soon_as_its_volume_is_back(monkeypatch: Any) -> None:
    leader = Leader(pool := started(1), monkeypatch, "2026-03-01 00:00")
    do(pool, "snapshot-schedule", volume="v", daily=7)
    do(pool, "volume-stop", volume="v")
    same_leader = Scheduler(leader, SNAPSHOTS)  # type: ignore[arg-type]
    key = records.SCHEDULES + "v"
    while leader.now < at("2026-03-01 00:31"):
        wait_s = asyncio.run(same_leader.reconcile(key))
        leader.now += wait_s
    assert leader.missed() and wait_s <= RETRY_S
    do(pool, "volume-start", volume="v")
    asyncio.run(same_leader.reconcile(key))
    assert leader.times() == ["03.01-00.31"] and leader.missed() == []


def test_a_failure_is_not_reported_after_its_period_was_dropped(monkeypatch: Any) -> None:
    leader = Leader(pool := started(1), monkeypatch, "2026-03-01 00:00")
    do(pool, "snapshot-schedule", volume="v", hourly=2, daily=1)
    leader.lead_until("2026-03-01 00:30")
    do(pool, "volume-stop", volume="v")
    leader.lead_until("2026-03-01 02:00")
    assert leader.missed()
    do(pool, "snapshot-schedule", volume="v", hourly=0)
    leader.lead_until("2026-03-01 02:01")
    assert leader.missed() == leader.missed("SNAPSHOT_LATE") == []


def test_a_run_from_a_wrong_clock_does_not_hide_a_failure(monkeypatch: Any) -> None:
    leader = Leader(pool := started(1), monkeypatch, "2027-03-01 00:00")
    do(pool, "snapshot-schedule", volume="v", daily=2)
    leader.lead_until("2027-03-01 00:01")
    do(pool, "volume-stop", volume="v")
    leader.now = at("2026-03-01 12:00")
    leader.lead_until("2026-03-01 12:01")
    assert "not started" in leader.missed()[0]


def test_changing_a_schedule_misses_no_run_and_keeps_dropped_periods(monkeypatch: Any) -> None:
    leader = Leader(pool := started(1), monkeypatch, "2026-03-01 00:00")
    do(pool, "snapshot-schedule", volume="v", hourly=2, daily=1)
    leader.lead_until("2026-03-01 10:30")
    do(pool, "snapshot-schedule", volume="v", hourly=0, at="03:00")
    leader.lead_until("2026-03-01 11:30")
    assert leader.times() == ["03.01-00.00", "03.01-09.00", "03.01-10.00", "03.01-10.30"]
    assert leader.missed() == []


def test_a_run_that_another_leader_has_done_is_refused() -> None:
    pool = started(1)
    do(pool, "snapshot-schedule", volume="v", daily=1)
    take(pool, "first", periods={"daily": 0.0})
    again = {"volname": "v", "snapname": "second", "periods": {"daily": 0.0}}
    assert refusal(pool, "snapshot-create", **again).code == "already-so"


@pytest.mark.parametrize("wrong", ["2027-03-01 12:00", "2026-03-02 06:00", "2020-01-01 12:00"])
def test_retention_follows_the_real_order_after_a_wrong_clock(monkeypatch: Any, wrong: str) -> None:
    leader = Leader(pool := started(1), monkeypatch, wrong)
    do(pool, "snapshot-schedule", volume="v", daily=2)
    leader.lead_until(f"{wrong}:30")
    leader.now = at("2026-03-01 12:00")
    leader.lead_until("2026-03-01 12:01")
    assert len(names(pool)) == 2 and names(pool)[-1].endswith("2026.03.01-12.00.00")
    (schedule,) = records.all_schedules(pool.view())
    assert schedules.next_run(schedule, leader.now) == at("2026-03-02 00:00")
    leader.lead_until("2026-03-02 00:01")
    assert len(names(pool)) == 2 and leader.times() == ["03.01-12.00", "03.02-00.00"]


def test_auto_delete_removes_the_first_snapshot_whatever_its_date(monkeypatch: Any) -> None:
    leader = Leader(pool := started(1), monkeypatch, "2027-03-01 00:00")
    do(pool, "snapshot-config", snap_max_hard_limit=3, auto_delete=True)
    take(pool, "first")
    leader.now = at("2026-03-01 00:00")
    take(pool, "second")
    take(pool, "third")
    assert names(pool) == ["second", "third"]


def test_a_run_that_is_dated_in_the_future_does_not_stop_the_schedule() -> None:
    schedule = Schedule(volume="v", keep={"daily": 1}, taken={"daily": at("2036-01-01")})
    assert list(schedules.due(schedule, at("2026-01-01 12:00"))) == ["daily"]


@pytest.mark.parametrize(
    ("period", "ends"),
    [
        ("weekly", ["2028-01-31", "2028-02-07", "2028-02-14"]),
        ("monthly", ["2027-12-01", "2028-01-01", "2028-02-01", "2028-03-01", "2028-04-01"]),
    ],
)
def test_weeks_begin_on_monday_and_months_on_the_first(period: str, ends: list[str]) -> None:
    schedule = Schedule(volume="v", keep={period: 1}, offset_s=23 * 3600)
    for start, end in itertools.pairwise(at(f"{day} 23:00") for day in ends):
        assert schedules.end_of(schedule, period, start) == end
        assert schedules.end_of(schedule, period, end - 1) == end


@pytest.mark.parametrize(
    "fields", [{}, {"daily": 0}, {"daily": -1}, {"daily": 1, "at": "24:00"}, {"hourly": 256}]
)
def test_an_impossible_schedule_is_refused(fields: dict[str, Any]) -> None:
    pool = started(1)
    assert refusal(pool, "snapshot-schedule", volume="v", **fields).code == "bad-schedule"
    assert records.all_schedules(pool.view()) == []
