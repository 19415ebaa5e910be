"""The status of a peer that has a glusterd.info but was never taken over, and what `finish` keeps."""

import fcntl
import tarfile
from pathlib import Path

import pytest

from gd2raft.config import Config
from gd2raft.takeover import journal, services, settings, status


def test_a_peer_that_began_with_gd2raft_is_not_reported_as_glusterds(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(settings, "read", lambda: {"working-directory": str(tmp_path)})
    monkeypatch.setattr(services, "glusterd_runs", lambda: False)
    (tmp_path / "glusterd.info").write_text("UUID=a\n")
    config = Config(localstatedir=str(tmp_path))
    assert status.owners(config)[0].owner == "glusterd"
    with (tmp_path / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        assert status.owners(config)[0].owner == "gd2raft"
    (tmp_path / "peer.json").touch()
    assert status.owners(config)[0].owner == "gd2raft", "its daemon is merely stopped"
    (tmp_path / "vols/v").mkdir(parents=True)
    (tmp_path / "vols/v/info").touch()
    assert status.owners(config)[0].owner == "glusterd"


def test_the_archive_has_glusterds_files_and_not_the_brick_among_them(tmp_path: Path) -> None:
    workdir = tmp_path / "glusterd"
    (workdir / "ss_brick/data").mkdir(parents=True)
    (workdir / "glusterd.info").write_text("UUID=a\n")
    over = journal.Journal(phase="gd2raft", pool="p", workdir=str(workdir), volfile="")
    journal.save(tmp_path, over)
    with tarfile.open(status.finish(Config(localstatedir=str(tmp_path)))) as archive:
        assert archive.getnames() == ["glusterd", "glusterd/glusterd.info"]
