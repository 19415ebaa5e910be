"""The status of a job and the exit code of --wait tell what the job has left."""

from typing import Any

import pytest

from gd2cli.commands.brick_commands import job_text
from gd2cli.commands.waiting import check_completed
from gd2cli.output.tables import Paint
from gd2cli.problems import Problem

pytestmark = pytest.mark.fast

REBALANCE: dict[str, Any] = {
    "id": "j",
    "kind": "rebalance",
    "volume": "v",
    "option": "",
    "status": "completed",
    "bricks": [],
    "failures": 0,
    "skipped": 2,
    "parts": [],
    "careful": True,
}
SHRINK = REBALANCE | {"kind": "remove-brick", "bricks": ["peer:/b"]}


def text_of(job: dict[str, Any]) -> str:
    return job_text(job, Paint(False))


def test_a_rebalance_with_files_in_use_succeeds_and_says_how_to_move_them() -> None:
    job = REBALANCE | {"files-in-use": 2}
    check_completed(job)
    assert "files in use: 2; `gd2 volume rebalance v start force` moves" in text_of(job)
    assert "files in use: 2; stop the programs" in text_of(job | {"option": "force"})


def test_waiting_fails_if_glusterfs_has_skipped_a_file_of_a_shrink() -> None:
    with pytest.raises(Problem, match="has skipped 2 files"):
        check_completed(SHRINK | {"careful": False})
    check_completed(SHRINK | {"careful": False, "status": "committed"})


def test_a_shrink_that_has_skipped_only_files_of_the_remaining_sets_can_be_committed() -> None:
    check_completed(SHRINK)
    assert "finish the removal with" in text_of(SHRINK)
