"""Keeps one brick or service in its desired state.

A single task per process ensures that starts and stops never overlap. The task compares the desired
and actual state, takes the next action, and repeats. `want`, `signed_in` and the exit of the
process only update that state and wake the task.

A process that fails is restarted with a backoff. One that an administrator stops stays down until
`resume` is called, or until it is no longer wanted.

Invariant: there is at most one Handle, and its process was verified to use a pid file in our
rundir.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
import signal
import time
from collections.abc import Awaitable, Callable
from concurrent.futures import Executor
from dataclasses import dataclass

from structlog.typing import FilteringBoundLogger as Log

from gd2raft.process import log_errors, procfs, stop_cause
from gd2raft.process.backoff import Backoff
from gd2raft.process.command_line import CommandLine, Launch, Places
from gd2raft.process.handle import Handle, describe_exit, open_verified
from gd2raft.process.inherited import Inherited
from gd2raft.process.ports import PortRange
from gd2raft.process.spawn import Spawned, adopted, forget_files, spawn
from gd2raft.process.specs import Problem, ProcessStatus, Refusal, State, Timing
from gd2raft.tasks import cancel_tasks, loop_time, wait_until

Terminate = Callable[[str, str, float], Awaitable[object]]
_STARTS_BEFORE_A_PROBLEM = 2  # One start may lose a race for its port.


@dataclass(kw_only=True)
class Shared:
    """The resources that all supervisors share, and their callbacks into the manager.

    `ports_taken(key)` returns the ports of all other processes.
    """

    places: Places
    inherited: Inherited
    timing: Timing
    ports: PortRange
    slots: asyncio.Semaphore
    log: Log
    terminate: Terminate
    ports_taken: Callable[[str], set[int]]
    changed: Callable[[str, bool], None]
    done: Callable[[str], None]
    executor: Executor | None = None


class Supervisor:
    """Supervises one process. It is left alone while `told` is False, until `want` is called."""

    def __init__(self, key: str, shared: Shared, *, told: bool) -> None:
        self.key = key
        self.told = told
        self.wanted: Launch | None = None
        self.handle: Handle | None = None
        self.finished = False
        self.stopped = False
        self._signed_out = False  # By the current or the last process, after it was online.
        self._restart_anyway = False  # The current process is exiting, and must be replaced.
        self._unexplained: Handle | None = None  # An adopted brick whose SIGNOUT may still arrive.
        self._shared = shared
        self._backoff = Backoff(shared.timing)
        self._wake = asyncio.Event()
        self._online_since = 0.0
        self._deadline = 0.0
        self._online_at: float | None = None
        """The event loop time at which this run first came online, or None if it has not."""
        self._fit = False
        self._stopping = self._spawning = False
        self._early: int | None = None
        self._served = False
        self._port = self._log_offset = self._restarts = self._failed_starts = 0
        self._last_error = ""
        self._refusal: Refusal | None = None
        self._shown: ProcessStatus | None = None
        self._task = asyncio.create_task(self._run(), name=f"keep {key}")

    # Calls from the manager

    def want(self, launch: Launch | None) -> None:
        """Set the desired launch, or None to stop the process. Repeated calls have no effect."""
        if self.told and launch == self.wanted:
            return
        if launch != self.wanted:
            self._forgive()
            # A service with a new command line has new work. A brick's disk may be under repair.
            if launch is None or not launch.sign_in_name:
                self._end_manual_stop()
        self.wanted = launch
        self.told = True
        self._fit = self.handle is not None and self._is_as_wanted(self.handle.line)
        self._touch()

    def retry(self) -> None:
        self._forgive()
        self._touch()

    def resume(self) -> None:
        """Start the process again if an administrator stopped it, or is stopping it right now."""
        self._restart_anyway |= self._signed_out
        if self.stopped:
            self._end_manual_stop()
            self.retry()

    def attach(self, held: Spawned, *, online: bool) -> None:
        """Take over a verified process."""
        assert self.handle is None
        self.handle = Handle(held.pid, held.pidfd, held.line, self._ended)
        self._fit = self._is_as_wanted(held.line)
        self._port = held.line.port
        self._log_offset = held.log_offset
        self._signed_out = self._restart_anyway = False
        self._end_manual_stop()
        self._online_at = None
        timing = self._shared.timing
        patience_s = (
            timing.grace_s
            if not held.line.brick_name
            else timing.adopted_s
            if held.adopted
            else timing.sign_in_s
        )
        self._deadline = loop_time() + patience_s
        if held.adopted:
            self._shared.log.info(
                "process adopted", key=self.key, pid=held.pid, port=held.line.port, online=online
            )
        if online or self._early == held.pid or (self._served and not held.line.brick_name):
            self._come_online()
        self._touch()

    def signed_in(self, name: str, port: int, pid: int) -> bool:
        """Handle a SIGNIN, and return whether the process is ours and matches its claims."""
        held = open_verified(
            pid, lambda line: self._is_mine(line) and (line.brick_name, line.port) == (name, port)
        )
        if held is None:
            return False
        if self.handle is not None and self.handle.pid != pid:
            os.close(held[0])
            return False
        if self.handle is None and not self._spawning:
            self.attach(adopted(pid, *held), online=True)
        else:
            os.close(held[0])
            self._early = pid
            if self.handle is not None:
                self._come_online()
        return not self.told or self._fits()

    def signed_out(self) -> None:
        """Handle a SIGNOUT. If the process does not exit, it is checked again after `leave_s`."""
        if self.handle is not None and self._online_since:
            self._online_since = 0.0
            self._early = None
            self._signed_out = True
            self._deadline = loop_time() + self._shared.timing.leave_s
            self._touch()
        elif (handle := self._unexplained) is not None and self._state() == "waiting":
            self._signed_out = True
            if self._was_stopped(handle):
                self._restarts -= 1
                self._stay_down(handle)
                self._touch()

    def volfile_served(self) -> None:
        if self.wanted is not None and not self.wanted.sign_in_name:
            self._served = True
            if self.handle is not None:
                self._come_online()

    async def close(self) -> None:
        """Stop supervising and leave the process running."""
        await cancel_tasks(self._task)
        if self.handle is not None:
            self.handle.release()

    # Queries

    @property
    def online(self) -> bool:
        return self.handle is not None and self._online_since > 0

    @property
    def _rests(self) -> bool:
        """Whether the process is wanted but must not be started again."""
        return self.finished or self.stopped

    def as_wanted(self) -> bool:
        if self.wanted is None:
            return self.handle is None and not self._spawning
        return self._rests or (self.online and self._fits() and not self._stopping)

    def status(self) -> ProcessStatus:
        handle, online = self.handle, self.online
        return ProcessStatus(
            key=self.key,
            state=self._state(),
            online=online,
            pid=handle.pid if handle else 0,
            port=handle.line.port if handle and online else 0,
            since=self._online_since if online else 0.0,
            restarts=self._restarts,
            last_error=self._last_error,
            finished=self.finished,
            stopped=self.stopped,
        )

    def problem(self, *, patience_ended: bool = False) -> Problem | None:
        """Return why the process is not in its desired state, or None if it may get there soon."""
        if self.as_wanted():
            return None
        if self.wanted is None:
            return (
                self._cannot(
                    f"{self.key} did not stop",
                    "its disk may be hung; check whether the process is in state D",
                )
                if patience_ended
                else None
            )
        if self._refusal is not None:
            return Problem(
                self.key, f"{self.key} cannot be started", self._refusal.cause, self._refusal.hint
            )
        if self._failed_starts >= _STARTS_BEFORE_A_PROBLEM or patience_ended:
            return self._cannot(f"{self.key} did not come online", f"see {self.wanted.log_file}")
        return None

    def _cannot(self, what: str, hint: str) -> Problem:
        return Problem(
            self.key, what, self._last_error or f"no answer yet (it is {self._state()})", hint
        )

    def _state(self) -> State:
        if self._stopping:
            return "stopping"
        if self.handle is not None:
            return "online" if self.online else "starting"
        if self.wanted is None or self._rests:
            return "down"
        return "waiting" if self._backoff.left_s(loop_time()) and not self._spawning else "starting"

    # The supervising task

    async def _run(self) -> None:
        while not (self.told and self.wanted is None and self.handle is None):
            try:
                await self._next()
            except Exception as error:  # This is a bug, but the process must stay supervised.
                self._shared.log.error(
                    "internal error while supervising a process, trying again; please report "
                    "this bug",
                    key=self.key,
                    cause=repr(error),
                    exc_info=True,
                )
                self._last_error = repr(error)
                await asyncio.sleep(1)
        self._touch()
        self._shared.done(self.key)

    async def _next(self) -> None:
        if self.handle is not None:
            await (self._stop() if self.told and not self._fits() else self._watch())
        elif self.wanted is None or self._rests:
            await self._until(
                lambda: (
                    self.handle is not None
                    or (self.told and (self.wanted is None or not self._rests))
                ),
                None,
            )
        elif left_s := self._backoff.left_s(loop_time()):
            await self._until(
                lambda: (
                    self.handle is not None
                    or not self._backoff.left_s(loop_time())
                    or self.wanted is None
                ),
                left_s,
            )
        else:
            await self._start()

    async def _watch(self) -> None:
        handle, online = self.handle, self.online

        def changed() -> bool:
            if self.handle is not handle or self.online != online:
                return True
            return self.told and not self._fits()

        if (
            await self._until(changed, None if online else self._deadline - loop_time())
            or handle is None
        ):
            return
        if not handle.line.brick_name or await self._listens(handle):
            self._come_online()
        elif self.handle is handle and not self.online:
            self._fail(
                "the process did not sign in in time to report its port, and is not listening",
                pid=handle.pid,
            )
            await self._stop()

    async def _start(self) -> None:
        async with self._shared.slots:
            if (launch := self.wanted) is None or self.handle is not None or self.stopped:
                return
            self._early = None
            self._served = False
            self._spawning = True
            self._online_at = None
            self._touch()
            try:
                held = await self._spawn(launch)
            except Refusal as refusal:
                self._refusal = refusal
                self._fail(refusal.cause)
            except (OSError, TimeoutError) as error:
                self._fail(f"cannot start {launch.program}: {error}")
            else:
                self._refusal = None
                self.attach(held, online=False)
            finally:
                self._spawning = False
                self._touch()
            handle = self.handle
            await self._until(
                lambda: self.online or self.handle is not handle or not self._fits(),
                0 if launch.foreign else self._shared.timing.slot_s,  # A program never signs in.
            )

    async def _spawn(self, launch: Launch) -> Spawned:
        """Spawn in a thread. If this times out, the thread continues and a retry adopts its
        process.
        """
        shared = self._shared
        loop = asyncio.get_running_loop()
        future = loop.run_in_executor(
            shared.executor,
            spawn,
            launch,
            shared.places,
            self._port,
            shared.ports_taken(self.key),
            shared.ports,
        )
        try:
            async with asyncio.timeout(shared.timing.spawn_s):
                return await asyncio.shield(future)
        except TimeoutError:
            future.add_done_callback(_drop)
            raise TimeoutError(
                f"starting the process did not finish within {shared.timing.spawn_s:g} s"
            ) from None
        except asyncio.CancelledError:
            future.add_done_callback(_drop)
            raise

    async def _stop(self) -> None:
        """Stop the process with TERMINATE, then SIGTERM, then SIGKILL, each with a timeout.

        The process is still running on return only if it survived all three.
        """
        if (handle := self.handle) is None:
            return
        self._stopping = self._restart_anyway = True
        self._touch()
        self._shared.log.info(
            "stopping a brick or service process",
            key=self.key,
            pid=handle.pid,
            restart=self.wanted is not None,
        )
        try:
            timing = self._shared.timing
            if self.online and handle.line.brick_name and await self._terminate(handle.line):
                await self._until(lambda: handle.ended, timing.terminate_s)
            for number, patience_s in (
                (signal.SIGTERM, timing.term_s),
                (signal.SIGKILL, timing.kill_s),
            ):
                if not handle.ended:
                    self._shared.log.info(
                        "sending a signal to a brick or service process",
                        key=self.key,
                        pid=handle.pid,
                        signal=number.name,
                    )
                    handle.signal(number)
                    await self._until(lambda: handle.ended, patience_s)
            if not handle.ended:
                self._last_error = f"pid {handle.pid} survived SIGKILL"
                self._shared.log.error(
                    "a process survived SIGKILL; check dmesg for a hung disk",
                    key=self.key,
                    pid=handle.pid,
                )
        finally:
            self._stopping = False
            self._touch()

    async def _terminate(self, line: CommandLine) -> bool:
        try:
            async with asyncio.timeout(self._shared.timing.terminate_s):
                await self._shared.terminate(
                    line.socket, line.brick_name, self._shared.timing.terminate_s
                )
        except Exception as error:  # Whatever the callback raises, SIGTERM comes next.
            self._shared.log.warning(
                "the request to terminate a brick failed, sending SIGTERM",
                key=self.key,
                cause=str(error),
            )
            return False
        return True

    # Helpers

    def _ended(self) -> None:
        """Handle the exit of the process. The handle calls this once."""
        handle = self.handle
        assert handle is not None
        self.handle = None
        self._online_since = 0.0
        self._early = None
        if (
            handle.exit_code == 0
            and self.wanted is not None
            and self.wanted.once
            and not self._stopping
        ):
            self.finished = True
        elif self._was_stopped(handle):
            self._stay_down(handle)
        elif not self._stopping:
            self._died(handle)
            if handle.exit_code is None:
                self._unexplained = handle
        # A stale pid file would make scripts signal whichever process gets that pid next.
        with contextlib.suppress(OSError):
            forget_files(handle.line)
        self._touch()

    def _was_stopped(self, handle: Handle) -> bool:
        """A `once` service is always restarted, because it also ends its own runs with SIGTERM."""
        once = self.wanted is not None and self.wanted.once
        if self._stopping or self._restart_anyway or once:
            return False
        return stop_cause.was_stopped(handle, self._log_offset, signed_out=self._signed_out)

    def _stay_down(self, handle: Handle) -> None:
        self.stopped = True
        self._last_error = stop_cause.STOPPED
        self._shared.log.warning(
            "a process was stopped by hand and is not restarted; to start it, run `gd2 volume "
            "start VOLUME force`",
            key=self.key,
            pid=handle.pid,
        )

    def _end_manual_stop(self) -> None:
        if self.stopped:
            self._last_error = ""
        self.stopped = False
        self._unexplained = None

    def _died(self, handle: Handle) -> None:
        """Record an unexpected exit. The log is not read if a working process got SIGKILL."""
        if self._online_at is None:
            self._port = 0  # The port may be the cause.
        errors = ""
        if handle.exit_code != -signal.SIGKILL or self._online_at is None:
            read = log_errors.last_line_since if handle.line.foreign else log_errors.errors_since
            errors = read(handle.line.log_file, self._log_offset)
        self._fail(
            f"{describe_exit(handle.exit_code)}{': ' if errors else ''}{errors}", pid=handle.pid
        )

    def _fail(self, cause: str, **fields: object) -> None:
        now, ran_s = loop_time(), 0.0
        if self._online_at is None:
            self._failed_starts += 1
        else:
            ran_s = now - self._online_at
        self._restarts += 1
        self._last_error = cause
        delay_s = self._backoff.failed(now, ran_s)
        if self.wanted is not None:
            self._shared.log.warning(
                "process failed", key=self.key, cause=cause, again_in_s=delay_s, **fields
            )

    def _come_online(self) -> None:
        if not self._online_since and self.handle is not None:
            self._online_since = time.time()
            self._failed_starts = 0
            self._signed_out = self._restart_anyway = False
            self._online_at = loop_time() if self._online_at is None else self._online_at
            self._shared.log.info(
                "process online", key=self.key, pid=self.handle.pid, port=self.handle.line.port
            )
        self._touch()

    def _forgive(self) -> None:
        self._backoff.reset()
        self._failed_starts = 0
        self._refusal = None
        self.finished = False

    def _fits(self) -> bool:
        """Return whether a process is running and matches the desired launch."""
        return self._fit and self.handle is not None

    def _is_as_wanted(self, line: CommandLine) -> bool:
        if self.wanted is None:
            return False
        if self._shared.places.inherits(line.pid_file):
            return self._shared.inherited.is_as(line, self.wanted)
        return line.is_as(self.wanted)

    def _is_mine(self, line: CommandLine) -> bool:
        """Return whether the process is ours. Inherited ones are all attached at startup."""
        return self._shared.places.owns(line.pid_file) or (
            self.handle is not None and self.handle.line.pid_file == line.pid_file
        )

    def _touch(self) -> None:
        """Wake the task and notify the manager. This is cheap and harmless if nothing changed."""
        self._wake.set()
        status, shown = self.status(), self._shown
        self._shown = status
        self._shared.changed(
            self.key,
            shown is None
            or (status.online, status.pid, status.port) != (shown.online, shown.pid, shown.port),
        )

    async def _listens(self, handle: Handle) -> bool:
        loop = asyncio.get_running_loop()
        found = await loop.run_in_executor(
            self._shared.executor, procfs.listens, handle.pid, handle.line.port
        )
        return found and self.handle is handle

    async def _until(self, condition: Callable[[], bool], timeout_s: float | None) -> bool:
        """Wait for the condition. Return False on timeout."""
        return await wait_until(condition, self._wake, timeout_s)


def _drop(future: asyncio.Future[Spawned]) -> None:
    """Close the pidfd of an abandoned spawn."""
    if not future.cancelled() and future.exception() is None:
        os.close(future.result().pidfd)
