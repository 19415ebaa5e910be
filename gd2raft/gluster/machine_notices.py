"""Produces a peer's `gd2 health` notices about its own machine.

They cover unwritable directories, lost sockets, unusable options, broken hook scripts, mounts and
outdated processes. `look` blocks on file access and runs in a thread.
"""

import errno
import os
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

from gd2raft import mount_table
from gd2raft.core import model
from gd2raft.core.monitoring.machine.codes import (
    FOLDER_UNWRITABLE,
    HOOK_UNUSABLE,
    MOUNT_SHOWS_PASSWORD,
    NAMES_NOT_DURABLE,
    OPTIONS_UNUSABLE,
    PROCESS_OUTDATED,
    SOCKET_LOST,
    TLS_UNUSABLE,
)
from gd2raft.core.monitoring.observations import Notice
from gd2raft.core.options import option_conflicts
from gd2raft.core.options.option_values import truth
from gd2raft.core.options.own_bricks import rejected_peers
from gd2raft.core.security.volume_tls import running
from gd2raft.core.volumes.shared_storage import is_for_peers_only
from gd2raft.devices import durable_names
from gd2raft.gluster import exposed_mounts, hooks, tls_files
from gd2raft.process import installed

FREE_BYTES_MIN = 16 * 1024
READ_ONLY = {"ro", "emergency_ro"}
READ_ONLY_BRICK = "the disk of its brick {} is read-only"
REFUSALS = {errno.EROFS: "is read-only", errno.EDQUOT: "is over its quota", errno.EIO: "has failed"}


class Serving(NamedTuple):
    """A running brick or service."""

    key: str
    pid: int
    socket: str


class Stored(NamedTuple):
    """What the notices need from the state, which only the event loop may read.

    `volumes` holds the started volumes with a brick on the peer.
    """

    peer: model.Peer | None = None
    volumes: Sequence[model.Volume] = ()
    client_issuers: Sequence[str] | None = None


def stored_about(view: model.View, peer_id: str) -> Stored:
    if (peer := view.peer(peer_id)) is None:
        return Stored()
    volumes = [
        volume
        for name in sorted(view.bricks_of(peer_id).volumes)
        if (volume := view.volume(name)) and volume.state is model.VolumeState.STARTED
    ]
    uses_authority = any(volume.tls for volume in volumes)
    return Stored(peer, volumes, tls_files.client_issuers(view) if uses_authority else None)


def look(
    stored: Stored,
    directories: Mapping[str, str],
    processes: Sequence[Serving],
    hooksdir: Path,
) -> list[Notice]:
    """Return at most one notice per code. `directories` maps each directory's purpose to its path."""
    peer = stored.peer
    volumes = stored.volumes
    names = _process_names(processes)
    read_only = _read_only_bricks(volumes, peer.id if peer else "")
    found = {
        FOLDER_UNWRITABLE: [
            f"the disk of its {purpose}, {path}, {trouble}"
            for purpose, path in directories.items()
            if (trouble := unwritable(path))
        ]
        + [READ_ONLY_BRICK.format(path) for path in read_only],
        SOCKET_LOST: [
            f"{names[pid]} has lost its socket"
            for pid in dict.fromkeys(p.pid for p in processes if not os.path.lexists(p.socket))
        ],
        PROCESS_OUTDATED: [
            f"{names[pid]} still runs GlusterFS {version}"
            for pid, version in installed.replaced_versions(names).items()
        ],
        HOOK_UNUSABLE: list(hooks.troubles(hooksdir)),
        NAMES_NOT_DURABLE: _undurable(volumes, processes),
        MOUNT_SHOWS_PASSWORD: sorted(set(exposed_mounts.troubles())),
        TLS_UNUSABLE: list(_tls(volumes, stored.client_issuers)),
        OPTIONS_UNUSABLE: list(_options(volumes, peer)) if peer else [],
    }
    return [
        Notice(
            code,
            peer.id if peer else "",
            f"peer {peer.name if peer else '(local)'}: {'; '.join(texts)}",
            tuple(read_only) if code is FOLDER_UNWRITABLE else (),
        )
        for code, texts in found.items()
        if texts
    ]


def _undurable(volumes: Sequence[model.Volume], processes: Sequence[Serving]) -> list[str]:
    """Only running bricks count, because the disk of another one may not be mounted.

    Shared storage does not count. It lives on the system disks, and its lock files can be recreated.
    """
    of_users = (volume for volume in volumes if not is_for_peers_only(volume.name))
    paths = {brick.path for volume in of_users for brick in volume.bricks()}
    served = sorted(paths.intersection(process.key for process in processes))
    return list(durable_names.troubles(mount_table.mounts(), served)) if served else []


def _process_names(processes: Sequence[Serving]) -> dict[int, str]:
    """Name each process by everything that it serves, because `kill` stops all of that."""
    keys: dict[int, list[str]] = {}
    for process in processes:
        keys.setdefault(process.pid, []).append(process.key)
    return {
        pid: f"{'the shared process of ' if len(served) > 1 else ''}{', '.join(served)} (pid {pid})"
        for pid, served in keys.items()
    }


def unwritable(path: str) -> str:
    """Return why the path is unwritable as a predicate such as "is full", or "" if it is fine."""
    while not os.path.lexists(path) and path != "/":
        path = os.path.dirname(path)
    try:
        disk = os.statvfs(path)
    except OSError as error:
        return f"cannot be read: {error.strerror}"
    try:  # Really write, because ext4's flags do not show that it stopped writing after an error.
        with open(os.open(path, os.O_TMPFILE | os.O_WRONLY, 0o600), "wb", buffering=0) as file:
            if disk.f_bavail * disk.f_frsize < FREE_BYTES_MIN:
                # The remaining space may be reserved for root, or unusable.
                os.posix_fallocate(file.fileno(), 0, FREE_BYTES_MIN)
    except OSError as error:
        if error.errno == errno.ENOSPC and (disk.f_ffree or not disk.f_files):
            return "is full"
        if error.errno in REFUSALS:
            return REFUSALS[error.errno]
    if disk.f_blocks and disk.f_bfree * disk.f_frsize < FREE_BYTES_MIN:
        return "is full"
    return "has no inodes left" if disk.f_files and not disk.f_ffree else ""


def _read_only_bricks(volumes: Sequence[model.Volume], peer_id: str) -> list[str]:
    """Return the paths of bricks on read-only disks, which keep running but fail every write.

    The mount table is checked first, because accessing a brick's disk may hang.
    """
    paths = [
        brick.path
        for volume in volumes
        if not truth(volume.options.get("features.read-only", ""))
        for brick in volume.bricks()
        if brick.peer_id == peer_id
    ]
    if not paths:
        return []
    suspects = tuple(
        mount.point.rstrip("/") + "/"
        for mount in mount_table.mounts()
        if READ_ONLY & set(mount.options.split(","))
    )
    return [
        path
        for path in paths
        if f"{path}/".startswith(suspects) and unwritable(path) == REFUSALS[errno.EROFS]
    ]


def _options(volumes: Sequence[model.Volume], peer: model.Peer) -> Iterator[str]:
    memory = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE")
    for volume in volumes:
        for conflict in option_conflicts.conflicts(volume.options, peer.op_version_max):
            yield f"volume {volume.name}: {conflict}"
        if rejected := rejected_peers(volume, [peer]):
            yield f"volume {volume.name}: {rejected}"
        for name in option_conflicts.beyond_memory(volume.options, memory):
            yield (
                f"volume {volume.name}: {name} is {volume.options[name]}, and a client with less "
                f"memory than that cannot mount the volume (this peer has {memory >> 20}MB)"
            )


def _tls(volumes: Sequence[model.Volume], issuers: Sequence[str] | None) -> Iterator[str]:
    if trouble := tls_files.secure_access_trouble() or tls_files.secure_access_outdated(issuers):
        yield trouble
    for volume in volumes:
        bricks, clients = (
            truth(running(volume).get(option, "")) is True
            for option in (tls_files.SERVER, tls_files.CLIENT)
        )
        if bricks != clients:
            those, others = ("bricks", "clients") if bricks else ("clients", "bricks")
            yield (
                f"the {those} of volume {volume.name} use TLS, but its {others} do not. Set "
                f"{tls_files.SERVER} and {tls_files.CLIENT} to the same value, then stop and "
                "start the volume"
            )
        elif not volume.tls and (trouble := tls_files.trouble(running(volume))):
            yield f"volume {volume.name} requires TLS, which this peer cannot use: {trouble}"
