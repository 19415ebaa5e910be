"""The check schedule in a pool file."""

from pathlib import Path

import pytest
from plans_kit import MINIMAL, Planner

from gd2cli.tree import WordsCommand

pytestmark = pytest.mark.fast


def test_a_schedule_is_applied_once_and_removed(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(WordsCommand, "run", lambda *_: None)
    planner = Planner(tmp_path)
    planner.apply(MINIMAL)

    def schedule(value: str) -> list[str]:
        return planner.apply(f"volumes: {{data: {{check-schedule: {value}}}}}")

    assert schedule("{quick: weekly, deep: monthly, at: 2:30}") == [
        "volume check data schedule quick weekly deep monthly --at 02:30 --rate-limit 64MiB"
    ]
    assert schedule("{quick: weekly, deep: monthly, at: 02:30}") == []
    assert schedule("{}") == ["volume check data schedule off"]


def test_a_file_without_the_key_keeps_the_default_schedule_and_can_decline_it(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(WordsCommand, "run", lambda *_: None)
    planner = Planner(tmp_path)
    assert not [line for line in planner.apply(MINIMAL) if "check" in line]
    assert "deep: monthly" in planner.spec()
    other = "volumes: {b: {replica: 3, bricks: [N1:/c, N2:/c, N3:/c], check-schedule: {}}}"
    assert planner.apply(other)[-1] == "volume check b schedule off"
