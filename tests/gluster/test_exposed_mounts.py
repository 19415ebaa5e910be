"""Health advises a new password only for mounts that the daemon would then replace."""

from pathlib import Path
from types import SimpleNamespace

import pytest

from gd2raft import mount_table
from gd2raft.gluster import exposed_mounts
from gd2raft.mount_table import Mount
from gd2raft.process import procfs

pytestmark = pytest.mark.fast


@pytest.mark.parametrize(
    ("name", "has_note", "is_reported"),
    [
        ("shared_storage", True, True),
        ("shares/gluster_shared_storage", False, True),
        ("shared_storage", False, False),
    ],
)
def test_shared_storage_that_the_administrator_has_mounted_gets_no_advice_that_would_end_it(
    name: str, has_note: bool, is_reported: bool, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    point = str(tmp_path / name)
    if has_note:
        Path(f"{point}.volume-id").touch()
    mount = Mount("0:1", "/", point, "fuse.glusterfs", "node1:/gluster_shared_storage", "rw")
    client = SimpleNamespace(words=("glusterfs", point))
    monkeypatch.setattr(exposed_mounts, "GLUSTER_RUN", str(tmp_path))
    monkeypatch.setattr(mount_table, "mounts", lambda: [mount])
    monkeypatch.setattr(procfs, "running", lambda: [("self", client)])
    assert bool(list(exposed_mounts.troubles())) == is_reported
