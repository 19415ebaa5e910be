"""Whose a peer is that has a glusterd.info, but was never taken over."""

from __future__ import annotations

import fcntl
from pathlib import Path

import pytest

from gd2raft.config import Config
from gd2raft.takeover import services, settings, status


def test_a_peer_that_began_with_gd2raft_is_not_called_glusterds(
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
