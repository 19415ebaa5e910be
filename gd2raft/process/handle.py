"""A pidfd handle for a running process, whether or not it is our child.

The handle detects the exit of the process, signals it and reaps it without any risk from pid reuse.
This module does not depend on what the process does.
"""

import asyncio
import contextlib
import os
import signal
from collections.abc import Callable
from signal import Signals

from gd2raft.process import procfs
from gd2raft.process.command_line import CommandLine
from gd2raft.process.pidfd import P_PIDFD, pidfd_open, pidfd_send_signal
from gd2raft.tasks import wait_until


class Handle:
    """A running process.

    `on_end` is called once on the event loop after the process has exited and been reaped. `ended`
    is true by then.
    """

    def __init__(self, pid: int, pidfd: int, line: CommandLine, on_end: Callable[[], None]) -> None:
        self.pid = pid
        self.line = line
        self.ended = False
        self.exit_code: int | None = None
        """Negative for a signal, as in subprocess. None while running, or if not our child."""
        self.was_killed_by_us = False
        self.hang = ""
        """Why the process is being killed, if that is because it has stopped working."""
        self.has_crashed = False
        """Whether it has stopped working because of a crash."""
        self._pidfd = pidfd
        self._on_end = on_end
        self._exited = asyncio.Event()
        self._loop = asyncio.get_running_loop()
        self._loop.add_reader(pidfd, self._readable)

    def signal(self, number: signal.Signals) -> None:
        """Signal the process, or the whole group of a foreign program, unless it has exited."""
        if self.ended:
            return
        self.was_killed_by_us |= number == signal.SIGKILL
        self._send(number)

    def _send(self, number: Signals) -> None:
        with contextlib.suppress(ProcessLookupError):
            if self.line.foreign:
                os.killpg(self.pid, number)
            else:
                pidfd_send_signal(self._pidfd, number)

    async def wait(self, timeout_s: float) -> bool:
        """Return whether the process exits within the timeout."""
        return await wait_until(lambda: self.ended, self._exited, timeout_s)

    def release(self) -> None:
        """Close the handle and leave the process running."""
        if not self.ended:
            self.ended = True
            self._loop.remove_reader(self._pidfd)
            os.close(self._pidfd)

    def _readable(self) -> None:
        if self.line.foreign:  # Its children would otherwise compete with its successor's.
            self._send(signal.SIGKILL)
        with contextlib.suppress(ChildProcessError):
            if result := os.waitid(P_PIDFD, self._pidfd, os.WEXITED | os.WNOHANG):
                self.exit_code = (
                    result.si_status if result.si_code == os.CLD_EXITED else -result.si_status
                )
        self.release()
        self._exited.set()
        self._on_end()


def open_verified(pid: int, fits: Callable[[CommandLine], bool]) -> tuple[int, CommandLine] | None:
    """Return a pidfd and the command line of `pid` if `fits` accepts it, or else None.

    The caller must close the pidfd. It is opened first, so if the process is still alive
    afterwards, the data read from /proc belongs to it.
    """
    try:
        pidfd = pidfd_open(pid)
    except OSError:
        return None
    line = procfs.command_line_of(pid)
    if line is not None and fits(line) and _alive(pidfd):
        return pidfd, line
    os.close(pidfd)
    return None


def describe_exit(code: int | None) -> str:
    """Describe an exit code in words.

    >>> describe_exit(-9), describe_exit(15), describe_exit(None)
    ('killed by SIGKILL', 'ended by SIGTERM', 'ended')
    """
    if code is None:
        return "ended"
    if code == signal.SIGTERM:  # glusterfsd catches SIGTERM and exits with its number.
        return "ended by SIGTERM"
    if code >= 0:
        return f"exited with code {code}"
    with contextlib.suppress(ValueError):
        return f"killed by {signal.Signals(-code).name}"
    return f"killed by signal {-code}"


def _alive(pidfd: int) -> bool:
    try:
        pidfd_send_signal(pidfd, 0)
    except ProcessLookupError:
        return False
    return True
