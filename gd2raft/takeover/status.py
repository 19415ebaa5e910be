"""`gd2 takeover status`, which shows each peer's daemon, and `gd2 takeover finish`."""

import os
import socket
import tarfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import msgspec

from gd2raft.config import Config
from gd2raft.core.glusterd.takeover import ARCHIVE
from gd2raft.gluster import glusterd_directory as glusterd
from gd2raft.gluster import glusterd_guard
from gd2raft.peers import identity
from gd2raft.peers.joining import takeover_arrival
from gd2raft.takeover import back, services, settings, stock
from gd2raft.takeover import journal as journals
from gd2raft.takeover.journal import TakeoverRefused
from gd2raft.takeover.stock import Owner

SHARED_STORAGE = "glusterd/ss_brick"
"""The brick of gluster_shared_storage. It is not archived, because clients keep writing to it."""


class PeerOwner(msgspec.Struct, frozen=True):
    id: str
    name: str
    owner: Owner


def owners(config: Config) -> list[PeerOwner]:
    """Return the daemon of each peer, this peer first. Raises DirectoryError or JournalError."""
    journal = journals.load(config.state)
    workdir = settings.workdir(settings.read())
    known = glusterd.read(workdir)
    is_gd2rafts = _began_with_gd2raft(config, workdir) if journal is None else journal.is_gd2rafts()
    own: Owner = "gd2raft" if is_gd2rafts else "glusterd"
    ids = [peer["uuid"] for peer in known.peers.values()]
    names = [peer["hostname1"] for peer in known.peers.values()]
    with ThreadPoolExecutor(stock.AT_ONCE) as threads:
        others = map(PeerOwner, ids, names, threads.map(stock.owner, ids, names), strict=True)
    here = PeerOwner(known.own["UUID"], socket.gethostname(), own)
    return [here, *sorted(others, key=lambda peer: peer.name)]


def is_running(config: Config, owner: Owner) -> bool:
    """Return whether the daemon that manages this peer is running."""
    return any(back.daemons(config.state)) if owner == "gd2raft" else services.glusterd_runs()


def _began_with_gd2raft(config: Config, workdir: Path) -> bool:
    """Return whether gd2raft manages a peer that was never taken over, even if it is stopped."""
    only_pool = (config.state / identity.FILE).exists() and not glusterd.is_in_use(workdir)
    return (only_pool or any(back.daemons(config.state))) and not services.glusterd_runs()


def finish(config: Config) -> Path:
    """Make the takeover final and archive glusterd's working directory.

    Raises TakeoverRefused, JournalError or OSError.
    """
    state = Path(config.localstatedir)
    journal = journals.load(state)
    if journal is None or journal.phase == "glusterd":
        raise TakeoverRefused(
            "this peer was not taken over from glusterd: there is nothing to finish"
        )
    archive = state / ARCHIVE
    if journal.phase != "finished":
        draft = state / f".{ARCHIVE}.new"
        with os.fdopen(_private(draft), "wb") as file:
            with tarfile.open(fileobj=file, mode="w:gz") as tar:
                tar.add(journal.workdir, arcname="glusterd", filter=_unless_brick)
            file.flush()
            os.fsync(file.fileno())
        draft.replace(archive)
        journals.save(state, msgspec.structs.replace(journal, phase="finished"))
        # Without these, the directory is no longer a glusterd's, so the daemon keeps it up to date.
        workdir = Path(journal.workdir)
        for archived in (*glusterd.volume_infos(workdir), *workdir.glob("peers/*")):
            archived.unlink()
        if glusterd_guard.is_marked(workdir):
            workdirs = glusterd_guard.workdirs(config)
            glusterd_guard.mark(workdirs, glusterd_guard.ways_to_serve(can_undo=False))
    for name in (takeover_arrival.INVITATION, takeover_arrival.RECORDS):
        (state / name).unlink(missing_ok=True)
    return archive


def _unless_brick(member: tarfile.TarInfo) -> tarfile.TarInfo | None:
    return None if member.name == SHARED_STORAGE else member


def _private(path: Path) -> int:
    """Open a file that only its owner can read, because the archive contains volume passwords."""
    return os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC | os.O_CLOEXEC, 0o600)
