"""Acquires what the daemon needs before anything else: its directories, a lock against a second
daemon, and the client port.
"""

import errno
import fcntl
import os
import resource
import socket
import stat
from pathlib import Path

import structlog

from gd2raft.config import Config
from gd2raft.store.raft.disk import open_lock

log = structlog.get_logger("daemon")

OPEN_FILES = 65536


class CantStart(Exception):
    """The daemon cannot start. The message is one line that gives the problem and the remedy."""


def make_directories(config: Config) -> int:
    """Create the directories and lock the state directory. Raises CantStart.

    Return the lock's file descriptor, which must be closed last.
    """
    for directory in (Path(config.rundir), Path(config.logdir), config.state):
        try:
            directory.mkdir(parents=True, exist_ok=True)
        except OSError as error:
            if directory == config.state:
                raise CantStart(
                    f"cannot create directory {directory}: {error.strerror}; check "
                    "localstatedir and the permissions of its parent directory"
                ) from error
            log.warning(
                "cannot create a directory for logs or sockets; check logdir, rundir and "
                "their disks",
                folder=str(directory),
                error=error.strerror,
            )
    if stat.S_IMODE(config.state.stat().st_mode) != 0o700:  # The disk may be read-only.
        config.state.chmod(0o700)
    if config.state.stat().st_uid != os.geteuid():
        raise CantStart(
            f"directory {config.state} belongs to user {config.state.stat().st_uid}: chown it to "
            "the user that runs gd2raft"
        )
    lock = open_lock(config.state)
    try:
        fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except OSError as error:
        os.close(lock)
        raise CantStart(
            f"another gd2raft uses {config.state}: stop it, or choose another localstatedir"
        ) from error
    return lock


def allow_enough_files() -> None:
    """Keep connections from using up the descriptors that the store needs, as 1,024 would."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (max(soft, min(OPEN_FILES, hard)), hard))


def listen(config: Config) -> list[socket.socket]:
    """Listen on the client address, or else on all IPv4 and IPv6 addresses. Raises CantStart."""
    if config.client_host:
        family = socket.AF_INET6 if ":" in config.client_host else socket.AF_INET
        return [_listener(config, family, config.client_host)]
    listeners = [_listener(config, socket.AF_INET, "")]
    if socket.has_dualstack_ipv6():
        try:
            listeners.append(_listener(config, socket.AF_INET6, "::"))
        except CantStart:
            listeners[0].close()
            raise
    return listeners


def _listener(config: Config, family: socket.AddressFamily, host: str) -> socket.socket:
    listener = socket.socket(family, socket.SOCK_STREAM)
    listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    if family == socket.AF_INET6:
        listener.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 1)
    try:
        listener.bind((host, config.client_port))
    except OSError as error:
        listener.close()
        hint = (
            "check whether glusterd or another gd2raft is running"
            if error.errno == errno.EADDRINUSE
            else "check that the address belongs to this machine"
        )
        raise CantStart(
            f"cannot listen on clientaddress {config.clientaddress}: {error.strerror}; {hint}"
        ) from error
    listener.listen(512)
    listener.setblocking(False)
    return listener
