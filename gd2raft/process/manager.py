"""Manages this peer's processes, with one Supervisor for each desired or running process.

This module routes requests and queries to the right supervisor. supervisor.py starts, watches and
stops the process.
"""

import asyncio
import contextlib
import hashlib
import os
import signal
import tempfile
import time
from collections.abc import Awaitable, Callable, Collection, Iterable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from structlog.typing import FilteringBoundLogger as Log

from gd2raft import connections
from gd2raft.process import adoption, members, procfs
from gd2raft.process.command_line import CommandLine, Launch, Places, key_of_signed_in, launch_of
from gd2raft.process.handle import Handle
from gd2raft.process.inherited import Inherited
from gd2raft.process.ports import PortRange
from gd2raft.process.resources import Resources, Terminate
from gd2raft.process.shared_process import Attacher, Member
from gd2raft.process.shared_processes import SharedProcesses
from gd2raft.process.specs import (
    BrickSpec,
    Crash,
    Problem,
    ProcessStatus,
    ProgramSpec,
    ServiceSpec,
    Timing,
)
from gd2raft.process.supervisor import Supervisor
from gd2raft.tasks import wait_until

_THREADS = 4
_ADOPT_S = 60.0
_EXIT_S = 1.0


class ProcessManager:
    """Use on one event loop: call `start`, then `follow` as often as needed, then `close`.

    `terminate(socket_path, brick_path, timeout_s)` sends the TERMINATE brick operation. If it
    raises, SIGTERM is sent instead. `on_change(key)` is called on the event loop when a process
    comes online, goes offline, or changes its pid or port.
    """

    def __init__(
        self,
        *,
        rundir: str,
        logdir: str,
        log: Log,
        terminate: Terminate,
        on_change: Callable[[str], None],
        base_port: int = 49152,
        max_port: int = 60999,
        timing: Timing | None = None,
    ) -> None:
        rundir = os.path.realpath(rundir)
        self._places = Places(rundir, os.path.realpath(logdir), short_rundir(rundir))
        self.inherited = Inherited(self._places)
        timing = timing or Timing()
        self._resources = Resources(
            places=self._places,
            inherited=self.inherited,
            timing=timing,
            ports=PortRange(base_port, max_port),
            slots=asyncio.Semaphore(timing.starts_at_once),
            log=log,
            terminate=terminate,
            others=self._ports_of_others,
            changed=self._changed,
            done=self._done,
        )
        self._sharing = SharedProcesses(self._resources)
        self._scanned = False
        self._log = log
        self._on_change = on_change
        self._supervisors: dict[str, Supervisor] = {}
        self._unknown: set[str] = set()
        self._service_keys: set[str] = set()
        self._waiting: set[asyncio.Event] = set()
        self._executor: ThreadPoolExecutor | None = None
        self._instructed = False

    # Lifecycle

    @property
    def shared_directory(self) -> Path:
        """The directory for the files of shared processes."""
        return Path(self._places.shared)

    def attach_with(self, attacher: Attacher) -> None:
        """Set what sends requests to shared processes. Call this before `start`."""
        self._sharing.attacher = attacher

    def admit_with(self, admit: Callable[[str], Awaitable[int]]) -> None:
        """Set the check that runs before each start of a brick.

        It returns the port that the brick should prefer, or 0, and raises Refusal or OSError.
        """
        self._resources.admit = admit

    async def start(self) -> None:
        """Adopt the processes that already run with our rundir.

        Nothing is started or stopped before the first call to `follow`.
        """
        self._executor = self._resources.executor = ThreadPoolExecutor(
            _THREADS, thread_name_prefix="process"
        )
        # Without pid files, nothing has been started since boot. The scan of /proc is then skipped,
        # because it is slow when many daemons share a machine.
        if any(path.is_dir() for path in Path(self._places.rundir).glob("*")):
            await self._adopt(only_shared=False, timeout_s=None)  # Giving up would end the daemon.

    async def _adopt(self, *, only_shared: bool, timeout_s: float | None = _ADOPT_S) -> None:
        async with asyncio.timeout(timeout_s):
            found = await self._resources.in_thread(
                lambda: adoption.find_all(self._places, self.inherited, only_shared=only_shared)
            )
        self._scanned = True
        for held, online, notes in found:
            if notes is None:
                self._for_adopted(held.line.key, held.pid).attach(held, online=online)
                continue
            for member in self._sharing.adopt(held, notes):
                self._for_adopted(member.key, held.pid).hold_member(
                    member, held.log_offset, online=online, was_running=True
                )

    def _for_adopted(self, key: str, pid: int) -> Supervisor:
        # A duplicate key belongs to a deleted volume, so that process will never be wanted.
        return self._supervisor(f"{key}#{pid}" if key in self._supervisors else key)

    async def close(self) -> None:
        """Release all processes and leave them running."""
        await asyncio.gather(*(supervisor.close() for supervisor in self._supervisors.values()))
        await self._sharing.close()
        self._supervisors.clear()
        if self._executor is not None:
            self._executor.shutdown(wait=False, cancel_futures=True)
        with contextlib.suppress(OSError):  # It is missing, or still holds sockets in use.
            os.rmdir(self._places.short_rundir)

    # Desired processes

    async def follow(
        self,
        bricks: Collection[BrickSpec],
        services: Collection[BrickSpec | ServiceSpec | ProgramSpec],
        *,
        stop_others: bool = True,
        stop: Collection[str] = (),
    ) -> None:
        """Set the processes that should run, and return immediately.

        Processes that already match are left alone. If the caller does not know the full set yet,
        it passes `stop_others=False`, and only the keys in `stop` are stopped.
        """
        assert self._executor is not None, (
            "internal error: the process manager was used before start()"
        )
        specs: list[BrickSpec | ServiceSpec | ProgramSpec] = [*bricks, *services]
        launches = {
            launch.key: launch for launch in (launch_of(spec, self._places) for spec in specs)
        }
        assert len(launches) == len(specs), (
            "internal error: two processes have the same brick path or service name"
        )
        if not self._scanned and any(launch.sharing for launch in launches.values()):
            await self._adopt(only_shared=True)  # There are some if rundir was deleted.
        self._sharing.wanted.clear()
        self._sharing.wanted.update(launches)
        self._service_keys = {spec.name for spec in services}
        self._instructed = True
        self._unknown -= launches.keys()
        others = self._supervisors.keys() - launches.keys() - self._unknown
        for key in others if stop_others else others & set(stop):
            self._supervisors[key].want(None)
        for key, launch in launches.items():
            self._supervisor(key).want(launch)

    def keep_unknown(self) -> list[int]:
        """Keep the adopted processes running until they are wanted or claim_unknown() is called.

        Return their pids.
        """
        self._unknown = set(self._supervisors)
        return sorted(
            supervisor.handle.pid
            for supervisor in self._supervisors.values()
            if supervisor.handle is not None
        )

    def claim_unknown(self) -> None:
        """Allow unknown processes to be stopped, because the desired set is now known."""
        self._unknown.clear()

    async def settled(self, keys: Iterable[str], timeout_s: float) -> list[Problem]:
        """Wait until each process is in its desired state or has failed, and return the problems.

        A brick is up once it has signed in, and a service once it has fetched its volfile or
        survived briefly. An unwanted process must have exited.
        """
        keys = list(keys)
        changed = asyncio.Event()
        self._waiting.add(changed)
        try:
            await wait_until(lambda: all(map(self._decided, keys)), changed, timeout_s)
        finally:
            self._waiting.discard(changed)
        return [
            problem
            for key in keys
            if (supervisor := self._supervisors.get(key))
            and (problem := supervisor.problem(patience_ended=True))
        ]

    def retry(self, keys: Iterable[str]) -> None:
        """Reset the backoff of these processes, and let finished `once` services run again."""
        for key in keys:
            if supervisor := self._supervisors.get(key):
                supervisor.retry()

    def dismiss(self, key: str) -> None:
        """Stop a service and do not restart it, until a later call of `follow` lists it."""
        if supervisor := self._supervisors.get(key):
            supervisor.want(None)

    def withdraw(self, key: str) -> None:
        """Stop a brick. It starts again only if the check of `admit_with` passes."""
        if supervisor := self._supervisors.get(key):
            supervisor.withdraw()

    async def isolate(self, key: str) -> None:
        """Kill a brick's process and disconnect its clients, without waiting for the exit.

        Raises OSError if the process survives and its connections cannot be reset.
        """
        if not (pid := self.status(key).pid):
            return
        # Our threads may all be waiting for the hung disk, and these calls touch no disk.
        sockets = procfs.sockets_of(pid)
        for each in self.keys_of_process(key):
            self._supervisors[each].isolate()
        try:
            connections.reset(sockets | procfs.sockets_of(pid))
        except OSError:
            await asyncio.sleep(_EXIT_S)
            if self.status(key).pid == pid:
                raise

    def resume(self, selects: Callable[[str], bool] = lambda key: True) -> None:
        """Start the processes that an administrator stopped, if `selects` accepts their key."""
        for key, supervisor in list(self._supervisors.items()):
            if selects(key):
                supervisor.resume()

    def signal(self, key: str, number: signal.Signals) -> bool:
        """Send a signal, such as SIGUSR1. Return False if the process is not running.

        Several keys may have the same process, and its pid is then in the status of each.
        """
        supervisor = self._supervisors.get(key)
        if supervisor is None or supervisor.handle is None:
            return False
        supervisor.handle.signal(number)
        return True

    def can_dump(self, key: str) -> bool:
        """Return False for a shared process whose first brick has left.

        GlusterFS keeps a pointer to that brick's freed graph, and a statedump can crash on it.
        """
        supervisor = self._supervisors.get(key)
        handle = supervisor.handle if supervisor else None
        return not isinstance(handle, Member) or handle.process.has_first_member()

    # Notifications from GlusterFS

    def signed_in(self, brick_path: str, port: int, pid: int) -> bool:
        """Handle a SIGNIN from a local process.

        Return False unless it is our process for this brick and port, and the brick is wanted.
        """
        supervisor = self._supervisors.get(key_of_signed_in(brick_path))
        if supervisor is None:
            line = procfs.command_line_of(pid)
            own = line and self._places.owns(line.pid_file) and pid not in self._sharing.by_pid
            if line and own and line.brick_name == brick_path:
                supervisor = self._supervisor(line.key)
        if supervisor is not None and supervisor.signed_in(brick_path, port, pid):
            return True
        cause = (
            "another process should serve this brick"
            if supervisor
            else "the process does not belong to this daemon"
        )
        self._log.warning(
            "refused to register a brick's port because this daemon does not expect that "
            "process; stop it if it is left over",
            brick=brick_path,
            port=port,
            pid=pid,
            cause=cause,
        )
        return False

    def signed_out(self, brick_path: str) -> None:
        if supervisor := self._supervisors.get(key_of_signed_in(brick_path)):
            supervisor.signed_out()

    def volfile_served(self, volfile_id: str) -> None:
        """Mark a starting service as online, because it has fetched its volfile."""
        if supervisor := self._supervisors.get(volfile_id):
            supervisor.volfile_served()

    # Queries

    def port_of(self, brick_path: str) -> int:
        """Return the brick's port, or 0 if it is not online."""
        return self.status(key_of_signed_in(brick_path)).port

    def status(self, key: str) -> ProcessStatus:
        """Return the status of a brick by its path, or of a service by its name."""
        supervisor = self._supervisors.get(key)
        return supervisor.status() if supervisor else ProcessStatus(key=key)

    def gluster_processes(self) -> dict[int, tuple[CommandLine, int]]:
        """Return the command line of each GlusterFS process by pid, and where its log begins."""
        return {
            process.pid: (process.line, supervisor.log_offset)
            for supervisor, process in self._held()
            if not process.line.foreign
        }

    def kill_crashed(self, pid: int) -> None:
        """Kill a process that hangs after a crash, so that it is restarted and reported."""
        for process in {process for _, process in self._held() if process.pid == pid}:
            self._log.warning("killing a process that hangs after a crash", pid=pid)
            process.hang = "it hung after a crash"
            process.has_crashed = True
            process.signal(signal.SIGKILL)

    def report_crash(self, pid: int, cause: str) -> None:
        """Record the crash of a process that has not exited."""
        for supervisor, process in self._held():
            if process.pid == pid:
                log_file = process.line.log_file
                crash = Crash(supervisor.key, time.time(), pid, cause, log_file, is_proven=True)
                self._resources.crashes.append(crash)
                self._on_change(supervisor.key)

    def _held(self) -> list[tuple[Supervisor, Handle]]:
        """Return each supervisor that has a process, together with that whole process."""
        return [
            (each, handle.process.handle if isinstance(handle, Member) else handle)
            for each in self._supervisors.values()
            if (handle := each.handle) is not None
        ]

    def take_crashes(self) -> list[Crash]:
        """Return the crashes since the last call, oldest first."""
        found = list(self._resources.crashes)
        self._resources.crashes.clear()
        return found

    def keys_of_process(self, key: str) -> set[str]:
        """Return the keys of all that runs in the same process, or none if there is no process."""
        pid = self.status(key).pid
        return {
            k for k, each in self._supervisors.items() if each.handle and each.handle.pid == pid
        }

    def is_shared(self, key: str) -> bool:
        """Return whether the key runs in a process that others can share."""
        supervisor = self._supervisors.get(key)
        return supervisor is not None and isinstance(supervisor.handle, Member)

    def may_load(self, key: str, settings: str = "") -> bool:
        """Return whether a shared process may be sent the key's volfile, which has `settings`.

        It must not load the volfile of a member that is leaving, because that would attach the
        member again, or apply its settings to the other members.
        """
        supervisor = self._supervisors.get(key)
        return supervisor is None or supervisor.may_load(settings)

    def running_bricks(self) -> list[tuple[int, CommandLine]]:
        """Return every brick on this machine with its pid. This blocks, so call it in a thread."""
        return list(members.running_bricks(self._places))

    def log_of(self, key: str) -> str:
        """Return the process's log file, or "" if it is not running."""
        supervisor = self._supervisors.get(key)
        return (
            supervisor.handle.line.log_file
            if supervisor is not None and supervisor.handle is not None
            else ""
        )

    def services_status(self) -> list[ProcessStatus]:
        """Return the status of the services, including the bricks that were passed as services."""
        every = self.keys()
        keys = (key for key in every if not key.startswith("/") or key in self._service_keys)
        return [self._supervisors[key].status() for key in keys]

    def keys(self) -> list[str]:
        """Return the key of every process that is wanted or still running."""
        if not self._supervisors:
            return []
        return sorted(
            key
            for key, supervisor in self._supervisors.items()
            if supervisor.wanted is not None or not supervisor.as_wanted()
        )

    def pid_file_of(self, key: str) -> str:
        """Return the process's pid file, or "" if it is unknown.

        A self-heal daemon must be given this path with its volfile.
        """
        return self._known(key, lambda launch: launch.pid_file, lambda line: line.pid_file)

    def is_inherited(self, key: str) -> bool:
        """Return whether the process is running and was started by glusterd."""
        return bool(pid_file := self.pid_file_of(key)) and self._places.inherits(pid_file)

    def socket_of(self, key: str) -> str:
        """Return the process's socket for brick operations, or "" if it is unknown."""
        return self._known(key, lambda launch: launch.socket, lambda line: line.socket)

    # Internals

    def _known(
        self, key: str, wanted: Callable[[Launch], str], running: Callable[[CommandLine], str]
    ) -> str:
        if (supervisor := self._supervisors.get(key)) is None:
            return ""
        if supervisor.handle is not None:
            return running(supervisor.handle.line)
        return wanted(supervisor.wanted) if supervisor.wanted is not None else ""

    def _supervisor(self, key: str) -> Supervisor:
        if key not in self._supervisors:
            self._supervisors[key] = Supervisor(
                key, self._resources, self._sharing, instructed=self._instructed
            )
        return self._supervisors[key]

    def _decided(self, key: str) -> bool:
        supervisor = self._supervisors.get(key)
        return supervisor is None or supervisor.as_wanted() or supervisor.problem() is not None

    def _ports_of_others(self, key: str) -> dict[int, int]:
        return {
            k.handle.pid: k.handle.line.port
            for k in self._supervisors.values()
            if k.key != key and k.handle is not None
        }

    def _changed(self, key: str, visibly: bool) -> None:
        for event in self._waiting:
            event.set()
        if visibly:
            try:
                self._on_change(key)
            except Exception as error:  # A failing callback must not kill a supervisor.
                self._log.error(
                    "internal error while handling a change of a process's status; please report "
                    "this bug (see `gd2 support-bundle --help`)",
                    key=key,
                    cause=repr(error),
                    exc_info=True,
                )

    def _done(self, key: str) -> None:
        self._supervisors.pop(key, None)
        self._changed(key, visibly=False)


def short_rundir(rundir: str) -> str:
    """Return a stable, short directory for sockets whose path in rundir would be too long."""
    base = "/run" if os.access("/run", os.W_OK) else tempfile.gettempdir()
    return f"{base}/gd2raft-{hashlib.sha256(os.fsencode(rundir)).hexdigest()[:12]}"
