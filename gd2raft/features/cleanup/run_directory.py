"""Removes what a volume has left in the daemon's run directory and in GlusterFS's.

A volume's files are in KIND/VOLUME, where KIND is `vols` or the name of a service. Sockets have a
hash as their name, so they are removed once no process is bound to them. Mounts are removed by
whoever made them. Nothing here looks into a mount point or follows a link to a directory.
"""

import contextlib
import errno
import os
import re
import socket
from collections.abc import Callable, Collection, Iterator
from pathlib import Path

import msgspec
import xxhash

from gd2raft import mount_table
from gd2raft.process import procfs

KINDS = ("vols", "shd", "rebalance")
"""The directories with a subdirectory for each volume, apart from those of features' services."""
_PROCESS_SOCKET = re.compile(r"[0-9a-f]{16}\.socket")
_CHANGELOG_SOCKET = re.compile(r"(?:changelog-|\.)([0-9a-f]{16})\d*\.sock")
"""The socket of a brick or of a reader of its changes. The group is a hash of the brick's path."""
_MONITOR_PID_FILE = re.compile(r"gsyncd-.*\.pid")
_QUOTA_MOUNT_POINT = re.compile(r"(.+)_quota_list")


class Needed(msgspec.Struct, frozen=True, kw_only=True):
    """What must stay, even while no process runs for it."""

    is_volume: Callable[[str], bool]
    """Tells whether the pool has a volume of this name."""
    local: Collection[str]
    """The volumes and snapshots that have a brick or a wanted process on this peer."""
    bricks: Collection[str]
    """The paths of the bricks that should run. A stopped one creates its sockets again."""
    sockets: Collection[str]
    """The file names of the sockets of wanted processes."""


class Sweep:
    """One pass over a run directory."""

    def __init__(self, run: Path, kinds: Collection[str], needed: Needed) -> None:
        self._run = Path(os.path.realpath(run))
        self._kinds = kinds
        self._needed = needed
        self._mount_points = frozenset(mount_table.mount_points())
        self._brick_hashes = {xxhash.xxh64(os.fsencode(path)).hexdigest() for path in needed.bricks}
        self.met_process = False
        """Something had to stay only because its process has not exited yet."""

    def remove_unused(self) -> None:
        for entry in self._entries(self._run):
            with contextlib.suppress(OSError):
                self._remove_at_top(entry)

    def _entries(self, directory: Path) -> Iterator[Path]:
        """Yield all but the mount points, where even `stat` could hang or reach a volume's files."""
        with contextlib.suppress(OSError):
            for name in os.listdir(directory):
                if str(directory / name) not in self._mount_points:
                    yield directory / name

    def _remove_at_top(self, entry: Path) -> None:
        name = entry.name
        needed = self._needed
        if name in self._kinds and not entry.is_symlink():
            for directory in self._entries(entry):
                if directory.name not in needed.local:
                    with contextlib.suppress(OSError):  # Something in it has to stay.
                        self._remove_volume_directory(directory)
        elif _PROCESS_SOCKET.fullmatch(name):
            if name not in needed.sockets:
                self._remove_socket(entry)
        elif found := _CHANGELOG_SOCKET.fullmatch(name):
            if found[1] not in self._brick_hashes:
                self._remove_socket(entry)
        elif _MONITOR_PID_FILE.fullmatch(name):
            if not any(name.startswith(f"gsyncd-{volume}-") for volume in needed.local):
                self._remove_pid_file(entry)
        elif (found := _QUOTA_MOUNT_POINT.fullmatch(name)) and not needed.is_volume(found[1]):
            entry.rmdir()

    def _remove_volume_directory(self, directory: Path) -> None:
        if directory.is_symlink():
            return
        for file in self._entries(directory):
            with contextlib.suppress(OSError):
                if file.suffix == ".pid":
                    self._remove_pid_file(file)
                elif not self._needed.is_volume(directory.name):
                    file.unlink()
        directory.rmdir()

    def _remove_pid_file(self, file: Path) -> None:
        """Keep the file of a running process, because it is how that process is found and stopped."""
        pid = procfs.read_pid_file(str(file))
        if pid and os.path.exists(f"/proc/{pid}"):
            self.met_process = True
        else:
            file.unlink()

    def _remove_socket(self, path: Path) -> None:
        if _is_bound(path):
            self.met_process = True
        else:
            path.unlink()


def _is_bound(path: Path) -> bool:
    """Probe with the wrong type of socket, so that a listening process notices nothing."""
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as probe:
        return probe.connect_ex(str(path)) not in (errno.ECONNREFUSED, errno.ENOENT)
