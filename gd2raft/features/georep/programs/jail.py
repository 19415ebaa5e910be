"""Builds the directory tree in which the primary's gsyncd and rsync run, and starts them in it.

    /volume   gsyncd's mount of the secondary volume
    /view     a read-only mount that shows the volume as its clients see it
    /usr      the system's programs and libraries, read-only

The programs run as the session's user, without a network and unable to see other processes. Their
two capabilities let them act as the owner of any file, and only /volume has files that they can
change. The mounts exist only in the mount namespace of receiver.py.
"""

from __future__ import annotations

import errno
import os
import pwd
import shutil
import subprocess
import threading
import time
from collections.abc import Mapping, Sequence
from pathlib import Path

from .mount_options import CLIENT_PID, FRESH, GSYNCD_PID, IN_ALL_SETS

SYSTEM = ("bin", "lib", "lib64", "libexec")
CAPABILITIES = "-all,+fowner,+fsetid"
PROGRAMS, SYNCDAEMON = "/gd2raft/programs", "/syncdaemon"
DEFAULTS = "etc/glusterfs/gsyncd.conf"
MOUNT_S, POLL_S = 30.0, 0.01


def _mount(*words: str | Path) -> None:
    done = subprocess.run(["mount", "--no-mtab", *words], capture_output=True, text=True)
    if done.returncode:
        raise OSError(errno.EIO, done.stderr.strip())


def _bind(source: Path, target: Path) -> None:
    target.mkdir(parents=True, exist_ok=True)
    _mount("-o", "bind,ro,nosuid,nodev", source, target)


class Jail:
    """`client` is the command that mounts the volume, without the options of one mount."""

    def __init__(self, place: Path, user: str, client: Sequence[str], syncdaemon: Path) -> None:
        self._user, self._client = pwd.getpwnam(user), client
        self._root, self._as_client = place / "root", place / "client"
        self.volume = self._root / "volume"
        self._lock = threading.Lock()
        _mount("-t", "tmpfs", "-o", "mode=755,size=4m,nosuid,nodev", "tmpfs", place)
        self._furnish(syncdaemon)
        self._mount_volume(self.volume, GSYNCD_PID)

    def _furnish(self, syncdaemon: Path) -> None:
        for name in SYSTEM:
            for path in (Path("/usr", name), Path("/", name)):
                inside = self._root / path.relative_to("/")
                if path.is_symlink():
                    inside.parent.mkdir(parents=True, exist_ok=True)
                    inside.symlink_to(os.readlink(path))
                elif path.is_dir():
                    _bind(path, inside)
        _bind(syncdaemon, self._root / SYNCDAEMON[1:])
        copies = {f"{PROGRAMS[1:]}/{p.name}": p for p in Path(__file__).parent.glob("*.py")}
        for name, source in (copies | {DEFAULTS: Path("/", DEFAULTS)}).items():
            (self._root / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copyfile(source, self._root / name)
        (self._root / "gsyncd.conf").write_text("[vars]\nsecondary-log-file = -\n")

    def _mount_volume(self, point: Path, client_pid: int) -> None:
        point.mkdir(exist_ok=True)
        options = [*FRESH, f"client-pid={client_pid}", f"user-map-root={self._user.pw_name}"]
        options += ["aux-gfid-mount", "acl", "no-daemon"]
        options += ["capability"] if client_pid == CLIENT_PID else [IN_ALL_SETS]
        nothing, deadline = subprocess.DEVNULL, time.monotonic() + MOUNT_S
        command = [*self._client, *(f"--{each}" for each in options), str(point)]
        client = subprocess.Popen(command, stdin=nothing, stdout=nothing, stderr=nothing)
        while not os.path.ismount(point):
            if client.poll() is not None or time.monotonic() > deadline:
                client.kill()
                raise OSError(
                    errno.ENOTCONN, "cannot mount the volume; check that its bricks are online"
                )
            time.sleep(POLL_S)

    def as_client(self) -> Path:
        """Return a writable mount outside the jail that behaves like an ordinary client's."""
        with self._lock:
            if not os.path.ismount(self._as_client):
                self._mount_volume(self._as_client, CLIENT_PID)
        return self._as_client

    def open_view(self) -> None:
        if not os.path.ismount(self._root / "view"):
            _bind(self.as_client(), self._root / "view")

    def start(
        self,
        command: Sequence[str],
        directory: str,
        streams: Sequence[int],
        variables: Mapping[str, str],
        *kept: int,
    ) -> subprocess.Popen[bytes]:
        """Start a program in the jail. Killing the returned process kills all its descendants."""
        isolate = ["unshare", "--net", "--ipc", "--pid", "--fork", "--kill-child"]
        isolate += [f"--root={self._root}", f"--wd={directory}"]
        confine = [
            "/usr/bin/setpriv",
            f"--reuid={self._user.pw_uid}",
            f"--regid={self._user.pw_gid}",
        ]
        confine += ["--clear-groups", "--no-new-privs", "--pdeathsig=KILL"]
        confine += [
            f"--{each}={CAPABILITIES}" for each in ("inh-caps", "ambient-caps", "bounding-set")
        ]
        return subprocess.Popen(
            [*isolate, *confine, "--", *command],
            stdin=streams[0],
            stdout=streams[1],
            stderr=streams[2],
            env={"PATH": "/usr/bin:/bin", "PYTHONUTF8": "1", **variables},
            pass_fds=kept,
        )
