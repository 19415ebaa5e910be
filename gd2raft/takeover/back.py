"""`gd2 takeover undo`, which returns this peer to glusterd.

It stops gd2raft's daemon, writes the configuration changes into glusterd's working directory, and
starts glusterd, which finds all bricks running.

Every step can be repeated. The files to write are computed once and saved, because writing them
changes the directory that they are computed from. The guard against glusterd is removed last.
"""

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
from gd2raft.core.glusterd.workdir import LOGDIR
from gd2raft.core.kv import Items
from gd2raft.core.pool.server_quorum import asks
from gd2raft.core.storage import disk_copies
from gd2raft.core.volumes.gluster_versions import GLUSTERFS_11
from gd2raft.durable_files import write_durably
from gd2raft.features.georep import takeover as georep
from gd2raft.features.georep.commands.going_back import against_going_back
from gd2raft.gluster import glusterd_directory as glusterd
from gd2raft.gluster.glusterd_files import logs, volume_files
from gd2raft.peers import identity as identities
from gd2raft.peers.joining import takeover_arrival
from gd2raft.process import installed
from gd2raft.process.inherited import DIRECTORY as INHERITED
from gd2raft.recovery import recover
from gd2raft.recovery.recover import stopped
from gd2raft.store.raft.errors import StorageError
from gd2raft.takeover import (
    glusterd_run,
    logical_volumes,
    outdated,
    quorum,
    quotad_filter,
    services,
    settings,
    snapshots_back,
    way_back,
)
from gd2raft.takeover import journal as journals
from gd2raft.takeover.journal import Journal, Renaming, TakeoverRefused

DECIDED = "takeover-back.msgpack"
END_S, POLL_S = 30.0, 0.05


class Decided(msgspec.Struct, frozen=True):
    """The saved plan for the undo. `quorum` lists the volumes that use server quorum.

    `markers` has the time of each volume's marker.tstamp. `unmounted` lists the mount points of the
    renamed copies that nobody writes to.
    """

    files: way_back.Files
    quorum: tuple[str, ...]
    markers: dict[str, float] = {}
    renamings: tuple[Renaming, ...] = ()
    unmounted: tuple[str, ...] = ()


def undo(config: Config) -> Journal:
    """Return this peer to glusterd.

    Raises TakeoverRefused, JournalError, DirectoryError, ServiceError, StorageError or OSError.
    """
    state = config.state
    if journals.load(state) is None and services.glusterd_runs():  # No takeover was started.
        workdir = str(settings.workdir(settings.read()))
        return Journal(phase="glusterd", pool="", workdir=workdir, volfile=services.VOLFILE)
    journal = journals.load(state) or _of_newcomer(state)
    if journal.phase == "finished":
        raise TakeoverRefused(
            "this peer cannot return to glusterd, because `gd2 takeover finish` has made the "
            "takeover final"
        )
    # Query the other peers while a daemon still responds here.
    theirs = outdated.of_another_glusterd(Path(journal.workdir))
    if not services.glusterd_runs():
        end_gd2raft(state)
        try:
            journal = _go_back(config, journal)
        except TakeoverRefused:
            # Once the plan is saved, logical volumes may have names that the pool does not know.
            if not (state / DECIDED).exists():
                services.start_gd2raft()
            raise
    journal = msgspec.structs.replace(journal, phase="glusterd", checked=False)
    journals.save(state, journal)
    for name in (DECIDED, FROM_GLUSTERD, takeover_arrival.INVITATION):
        (state / name).unlink(missing_ok=True)
    if not services.glusterd_runs():
        if theirs:
            directory = Path(journal.workdir)
            write(directory, outdated.files(glusterd.read(directory), theirs))
        services.start_glusterd(journal.command)
    if journal.quorum and quorum.restore(journal.quorum):
        journal = journals.save(state, msgspec.structs.replace(journal, quorum=()))
    return journal


def _go_back(config: Config, journal: Journal) -> Journal:
    with stopped(config.state):
        volume_files.unlink_all(Path(journal.workdir))
        logs.unlink(Path(config.logdir), Path(config.glusterdlogdir or LOGDIR))
        if journal.is_gd2rafts():
            journal = _write_directory(config.state, journal)
        glusterd_run.hand_over(Path(journal.workdir), Path(config.rundir))
        shutil.rmtree(Path(config.rundir) / INHERITED, ignore_errors=True)
        services.give_to_glusterd(Path(journal.workdir))
    return journal


def _of_newcomer(state: Path) -> Journal:
    """Create a journal for a peer that joined after the takeover, so that it can move too."""
    identity, workdir = identities.load(state), settings.workdir(settings.read())
    if identity is None:
        raise TakeoverRefused(
            f"this peer cannot return to glusterd, because {state} holds no gd2raft peer and so "
            "has no takeover to undo; run the command on a peer of the pool, or check "
            "localstatedir"
        )
    if glusterd.is_in_use(workdir):
        raise TakeoverRefused(
            f"{workdir} has volumes or peers that were not taken over: move its directories vols "
            "and peers elsewhere, then repeat this command"
        )
    return Journal(
        phase="gd2raft", pool=identity.pool_id, workdir=str(workdir), volfile=services.VOLFILE
    )


def _write_directory(state: Path, journal: Journal) -> Journal:
    kept = state / DECIDED
    if not kept.exists():
        write_durably(kept, msgspec.msgpack.encode(_decided(state, journal)))
    decided = msgspec.msgpack.decode(kept.read_bytes(), type=Decided)
    journal = msgspec.structs.replace(journal, quorum=decided.quorum, renamed=decided.renamings)
    journals.save(state, journal)
    workdir = Path(journal.workdir)
    write(workdir, decided.files)
    georep.set_markers(workdir, decided.markers)
    _date_markers_of_snapshots(workdir, decided)
    logical_volumes.rename({each.uuid: each.theirs for each in decided.renamings})
    logical_volumes.unmount(decided.unmounted)
    return journal


def _date_markers_of_snapshots(workdir: Path, decided: Decided) -> None:
    """Give each new snapshot the marker of its volume, whose time a restore copies back."""
    for marker in (workdir / name for name in decided.files if name.startswith("snaps/")):
        if marker.name == snapshots_back.MARKER:
            volume = glusterd.parse(marker.with_name("info").read_text())["parent_volname"]
            if since := decided.markers.get(volume):
                os.utime(marker, (since, since))


def restore_names(state: Path, journal: Journal) -> Journal:
    """Give the logical volumes that an undo has renamed the names in the pool's records again."""
    logical_volumes.rename({each.uuid: each.ours for each in journal.renamed})
    return journals.save(state, msgspec.structs.replace(journal, renamed=()))


def complete_directory(state: Path, journal: Journal) -> Journal:
    """Finish the writes of an interrupted `undo` on a peer that stays with gd2raft after all.

    A later `undo` then starts from a consistent directory and computes a new plan.
    """
    if (state / DECIDED).exists():
        journal = _write_directory(state, journal)
        (state / DECIDED).unlink()
    return journal


def _decided(state: Path, journal: Journal) -> Decided:
    identity, workdir = identities.load(state), Path(journal.workdir)
    if identity is None or (view := _last_state(state)) is None:
        return Decided({}, journal.quorum)
    files = (
        way_back.whole_directory(view, identity.peer_id)
        if journals.load(state) is None
        else way_back.of_peer(view, glusterd.read(workdir), journal.quotas, identity.peer_id)
    )
    known = glusterd.read(workdir) if journals.load(state) is not None else None
    files, renamings, unmounted = _with_snapshots(files, view, known, identity.peer_id)
    # `gluster volume quota list` leaves directories behind, and glusterd does not start if one of
    # them is not a volume.
    stray = [path.parent.name for path in workdir.glob("vols/*/quota.conf")]
    files |= {f"vols/{name}": None for name in stray if view.volume(name) is None}
    files |= quotad_filter.prepare(view, identity.peer_id, state)
    files |= georep.session_files(view, known)
    asking = tuple(volume.name for volume in view.volumes() if asks(volume))
    return Decided(files, asking, georep.marker_times(view, identity.peer_id), renamings, unmounted)


def _with_snapshots(
    files: way_back.Files, view: model.View, known: glusterd.GlusterdDirectory | None, peer_id: str
) -> tuple[way_back.Files, tuple[Renaming, ...], tuple[str, ...]]:
    """Add the files of snapshots, and plan what must happen to their logical volumes."""
    logical_volumes.activate_own(view, peer_id)
    is_11 = installed.op_version() >= GLUSTERFS_11
    if is_11:
        logical_volumes.mark_as_their_volumes(view, peer_id)
    going = takeover.of(view.reader)
    if going is not None and going.unchanged:  # glusterd's own description is still right.
        return files, (), ()
    own = [copy for copy in disk_copies.of_peer(view, peer_id) if is_11 and copy.location]
    disks = logical_volumes.own_disks(own)
    target = snapshots_back.Target(
        peer_id, is_11, logical_volumes.origins(own, disks), disks.mounts
    )
    files, names = snapshots_back.added_to(files, view, known, target)
    started = [volume for volume in view.volumes() if volume.state is model.VolumeState.STARTED]
    in_use = {brick.path for volume in started for brick in volume.bricks()}
    renamed = [c for c in own if c.location and names.get(c.id, c.location.name) != c.location.name]
    unmounted = tuple(copy.mount for copy in renamed if copy.path not in in_use)
    return files, logical_volumes.renamings(own, names, disks), unmounted


def _last_state(state: Path) -> model.View | None:
    """Return the stopped daemon's state. Raise TakeoverRefused if it does not allow an undo.

    Returns None if this peer was taken over but never joined the pool.

    The pool refuses changes while any peer still runs glusterd. In that case the pool does not have
    to be notified before the undo.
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
            "this peer has not yet learned that the cluster is returning to glusterd: start its "
            "daemon, and repeat gd2 takeover undo"
        )
    obstacles = [*takeover.against_going_back(view), *against_going_back(view)]
    if view.reader.list(model.TRANSACTIONS):
        obstacles.append("a command is not finished (see `gd2 transaction list`)")
    if obstacles:
        raise TakeoverRefused(
            f"{'; '.join(obstacles)}. Start the daemon, resolve this, and repeat the command"
        )
    return view


def write(workdir: Path, changes: way_back.Files) -> None:
    for name, data in changes.items():
        path = workdir / name
        for draft in path.parent.glob(".*.new"):  # glusterd would mistake one for a peer's file.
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
    """Stop gd2raft's daemon and leave its bricks running. Raises ServiceError."""
    services.stop_gd2raft()
    deadline = time.monotonic() + END_S
    for pid in daemons(state):
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, signal.SIGTERM)
    while holders := list(daemons(state)):
        if time.monotonic() > deadline:
            raise services.ServiceError(
                f"gd2raft (pid {holders[0]}) did not stop: run `kill -9 {holders[0]}` and repeat "
                "this command"
            )
        time.sleep(POLL_S)


def daemons(state: Path) -> Iterator[int]:
    """Yield the pids that hold the lock on the state directory, according to /proc/locks."""
    lock = state / "lock"
    inode = str(lock.stat().st_ino) if lock.exists() else ""
    for line in Path("/proc/locks").read_text().splitlines():
        _, kind, _, _, pid, file, *_ = line.split()
        if kind == "FLOCK" and file.split(":")[2] == inode and _has_open(pid, lock):
            yield int(pid)


def _has_open(pid: str, file: Path) -> bool:
    """Return whether the process has the file open. Inode numbers repeat across file systems."""
    with contextlib.suppress(OSError):
        for link in Path(f"/proc/{pid}/fd").iterdir():
            with contextlib.suppress(OSError):
                if link.samefile(file):
                    return True
    return False
