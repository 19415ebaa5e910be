"""Snapshot settings and schedules in a pool file."""

from __future__ import annotations

from pathlib import Path

import pytest
from plans_kit import MINIMAL, Planner

from gd2cli.tree import WordsCommand
from gd2raft.core import model
from gd2raft.core.pool.feature_levels import FEATURE_LEVEL

pytestmark = pytest.mark.fast


def test_settings_and_schedules_are_applied_and_lower_retention_is_destructive(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(WordsCommand, "run", lambda *_: None)
    planner = Planner(tmp_path)
    planner.pool.store(model.CLUSTER, model.Cluster(id="pool", feature_level=FEATURE_LEVEL))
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
