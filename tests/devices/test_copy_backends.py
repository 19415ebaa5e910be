"""The refusals of back ends that cannot be provoked with a real disk here."""

import asyncio
from pathlib import Path

import pytest

from gd2raft import mount_table
from gd2raft.devices.snapshots import backends
from gd2raft.devices.snapshots.backend import Unsuitable

pytestmark = pytest.mark.fast


def test_zfs_is_refused_by_name(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (brick := tmp_path / "tank one" / "brick").mkdir(parents=True)
    (table := tmp_path / "mountinfo").write_text(
        "20 1 8:1 / / rw - ext4 /dev/sda1 rw\n"
        f"21 20 0:44 / {tmp_path}/tank\\040one rw shared:7 - zfs tank/one rw,xattr\n"
    )
    monkeypatch.setattr(mount_table, "TABLE", table)
    with pytest.raises(Unsuitable, match="it is on ZFS") as refused:
        asyncio.run(backends.detect(str(brick)))
    assert "btrfs subvolumes" in refused.value.hint
