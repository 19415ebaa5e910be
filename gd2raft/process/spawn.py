"""Starts a glusterfsd or glusterfs, or adopts one that already runs with the same pid file.

These functions block and run in a thread. This module does not depend on why a process is wanted.
"""

import contextlib
import os
import signal
from collections.abc import Collection, Mapping, Sequence
from pathlib import Path
from typing import Any

import msgspec

from gd2raft.core.monitoring.conditions import Reason
from gd2raft.process import disk_errors, log_errors, procfs, programs
from gd2raft.process.command_line import (
    GLUSTER_RUN,
    NO_LOG,
    SELF_HEAL,
    SOCKET_PATH_BYTES_MAX,
    CommandLine,
    Launch,
    Places,
    parse_command_line,
)
from gd2raft.process.handle import open_verified
from gd2raft.process.installed import find_program, volfile_server
from gd2raft.process.pidfd import pidfd_open
from gd2raft.process.ports import PortRange
from gd2raft.process.specs import Refusal

KEEPS_PID_FILE = "gluster/quotad"
"""The service whose pid file must exist even while it is not running."""
# Signals to reset in the child. Python ignores the first two.
_SIGNALS = (signal.SIGPIPE, signal.SIGXFSZ, signal.SIGHUP, signal.SIGINT, signal.SIGTERM)
_SMALL_HEAP = {"MALLOC_MMAP_THRESHOLD_": str(1 << 20)}
"""Makes glibc return the 2 MiB stack of each task of the self-heal daemon when the task ends.

By default, glibc soon takes such blocks from the heaps of the threads, and keeps them for ever.
"""


class Spawned(msgspec.Struct, frozen=True):
    """A process held by its pidfd. `adopted` means that it was already running."""

    pid: int
    pidfd: int
    line: CommandLine
    log_offset: int
    adopted: bool = False


def spawn(
    launch: Launch,
    places: Places,
    preferred_port: int,
    taken: Collection[int],
    ports: PortRange,
    other_pids: Collection[int] = (),
) -> Spawned:
    """Start or adopt the process. Raises Refusal, or OSError from the file system or exec.

    The processes `other_pids` serve other bricks or services, so they are never adopted. Their
    command lines are not even read, because a boot would read each one again for every later brick.
    """
    if (running := find_running(launch, other_pids)) is not None:
        return running
    if launch.foreign:
        return _spawn_program(launch)
    if launch.sign_in_name.startswith("/"):
        check_brick(launch.sign_in_name)
    program = find_program(launch.program)
    _make_directories(launch, places)
    port = ports.choose(launch.bind_address, preferred_port, taken) if launch.sign_in_name else 0
    words = [program, *launch.command_line(port, logs=log_errors.can_log(launch.log_file))]
    server = words.index("-s")
    words[server : server + 2] = volfile_server(words[server + 1])
    offset = log_errors.size_of(launch.log_file)
    pid = _execute(words, variables=_SMALL_HEAP if SELF_HEAL in words else None)
    line = parse_command_line(words)
    assert line is not None
    # This is our child, so its pid cannot be reused before we have the pidfd.
    return Spawned(pid, pidfd_open(pid), line, offset)


def _spawn_program(launch: Launch) -> Spawned:
    line = CommandLine(
        pid_file=launch.pid_file,
        volfile_id=launch.key,
        log_file=launch.log_file if log_errors.can_log(launch.log_file) else NO_LOG,
        words=(find_program(launch.program), *launch.arguments),
        foreign=True,
    )
    offset = log_errors.size_of(launch.log_file)
    return Spawned(*programs.start(launch, line, _execute), offset)


def find_running(launch: Launch, other_pids: Collection[int]) -> Spawned | None:
    """Return a matching process that an earlier daemon started or that we lost track of."""
    if launch.foreign:
        return adopted(*program) if (program := programs.find(launch.pid_file)) else None
    for pid in procfs.pids_of_pid_file(launch.pid_file, other_pids):
        if (held := open_verified(pid, lambda line: line.pid_file == launch.pid_file)) is not None:
            return adopted(pid, *held)
    return None


def adopted(pid: int, pidfd: int, line: CommandLine) -> Spawned:
    """Wrap a verified running process. Only errors that it logs from now on are reported."""
    return Spawned(pid, pidfd, line, log_errors.size_of(line.log_file), adopted=True)


def forget_files(line: CommandLine) -> None:
    """Remove the pid file and socket of a process that has exited.

    quotad's pid file is only emptied, because `gluster` must find it before a quotad is started for
    it (features/quota/gluster_list.py).
    """
    if line.volfile_id == KEEPS_PID_FILE:
        with contextlib.suppress(FileNotFoundError):
            os.truncate(line.pid_file, 0)
    elif line.pid_file:
        Path(line.pid_file).unlink(missing_ok=True)
    if line.socket:
        Path(line.socket).unlink(missing_ok=True)


def _execute(
    words: list[str], files: Sequence[Any] = (), variables: Mapping[str, str] | None = None
) -> int:
    """Start a program without the daemon's files, and in its own session.

    Signals for the daemon's process group therefore do not reach it.
    """
    environment = {**(variables or {}), **os.environ}
    files = files or [
        (os.POSIX_SPAWN_OPEN, number, os.devnull, os.O_RDWR, 0) for number in (0, 1, 2)
    ]
    # Some builds of Python lack posix_spawn's `setsid`. setsid(1) execs the program, with its pid.
    words = [find_program("setsid"), *words]
    try:
        return os.posix_spawn(
            words[0], words, environment, file_actions=files, setsigmask=(), setsigdef=_SIGNALS
        )
    except ValueError as error:
        raise Refusal(
            f"a path or argument of the process contains a NUL byte: {error}",
            "remove the NUL byte from the path or name",
        ) from error


def check_brick(path: str) -> None:
    """Refuse a brick whose disk is missing. GlusterFS would only report a missing index."""
    if failure := disk_errors.failure_of(path):
        raise Refusal(
            f"its disk has failed ({path}: {failure})",
            "move the brick to a working disk with replace-brick; `gd2 health` shows the command",
        )
    if os.path.isdir(os.path.join(path, ".glusterfs")):
        return
    found = "has no .glusterfs in it" if os.path.isdir(path) else "does not exist"
    raise Refusal(
        f"its directory {path} {found}, so its disk is not mounted or was replaced",
        "mount the disk, and the brick starts automatically; for a new, empty disk, run `gd2 "
        "volume reset-brick VOLUME PEER:/path start` and then commit",
        Reason.NO_DISK,
    )


def _make_directories(launch: Launch, places: Places) -> None:
    Path(launch.pid_file).parent.mkdir(parents=True, exist_ok=True)
    with contextlib.suppress(PermissionError):  # This is not needed without root.
        Path(GLUSTER_RUN).mkdir(parents=True, exist_ok=True)
    if len(launch.socket.encode()) > SOCKET_PATH_BYTES_MAX:
        raise Refusal(
            f"the socket path {launch.socket} is longer than {SOCKET_PATH_BYTES_MAX} bytes",
            "set rundir to a shorter path in the configuration and restart the daemon",
        )
    directory = Path(launch.socket).parent
    if str(directory) == places.short_rundir:
        _own_directory(directory)


def _own_directory(directory: Path) -> None:
    """Create a private directory. Its name is predictable, so refuse a link or another owner."""
    directory.mkdir(mode=0o700, parents=True, exist_ok=True)
    status = directory.lstat()
    if directory.is_symlink() or status.st_uid != os.geteuid() or status.st_mode & 0o022:
        raise Refusal(
            f"{directory}, which holds the sockets because the rundir path is too long, belongs to "
            "somebody else",
            "set rundir to a shorter path in the configuration and restart the daemon",
        )
