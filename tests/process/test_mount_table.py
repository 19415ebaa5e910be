"""Mount points are found however their paths are spelled."""

from pathlib import Path

import pytest

from gd2raft import mount_table

pytestmark = pytest.mark.fast


def test_a_mount_is_found_below_a_symbolic_link(tmp_path: Path) -> None:
    (tmp_path / "link").symlink_to("/")
    assert mount_table.is_mounted(tmp_path / "link/proc")
    assert not mount_table.is_mounted(tmp_path / "link/proc/1")


def test_paths_with_spaces_and_invalid_utf8_are_parsed(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(mount_table, "TABLE", tmp_path / "mountinfo")
    mount_table.TABLE.write_bytes(
        b"31 1 0:2 / /caf\xe9 rw - tmpfs none rw\n32 1 0:3 / /my\\040disk rw - tmpfs none rw\n"
    )
    assert mount_table.is_mounted("/my disk")
