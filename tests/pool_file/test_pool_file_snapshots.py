"""Snapshot settings and schedules in a pool file."""

from pathlib import Path

import pytest
from devices_kit import GIB, device
from plans_kit import MINIMAL, Planner

from gd2cli.tree import WordsCommand
from gd2raft.core.storage import devices
from gd2raft.features.snapshot.commands.schedule import SnapshotSchedule, plan_schedule

pytestmark = pytest.mark.fast


@pytest.fixture
def planner(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Planner:
    monkeypatch.setattr(WordsCommand, "run", lambda *_: None)
    return Planner(tmp_path)


def test_settings_and_schedules_are_applied_and_lower_retention_is_destructive(
    planner: Planner,
) -> None:
    planner.apply(MINIMAL)

    def schedule(value: str) -> list[str]:
        return planner.apply(f"volumes: {{data: {{snapshot-schedule: {value}}}}}")

    assert planner.apply("snapshot-config: {auto-delete: true, snap-max-soft-limit: 90}") == [
        "snapshot config auto-delete enable"
    ]
    assert schedule("{hourly: 24, daily: 7, at: 14:30}") == [
        "snapshot schedule data --hourly 24 --daily 7 --at 14:30"
    ]
    assert schedule("{daily: 3, at: 14:30}") == ["! snapshot schedule data --hourly 0 --daily 3"]
    assert schedule("{}") == ["snapshot schedule data off"]
    assert planner.apply("snapshot-config: {snap-max-hard-limit: 2}") == [
        "! snapshot config snap-max-hard-limit 2"
    ]
    assert planner.apply("snapshot-config: {auto-delete: false, snap-max-hard-limit: 1}") == [
        "snapshot config snap-max-hard-limit 1",
        "snapshot config auto-delete disable",
    ]
    assert planner.apply("snapshot-config: {auto-delete: true, snap-max-soft-limit: 50}") == [
        "! snapshot config snap-max-soft-limit 50",
        "snapshot config auto-delete enable",
    ]


@pytest.mark.parametrize(("factor", "warned"), [("", True), ("snapshot-factor: 1.5, ", False)])
def test_a_schedule_on_thin_pools_without_a_reserve_causes_a_warning(
    planner: Planner, factor: str, warned: bool
) -> None:
    disk = device(1, provisioner="lvm", size=100 * GIB)
    planner.pool.store(devices.device_key(disk.id), disk)
    planner.apply(f"volumes: {{v: {{size: 10GiB, {factor}snapshot-schedule: {{daily: 7}}}}}}")
    request = SnapshotSchedule(volume="v", daily=3)
    warnings = plan_schedule(planner.view, request, planner.pool.ids()).concerns
    assert ["snapshot-factor 1.5" in text for text in warnings] == [True] * warned


def test_a_team_has_an_owner_clients_and_a_schedule(planner: Planner) -> None:
    planner.apply(MINIMAL)
    team = "owner: 2001:100, allow: [10.0.0.1, 10.1.0.0/24], snapshot-schedule: {daily: 7}"
    commands = " ".join(planner.apply(f"volumes: {{data: {{{team}}}}}"))
    for words in ("owner-uid 2001", "owner-gid 100", "allow 10.0.0.1,10.1.0.0/24", "--daily 7"):
        assert words in commands
    assert planner.apply(f"volumes: {{data: {{{team}}}}}") == []
