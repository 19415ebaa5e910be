"""Adjusts gsyncd's monitor."""

from __future__ import annotations

import contextlib
import fcntl
import os
import signal
import socket
import time

from . import patches
from .session_files import launch, reset_notes

CONNECT_S = 5.0


def adjust() -> None:
    """Keep the monitor in the foreground, and let it start only with the intended configuration."""
    while (wanted := launch()).get("generation") != os.environ["GD2_GENERATION"]:
        time.sleep(patches.POLL_S)
    stop_other_monitor(wanted["pid_file"])
    for brick in wanted["sockets"]:
        reset_notes(brick)
    patches.wrap("monitor.startup", lambda startup, go_daemon: startup(False))
    socket.setdefaulttimeout(CONNECT_S)  # It tries each host of the secondary without a timeout.


def stop_other_monitor(pid_file: str) -> None:
    """Stop a monitor that glusterd started. Its progress is on the bricks, so nothing is lost."""
    with contextlib.suppress(FileNotFoundError, ProcessLookupError), open(pid_file, "r+") as file:
        try:
            fcntl.lockf(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except OSError:
            group = int(file.read())
            os.killpg(group, signal.SIGTERM)
            os.killpg(group, signal.SIGCONT)
            time.sleep(1)
            os.killpg(group, signal.SIGKILL)
            fcntl.lockf(file, fcntl.LOCK_EX)
