"""Maintains /var/lib/glusterd/glusterd.info, where scripts read the peer's id and op-version."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

import structlog

from gd2raft.core.kv import Event
from gd2raft.durable_files import write_durably
from gd2raft.membership import Membership

log = structlog.get_logger("gluster-cli")


class GlusterdInfo:
    """Updates the file when the op-version changes or the peer gets a new id after a detach."""

    def __init__(self, membership: Membership) -> None:
        self._membership = membership
        self._workdir: Path | None = None

    def keep_in(self, workdir: Path) -> None:
        """Start maintaining the file. Only the daemon that replaces glusterd may call this."""
        self._workdir = workdir
        self.on_events(None)

    def on_events(self, events: Sequence[Event] | None) -> None:
        if self._workdir is None or (cluster := self._membership.view().cluster()) is None:
            return
        try:
            write(self._workdir, self._membership.peer_id, cluster.op_version)
        except OSError as error:
            log.warning(
                "cannot write glusterd.info, so scripts and exporters may not find this peer's "
                "UUID; check that its directory is writable",
                cause=str(error),
            )


def write(workdir: Path, peer_id: str, op_version: int) -> None:
    """Write glusterd.info. Raises OSError.

    The file is left alone if the directory holds a glusterd's peers or volumes, because that
    glusterd needs its own file to start again.
    """
    path, text = workdir / "glusterd.info", f"UUID={peer_id}\noperating-version={op_version}\n"
    if any(workdir.glob("peers/*")) or any(workdir.glob("vols/*/info")):
        return
    if not path.exists() or path.read_text(errors="replace") != text:
        write_durably(path, text.encode())
