"""Pauses brick processes for a moment, so that several bricks can be copied at one instant.

A brick is paused with SIGSTOP. Before that, a timer process is given the only descriptors of a pipe
that makes the kernel send SIGCONT to the brick when the pipe is closed. The timer exits when its
time is up or the daemon dies. The brick therefore continues whichever process is killed or hangs,
even if the daemon and the timer are killed together.

Bricks that share a process share its pause, which ends when the last of them is released.
"""

import asyncio
import contextlib
import fcntl
import os
import signal
import time
from collections.abc import Callable
from weakref import WeakValueDictionary

from gd2raft.devices.run_command import ProvisionFailed, system_environment
from gd2raft.process.pidfd import pidfd_open, pidfd_send_signal

PAUSE_S = 10.0
"""The longest pause. glusterfsd exits if its health check cannot write a file for 20 s."""
POLL_S = 0.001
NOT_RUNNING = (b"T", b"t", b"Z", b"X")
"""The states of threads that are stopped or have exited."""


class _Stopped:
    """A stopped process and its timer. `holders` are the keys of the pauses that need it."""

    def __init__(self, pid: int, pidfd: int, timer: asyncio.subprocess.Process, until: float):
        self.pid = pid
        self.holders: set[str] = set()
        self.since = time.monotonic()
        self.until = until
        self._pidfd = pidfd
        self._timer = timer

    @property
    def expired(self) -> bool:
        return time.monotonic() >= self.until or self._timer.returncode is not None

    async def stop(self) -> None:
        """Stop the process, and wait until its threads have finished their system calls."""
        pidfd_send_signal(self._pidfd, signal.SIGSTOP)
        while not (self.expired or is_stopped(self.pid)):  # noqa: ASYNC110 (it is not our child)
            await asyncio.sleep(max(POLL_S, (time.monotonic() - self.since) / 4))

    async def resume(self) -> None:
        """Continue the process, and wait for the timer, whose signal would end a later pause."""
        with contextlib.suppress(ProcessLookupError):
            pidfd_send_signal(self._pidfd, signal.SIGCONT)
        os.close(self._pidfd)
        assert self._timer.stdin is not None
        self._timer.stdin.close()
        await self._timer.wait()


class Pauses:
    """The pauses on this peer. `pid_of` returns the process of a brick path, or 0 if it has none."""

    def __init__(self, pid_of: Callable[[str], int]) -> None:
        self._pid_of = pid_of
        self._held: dict[str, tuple[str, _Stopped | None]] = {}
        self._stopped: dict[int, _Stopped] = {}
        self._locks: WeakValueDictionary[int, asyncio.Lock] = WeakValueDictionary()

    async def pause(self, key: str, path: str) -> None:
        """Pause a brick until `release(key)`, for PAUSE_S at most. Raises ProvisionFailed."""
        if key in self._held:
            return
        if not (pid := self._pid_of(path)):
            self._held[key] = (path, None)
            return
        try:
            async with self._locks.setdefault(pid, asyncio.Lock()):
                await self._hold(key, path, pid)
            self.left_s(key)
        except BaseException as error:
            await self.release(key)
            if isinstance(error, OSError):
                raise ProvisionFailed(
                    f"the process of brick {path} cannot be paused: {error.strerror}",
                    hint="check `gd2 volume status` and try again",
                ) from error
            raise

    def left_s(self, key: str) -> float:
        """Return how long the pause can still last. Raise ProvisionFailed if it was broken."""
        if key not in self._held:
            raise ProvisionFailed(
                "the brick is no longer paused, because the daemon was restarted", hint="try again"
            )
        path, stopped = self._held[key]
        if self._pid_of(path) != (stopped.pid if stopped else 0):
            raise ProvisionFailed(
                f"the process of brick {path} started or exited while the brick was being copied",
                hint="check `gd2 volume status` and try again",
            )
        if stopped is None:
            return PAUSE_S
        if stopped.expired or _runs(stopped.pid, str(stopped.pid)):
            raise ProvisionFailed(
                f"brick {path} continued before it was copied, because a pause may last only "
                f"{PAUSE_S:g} s",
                hint="try again when the disks are less busy. A loop device without reflinks (for "
                "example on ext4) must copy the entire brick in that time",
            )
        return stopped.until - time.monotonic()

    async def release(self, key: str) -> float:
        """End a pause if it exists, and return how many seconds it lasted."""
        _, stopped = self._held.pop(key, ("", None))
        if stopped is None:
            return 0.0
        lasted_s = time.monotonic() - stopped.since
        async with self._locks.setdefault(stopped.pid, asyncio.Lock()):
            stopped.holders.discard(key)
            if not stopped.holders and self._stopped.get(stopped.pid) is stopped:
                await self._stopped.pop(stopped.pid).resume()
        return lasted_s

    async def close(self) -> None:
        await asyncio.gather(*map(self.release, list(self._held)))

    async def _hold(self, key: str, path: str, pid: int) -> None:
        if pid in self._stopped and self._stopped[pid].expired:
            await self._stopped.pop(pid).resume()
        if first := pid not in self._stopped:
            self._stopped[pid] = await _with_timer(pid)
        stopped = self._stopped[pid]
        stopped.holders.add(key)
        self._held[key] = (path, stopped)
        if first:
            await stopped.stop()


async def _with_timer(pid: int) -> _Stopped:
    until = time.monotonic() + PAUSE_S  # The timer itself starts later than this.
    with contextlib.ExitStack() as opened:
        ends = os.pipe()
        for end in ends:  # The end that is closed first makes the other one send its signal.
            opened.callback(os.close, end)
            fcntl.fcntl(end, fcntl.F_SETOWN, pid)
            fcntl.fcntl(end, fcntl.F_SETSIG, signal.SIGCONT)
            fcntl.fcntl(end, fcntl.F_SETFL, os.O_ASYNC)
        opened.callback(os.close, pidfd := pidfd_open(pid))
        timer = await asyncio.create_subprocess_exec(
            *("bash", "--norc", "-c", f"read -t {PAUSE_S:g}", "gd2raft-pause"),
            stdin=asyncio.subprocess.PIPE,
            stdout=asyncio.subprocess.DEVNULL,
            stderr=asyncio.subprocess.DEVNULL,
            env=system_environment(),
            start_new_session=True,
            pass_fds=ends,
        )
        return _Stopped(pid, os.dup(pidfd), timer, until)


def is_stopped(pid: int) -> bool:
    """Return whether no thread of the process can run."""
    try:
        return not any(_runs(pid, thread) for thread in os.listdir(f"/proc/{pid}/task"))
    except OSError:  # The process has exited.
        return True


def _runs(pid: int, thread: str) -> bool:
    try:
        with open(f"/proc/{pid}/task/{thread}/stat", "rb", buffering=0) as stat:
            return stat.read(512).rpartition(b") ")[2][:1] not in NOT_RUNNING
    except OSError:
        return False
