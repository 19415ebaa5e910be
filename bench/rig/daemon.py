"""One gd2raft daemon on a machine: its configuration, its process, its API and its pool.

The peers of the tests, of the benchmarks and of the demo derive from `Daemon`.
"""

import contextlib
import http.client
import json
import signal
import socket
import struct
import subprocess
import sys
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Self

from bench.rig.machine_kinds import Command, Machine, Namespaced, Running
from bench.rig.rest import (
    CALL_DEADLINE_S,
    CLIENT_PORT,
    Inside,
    Json,
    RestFailed,
    decoded,
    exchange,
    read_secret,
    request,
)
from bench.rig.waiting import READY_DEADLINE_S, NotDone, wait_for

PROGRAMS = Path(sys.executable).parent
PEER_PORT = 24008
EXIT_S = 20.0
PING_S = 2.0
POLL_S = 0.1
VOTERS = {1: 1, 2: 1, 3: 3, 4: 3, 5: 3, 6: 3}  # by pool size; 5 from seven peers on
JOIN_SECRET = "the join secret of the labs"
NO_TIME_WAIT = struct.pack("ii", 1, 0)
"""Each poll would leave a socket behind for a minute."""


def settings(directory: Path, address: str, **more: object) -> str:
    """Return a configuration file that keeps all files below the directory and logs to stdout.

    `more` adds or overrides keys.
    """
    usual = {
        "localstatedir": str(directory / "state"),
        "rundir": str(directory / "run"),
        "logdir": str(directory / "log"),
        "logfile": "-",
        "peeraddress": f"{address}:{PEER_PORT}",
        "clientaddress": f"{address}:{CLIENT_PORT}",
    }
    return "".join(f"{key} = {json.dumps(value)}\n" for key, value in (usual | more).items())


def join_secret(directory: Path) -> str:
    """Write the join secret that all machines of the labs share, and return its path."""
    file = directory / "lab-join-secret"
    file.touch(0o600)
    file.write_text(JOIN_SECRET)
    return str(file)


class Daemon:
    """A daemon that is not configured or started yet. It keeps its files below `directory`."""

    programs = PROGRAMS
    ready_s = READY_DEADLINE_S
    log_tail_chars = 800

    def __init__(self, machine: Machine, directory: Path, log: Path) -> None:
        self.machine = machine
        self.address = machine.address
        self.directory = directory
        self.log = log
        self.config = directory / "gd2raft.toml"
        self.state = directory / "state"
        """The path on the machine. It may be on one of the machine's own file systems."""
        self.program: list[Path | str] = [self.programs / "gd2raft"]
        self.process: Running | None = None
        self.known_id = ""
        """The peer's id when it last answered a ping or a wait for its pool."""

    def __str__(self) -> str:
        return self.address

    # the process

    def configure(self, **more: object) -> None:
        """Write the configuration file. `more` adds or overrides keys."""
        usual: dict[str, object] = {"localstatedir": str(self.state)}
        if isinstance(self.machine, Namespaced):  # Daemons on one machine need no join secret.
            usual["joinsecretfile"] = join_secret(self.machine.directory)
        self.config.write_text(settings(self.directory, self.address, **(usual | more)))

    def start(self) -> Self:
        """Start the daemon without waiting for it. See `ready`."""
        self.launch([*self.program, "--config", self.config])
        return self

    def launch(self, command: Command) -> None:
        """Start this command as the daemon."""
        self.process = self.machine.start(command, self.log)

    def ready(self) -> Self:
        wait_for(
            f"the daemon of {self} answers (see {self.log})", self.answers, self.ready_s, POLL_S
        )
        return self

    def answers(self) -> bool:
        """Return whether the daemon responds. Raise NotDone if its process has exited."""
        if (code := self.exit_code) is not None:
            raise NotDone(f"the daemon of {self} ended with {code}: {self.log_tail()[-800:]}")
        try:
            with self.connected(PING_S) as connection:
                reply, _ = exchange(connection, "", "GET", "/ping")
        except OSError, http.client.HTTPException:
            return False
        self.known_id = reply.headers.get("X-Gluster-Peer-Id", "")
        return reply.status == 200

    @property
    def alive(self) -> bool:
        return self.process is not None and self.process.poll() is None

    @property
    def exit_code(self) -> int | None:
        """Return None if the daemon runs or was never started."""
        return None if self.process is None else self.process.poll()

    @property
    def pid(self) -> int:
        """Return the daemon's pid in this process's /proc."""
        assert self.process is not None
        return self.machine.pid(self.process)

    def send_signal(self, sig: signal.Signals) -> None:
        assert self.process is not None
        self.process.send_signal(sig)

    def kill(self, sig: signal.Signals = signal.SIGKILL, seconds: float = EXIT_S) -> None:
        """Signal the daemon, and wait until it has exited. Its bricks keep running.

        A daemon that takes longer than `seconds` gets SIGKILL, and NotDone is raised.
        """
        if self.process is None or not self.alive:
            return
        self.process.send_signal(sig)
        try:
            self.process.wait(seconds)
        except subprocess.TimeoutExpired:
            self.process.kill()
            self.process.wait(EXIT_S)
            raise NotDone(
                f"the daemon of {self} did not end within {seconds:g} s of {sig.name}"
            ) from None

    def log_tail(self) -> str:
        """Return the end of the log, without the reads with which the lab polls."""
        if not self.log.exists():
            return "(no log)"
        lines = self.log.read_text(errors="replace").splitlines(keepends=True)
        text = "".join(line for line in lines if "method='GET'" not in line)
        return text[-self.log_tail_chars :].strip()

    # requests

    @property
    def url(self) -> str:
        return f"http://{self.address}:{CLIENT_PORT}"

    @property
    def gd2_options(self) -> list[str]:
        """Return the options with which `gd2`, on the daemon's machine, reaches the daemon."""
        return ["--endpoints", self.url, "--secret-file", str(self.state / "auth")]

    @property
    def seen_state(self) -> Path:
        """Return the path at which this process sees the state directory."""
        return self.machine.seen(self.state)

    def secret(self) -> str:
        """Read the current secret, which changes when the peer joins a pool. Raises OSError."""
        return read_secret(self.seen_state)

    def connection(self, timeout_s: float = 20.0) -> http.client.HTTPConnection:
        """Open a new connection to the daemon's REST API."""
        connection = Inside(self.machine, timeout_s)
        connection.host = self.address
        connection.connect()
        return connection

    @contextlib.contextmanager
    def connected(self, timeout_s: float) -> Iterator[http.client.HTTPConnection]:
        """Provide a connection for one request."""
        with contextlib.closing(self.connection(timeout_s)) as connection:
            yield connection
            if connection.sock is not None:
                connection.sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, NO_TIME_WAIT)

    def ask(self, method: str, path: str, body: Json = None) -> Json:
        """Return the decoded response. Raises RestFailed, OSError or HTTPException."""
        secret = self.secret()
        with self.connected(CALL_DEADLINE_S) as connection:
            return decoded(request(connection, secret, method, path, body, str(self)))

    # its pool

    def probe(self, *others: Daemon) -> None:
        """Add the others to this daemon's pool. Its members learn of them later."""
        for other in others:
            self.ask("POST", "/v1/peers", {"addresses": [other.address]})

    def sees_pool(self, size: int) -> bool:
        """Return whether the daemon has a quorum, `size` peers online and the usual voters."""
        try:
            status = self.ask("GET", "/v1/cluster/status")
            peers = self.ask("GET", "/v1/peers")
        except RestFailed, OSError, http.client.HTTPException:
            # A joining peer answers 401 until it has the pool's secret, and 503 without a leader.
            return False
        self.known_id = status["peer-id"]  # It has a new one after a detach.
        all_online = [peer["online"] for peer in peers] == [True] * size
        return all_online and status["quorum"] and len(status["voters"]) == VOTERS.get(size, 5)


def start_all(daemons: Sequence[Daemon]) -> None:
    """Start the daemons together, and wait until each answers."""
    for daemon in daemons:
        daemon.start()
    for daemon in daemons:
        daemon.ready()
