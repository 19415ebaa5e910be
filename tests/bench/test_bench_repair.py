"""`bench repair` on real bricks."""

import json
from pathlib import Path
from typing import Any

import pytest

from bench.repair import run


def summary_of(capsys: pytest.CaptureFixture[str], *arguments: str) -> dict[str, Any]:
    code = run.main([*arguments, "--seed", "1", "--json"])
    output = capsys.readouterr().out
    print(output)
    summary: dict[str, Any] = json.loads(output.splitlines()[-1])
    assert code == bool(summary["bad"])
    return summary


@pytest.mark.real
def test_wrong_bytes_and_modes_are_repaired(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    choice = ["--layouts", "replica3,replica2", "--faults", "flip,chmod"]
    choice += ["--records", str(tmp_path / "attempts")]
    summary = summary_of(capsys, *choice, "--rounds", "4", "--jobs", "2")
    assert (summary["rounds"], summary["bad"]) == (4, [])
    assert summary["repaired"] and summary["with_choice"]
    assert summary_of(capsys, *choice, "--rounds", "4")["attempts"] == 4, "a round ran twice"


@pytest.mark.real
@pytest.mark.long
def test_0_9_0_loses_files_that_were_written_into_a_brick(
    capsys: pytest.CaptureFixture[str],
) -> None:
    choice = ("--layouts", "replica3", "--faults", "write-tree")
    summary = summary_of(capsys, *choice, "--rounds", "1", "--against", "0.9.0")
    assert (summary["worse"], summary["misled"], summary["repaired"]) == (1, 1, 0)
