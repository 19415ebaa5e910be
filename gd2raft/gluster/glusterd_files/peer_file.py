"""Writes glusterd.info, where scripts read the peer's id and op-version."""

from pathlib import Path

from gd2raft.durable_files import write_durably
from gd2raft.gluster import glusterd_directory


def write(workdir: Path, peer_id: str, op_version: int) -> None:
    """Write glusterd.info. Raises OSError.

    The file is left alone if the directory holds a glusterd's peers or volumes, because that
    glusterd needs its own file to start again.
    """
    path, text = workdir / "glusterd.info", f"UUID={peer_id}\noperating-version={op_version}\n"
    if path.exists() and path.read_text(errors="replace") == text:
        return
    if not glusterd_directory.is_in_use(workdir):
        write_durably(path, text.encode())
