"""Two kinds of machine for a peer: a loopback address, or a network namespace.

Tests use the interface `Machine` to start, run, connect, listen and mount, and to read the
machine's own files. The same test therefore runs on both kinds.
"""

import contextlib
import os
import random
import socket
import subprocess
import tempfile
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import IO, Any, Protocol

from bench.rig.namespaces import Host, Process, Rig, RigError

from .forked import BY_DEFAULT, Command, Forked, can_fork

NETWORK = "127.18"
"""Each pool of loopback machines has its own 127.18.N.0/24."""
CLAIM_HOST, CLAIM_PORT = 254, 24009
"""127.18.N.254:24009 is bound as long as a pool uses the net N."""

Running = subprocess.Popen[bytes] | Forked


class Machine(Protocol):
    """Its directory has the same path inside and outside. For `forks`, see forked.py."""

    address: str
    directory: Path
    forks: bool

    def start(self, command: Command, log: Path) -> Running:
        """Start a program; its output goes to `log`."""

    def run(self, command: Command, timeout_s: float = 60.0) -> subprocess.CompletedProcess[str]:
        """Run a program to its end, whatever its exit code."""

    def connect(self, port: int, timeout_s: float = 20.0) -> socket.socket: ...

    def listen(self, port: int) -> socket.socket:
        """Return a socket that listens on the port."""

    def move_to(self, address: str) -> None:
        """Replace the machine's address."""

    def pid(self, process: Running) -> int:
        """Return the pid, in the test's own /proc, of a process that `start` returned."""

    def seen(self, path: Path) -> Path:
        """Return the path at which the test sees a path on this machine's own mounts."""

    def gluster_processes(self) -> dict[int, list[str]]:
        """Return {pid on the machine: argv} for its bricks, clients and services."""

    def unplug(self) -> None:
        """Disconnect the machine from the others. Raise AssertionError if that is not possible."""

    def plug(self) -> None: ...

    def install_debian(self, release: int) -> None:
        """Give later processes that release's GlusterFS and Python. This needs namespaces."""


def run_to_end(
    spawn: Callable[[Command, IO[Any], IO[Any]], Running], command: Command, timeout_s: float
) -> subprocess.CompletedProcess[str]:
    """Run a command with output to files, so that a leftover process cannot hold a pipe open."""
    with tempfile.TemporaryFile() as out, tempfile.TemporaryFile() as err:
        process = spawn(command, out, err)
        try:
            code = process.wait(timeout_s)
        finally:
            process.kill()
        texts = []
        for file in (out, err):
            file.seek(0)
            texts.append(file.read().decode(errors="replace"))
    return subprocess.CompletedProcess(list(command), code, *texts)


def run_well(machine: Machine, command: Command, timeout_s: float = 20.0) -> None:
    """Run a helper command that must succeed."""
    done = machine.run(command, timeout_s)
    assert done.returncode == 0, (
        f"{' '.join(map(str, command))} on {machine.address}: exit {done.returncode}: {done.stderr or done.stdout}"
    )


@contextlib.contextmanager
def tmpfs(machine: Machine, directory: Path, options: str) -> Iterator[Path]:
    """Mount a small file system on the machine, and yield its path as the machine sees it."""
    directory.mkdir(parents=True, exist_ok=True)
    run_well(machine, ["mount", "-t", "tmpfs", "-o", options, "tmpfs", directory])
    try:
        yield directory
    finally:
        run_well(machine, ["umount", "-l", directory])


def is_gluster(argv: Sequence[str]) -> bool:
    return bool(argv) and os.path.basename(argv[0]) in ("glusterfs", "glusterfsd")


class Loopback:
    """A machine that is a loopback address. Its directory and address identify it."""

    def __init__(self, address: str, directory: Path) -> None:
        self.address = address
        self.directory = directory
        self.forks = BY_DEFAULT
        directory.mkdir(parents=True, exist_ok=True)

    def start(self, command: Command, log: Path) -> Running:
        with log.open("ab") as sink:
            return self._spawn(command, sink, sink)

    def _spawn(self, command: Command, out: IO[Any], err: IO[Any]) -> Running:
        if self.forks and can_fork(command):
            return Forked(command, out, err, None)
        return subprocess.Popen(
            command, stdin=subprocess.DEVNULL, stdout=out, stderr=err, start_new_session=True
        )

    def run(self, command: Command, timeout_s: float = 60.0) -> subprocess.CompletedProcess[str]:
        return run_to_end(self._spawn, command, timeout_s)

    def connect(self, port: int, timeout_s: float = 20.0) -> socket.socket:
        return socket.create_connection((self.address, port), timeout_s)

    def listen(self, port: int) -> socket.socket:
        return socket.create_server((self.address, port))

    def move_to(self, address: str) -> None:
        self.address = address

    def pid(self, process: Running) -> int:
        return process.pid

    def seen(self, path: Path) -> Path:
        return path

    def gluster_processes(self) -> dict[int, list[str]]:
        found = {}
        for pid in filter(str.isdigit, os.listdir("/proc")):
            with contextlib.suppress(OSError), open(f"/proc/{pid}/cmdline", "rb", 0) as file:
                argv = file.read().decode(errors="replace").rstrip("\0").split("\0")
                if is_gluster(argv) and any(self._is_ours(word) for word in argv):
                    found[int(pid)] = argv
        return found

    def _is_ours(self, word: str) -> bool:
        return word == self.address or f"{self.directory}/" in word

    def unplug(self) -> None:
        raise AssertionError(
            "the loopback interface can't be unplugged: use the setting 'namespaces'"
        )

    def plug(self) -> None:
        raise AssertionError(
            "the loopback interface can't be unplugged: use the setting 'namespaces'"
        )

    def install_debian(self, release: int) -> None:
        raise AssertionError("loopback machines share one system: use the setting 'namespaces'")


class Namespaced:
    """A machine that is a host of a rig."""

    def __init__(self, rig: Rig, host: Host) -> None:
        self._rig = rig
        self._host = host
        self.address = host.address
        self.directory = host.directory
        self.forks = BY_DEFAULT

    def start(self, command: Command, log: Path) -> Running:
        with log.open("ab") as sink:
            return self._spawn(command, sink, sink)

    def _spawn(self, command: Command, out: IO[Any], err: IO[Any]) -> Running:
        if self.forks and can_fork(command):
            return Forked(command, out, err, self._host.pid)
        return self._host.popen(command, stdout=out, stderr=err)

    def run(self, command: Command, timeout_s: float = 60.0) -> subprocess.CompletedProcess[str]:
        return run_to_end(self._spawn, command, timeout_s)

    def connect(self, port: int, timeout_s: float = 20.0) -> socket.socket:
        return self._host.connect(port, timeout_s=timeout_s)

    def network(self) -> contextlib.AbstractContextManager[None]:
        """Move this thread into the machine's network."""
        return self._host.network()

    def listen(self, port: int) -> socket.socket:
        with self._host.network():
            return socket.create_server((self.address, port))

    def move_to(self, address: str) -> None:
        self._host.move_to(address)
        self.address = address

    def pid(self, process: Running) -> int:
        return process.inner_pid if isinstance(process, Process) else process.pid

    def seen(self, path: Path) -> Path:
        return self._host.path(str(path))

    def gluster_processes(self) -> dict[int, list[str]]:
        return {pid: argv for pid, argv in self._host.processes().items() if is_gluster(argv)}

    def unplug(self) -> None:
        self._rig.unplug(self._host)

    def plug(self) -> None:
        self._rig.plug(self._host)

    @property
    def host(self) -> Host:
        return self._host

    def set_switch_mtu(self, mtu: int) -> None:
        """Make this machine's port of the switch drop larger packets without a notice."""
        with self._rig.switch_network():
            subprocess.run(
                ["ip", "link", "set", f"p{self._host.number}", "mtu", str(mtu)], check=True
            )

    def add_interface(self) -> None:
        self._rig.add_interface(self._host)

    def install_debian(self, release: int) -> None:
        self._host.install_debian(release)
        self.forks = False


@contextlib.contextmanager
def loopback_machines(size: int, directory: Path) -> Iterator[list[Machine]]:
    with claimed_net() as net:
        yield [Loopback(f"{NETWORK}.{net}.{i}", directory / f"peer{i}") for i in range(1, size + 1)]


@contextlib.contextmanager
def claimed_net() -> Iterator[int]:
    """Reserve 127.18.N.0/24 for the context, also against parallel test runs, and yield N."""
    for net in random.sample(range(1, 255), 254):
        with socket.socket() as claim:
            try:
                claim.bind((f"{NETWORK}.{net}.{CLAIM_HOST}", CLAIM_PORT))
            except OSError:
                continue
            yield net
            return
    raise AssertionError(f"all of {NETWORK}.0.0/16 is in use")


@contextlib.contextmanager
def namespaced_machines(size: int, directory: Path) -> Iterator[list[Machine]]:
    try:
        with Rig(size, directory=directory) as rig:
            yield [Namespaced(rig, host) for host in rig.hosts]
    except RigError as error:
        raise AssertionError(str(error)) from error


SETTINGS = {"loopback": loopback_machines, "namespaces": namespaced_machines}
USUAL = os.environ.get("GD2_E2E_SETTING", "loopback")
"""The default setting.

`GD2_E2E_SETTING=namespaces ./dev test tests/e2e` gives every peer of every test its own network.
"""
assert USUAL in SETTINGS, f"GD2_E2E_SETTING is {USUAL!r}, possible: {', '.join(SETTINGS)}"
