"""This peer goes back to glusterd: gd2raft's daemon ends, what was changed is written into glusterd's
folder, and glusterd finds all bricks running.

Every step may be repeated. What is to be written is decided once and kept, because the folder that it
follows from changes with it. glusterd's volfile gets its name back last.
"""

from __future__ import annotations

import contextlib
import os
import shutil
import signal
import time
from collections.abc import Iterator
from pathlib import Path

import msgspec

from gd2raft.config import FROM_GLUSTERD, Config
from gd2raft.core import model
from gd2raft.core.glusterd import takeover
from gd2raft.core.kv import Items
from gd2raft.core.pool.server_quorum import asks
from gd2raft.durable_files import write_durably
from gd2raft.peers import identity as identities
from gd2raft.peers import takeover_arrival
from gd2raft.process.inherited import FOLDER as INHERITED
from gd2raft.recovery import recover
from gd2raft.recovery.recover import stopped
from gd2raft.store.raft.errors import StorageError
from gd2raft.takeover import folder as glusterd
from gd2raft.takeover import (
    glusterd_run,
    outdated,
    quorum,
    quotad_filter,
    services,
    settings,
    way_back,
)
from gd2raft.takeover import journal as journals
from gd2raft.takeover.journal import Journal, TakeoverRefused

DECIDED = "takeover-back.msgpack"
END_S, POLL_S = 30.0, 0.05


class Decided(msgspec.Struct, frozen=True):
    """`quorum`: volumes that ask for a server quorum."""

    files: way_back.Files
    quorum: tuple[str, ...]


def undo(config: Config) -> Journal:
    """Raises TakeoverRefused, JournalError, FolderError, ServiceError, StorageError, OSError."""
    state = config.state
    if journals.load(state) is None and services.glusterd_runs():  # nothing was begun
        workdir = str(settings.workdir(settings.read()))
        return Journal(phase="glusterd", pool="", workdir=workdir, volfile=services.VOLFILE)
    journal = journals.load(state) or _of_newcomer(state)
    if journal.phase == "finished":
        raise TakeoverRefused("the way back was given up by `gd2 takeover finish`")
    theirs = outdated.of_another_glusterd(
        Path(journal.workdir)
    )  # while a daemon still answers here
    if not services.glusterd_runs():
        end_gd2raft(state)
        try:
            journal = _go_back(config, journal)
        except TakeoverRefused:
            services.start_gd2raft()
            raise
    journal = msgspec.structs.replace(journal, phase="glusterd", checked=False)
    journals.save(state, journal)
    for name in (DECIDED, FROM_GLUSTERD, takeover_arrival.INVITATION):
        (state / name).unlink(missing_ok=True)
    if not services.glusterd_runs():
        if theirs:
            folder = Path(journal.workdir)
            write(folder, outdated.files(glusterd.read(folder), theirs))
        services.start_glusterd(journal.command)
    if journal.quorum and quorum.restore(journal.quorum):
        journal = journals.save(state, msgspec.structs.replace(journal, quorum=()))
    return journal


def _go_back(config: Config, journal: Journal) -> Journal:
    with stopped(config.state):
        if journal.is_gd2rafts():
            journal = _write_folder(config.state, journal)
        glusterd_run.hand_over(Path(journal.workdir), Path(config.rundir))
        shutil.rmtree(Path(config.rundir) / INHERITED, ignore_errors=True)
        services.give_to_glusterd(Path(journal.volfile))
    return journal


def _of_newcomer(state: Path) -> Journal:
    """A peer that has joined the pool after the takeover goes to glusterd with the others."""
    identity, workdir = identities.load(state), settings.workdir(settings.read())
    if identity is None:
        raise TakeoverRefused(f"this peer can't go back: {state} has no takeover")
    if any(workdir.glob("vols/*/info")) or any(workdir.glob("peers/*")):
        raise TakeoverRefused(
            f"{workdir} has volumes or peers that were not taken over: move vols and peers away"
        )
    return Journal(
        phase="gd2raft", pool=identity.pool_id, workdir=str(workdir), volfile=services.VOLFILE
    )


def _write_folder(state: Path, journal: Journal) -> Journal:
    kept = state / DECIDED
    if not kept.exists():
        write_durably(kept, msgspec.msgpack.encode(_decided(state, journal)))
    decided = msgspec.msgpack.decode(kept.read_bytes(), type=Decided)
    journal = journals.save(state, msgspec.structs.replace(journal, quorum=decided.quorum))
    write(Path(journal.workdir), decided.files)
    return journal


def complete_folder(state: Path, journal: Journal) -> None:
    """For a peer that stays after all: a later `undo` begins with a whole folder, and decides anew."""
    if (state / DECIDED).exists():
        _write_folder(state, journal)
        (state / DECIDED).unlink()


def _decided(state: Path, journal: Journal) -> Decided:
    identity, workdir = identities.load(state), Path(journal.workdir)
    if identity is None or (view := _last_state(state)) is None:
        return Decided({}, journal.quorum)
    files = (
        way_back.whole_folder(view, identity.peer_id)
        if journals.load(state) is None
        else way_back.of_peer(view, glusterd.read(workdir), journal.quotas, identity.peer_id)
    )
    # `gluster volume quota list` leaves folders, and glusterd does not start with one that is no volume
    stray = [path.parent.name for path in workdir.glob("vols/*/quota.conf")]
    files |= {f"vols/{name}": None for name in stray if view.volume(name) is None}
    files |= quotad_filter.prepare(view, identity.peer_id, state)
    return Decided(files, tuple(volume.name for volume in view.volumes() if asks(volume)))


def _last_state(state: Path) -> model.View | None:
    """None: this peer went over, and has never been in the pool. Raises TakeoverRefused.

    While peers are glusterd's nothing is changed: then nobody need be told before.
    """
    try:
        view = model.View(Items(recover.look(state)[1].frozen.items))
    except StorageError:
        if any((state / "raft").glob("*/*")):
            raise
        return None
    if view.cluster() is None:
        return None
    going = takeover.of(view.reader)
    if going is None or not (going.under_way or len(view.peers()) == 1):
        raise TakeoverRefused(
            "this peer doesn't know yet that the cluster goes back: start its daemon, and repeat gd2 takeover undo"
        )
    obstacles = list(takeover.against_going_back(view))
    if view.reader.list(model.TRANSACTIONS):
        obstacles.append("a command is not finished (gd2 transaction list)")
    if obstacles:
        raise TakeoverRefused(f"{'; '.join(obstacles)}. Start the daemon, see to that, and repeat")
    return view


def write(workdir: Path, changes: way_back.Files) -> None:
    for name, data in changes.items():
        path = workdir / name
        for draft in path.parent.glob(".*.new"):  # glusterd would take one for a peer
            draft.unlink()
        if data is not None:
            write_durably(path, data)
        elif path.is_dir():
            shutil.rmtree(path)
        else:
            path.unlink(missing_ok=True)
    if changes:
        (workdir / glusterd.UPGRADE).unlink(missing_ok=True)


def end_gd2raft(state: Path) -> None:
    """Its bricks run on. Raises ServiceError."""
    services.stop_gd2raft()
    deadline = time.monotonic() + END_S
    for pid in daemons(state):
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, signal.SIGTERM)
    while holders := list(daemons(state)):
        if time.monotonic() > deadline:
            raise services.ServiceError(
                f"gd2raft (pid {holders[0]}) does not end: kill -9 {holders[0]}, and repeat"
            )
        time.sleep(POLL_S)


def daemons(state: Path) -> Iterator[int]:
    """Pids of who has locked the state folder, by /proc/locks (proc(5))."""
    lock = state / "lock"
    inode = str(lock.stat().st_ino) if lock.exists() else ""
    for line in Path("/proc/locks").read_text().splitlines():
        _, kind, _, _, pid, file, *_ = line.split()
        if kind == "FLOCK" and file.split(":")[2] == inode and _has_open(pid, lock):
            yield int(pid)


def _has_open(pid: str, file: Path) -> bool:
    """Another file system may have an inode of the same number."""
    with contextlib.suppress(OSError):
        for link in Path(f"/proc/{pid}/fd").iterdir():
            with contextlib.suppress(OSError):
                if link.samefile(file):
                    return True
    return False
