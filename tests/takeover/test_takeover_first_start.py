"""The daemon does not start a new pool on a machine that glusterd manages."""

from pathlib import Path

import pytest

from gd2raft.config import Config
from gd2raft.gluster import glusterd_guard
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
        ([VOLFILE, VOLUME, f"glusterd/{glusterd_guard.MARKER}"], True, False),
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
    ("phase", "is_guarded", "refused"),
    [("glusterd", False, True), ("glusterd", True, False), ("gd2raft", False, False)],
)
def test_the_daemon_does_not_start_with_its_old_state_after_an_undo(
    tmp_path: Path, phase: journal.Phase, is_guarded: bool, refused: bool
) -> None:
    volfile, marker = tmp_path / VOLFILE, tmp_path / glusterd_guard.MARKER
    if is_guarded:
        marker.parent.mkdir()
        marker.touch()
    found = journal.Journal(phase=phase, pool="p", workdir=str(tmp_path), volfile=str(volfile))
    journal.save(tmp_path, found)
    message = first_start.refusal(
        Config(localstatedir=str(tmp_path)), volfile, tmp_path / "glusterd"
    )
    assert "Start glusterd instead" in message if refused else message == ""
