"""Hundreds of real daemons on one machine, forked from one zygote.

Each has its own address (127.27.x.y, or 28 to 30) and directories. This file starts and kills them
by pid, queries them over REST, and reads their kernel counters. It must not know what is measured.
"""

import contextlib
import functools
import http.client
import itertools
import json
import os
import resource
import shutil
import signal
import socket
import subprocess
import sys
import threading
import time
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping
from pathlib import Path
from typing import Any

from bench.common import kernel
from bench.crowd import traces
from bench.crowd.board import Board
from bench.crowd.zygote import CLOSE_UNUSED
from bench.rig.daemon import settings
from bench.rig.rest import CLIENT_PORT, RestFailed, decoded, request
from bench.rig.waiting import NotDone, wait_for
from gd2raft.config import Config
from gd2raft.process.manager import short_rundir

NETWORKS = ("127.27", "127.28", "127.29", "127.30")
"""A crowd has one of them to itself."""
CLAIM_HOST, CLAIM_PORT = "255.254", 24009
"""NETWORK.255.254:24009 is bound as long as a crowd uses the network."""
PEER_MIB = 9.0
"""Estimated memory of a daemon that shares its objects (immortal.py)."""
EACH_OTHER_MIB = 0.0035
"""Additional memory for each peer that a daemon knows."""
NEIGHBOUR_MIB = 1.5
"""What one more daemon in a process needs."""
ALONE = 60
"""The first peers to join have their own processes. They include voters and hosts of bricks."""
PIDS_EACH = 8
CALL_S = 120.0
END_S = 60.0
FIRST, RELAYING = 3, 2
"""Real-time priorities. Dozens of relays wake up for each change, and must not delay a voter."""
DEADLINES_FIT = 250
"""The deadlines suit this many daemons, and grow in proportion beyond that."""
LOAD_S = 60.0
FDS = 65536
SCRIPTS = Path(Config().hooksdir)
INOTIFY = Path("/proc/sys/fs/inotify/max_user_instances")
"""Each daemon uses one instance to watch hook scripts, or else polls. The default limit is 128."""
FANOTIFY = Path("/proc/sys/fs/fanotify/max_user_groups")
"""A daemon with a brick uses two groups, or else polls. The default limit is 128."""

Json = Any


def needed_mib(size: int, *, per_process: int = 1) -> float:
    """Return the total memory that this many daemons may need."""
    processes = min(size, ALONE + (size - ALONE) / per_process)
    own = processes * PEER_MIB + (size - processes) * NEIGHBOUR_MIB
    return own + EACH_OTHER_MIB * size**2


def why_not(size: int, per_process: int = 1) -> str | None:
    """Return a one-line reason not to start this many daemons here."""
    if os.geteuid() != 0:
        return "needs root, for real bricks (trusted extended attributes) and real-time priorities"
    try:
        os.sched_setscheduler(0, os.SCHED_RR, os.sched_param(1))
        os.sched_setscheduler(0, os.SCHED_OTHER, os.sched_param(0))
    except PermissionError:
        return "needs real-time priorities, which root doesn't have here (in a container: --cap-add SYS_NICE)"
    return kernel.why_no_room(
        f"{size} peers",
        needed_mib(size, per_process=per_process),
        size * PIDS_EACH,
    )


def limits(size: int) -> dict[Path, int]:
    """Return the kernel limits that this many daemons need."""
    return {file: 2 * size + 128 for file in (INOTIFY, FANOTIFY) if file.exists()}


@contextlib.contextmanager
def claimed_network() -> Iterator[str]:
    """Reserve one of NETWORKS for the context, also against other runs. Raises NotDone."""
    for network in NETWORKS:
        with socket.socket() as claim:
            try:
                claim.bind((f"{network}.{CLAIM_HOST}", CLAIM_PORT))
            except OSError:
                continue
            yield network
            return
    raise NotDone(
        f"{len(NETWORKS)} crowds of daemons run on this machine already: wait until one has ended"
    )


class Crowd:
    """`size` daemons, as a context manager that stops all of them by pid.

    None runs before start(). After the first ALONE daemons, `per_process` share each process.
    With `own_machines`, each has its own processes, mounts and disk (own_machine.py). `sources`
    is the unpacked tree of another commit, whose zygote and daemons then run.
    """

    def __init__(
        self,
        size: int,
        directory: Path,
        per_process: int = 1,
        *,
        own_machines: bool = False,
        timeout_multiplier: int = 1,
        sources: Path | None = None,
    ) -> None:
        self._sources = sources
        self.timeout_multiplier = timeout_multiplier
        self._flags = ["--own-machines"] if own_machines else []
        self.size = size
        self.per_process = per_process
        self.directory = directory
        self.pids: dict[int, int] = {}
        self.ended: list[int] = []  # in order
        self._changed = threading.Condition()
        self._secret: str | None = None
        self._network = ""
        self._zygote: subprocess.Popen[bytes] | None = None
        self._ready = threading.Event()
        self._until_exit = contextlib.ExitStack()

    def __enter__(self) -> Crowd:
        self._board_file = traces.board_file()
        with contextlib.ExitStack() as unless_begun:
            unless_begun.push(self)
            self._begin()
            unless_begun.pop_all()
        return self

    def _begin(self) -> None:
        self._network = self._until_exit.enter_context(claimed_network())
        self.directory.mkdir(parents=True)
        hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
        resource.setrlimit(
            resource.RLIMIT_NOFILE,
            (min(FDS, hard) if hard != resource.RLIM_INFINITY else FDS, hard),
        )
        for number in range(self.size):
            self._configure(number)
        self.board = Board.make(self._board_file, self.size)
        self._zygote = subprocess.Popen(
            [sys.executable, "-m", "bench.crowd.zygote", str(self._board_file), self._network, str(self.directory / "warm"), *self._flags],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=(self.directory / "zygote.log").open("ab"), start_new_session=True,
            cwd=self._sources, env=self.environment(),
        )  # fmt: skip
        threading.Thread(target=self._listen, name="zygote", daemon=True).start()
        if not self._ready.wait(LOAD_S):
            raise NotDone(
                "the zygote does not load: " + (self.directory / "zygote.log").read_text()[-500:]
            )

    def environment(self) -> dict[str, str]:
        """Return the environment in which `gd2` has the same version as the daemons."""
        if self._sources is None:
            return dict(os.environ)
        packages = (self._sources, self._sources / "cli", self._sources / "volgen")
        return os.environ | {"PYTHONPATH": os.pathsep.join(map(str, packages))}

    def __exit__(self, *_: object) -> None:
        if self._zygote is not None:
            self._end_zygote(self._zygote)
        self._end_gluster()
        self._board_file.unlink(missing_ok=True)
        for number in range(self.size):  # beside the directory, if its path is long
            shutil.rmtree(
                short_rundir(os.path.realpath(self.place(number) / "run")), ignore_errors=True
            )
        shutil.rmtree(self.directory, ignore_errors=True)
        self._until_exit.close()

    def _end_zygote(self, zygote: subprocess.Popen[bytes]) -> None:
        if not self._ready.is_set():  # it doesn't listen yet
            zygote.kill()
        with contextlib.suppress(OSError):
            assert zygote.stdin
            zygote.stdin.close()
        for pid in list(self.pids.values()):
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        try:
            zygote.wait(END_S)
        except subprocess.TimeoutExpired:
            zygote.kill()

    def _end_gluster(self) -> None:
        """Kill the bricks and services that have our directory in their command line."""
        for entry in Path("/proc").iterdir():
            if entry.name.isdigit():
                with contextlib.suppress(OSError):
                    if (
                        f"{self.directory}/".encode() in (entry / "cmdline").read_bytes()
                        and int(entry.name) != os.getpid()
                    ):
                        os.kill(int(entry.name), signal.SIGKILL)

    # daemons

    def address(self, number: int) -> str:
        return f"{self._network}.{number // 250}.{number % 250 + 1}"

    def place(self, number: int) -> Path:
        return self.directory / str(number)

    def _configure(self, number: int) -> None:
        place, address = self.place(number), self.address(number)
        place.mkdir()
        (place / "gd2raft.toml").write_text(
            settings(place, address, loglevel="WARNING")
            + f'hooksdir = "{place}/hooks"\nglusterdsocket = ""\n'
            + f"timeoutmultiplier = {self.timeout_multiplier}\n" * (self.timeout_multiplier > 1)
        )
        if SCRIPTS.is_dir():  # Use links to the machine's scripts. If all daemons watched the same directories, each open and close there would scan a thousand watches.
            shutil.copytree(SCRIPTS, place / "hooks", copy_function=os.symlink)

    def _listen(self) -> None:
        assert self._zygote and self._zygote.stdout
        for line in self._zygote.stdout:
            word, *rest = line.decode().split()
            with self._changed:
                if word == "ready":
                    self._ready.set()
                elif word == "started":
                    self.pids[int(rest[0])] = int(rest[1])
                else:
                    gone = int(rest[0])
                    self.ended += [number for number, pid in self.pids.items() if pid == gone]
                    self.pids = {number: pid for number, pid in self.pids.items() if pid != gone}
                self._changed.notify_all()

    def start(self, numbers: Iterable[int]) -> None:
        """Fork the daemons without waiting for them."""
        assert self._zygote and self._zygote.stdin
        wanted = list(numbers)
        self.ended.clear()
        for _, together in itertools.groupby(wanted, self._process_of):
            self._zygote.stdin.write(f"{' '.join(map(str, together))}\n".encode())
        self._zygote.stdin.flush()
        with self._changed:
            if not self._changed.wait_for(
                lambda: self.ended or all(number in self.pids for number in wanted),
                CALL_S + len(wanted) / 2,
            ):
                raise NotDone("the zygote does not fork")
        if self.ended:
            raise NotDone(
                f"daemon {self.ended[0]} ended at once: {(self.place(self.ended[0]) / 'daemon.log').read_text()[-500:]}"
            )

    def _process_of(self, number: int) -> int:
        return number if number < ALONE else number - (number - ALONE) % self.per_process

    def kill(self, numbers: Iterable[int], how: signal.Signals = signal.SIGKILL) -> None:
        """Kill the daemons, and wait until they have exited."""
        doomed = [number for number in numbers if number in self.pids]
        for number in doomed:
            self.board.forget(number)
            os.kill(self.pids[number], how)
        with self._changed:
            if not self._changed.wait_for(
                lambda: not any(number in self.pids for number in doomed), END_S
            ):
                raise NotDone("killed daemons don't end")
        for number in doomed:
            self.board.forget(number)

    def go_first(self, numbers: Iterable[int], priority: int = FIRST) -> None:
        """Give these daemons and their client real-time priority, as if on their own machines.

        A nice value would only give a share, which is small among a thousand runnable processes.
        """
        os.sched_setscheduler(0, os.SCHED_RR, os.sched_param(FIRST))
        self.schedule(numbers, os.SCHED_RR, priority)

    def go_normally(self, numbers: Iterable[int]) -> None:
        self.schedule(numbers, os.SCHED_OTHER, 0)

    @contextlib.contextmanager
    def one_after_the_other(self, numbers: Iterable[int]) -> Iterator[None]:
        """Schedule these daemons first in, first out, below those of `go_first`.

        Linux would otherwise give each of a thousand daemons short turns. All would finish late,
        and each turn would begin with cold caches.
        """
        wanted = set(numbers)
        others = set(self._alive(self.pids.keys() - wanted))
        chosen = [number for number in wanted if self.pids.get(number) not in others]
        self.schedule(chosen, os.SCHED_FIFO, 1)
        try:
            yield
        finally:
            self.schedule(chosen, os.SCHED_OTHER, 0)

    def schedule(self, numbers: Iterable[int], policy: int, priority: int) -> None:
        for number in numbers:
            with contextlib.suppress(OSError, KeyError):  # It may have exited.
                for task in Path(f"/proc/{self.pids[number]}/task").iterdir():
                    os.sched_setscheduler(int(task.name), policy, os.sched_param(priority))

    def close_unused_connections(self) -> None:
        """Each daemon confirms this by writing its counters."""
        self.traffic(list(self.pids), CLOSE_UNUSED)

    def last_words(self, count: int = 40) -> list[str]:
        """Return the newest log lines of all daemons, sorted by time."""
        lines = []
        for number in range(self.size):
            with contextlib.suppress(OSError):
                text = (self.place(number) / "daemon.log").read_text(errors="replace")
                lines += [f"{line}  [peer {number}]" for line in text.splitlines()[-count:]]
        return sorted(lines)[-count:]

    def warnings(self, text: str) -> int:
        """Count the occurrences of a text in the logs of all daemons."""
        logs = self.directory.glob("*/daemon.log")
        return sum(log.read_bytes().count(text.encode()) for log in logs)

    # requests

    def ask(
        self,
        number: int,
        method: str,
        path: str,
        body: Mapping[str, Json] | None = None,
        timeout_s: float = CALL_S,
    ) -> Json:
        """Return the decoded response. Raises NotDone, OSError or HTTPException."""
        connection = http.client.HTTPConnection(
            self.address(number), CLIENT_PORT, timeout=timeout_s
        )
        try:
            return self.ask_on(connection, number, method, path, body)
        finally:
            connection.close()

    def ask_on(
        self,
        connection: http.client.HTTPConnection,
        number: int,
        method: str,
        path: str,
        body: Mapping[str, Json] | None = None,
    ) -> Json:
        try:
            return decoded(request(connection, self.secret(), method, path, body, f"peer {number}"))
        except RestFailed as error:
            raise NotDone(str(error)) from error

    def secret(self) -> str:
        """Return the secret of the first peer's pool."""
        if self._secret is None:
            self._secret = (self.place(0) / "state" / "auth").read_text().strip()
        return self._secret

    def forget_secret(self) -> None:
        """Drop the cached secret after it has changed."""
        self._secret = None

    def answers(self, number: int) -> bool:
        connection = http.client.HTTPConnection(self.address(number), CLIENT_PORT, timeout=5.0)
        try:
            connection.request("GET", "/ping")
            return connection.getresponse().status == 200
        except OSError, http.client.HTTPException:
            return False
        finally:
            connection.close()

    def until(
        self,
        what: str,
        condition: Callable[[], object],
        seconds: float = CALL_S,
        every: float = 0.05,
    ) -> float:
        return wait_for(what, condition, seconds * max(1, self.size / DEADLINES_FIT), every)

    # what the kernel and the daemons count

    def cpu_s(self, numbers: Iterable[int] | None = None) -> float:
        """Return the CPU time of these daemons (by default all) so far."""
        return kernel.cpu_s(set(self._alive(self.pids if numbers is None else numbers)))

    def pss_mib(self, numbers: Iterable[int]) -> list[float]:
        """Return each daemon's share of its process's memory."""
        sharing = Counter(self.pids.values())
        return [mib / sharing[pid] for pid in self._alive(numbers) for mib in kernel.pss_mib([pid])]

    def _alive(self, numbers: Iterable[int]) -> list[int]:
        """Process ids."""
        return [pid for number in list(numbers) if (pid := self.pids.get(number)) is not None]

    def traffic(
        self, numbers: Iterable[int], how: int = signal.SIGUSR2
    ) -> dict[int, dict[str, dict[str, int]]]:
        """Number -> method -> frames and bytes in and out, since that daemon started."""
        wanted = [number for number in numbers if number in self.pids]
        began = time.time()
        for pid in set(self._alive(wanted)):
            os.kill(pid, how)
        found = {}
        for number in wanted:
            path = self.place(number) / "traffic.json"
            self.until(
                f"peer {number} tells its counters",
                functools.partial(_written_since, path, began),
                30,
                0.01,
            )
            found[number] = json.loads(path.read_text())
        return found


def _written_since(path: Path, began: float) -> bool:
    return path.exists() and path.stat().st_mtime >= began - 0.01
