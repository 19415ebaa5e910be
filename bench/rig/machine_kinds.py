"""Two kinds of machine for a peer: a loopback address, or a network namespace.

A `Machine` starts and runs programs, connects, listens, and shows its own files. The same test or
daemon therefore runs on both kinds.
"""

import abc
import contextlib
import os
import random
import socket
import subprocess
import tempfile
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import IO, Any, Protocol

from bench.rig.namespaces import Host, Process

NETWORK = "127.18"
"""Each pool of loopback machines has its own 127.18.N.0/24."""
CLAIM_HOST, CLAIM_PORT = 254, 24009
"""127.18.N.254:24009 is bound as long as a pool uses the net N."""

Command = Sequence[str | os.PathLike[str]]


class Running(Protocol):
    """The parts of subprocess.Popen that the lab uses."""

    pid: int

    def poll(self) -> int | None: ...
    def wait(self, timeout: float | None = None) -> int: ...
    def send_signal(self, sig: int) -> None: ...
    def terminate(self) -> None: ...
    def kill(self) -> None: ...


class Machine(abc.ABC):
    """A machine whose directory has the same path inside and outside."""

    address: str
    directory: Path

    def start(self, command: Command, log: Path) -> Running:
        """Start a program; its output goes to `log`."""
        with log.open("ab") as sink:
            return self._spawn(command, sink, sink)

    def run(self, command: Command, timeout_s: float = 60.0) -> subprocess.CompletedProcess[str]:
        """Run a program to its end, whatever its exit code.

        Its output goes to files, so that a leftover process cannot hold a pipe open.
        """
        with tempfile.TemporaryFile() as out, tempfile.TemporaryFile() as err:
            process = self._spawn(command, out, err)
            try:
                code = process.wait(timeout_s)
            finally:
                process.kill()
            texts = []
            for file in (out, err):
                file.seek(0)
                texts.append(file.read().decode(errors="replace"))
        return subprocess.CompletedProcess(list(command), code, *texts)

    @abc.abstractmethod
    def _spawn(self, command: Command, out: IO[Any], err: IO[Any]) -> Running: ...

    @abc.abstractmethod
    def connect(self, port: int, timeout_s: float = 20.0) -> socket.socket: ...

    @abc.abstractmethod
    def listen(self, port: int) -> socket.socket:
        """Return a socket that listens on the port."""

    @abc.abstractmethod
    def move_to(self, address: str) -> None:
        """Replace the machine's address."""

    @abc.abstractmethod
    def pid(self, process: Running) -> int:
        """Return the pid, in this process's /proc, of a process that `start` returned."""

    @abc.abstractmethod
    def seen(self, path: Path) -> Path:
        """Return the path at which this process sees a path on this machine's own mounts."""

    @abc.abstractmethod
    def gluster_processes(self) -> dict[int, list[str]]:
        """Return {pid on the machine: argv} for its bricks, clients and services."""

    @abc.abstractmethod
    def unplug(self) -> None:
        """Disconnect the machine from the others. Raise AssertionError if that is not possible."""

    @abc.abstractmethod
    def plug(self) -> None: ...

    @abc.abstractmethod
    def install_debian(self, release: int) -> None:
        """Give later processes that release's GlusterFS and Python. This needs namespaces."""


def is_gluster(argv: Sequence[str]) -> bool:
    return bool(argv) and os.path.basename(argv[0]) in ("glusterfs", "glusterfsd")


class Loopback(Machine):
    """A machine that is a loopback address. Its directory and address identify it."""

    def __init__(self, address: str, directory: Path) -> None:
        self.address = address
        self.directory = directory
        directory.mkdir(parents=True, exist_ok=True)

    def _spawn(self, command: Command, out: IO[Any], err: IO[Any]) -> Running:
        # It has its own session, so that Ctrl-C reaches only this process, which stops it in order.
        return subprocess.Popen(
            command, stdin=subprocess.DEVNULL, stdout=out, stderr=err, start_new_session=True
        )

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


class Namespaced(Machine):
    """A machine that is a host of a rig."""

    def __init__(self, host: Host) -> None:
        self._rig = host.rig
        self._host = host
        self.address = host.address
        self.directory = host.directory

    def _spawn(self, command: Command, out: IO[Any], err: IO[Any]) -> Running:
        return self._host.popen(command, stdout=out, stderr=err)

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
