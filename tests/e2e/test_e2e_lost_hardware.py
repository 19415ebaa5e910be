"""Runs three cells of `bench advice`, in which only the printed commands are typed."""

from pathlib import Path

import pytest

from bench.advice.cells import PASSED, Cell, judge
from bench.advice.faults import NONE, SAME

pytestmark = [pytest.mark.real, pytest.mark.timeout(900)]


def typed(cell: Cell, directory: Path) -> list[str]:
    """Return the names of the commands that have led out of the cell's fault."""
    verdict, why, commands = judge(cell, directory)
    print(*(log.read_text() for log in directory.glob("*/commands.log")))
    assert verdict == PASSED, why
    return [" ".join(command.split()[:2]) for command in commands]


def test_a_server_with_a_volume_by_size_is_replaced(tmp_path: Path) -> None:
    assert typed(Cell("sized", "server", 3, SAME), tmp_path)[:2] == ["peer replace", "device add"]


def test_a_heal_that_waits_for_a_lost_server_continues_without_it(tmp_path: Path) -> None:
    assert typed(Cell("plain", "server-and-disk", 3, NONE), tmp_path)[0] == "volume remove-brick"
    (log,) = tmp_path.glob("*/commands.log")
    assert "only one complete copy is left" in (text := log.read_text())
    assert "self-heal is filling" not in text


def test_snapshots_survive_the_reinstallation_of_every_server(tmp_path: Path) -> None:
    cell = Cell("snapshots", "system-disks-in-turn", 2, NONE)
    assert typed(cell, tmp_path).count("peer replace") == 2
