"""glusterd.info names this peer, unless a glusterd still needs the file."""

from pathlib import Path

import pytest

from gd2raft.gluster.glusterd_files import peer_file


@pytest.mark.parametrize(
    ("there", "peer_id"), [("vols/v/quota.conf", "new"), ("vols/v/info", "old"), ("peers/a", "old")]
)
def test_only_a_glusterd_with_peers_or_volumes_keeps_its_id(
    tmp_path: Path, there: str, peer_id: str
) -> None:
    peer_file.write(tmp_path, "old", 100000)
    (tmp_path / there).parent.mkdir(parents=True)
    (tmp_path / there).touch()
    peer_file.write(tmp_path, "new", 100000)
    assert (tmp_path / "glusterd.info").read_text() == f"UUID={peer_id}\noperating-version=100000\n"
