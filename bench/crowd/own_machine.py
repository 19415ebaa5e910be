"""Gives each daemon of a crowd its own processes, mounts and disk, as its own machine would.

Daemons and hook scripts read the lists of processes and of mounts. If all peers shared those lists,
a peer's cost would grow with the crowd.
"""

import os
import subprocess
from collections.abc import Sequence
from pathlib import Path
from typing import Any

DISK = "disk"
"""The tmpfs in a daemon's directory. Other processes reach it through /proc/PID/root."""
ORDINARY = ("/usr/bin/chrt", "--other", "0")
_INIT = 'mkdir "$0" && mount -t tmpfs disk "$0" && echo && exec env --ignore-signal=CHLD sleep inf'
_NAMESPACES = ("unshare", "--pid", "--kill-child", "--mount-proc")


class OwnMachines:
    """A machine outlives its daemon, and ends with the process that created it."""

    def __init__(self) -> None:
        self._holders: dict[Path, int] = {}
        _start_programs_at_ordinary_priority()

    def fork(self, place: Path) -> int:
        """Fork into the machine of the daemon that has this directory."""
        holder = self._holders[place] = self._holders.get(place) or _boot(place)
        _enter(f"/proc/{holder}/ns/pid_for_children")
        pid = os.fork()
        _enter("/proc/self/ns/pid" if pid else f"/proc/{holder}/ns/mnt")
        return pid


def _boot(place: Path) -> int:
    ready, done = os.pipe()
    words = ["setpriv", "--pdeathsig=KILL", *_NAMESPACES, "sh", "-c", _INIT, str(place / DISK)]
    pid = os.posix_spawn(
        "/usr/bin/setpriv", words, os.environ, file_actions=[(os.POSIX_SPAWN_DUP2, done, 1)]
    )
    os.close(done)
    with open(ready, "rb") as output:
        if not output.readline():
            raise OSError(f"cannot create the namespaces for {place}")
    return pid


def _enter(namespace: str) -> None:
    with open(namespace) as file:
        os.setns(file)


def _start_programs_at_ordinary_priority() -> None:
    """Keep a daemon's real-time priority from the programs that it starts.

    SCHED_RESET_ON_FORK cannot do this, because it also applies to new threads. A starved thread
    that holds the interpreter's lock makes the other threads poll for it. With hundreds of daemons,
    that polling takes all processors, and the machine never recovers.
    """
    spawn, popen = os.posix_spawn, subprocess.Popen.__init__

    def spawn_through_chrt(_path: str, words: Sequence[str], *more: Any, **options: Any) -> int:
        return spawn(ORDINARY[0], [*ORDINARY, *words], *more, **options)

    def popen_through_chrt(process: Any, words: Sequence[str], **options: Any) -> None:
        options["close_fds"] = True  # Otherwise Popen may call posix_spawn.
        popen(process, [*ORDINARY, *words], **options)

    os.posix_spawn = spawn_through_chrt  # type: ignore[assignment]
    subprocess.Popen.__init__ = popen_through_chrt  # type: ignore[method-assign,assignment]
