"""Detect whether a directory that is to become a brick is in use. Force cannot override this.

A directory is in use in three cases:

* A running glusterfsd serves it, whichever daemon (including glusterd) started that process.
* Another peer has it as a brick, because both peers see the same file system.
* Another peer has just marked it as part of the same command.

A directory left over from a deleted or foreign volume is not in use if nothing serves it. All
functions block except `elsewhere`, which only reads the state. The caller supplies the list of
running processes.
"""

import contextlib
import fcntl
import functools
import os
import threading
import time
import uuid
from collections.abc import Iterable, Iterator
from pathlib import Path

import msgspec

from gd2raft import mount_table
from gd2raft.core import model
from gd2raft.core.paths import overlap
from gd2raft.core.volumes.brick_layout import INDICES, STAMP
from gd2raft.gluster.restored_bricks import stamp_file
from gd2raft.steps import brick_paths
from gd2raft.steps.brick_paths import Mounted
from gd2raft.steps.step import RunningBrick, StepFailed, StepRefused

ALONE_S = 8.0
LOCK_WAIT_S = 20.0
"""How long steps of this daemon wait for each other.

This is longer than ALONE_S, because the cause is a slow disk and not a conflict. The sum of both
must stay below the step's timeout.
"""
POLL_S = 0.02
FEW_BRICKS = 16


class Elsewhere(msgspec.Struct, frozen=True):
    """A brick of another peer whose path equals, contains or lies below the path being checked.

    `fsid` and `inode` identify its directory as that peer saw it. `brick_ids` are the ids of that
    peer's bricks in the volume, which may have exchanged their directories.
    """

    host: str
    path: str
    volume: str
    volume_id: bytes
    fsid: int
    inode: int
    brick_ids: frozenset[str]


def elsewhere(view: model.View, me: str, path: str) -> list[Elsewhere]:
    """Return the bricks of other peers whose paths overlap this one."""
    found = []
    for key, _ in view.reader.list(model.PEERS):
        peer_id = key.removeprefix(model.PEERS)
        if peer_id == me or not _may_overlap(view, peer_id, path):
            continue
        for other, claim in view.bricks_near(peer_id, path):
            volume = view.volume(claim.volume)
            if claim.inode and volume is not None:
                siblings = (brick.id for brick in volume.bricks() if brick.peer_id == peer_id)
                found.append(
                    Elsewhere(
                        view.host(peer_id),
                        other,
                        volume.name,
                        uuid.UUID(volume.id).bytes,
                        claim.fsid,
                        claim.inode,
                        frozenset((claim.brick, *siblings)),
                    )
                )
    return found


def _may_overlap(view: model.View, peer_id: str, path: str) -> bool:
    """Rule out a peer with few bricks in one read, because a pool may have a thousand such peers."""
    prefix = model.brick_prefix(peer_id)
    few = view.reader.list(prefix, limit=FEW_BRICKS)
    return len(few) == FEW_BRICKS or any(overlap(key[len(prefix) :], path) for key, _ in few)


def check_unserved(path: str, running: Iterable[RunningBrick]) -> None:
    """Raise StepFailed if a running glusterfsd serves the directory, or one above or below it."""
    real = os.path.realpath(path)
    mine = brick_paths.names(path)

    def search(processes: list[RunningBrick]) -> RunningBrick | None:
        for each in processes:
            # Resolve the path through the process's root, because it may have other mounts.
            if brick_paths.meet(mine, brick_paths.names(f"/proc/{each.pid}/root{each.brick}")):
                return each
        return None

    def search_by_name(processes: list[RunningBrick]) -> RunningBrick | None:
        return next((each for each in processes if overlap(real, each.brick)), None)

    own = brick_paths.mounted_at(real, _devices_of(mount_table.mounts()))
    process = brick_paths.search_disks(_by_mount(running), own, search, search_by_name)
    if process is not None:
        raise StepRefused(
            f"brick path {path} is in use: glusterfsd with pid {process.pid} serves "
            f"{process.brick} ({process.volfile_id})",
            hint="use another directory, or stop that volume first, even if it belongs to "
            "another daemon or to glusterd. If no daemon manages the process any more, for "
            f"example after a purge, run: kill {process.pid}",
        )


def _by_mount(running: Iterable[RunningBrick]) -> dict[Mounted, list[RunningBrick]]:
    """Group the bricks by the mounts that their own processes see."""
    tables: dict[str, dict[str, str]] = {}
    found: dict[Mounted, list[RunningBrick]] = {}
    for process in running:
        try:
            namespace = os.readlink(f"/proc/{process.pid}/ns/mnt")
            if namespace not in tables:
                tables[namespace] = _devices_of(mount_table.mounts_of(process.pid))
        except OSError:  # The process has exited.
            continue
        mount = brick_paths.mounted_at(process.brick, tables[namespace])
        found.setdefault(mount, []).append(process)
    return found


def _devices_of(table: list[mount_table.Mount]) -> dict[str, str]:
    return {each.point: each.device for each in table}


def check_not_elsewhere(path: str, others: Iterable[Elsewhere]) -> None:
    """Raise StepFailed if another peer's brick is this directory, or one above or below it."""
    for other in others:
        if _is_seen_here(other):
            raise StepRefused(
                f"brick path {path} is in use: {other.path} is a brick of volume "
                f"{other.volume} on peer {other.host}, which sees the same file system",
                hint="use another directory, because peers cannot share a brick directory. If "
                "this disk is only a clone of that peer's disk, move the directory away",
            )


def _is_seen_here(other: Elsewhere) -> bool:
    """Return whether the directory at another peer's path is that peer's brick.

    Cloned disks, and XFS on equal machines, have the same file system id and inode numbers. The
    directory must therefore also have that brick's stamp, or its index if it has never run.
    """
    if brick_paths.volume_id_of(other.path) != other.volume_id:
        return False
    try:
        identity = os.statvfs(other.path).f_fsid, os.stat(other.path).st_ino
        stamp = stamp_file.latest(Path(other.path, STAMP))[1]
    except OSError:
        return False
    if identity != (other.fsid, other.inode):
        return False
    if stamp is not None:
        return stamp.brick in other.brick_ids
    return os.path.isdir(os.path.join(other.path, INDICES))


def same_directory(path: str) -> StepFailed:
    """Return the error for a new volume's mark that another peer has just put on the directory."""
    return StepRefused(
        f"brick path {path} has just become a brick of the same volume on another peer, because "
        "both peers see the same file system",
        hint="specify a separate directory for each peer",
    )


@contextlib.contextmanager
def alone_in(directory: str) -> Iterator[None]:
    """Lock a directory, so that no other daemon checks or marks a brick in it at the same time.

    If the directory does not exist, no lock is taken.
    """
    try:
        handle = os.open(directory, os.O_RDONLY | os.O_DIRECTORY)
    except OSError:
        yield
        return
    directory_lock = _directory_lock(directory)
    try:
        if not directory_lock.acquire(timeout=LOCK_WAIT_S):
            raise StepFailed(
                f"timed out after {LOCK_WAIT_S:g} s while waiting for other bricks to be created "
                f"in directory {directory}",
                hint="check whether the disk is slow or busy, and try again with fewer bricks at "
                "a time",
            )
        try:
            _lock(handle, directory)
            yield
        finally:
            directory_lock.release()
    finally:
        os.close(handle)


@functools.lru_cache(maxsize=256)
def _directory_lock(directory: str) -> threading.Lock:
    """Return the lock that serialises this daemon's own steps in a directory.

    The file lock can only be polled, which wastes time and can starve a waiter.
    """
    return threading.Lock()


def _lock(handle: int, directory: str) -> None:
    deadline = time.monotonic() + ALONE_S
    while True:
        try:
            return fcntl.flock(handle, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            if time.monotonic() > deadline:
                raise StepFailed(
                    f"directory {directory} is locked by another process",
                    hint=f"find the process with: lsof {directory}",
                ) from None
            time.sleep(POLL_S)
        except OSError:
            return None  # The file system has no locks, so only the check of the mark protects us.
