"""When `gd2raft container` refuses to start. tests/deploy/test_container.py runs real containers."""

from pathlib import Path

import pytest

from gd2raft.daemon.container import refusal
from gd2raft.mount_table import Mount

pytestmark = pytest.mark.fast

ROOT = Mount("0:1", "/", "/", "btrfs", "/dev/sda", "rw")


@pytest.mark.parametrize(
    ("point", "fstype", "refused"),
    [
        ("/data/state", "xfs", False),
        ("/data", "ext4", False),
        ("/data/state", "tmpfs", True),
        ("/data/state/below", "xfs", True),
    ],
)
def test_the_state_must_be_on_a_persistent_volume(point: str, fstype: str, refused: bool) -> None:
    table = [ROOT, Mount("0:2", "/", point, fstype, "source", "rw")]
    assert bool(refusal(1, Path("/data/state"), table)) == refused


def test_it_runs_only_as_process_1() -> None:
    assert "must be process 1" in refusal(2, Path("/data/state"), [ROOT])
