"""Keeps one brick or service in its desired state.

A single task per process ensures that starts and stops never overlap. The task compares the desired
and actual state, takes the next action, and repeats. `want`, `signed_in` and the exit of the
process only update that state and wake the task.

A process that fails is restarted with a backoff (failures.py), and may be reported as crashed
(crash_reports.py). One that an administrator stops stays down until `resume` is called, or until it
is no longer wanted.

A brick or service that shares a process is supervised in the same way. Starting it attaches it to
that process, and stopping it detaches it (shared_process.py).

Invariant: there is at most one handle, and its process was verified to use a pid file in our
rundir.
"""

import asyncio
import contextlib
import os
import signal
import time
from collections.abc import Callable

from gd2raft.core.monitoring.conditions import Reason
from gd2raft.process import log_errors, members, procfs, stop_cause
from gd2raft.process.command_line import CommandLine, Launch
from gd2raft.process.crash_reports import CrashReports
from gd2raft.process.failures import ISOLATED, Failures
from gd2raft.process.handle import Handle, describe_exit, open_verified
from gd2raft.process.resources import Resources
from gd2raft.process.shared_process import Member
from gd2raft.process.shared_processes import SharedProcesses
from gd2raft.process.spawn import Spawned, adopted, forget_files
from gd2raft.process.specs import Problem, ProcessStatus, Refusal, State
from gd2raft.tasks import cancel_tasks, loop_time, wait_until

Running = Handle | Member
"""A process, or a place in a shared process."""


class Supervisor:
    """Supervises one process. It is left alone while `instructed` is False, until `want` is called."""

    def __init__(
        self, key: str, resources: Resources, sharing: SharedProcesses, *, instructed: bool
    ) -> None:
        self.key = key
        self.instructed = instructed
        self.wanted: Launch | None = None
        self.handle: Running | None = None
        self.finished = False
        self.stopped = False
        self._once = False  # Of the current or the last launch.
        self._signed_out = False  # By the current or the last process, after it was online.
        self._restart_anyway = False  # The current process is exiting, and must be replaced.
        self._unexplained: Running | None = None  # An adopted brick whose SIGNOUT may still arrive.
        self._isolated = False  # The current or the last process was killed by `isolate`.
        self._has_run = False
        self._resources = resources
        self._sharing = sharing
        self._failures = Failures(key, resources)
        self._crashes = CrashReports(key, resources)
        self._wake = asyncio.Event()
        self._online_since = 0.0
        self._deadline = 0.0
        self._online_at: float | None = None
        """The event loop time at which this run first came online, or None if it has not."""
        self._fit = self._withdrawn = False
        self._stopping = self._spawning = False
        self._early: int | None = None
        self._served = False
        self._port = self._log_offset = 0
        self._shown: ProcessStatus | None = None
        self._task = asyncio.create_task(self._run(), name=f"keep {key}")

    # Calls from the manager

    def want(self, launch: Launch | None) -> None:
        """Set the desired launch, or None to stop the process. Repeated calls have no effect."""
        if self.instructed and launch == self.wanted:
            return
        if launch != self.wanted:
            self._forgive()
            # A service with a new command line has new work. A brick's disk may be under repair.
            if launch is None or not launch.sign_in_name:
                self._end_manual_stop()
        if launch is not None:
            self._once = launch.once
        self.wanted = launch
        self.instructed = True
        self._fit = self.handle is not None and self._is_as_wanted(self.handle)
        self._touch()

    def retry(self) -> None:
        self._forgive()
        self._touch()

    def withdraw(self) -> None:
        """Stop the process, so that its next start has to be admitted."""
        self._withdrawn = True
        self._touch()

    def isolate(self) -> None:
        """Kill the process, and count it as offline even while a hung disk delays its exit.

        Its successor waits for that exit, so that a late write cannot undo what was healed.
        """
        if self.handle is not None:
            self.handle.signal(signal.SIGKILL)
            self._isolated = True
            self._online_since = 0.0
            self._failures.last_error = ISOLATED
            self._resources.log.info("brick isolated", key=self.key, pid=self.handle.pid)
            self._touch()

    def resume(self) -> None:
        """Start the process again if an administrator stopped it, or is stopping it right now."""
        self._restart_anyway |= self._signed_out
        if self.stopped:
            self._end_manual_stop()
            self.retry()

    def attach(self, held: Spawned, *, online: bool) -> None:
        """Take over a verified process."""
        handle = Handle(held.pid, held.pidfd, held.line, self._ended)
        self._hold(handle, held.log_offset, online=online, was_running=held.adopted)

    def hold_member(
        self, member: Member, log_offset: int, *, online: bool, was_running: bool
    ) -> None:
        """Take over a member of a shared process."""
        member.on_end = self._ended
        self._hold(member, log_offset, online=online, was_running=was_running)

    def _hold(self, handle: Running, log_offset: int, *, online: bool, was_running: bool) -> None:
        assert self.handle is None
        self.handle, line = handle, handle.line
        self._fit = self._is_as_wanted(handle)
        self._port = line.port
        self._log_offset = log_offset
        if not (self._has_run or was_running or self._once or line.foreign):
            self._crashes.first_started(line.log_file, log_offset)
        self._has_run = True
        self._signed_out = self._restart_anyway = self._isolated = False
        if self._failures.last_error == ISOLATED:
            self._failures.last_error = ""
        self._end_manual_stop()
        self._online_at = None
        timing = self._resources.timing
        if line.brick_name or isinstance(handle, Member):
            self._deadline = loop_time() + (timing.adopted_s if was_running else timing.sign_in_s)
        else:
            self._deadline = loop_time() + timing.grace_s
        if was_running:
            self._resources.log.info(
                "process adopted", key=self.key, pid=handle.pid, port=line.port, online=online
            )
        if online or self._early == handle.pid or (self._served and not line.brick_name):
            self._come_online()
        self._touch()

    def signed_in(self, name: str, port: int, pid: int) -> bool:
        """Handle a SIGNIN, and return whether the process is ours and matches its claims."""
        if (shared := self._sharing.by_pid.get(pid)) is not None:
            shared.signed_in()
            if self.handle is None or (self.handle.pid, self.handle.line.port) != (pid, port):
                return False
            self._come_online()
            return not self.instructed or self._fits()
        held = open_verified(
            pid, lambda line: self._is_mine(line) and (line.brick_name, line.port) == (name, port)
        )
        if held is None:
            return False
        is_stray = not self._spawning and members.is_shared(self._resources.places, held[1])
        if is_stray or (self.handle is not None and self.handle.pid != pid):
            os.close(held[0])
            return False
        if self.handle is None and not self._spawning:
            self.attach(adopted(pid, *held), online=True)
        else:
            os.close(held[0])
            self._early = pid
            if self.handle is not None:
                self._come_online()
        return not self.instructed or self._fits()

    def signed_out(self) -> None:
        """Handle a SIGNOUT. If the process does not exit, it is checked again after `leave_s`."""
        if self.handle is not None and self._online_since:
            self._online_since = 0.0
            self._early = None
            self._signed_out = True
            self._deadline = loop_time() + self._resources.timing.leave_s
            if isinstance(self.handle, Member):
                self.handle.process.signed_out(self.handle)
            self._touch()
        elif (handle := self._unexplained) is not None and self._state() == "waiting":
            self._signed_out = True
            if self._was_stopped(handle):
                self._failures.restarts -= 1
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
    def log_offset(self) -> int:
        """The size of the log when the process was started or adopted."""
        return self._log_offset

    @property
    def _rests(self) -> bool:
        """Whether the process is wanted but must not be started again."""
        return self.finished or self.stopped

    def as_wanted(self) -> bool:
        if self.wanted is None:
            return (self.handle is None or self._isolated) and not self._spawning
        return self._rests or (self.online and self._fits() and not self._stopping)

    def may_load(self, settings: str) -> bool:
        """Return whether a volfile with these process-wide settings may be sent to its process."""
        if not isinstance(member := self.handle, Member):
            return True
        if member.leaving or (self.instructed and not self._fit):
            return False
        return not member.note.identity or member.note.settings == settings

    def status(self) -> ProcessStatus:
        handle, online = self.handle, self.online
        return ProcessStatus(
            key=self.key,
            state=self._state(),
            online=online,
            pid=handle.pid if handle else 0,
            port=handle.line.port if handle and online else 0,
            since=self._online_since if online else 0.0,
            restarts=self._failures.restarts,
            last_error=self._failures.last_error,
            finished=self.finished,
            stopped=self.stopped,
            reason=Reason.STOPPED if self.stopped else self._failures.reason,
            failed_xlator="" if online else self._failures.failed_xlator,
        )

    def problem(self, *, patience_ended: bool = False) -> Problem | None:
        """Return why the process is not in its desired state, or None if it may get there soon."""
        if self.as_wanted():
            return None
        if self.wanted is None:
            return self._failures.stop_problem(self._state()) if patience_ended else None
        return self._failures.start_problem(
            self._state(), self.wanted.log_file, patience_ended=patience_ended
        )

    def _state(self) -> State:
        if self._stopping or (self._isolated and self.handle is not None):
            return "stopping"
        if self.handle is not None:
            return "online" if self.online else "starting"
        if self.wanted is None or self._rests:
            return "down"
        return "waiting" if self._failures.delay_left_s and not self._spawning else "starting"

    # The supervising task

    async def _run(self) -> None:
        while not (self.instructed and self.wanted is None and self.handle is None):
            try:
                await self._next()
            except Exception as error:  # This is a bug, but the process must stay supervised.
                self._resources.log.error(
                    "internal error while supervising a process, trying again; please report "
                    "this bug (see `gd2 support-bundle --help`)",
                    key=self.key,
                    cause=repr(error),
                    exc_info=True,
                )
                self._failures.last_error = repr(error)
                await asyncio.sleep(1)
        self._touch()
        self._resources.done(self.key)

    async def _next(self) -> None:
        if self.handle is not None and self._isolated:
            await self._until(lambda: self.handle is None or not self._isolated, None)
        elif self.handle is not None:
            await (self._stop() if self.instructed and not self._fits() else self._watch())
        elif self.wanted is None or self._rests:
            await self._until(
                lambda: (
                    self.handle is not None
                    or (self.instructed and (self.wanted is None or not self._rests))
                ),
                None,
            )
        elif left_s := self._failures.delay_left_s:
            await self._until(
                lambda: (
                    self.handle is not None
                    or not self._failures.delay_left_s
                    or self.wanted is None
                ),
                left_s,
            )
        else:
            await self._start()

    async def _watch(self) -> None:
        handle, online = self.handle, self.online

        def changed() -> bool:
            if self.handle is not handle or self.online != online or self._isolated:
                return True
            return self.instructed and not self._fits()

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

    async def _admitted(self) -> bool:
        self._withdrawn = False
        try:
            if self._resources.admit is not None and self.key.startswith("/"):
                port = await self._resources.admit(self.key)
                self._port = self._port if self._failures.restarts else self._port or port
        except Refusal as refusal:
            self._failures.not_admitted(refusal)
        except OSError as error:
            self._fail(f"cannot read the brick's disk: {error.strerror or 'it does not respond'}")
        else:
            return True
        self._touch()
        return False

    async def _start(self) -> None:
        self._online_at = None
        if not await self._admitted():
            return
        async with self._resources.slots:
            launch = self.wanted
            if launch is None or self.handle is not None or self.stopped or self._withdrawn:
                return
            self._early = None
            self._served = False
            self._spawning = True
            self._touch()
            try:
                await self._launch(launch)
            except Refusal as refusal:
                self._failures.refusal = refusal
                self._fail(refusal.cause)
            except (OSError, TimeoutError) as error:
                self._fail(f"cannot start {launch.program}: {error}")
            else:
                self._failures.refusal = None
            finally:
                self._spawning = False
                self._touch()
            handle = self.handle
            await self._until(
                lambda: self.online or self.handle is not handle or not self._fits(),
                0 if launch.foreign else self._resources.timing.slot_s,  # A program never signs in.
            )

    async def _launch(self, launch: Launch) -> None:
        if launch.sharing is not None and launch.sharing.members_max != 1:
            member, log_offset, online = await self._sharing.join(launch, self._port)
            self.hold_member(member, log_offset, online=online, was_running=False)
        else:
            pids = set(self._sharing.by_pid)
            held = await self._resources.spawn(launch, self._port, shared_pids=pids)
            self.attach(held, online=False)

    async def _stop(self) -> None:
        """Stop the process, or leave it if it is shared. A process may survive even SIGKILL."""
        if (handle := self.handle) is None:
            return
        self._stopping = self._restart_anyway = True
        if self.online:
            self._failures.last_error = ""  # An earlier failure does not explain this stop.
        self._touch()
        self._resources.log.info(
            "stopping a brick or service process",
            key=self.key,
            pid=handle.pid,
            restart=self.wanted is not None,
        )
        try:
            if isinstance(handle, Member):
                await handle.process.remove(handle)
            else:
                ask_first = self.online and bool(handle.line.brick_name)
                await self._resources.stop(self.key, handle, ask_first=ask_first)
            if not handle.ended:
                self._failures.last_error = f"pid {handle.pid} survived SIGKILL"
                self._resources.log.error(
                    "a process survived SIGKILL; check dmesg for a hung disk",
                    key=self.key,
                    pid=handle.pid,
                )
        finally:
            self._stopping = False
            self._touch()

    # Helpers

    def _ended(self) -> None:
        """Handle the exit of the process. The handle calls this once."""
        handle = self.handle
        assert handle is not None
        self.handle = None
        self._online_since = 0.0
        self._early = None
        if handle.exit_code == 0 and self._once and not self._stopping:
            self.finished = True
        elif self._isolated:
            self._failures.restarts += 1
        elif isinstance(handle, Member) and handle.displaced:
            pass  # It starts again at once.
        elif self._has_ended_its_run(handle):
            # It starts again only if its owner has got no result, as after `killall glusterfs`.
            now = loop_time()
            self._failures.backoff.failed(now, now - (self._online_at or now))
            self._resources.log.info("process ended its run", key=self.key, pid=handle.pid)
        elif self._was_stopped(handle):
            self._stay_down(handle)
        elif not self._stopping:
            self._died(handle)
            if handle.exit_code is None:
                self._unexplained = handle
        if not (isinstance(handle, Member) and handle.detached):
            self._resources.exits.add(handle.line.log_file, handle.pid)
        # A stale pid file would make scripts signal whichever process gets that pid next.
        if isinstance(handle, Handle):
            with contextlib.suppress(OSError):
                forget_files(handle.line)
        self._touch()

    def _has_ended_its_run(self, handle: Running) -> bool:
        """Return whether a `once` service has exited on SIGTERM, which it sends itself when done."""
        if not self._once or self._stopping or self._online_at is None:
            return False
        return stop_cause.was_stopped(
            handle, self._log_offset, self._resources.exits, signed_out=False
        )

    def _was_stopped(self, handle: Running) -> bool:
        """A `once` service is always restarted, because it also ends its own runs with SIGTERM."""
        if self._stopping or self._restart_anyway or self._once:
            return False
        # A process that fails to start can exit with 2 (ENOENT), which is also SIGINT's number.
        if self._online_at is None and handle.exit_code == signal.SIGINT:
            return False
        return stop_cause.was_stopped(
            handle, self._log_offset, self._resources.exits, signed_out=self._signed_out
        )

    def _stay_down(self, handle: Running) -> None:
        self.stopped = True
        self._crashes.stopped_by_hand()
        self._failures.last_error = stop_cause.STOPPED
        self._resources.log.warning(
            "a process was stopped by hand and is not restarted; to start it, run `gd2 volume "
            "start VOLUME force`",
            key=self.key,
            pid=handle.pid,
        )

    def _end_manual_stop(self) -> None:
        if self.stopped:
            self._failures.last_error = ""
        self.stopped = False
        self._unexplained = None

    def _died(self, handle: Running) -> None:
        """Record an unexpected exit. The log is not read if a working process got SIGKILL."""
        if self._online_at is None:
            self._port = 0  # The port may be the cause.
        elif not self._once:  # Its job reports on such a service.
            self._crashes.died(handle, loop_time() - self._online_at, self._log_offset)
        errors = ""
        if handle.exit_code != -signal.SIGKILL or self._online_at is None:
            read = log_errors.last_line_since if handle.line.foreign else log_errors.errors_since
            errors = read(handle.line.log_file, self._log_offset)
        self._fail(
            f"{describe_exit(handle.exit_code)}{': ' if errors else ''}{errors}", pid=handle.pid
        )
        if errors and not handle.line.foreign:
            self._note_failed_xlator(handle)

    def _note_failed_xlator(self, handle: Running) -> None:
        xlator = log_errors.failed_xlator_since(handle.line.log_file, self._log_offset)
        if isinstance(handle, Member):
            volume = handle.line.volfile_id.removeprefix("shd/").partition(".")[0]
            if not xlator.startswith(f"{volume}-"):
                return  # The graph of another member has failed.
            if not handle.line.brick_name:  # A process refuses such a brick, and survives.
                self._sharing.keep_apart(self.key)
        self._failures.failed_xlator = xlator

    def _fail(self, cause: str, **fields: object) -> None:
        self._failures.add(cause, self._online_at, is_wanted=self.wanted is not None, **fields)

    def _come_online(self) -> None:
        if not self._online_since and self.handle is not None and not self._isolated:
            self._online_since = time.time()
            self._failures.failed_starts = 0
            self._crashes.came_online()
            self._signed_out = self._restart_anyway = False
            self._online_at = loop_time() if self._online_at is None else self._online_at
            if isinstance(self.handle, Member):
                self._sharing.came_online(self.handle)
            self._resources.log.info(
                "process online", key=self.key, pid=self.handle.pid, port=self.handle.line.port
            )
        self._touch()

    def _forgive(self) -> None:
        self._failures.forgive()
        self.finished = False

    def _fits(self) -> bool:
        """Return whether a process is running and matches the desired launch."""
        return self._fit and self.handle is not None and not self._withdrawn

    def _is_as_wanted(self, handle: Running) -> bool:
        if isinstance(handle, Member):
            return handle.process.keeps(handle, self.wanted)
        line = handle.line
        if self.wanted is None or (self.wanted.sharing and not line.brick_name):
            return False  # Such a service was started by a release that did not share it.
        if self._resources.places.inherits(line.pid_file):
            return self._resources.inherited.is_as(line, self.wanted)
        return line.is_as(self.wanted)

    def _is_mine(self, line: CommandLine) -> bool:
        """Return whether the process is ours. Inherited ones are all attached at startup."""
        return self._resources.places.owns(line.pid_file) or (
            self.handle is not None and self.handle.line.pid_file == line.pid_file
        )

    def _touch(self) -> None:
        """Wake the task and notify the manager. This is cheap and harmless if nothing changed."""
        self._wake.set()
        status, shown = self.status(), self._shown
        self._shown = status
        self._resources.changed(
            self.key,
            shown is None
            or (status.online, status.pid, status.port) != (shown.online, shown.pid, shown.port),
        )

    async def _listens(self, handle: Running) -> bool:
        if isinstance(handle, Member):
            found = await handle.process.serves(handle)
        else:
            pid, port = handle.pid, handle.line.port
            found = await self._resources.in_thread(lambda: procfs.listens(pid, port))
        return found and self.handle is handle

    async def _until(self, condition: Callable[[], bool], timeout_s: float | None) -> bool:
        """Wait for the condition. Return False on timeout."""
        return await wait_until(condition, self._wake, timeout_s)
