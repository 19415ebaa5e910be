"""The processes of this peer: what should run comes in, one Supervisor each makes it so, and what runs
can be asked.

Knows all supervisors and finds the right one; how a process is started, watched and stopped is
supervisor.py's.
"""

from __future__ import annotations

import asyncio
import contextlib
import hashlib
import os
import signal
import tempfile
from collections.abc import Callable, Collection, Iterable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from structlog.typing import FilteringBoundLogger as Log

from gd2raft.process import procfs, programs
from gd2raft.process.command_line import CommandLine, Launch, Places, launch_of
from gd2raft.process.handle import open_verified
from gd2raft.process.inherited import Inherited
from gd2raft.process.ports import PortRange
from gd2raft.process.spawn import Spawned, adopted
from gd2raft.process.specs import (
    BrickSpec,
    Problem,
    ProcessStatus,
    ProgramSpec,
    ServiceSpec,
    Timing,
)
from gd2raft.process.supervisor import Shared, Supervisor, Terminate
from gd2raft.tasks import wait_until

_THREADS = 4
_ADOPT_S = 60.0


class ProcessManager:
    """Make it and use it on one event loop: `start`, then `follow` as often as you like, then
    `close`.

    `terminate(socket_path, brick_path, timeout_s)` sends brick-op TERMINATE; it may raise, SIGTERM
    follows then. `on_change(key)` is called on the loop when a process came online, went offline,
    or has another pid or port.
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
        self._shared = Shared(
            places=self._places,
            inherited=self.inherited,
            timing=timing,
            ports=PortRange(base_port, max_port),
            slots=asyncio.Semaphore(timing.starts_at_once),
            log=log,
            terminate=terminate,
            ports_taken=self._ports_of_others,
            changed=self._changed,
            done=self._done,
        )
        self._log = log
        self._on_change = on_change
        self.on_status: Callable[[], None] = lambda: None
        """Called whenever keys() or a status() may have changed."""
        self._supervisors: dict[str, Supervisor] = {}
        self._unknown: set[str] = set()
        self._waiting: set[asyncio.Event] = set()
        self._executor: ThreadPoolExecutor | None = None
        self._told = False

    # life

    async def start(self) -> None:
        """Adopts what runs already with our rundir.

        Nothing is started or stopped before the first `follow`.
        """
        self._executor = self._shared.executor = ThreadPoolExecutor(
            _THREADS, thread_name_prefix="process"
        )
        loop = asyncio.get_running_loop()
        async with asyncio.timeout(_ADOPT_S):
            found = await loop.run_in_executor(
                self._executor, _find_all, self._places, self.inherited
            )
        for held, listens in found:
            key = held.line.key
            # a second one, of a volume that is gone: nobody will want it
            if key in self._supervisors:
                key = f"{key}#{held.pid}"
            self._supervisor(key).attach(held, online=listens or not held.line.brick_name)

    async def close(self) -> None:
        """Lets go of all processes; they keep running."""
        await asyncio.gather(*(supervisor.close() for supervisor in self._supervisors.values()))
        self._supervisors.clear()
        if self._executor is not None:
            self._executor.shutdown(wait=False, cancel_futures=True)
        with contextlib.suppress(OSError):  # there is none, or what runs on has its sockets there
            os.rmdir(self._places.short_rundir)

    # what should run

    async def follow(
        self,
        bricks: Collection[BrickSpec],
        services: Collection[ServiceSpec | ProgramSpec],
        *,
        stop_others: bool = True,
        stop: Collection[str] = (),
    ) -> None:
        """From now on exactly these should run. Returns at once; what runs as wanted is left alone.

        `stop_others` False: what runs beside them is left alone too (the caller doesn't know yet
        what is wanted), but for the keys `stop`.
        """
        assert self._executor is not None, "start() comes first"
        specs: list[BrickSpec | ServiceSpec | ProgramSpec] = [*bricks, *services]
        launches = {
            launch.key: launch for launch in (launch_of(spec, self._places) for spec in specs)
        }
        assert len(launches) == len(specs), "two specs with the same brick path or service name"
        self._told = True
        self._unknown -= launches.keys()
        others = self._supervisors.keys() - launches.keys() - self._unknown
        for key in others if stop_others else others & set(stop):
            self._supervisors[key].want(None)
        for key, launch in launches.items():
            self._supervisor(key).want(launch)

    def keep_unknown(self) -> list[int]:
        """Nobody knows what was adopted: it runs on until it is wanted, or claim_unknown().

        The pids.
        """
        self._unknown = set(self._supervisors)
        return sorted(
            supervisor.handle.pid
            for supervisor in self._supervisors.values()
            if supervisor.handle is not None
        )

    def claim_unknown(self) -> None:
        """It is known now what should run, so the others are to end."""
        self._unknown.clear()

    async def settled(self, keys: Iterable[str], timeout_s: float) -> list[Problem]:
        """Waits until each of these runs as wanted (or is gone, if it is not wanted) or has failed;
        returns what went wrong.

        A brick is as wanted when it has signed in, a service when it has fetched its volfile or
        lived for a moment.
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
        """Forgets the back-off of these, and lets a `once` service that ended run again."""
        for key in keys:
            if supervisor := self._supervisors.get(key):
                supervisor.retry()

    def signal(self, key: str, number: signal.Signals) -> bool:
        """Send a signal that doesn't end it (SIGUSR1: write a statedump). False: it doesn't run."""
        supervisor = self._supervisors.get(key)
        if supervisor is None or supervisor.handle is None:
            return False
        supervisor.handle.signal(number)
        return True

    # what GlusterFS says

    def signed_in(self, brick_path: str, port: int, pid: int) -> bool:
        """SIGNIN of a local process.

        False: it isn't a process of ours that serves just this on that port, or isn't wanted.
        """
        supervisor = self._supervisors.get(brick_path)
        if supervisor is None:
            line = procfs.command_line_of(pid)
            if line and line.brick_name == brick_path and self._places.owns(line.pid_file):
                supervisor = self._supervisor(line.key)
        if supervisor is not None and supervisor.signed_in(brick_path, port, pid):
            return True
        cause = (
            "not the process that should serve it" if supervisor else "not a process of this daemon"
        )
        self._log.warning(
            "a brick's portmap sign-in was refused",
            brick=brick_path,
            port=port,
            pid=pid,
            cause=cause,
        )
        return False

    def signed_out(self, brick_path: str) -> None:
        if supervisor := self._supervisors.get(brick_path):
            supervisor.signed_out()

    def volfile_served(self, volfile_id: str) -> None:
        """A volfile was given for this id: if a service with that name is starting, it has come up."""
        if supervisor := self._supervisors.get(volfile_id):
            supervisor.volfile_served()

    # what can be asked

    def port_of(self, brick_path: str) -> int:
        """0 when it is not online."""
        return self.status(brick_path).port

    def status(self, key: str) -> ProcessStatus:
        """Of a brick by its path, or of a service by its name."""
        supervisor = self._supervisors.get(key)
        return supervisor.status() if supervisor else ProcessStatus(key=key)

    def log_of(self, key: str) -> str:
        """The file that it writes its log to; "" when it doesn't run."""
        supervisor = self._supervisors.get(key)
        return (
            supervisor.handle.line.log_file
            if supervisor is not None and supervisor.handle is not None
            else ""
        )

    def services_status(self) -> list[ProcessStatus]:
        return [self._supervisors[key].status() for key in self.keys() if not key.startswith("/")]

    def keys(self) -> list[str]:
        """Every process that is wanted or still there."""
        if not self._supervisors:
            return []
        return sorted(
            key
            for key, supervisor in self._supervisors.items()
            if supervisor.wanted is not None or not supervisor.as_wanted()
        )

    def pid_file_of(self, key: str) -> str:
        """Where it writes its pid; empty when it isn't known.

        A self-heal daemon must be told, with its volfile.
        """
        return self._known(key, lambda launch: launch.pid_file, lambda line: line.pid_file)

    def is_inherited(self, key: str) -> bool:
        """Whether it runs, and glusterd has started it."""
        return bool(pid_file := self.pid_file_of(key)) and self._places.inherits(pid_file)

    def socket_of(self, key: str) -> str:
        """Its socket for brick operations; empty when it isn't known."""
        return self._known(key, lambda launch: launch.socket, lambda line: line.socket)

    # inside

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
            self._supervisors[key] = Supervisor(key, self._shared, told=self._told)
            self.on_status()
        return self._supervisors[key]

    def _decided(self, key: str) -> bool:
        supervisor = self._supervisors.get(key)
        return supervisor is None or supervisor.as_wanted() or supervisor.problem() is not None

    def _ports_of_others(self, key: str) -> set[int]:
        return {
            k.handle.line.port
            for k in self._supervisors.values()
            if k.key != key and k.handle is not None
        }

    def _changed(self, key: str, visibly: bool) -> None:
        self.on_status()
        for event in self._waiting:
            event.set()
        if visibly:
            try:
                self._on_change(key)
            except Exception as error:  # handed in; a supervisor must not die of it
                self._log.error(
                    "handling a change of a process's status raised an error",
                    key=key,
                    cause=repr(error),
                    exc_info=True,
                )

    def _done(self, key: str) -> None:
        self._supervisors.pop(key, None)
        self._changed(key, visibly=False)


def _find_all(places: Places, inherited: Inherited) -> list[tuple[Spawned, bool]]:
    """All running processes of this rundir, held, and whether each listens on its port; with them
    those that glusterd left.

    Pid files are in folders of it. Where there is none, nothing was started since the machine was,
    and /proc is not read: it is long where many daemons share a machine. (Should all of rundir have
    been removed, a spawn still takes over what runs already.)
    """
    if not any(path.is_dir() for path in Path(places.rundir).glob("*")):
        return []
    found = [(adopted(*program), False) for program in programs.find_all(places)]
    for pid in procfs.pids_where(lambda line: places.owns(line.pid_file)):
        if held := open_verified(pid, lambda line: places.owns(line.pid_file)):
            found.append((adopted(pid, *held), procfs.listens(pid, held[1].port)))
    for pid, line in inherited.processes():
        if held := open_verified(pid, line.same_process):
            found.append((adopted(pid, held[0], line), procfs.listens(pid, line.port)))
    return found


def short_rundir(rundir: str) -> str:
    """For sockets, when rundir is too long a name for them: the same after every restart."""
    base = "/run" if os.access("/run", os.W_OK) else tempfile.gettempdir()
    return f"{base}/gd2raft-{hashlib.sha256(os.fsencode(rundir)).hexdigest()[:12]}"
