"""A daemon in glusterd's place writes the marker that keeps glusterd from starting."""

from __future__ import annotations

import contextlib
from pathlib import Path

import pytest

from gd2raft.config import Config
from gd2raft.gluster import glusterd_guard, glusterd_volfile
from gd2raft.takeover import in_place, services

pytestmark = pytest.mark.fast


@pytest.mark.parametrize("glusterd_runs", [False, True])
def test_the_marker_exists_after_the_start_unless_glusterd_is_still_running(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, glusterd_runs: bool
) -> None:
    monkeypatch.setattr(services, "glusterd_runs", lambda: glusterd_runs)
    monkeypatch.setattr(services, "has_systemd", lambda: False)
    monkeypatch.setattr(glusterd_volfile, "VOLFILE", str(tmp_path / "glusterd.vol"))
    workdir = tmp_path / "glusterd"
    config = Config(localstatedir=str(tmp_path / "state"), glusterdworkdir=str(workdir))
    with contextlib.ExitStack() as until_exit:
        in_place.take(config, None, until_exit)
        assert glusterd_guard.is_marked(workdir) != glusterd_runs
