"""The daemon does not start a new pool on a machine that glusterd manages."""

from __future__ import annotations

from pathlib import Path

import pytest

from gd2raft.config import Config
from gd2raft.takeover import first_start, journal

pytestmark = pytest.mark.fast

VOLFILE, VOLUME = "glusterd.vol", "glusterd/vols/v/info"


@pytest.mark.parametrize(
    ("files", "usual_directory", "refused"),
    [
        ([VOLFILE, VOLUME], True, True),
        ([VOLFILE, "glusterd/peers/0f3a"], True, True),
        ([VOLFILE, "glusterd/glusterd.info"], True, False),
        ([f"{VOLFILE}.unused", VOLUME], True, False),
        ([VOLFILE, VOLUME, "state/peer.json"], True, False),
        ([VOLFILE, VOLUME, "state/takeover.json"], True, False),
        ([VOLFILE, VOLUME], False, False),
    ],
)
def test_only_the_first_start_beside_a_glusterd_in_use_is_refused(
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    files: list[str],
    usual_directory: bool,
    refused: bool,
) -> None:
    for name in files:
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).touch()
    config = Config(localstatedir=str(tmp_path / "state"))
    if usual_directory:
        monkeypatch.setattr(first_start, "default_of", lambda _: config.localstatedir)
    message = first_start.refusal(config, tmp_path / VOLFILE, tmp_path / "glusterd")
    assert "gd2 takeover check" in message if refused else message == ""


@pytest.mark.parametrize(
    ("phase", "has_volfile", "refused"),
    [("glusterd", True, True), ("glusterd", False, False), ("gd2raft", True, False)],
)
def test_the_daemon_does_not_start_with_its_old_state_after_an_undo(
    tmp_path: Path, phase: journal.Phase, has_volfile: bool, refused: bool
) -> None:
    volfile = tmp_path / VOLFILE
    if has_volfile:
        volfile.touch()
    journal.save(tmp_path, journal.Journal(phase=phase, pool="p", workdir="", volfile=str(volfile)))
    message = first_start.refusal(
        Config(localstatedir=str(tmp_path)), volfile, tmp_path / "glusterd"
    )
    assert "Start glusterd instead" in message if refused else message == ""
