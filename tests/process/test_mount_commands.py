"""Every mount of the daemon takes its command line from one module, which restricts it."""

import re
from pathlib import Path

import pytest

import gd2raft
from gd2raft.features.georep.programs import mount_options, root_gate
from gd2raft.mount_table import Mount
from gd2raft.process import mount_commands

pytestmark = pytest.mark.fast

STARTS_A_MOUNT = re.compile(r'[(\[]\s*"(mount|glusterfs)",\s*("-|\*)|--volfile-server')
MAY_START_MOUNTS = {
    "process/mount_commands.py",
    "core/volumes/mount_lines.py",  # It writes the line that users run on their own machines.
    "process/command_line.py",  # Bricks and services have a volfile server too.
    "features/georep/programs/jail.py",  # It builds a private tree, and cannot import the daemon.
}


def test_no_other_module_builds_a_mount_command() -> None:
    root = Path(gd2raft.__file__).parent
    found = (path for path in root.rglob("*.py") if STARTS_A_MOUNT.search(path.read_text()))
    assert {str(path.relative_to(root)) for path in found} == MAY_START_MOUNTS


def test_gsyncd_mounts_with_the_same_restrictions() -> None:
    for copy in (mount_options.RESTRICTED, root_gate.RESTRICTED):
        assert tuple(f"--{each}" for each in copy) == mount_commands.CLIENT_RESTRICTIONS


@pytest.mark.parametrize(
    ("options", "remounted"),
    [
        ("rw,noatime,wsync", "remount,bind,rw,nosuid,nodev"),
        ("ro,noexec,relatime,rw", "remount,bind,ro,noexec,nosuid,nodev"),
    ],
)
def test_restricting_a_mount_lifts_no_other_restriction(options: str, remounted: str) -> None:
    mount = Mount("7:1", "/", "/m", "xfs", "/dev/loop1", options)
    assert not mount_commands.is_restricted(mount)
    assert remounted in mount_commands.restricting(mount)
