"""One peer: a daemon on a machine, with its directory.

Tests start and kill it, and query it as users do: over REST and with `gd2`.
"""

import http.client
import itertools
import json
import os
import re
import signal
import socket
import struct
import subprocess
import sys
import time
from email.message import Message
from pathlib import Path
from typing import Any, NamedTuple
from urllib.parse import quote, urlencode

from bench.rig.ours import join_secret
from gd2cli.transport import token

from . import daemon_logs
from .forked import daemon_after
from .machine import Machine, Namespaced, Running
from .waiting import DEADLINE_S, until

BIN = Path(os.environ.get("GD2_BIN") or Path(sys.executable).parent)
REST_PORT, PEER_PORT = 24007, 24008
STOP_S = 20.0
LOG_TAIL_CHARS = 12_000
NO_TIME_WAIT = struct.pack("ii", 1, 0)
"""Each poll would leave a socket behind for a minute."""
LAB_BRICKS = "split-brain:two-copies,power-cut"
"""What requests accept by default. Most tests have two copies or bricks in memory to save time."""


class PeerResponse(NamedTuple):
    """A REST response. `body` is the decoded JSON, or None if it is empty."""

    status: int
    headers: Message
    body: Any

    @property
    def message(self) -> str:
        """Return the messages and hints of an error as one text."""
        errors = self.body.get("errors", []) if isinstance(self.body, dict) else []
        return "; ".join(f"{e['message']} ({e.get('fields', {}).get('hint', '')})" for e in errors)

    @property
    def code(self) -> str:
        """Return the stable code of an error."""
        errors = self.body.get("errors", []) if isinstance(self.body, dict) else []
        return str(errors[0].get("fields", {}).get("code", "")) if errors else ""


class Ran(NamedTuple):
    """The exit code and output of `gd2`."""

    code: int
    out: str
    err: str

    @property
    def json(self) -> Any:
        return json.loads(self.out)

    @property
    def prose(self) -> str:
        """Return both streams as one line, because `gd2 health` wraps its text."""
        return " ".join(f"{self.out} {self.err}".split())


class Peer:
    """A daemon on a machine.

    `state` may be on one of the machine's own file systems. `settings` overrides keys of the
    daemon's configuration.
    """

    def __init__(self, machine: Machine, **settings: object) -> None:
        self.machine = machine
        self.address = machine.address
        self.directory = machine.directory
        self.state = self.directory / "state"
        self.run_directory = self.directory / "run"
        self.bricks = self.directory / "bricks"
        # not this machine's own scripts, unless a test wants them
        self.hooks = self.directory / "hooks"
        self.socket = self.directory / "glusterd.socket"
        self.bricks.mkdir(exist_ok=True)
        self.config = self.directory / "gd2raft.toml"
        self.log = self.directory / "daemon.log"
        self.process: Running | None = None
        self.cut_off = False
        self.accepts_lab_bricks = True  # A test of the harms of new bricks turns this off.
        self.planted_error = ""  # Any internal error without this text fails the test.
        self.program: list[Path | str] = [BIN / "gd2raft"]
        self.configure(**settings)

    # the daemon

    @property
    def folder(self) -> Path:
        """Return `directory` under the name that tests/released/make.py uses."""
        return self.directory

    def configure(self, **settings: object) -> None:
        usual = {
            "localstatedir": str(self.state),
            "rundir": str(self.run_directory),
            "logdir": str(self.directory / "log"),
            "logfile": "-",
            "peeraddress": f"{self.address}:{PEER_PORT}",
            "clientaddress": f"{self.address}:{REST_PORT}",
            "hooksdir": str(self.hooks),
            "glusterdsocket": str(self.socket),
        }
        if isinstance(self.machine, Namespaced):  # Daemons on one machine need no join secret.
            usual["joinsecretfile"] = join_secret(self.directory)
        self.config.write_text(
            "".join(
                f"{key} = {json.dumps(value)}\n" for key, value in {**usual, **settings}.items()
            )
        )

    def altered(self, statement: str, *, after_imports: bool = False) -> None:
        """Change a constant of the daemon's code from its next start on.

        This imitates another release or shortens waits. Set `after_imports` if no module copies the
        constant on import, which saves a fork server.
        """
        self.program = daemon_after(statement, after_imports=after_imports)

    def start(self) -> Peer:
        """Start the daemon without waiting for it. See `ready`."""
        assert self.process is None or self.process.poll() is not None, f"{self} runs already"
        self.process = self.machine.start([*self.program, "--config", self.config], self.log)
        daemon_logs.watch(self.log, self.planted_error)
        return self

    def ready(self) -> Peer:
        until(self.answers, f"the daemon of {self} answers")
        return self

    def answers(self) -> bool:
        """Return whether the daemon responds. Raise RuntimeError if its process has exited."""
        if self.process is not None and (code := self.process.poll()) is not None:
            raise RuntimeError(f"the daemon of {self} ended with {code}: {self.log_tail()[-600:]}")
        return self.call("GET", "/ping", timeout_s=2.0).status == 200

    @property
    def pid(self) -> int:
        """Return the daemon's pid in the test's /proc."""
        assert self.process is not None
        return self.machine.pid(self.process)

    @property
    def alive(self) -> bool:
        return self.process is not None and self.process.poll() is None

    def kill(self, sig: signal.Signals = signal.SIGKILL) -> None:
        if self.process is not None and self.process.poll() is None:
            self.process.send_signal(sig)
            try:
                self.process.wait(STOP_S)
            except subprocess.TimeoutExpired:
                self.process.kill()
                self.process.wait(STOP_S)
                raise AssertionError(
                    f"the daemon of {self} did not end within {STOP_S:g} s of {sig.name}"
                ) from None

    def restart(self) -> Peer:
        self.kill()
        return self.start()

    def ended(self, seconds: float = DEADLINE_S) -> int:
        """Wait for the daemon to exit on its own, and return its exit code."""
        assert self.process is not None
        try:
            return self.process.wait(seconds)
        except subprocess.TimeoutExpired:
            raise AssertionError(
                f"the daemon of {self} did not exit within {seconds:g} s: {self.log_tail()[-600:]}"
            ) from None

    def log_tail(self) -> str:
        """The end of the log, without the reads that the test itself polls with."""
        if not self.log.exists():
            return "(no log)"
        lines = self.log.read_text(errors="replace").splitlines(keepends=True)
        return "".join(line for line in lines if "method='GET'" not in line)[-LOG_TAIL_CHARS:]

    # requests

    def call(
        self,
        method: str,
        path: str,
        /,
        body: object = None,
        *,
        timeout_s: float = 60.0,
        key: str = "",
        accept: str = "",
        **query: str,
    ) -> PeerResponse:
        """Send one request with a valid token. `key` is its Idempotency-Key, and `accept` its consent.

        Raises OSError or http.client.HTTPException when there is no response.
        """
        connection = self.connection(timeout_s)
        path = quote(path)
        data = None if body is None else json.dumps(body).encode()
        try:
            headers = self.headers(method, path, data) | ({"Idempotency-Key": key} if key else {})
            accept = accept or (LAB_BRICKS if self.accepts_lab_bricks else "")
            headers |= {"X-Gluster-Accept": accept} if accept else {}
            connection.request(
                method, path + (f"?{urlencode(query)}" if query else ""), data, headers
            )
            reply = connection.getresponse()
            text = reply.read()
            if connection.sock is not None:
                connection.sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, NO_TIME_WAIT)
        finally:
            connection.close()
        return PeerResponse(reply.status, reply.headers, json.loads(text) if text else None)

    def connection(self, timeout_s: float = 20.0) -> http.client.HTTPConnection:
        """Open a connection to the daemon's REST API, without a token."""
        connection = http.client.HTTPConnection(self.address, REST_PORT, timeout=timeout_s)
        connection.sock = self.machine.connect(REST_PORT, timeout_s)
        return connection

    def headers(self, method: str, path: str, data: bytes | None = None) -> dict[str, str]:
        headers = {"Content-Type": "application/json"} if data is not None else {}
        try:
            secret = self.machine.seen(self.state / "auth").read_bytes().strip()
        except FileNotFoundError:
            return headers
        return headers | {
            "Authorization": f"Bearer {token.bearer('gd2', secret, method, path, int(time.time()))}"
        }

    def get(self, path: str, /, **query: str) -> Any:
        """The body of a read that must succeed."""
        answer = self.call("GET", path, **query)
        assert answer.status == 200, f"GET {path} on {self}: {answer.status} {answer.message}"
        return answer.body

    def text(self, path: str) -> str:
        """The body of a read that need not be JSON."""
        connection = self.connection()
        try:
            connection.request("GET", path, headers=self.headers("GET", path))
            return connection.getresponse().read().decode()
        finally:
            connection.close()

    def must(self, method: str, path: str, body: object = None, *, accept: str = "") -> Any:
        """The body of a write that must succeed."""
        answer = self.call(method, path, body, accept=accept)
        assert answer.status in (200, 201, 202, 204), (
            f"{method} {path} on {self}: {answer.status} {answer.message}"
        )
        return answer.body

    def gd2(self, *words: object, timeout_s: float = 90.0, yes: bool = True) -> Ran:
        options = [
            "--endpoints",
            f"http://{self.address}:{REST_PORT}",
            "--secret-file",
            str(self.state / "auth"),
            *(["-y"] if yes else []),
        ]
        arguments = [*map(str, words)]
        arguments += self._lab_consent(arguments)
        done = self.machine.run([str(BIN / "gd2"), *options, *arguments], timeout_s)
        return Ran(done.returncode, done.stdout, done.stderr)

    def _lab_consent(self, arguments: list[str]) -> list[str]:
        """Return the words that stand for LAB_BRICKS, if the command can make bricks."""
        if not self.accepts_lab_bricks or "--" in arguments:
            return []
        if ("volume", "create") in itertools.pairwise(arguments) or "apply" in arguments:
            return ["accept-split-brain", "accept-power-cut"]
        return ["accept-power-cut"] if {"add-brick", "replace-brick"} & {*arguments} else []

    def gd2_done(self, *words: object) -> Ran:
        """A command that must succeed."""
        ran = self.gd2(*words)
        assert ran.code == 0, (
            f"gd2 {' '.join(map(str, words))} on {self}: exit {ran.code}: {ran.err or ran.out}"
        )
        return ran

    def gluster(self, *words: object, timeout_s: float = 90.0) -> Ran:
        """The stock command of glusterfs-cli."""
        options = [f"--glusterd-sock={self.socket}", "--mode=script"]
        # it asks geo-replication's Python program for its version, which is most of its time
        quick = ["env", "PYTHON=/bin/true"] if os.environ.get("GD2_WITHOUT_GSYNCD") else []
        done = self.machine.run([*quick, "gluster", *options, *map(str, words)], timeout_s)
        return Ran(done.returncode, done.stdout, done.stderr)

    @property
    def id(self) -> str:
        return str(self.call("GET", "/ping").headers["X-Gluster-Peer-Id"])

    @property
    def status(self) -> dict[str, Any]:
        found: dict[str, Any] = self.get("/v1/cluster/status")
        return found

    def peers(self) -> list[dict[str, Any]]:
        found: list[dict[str, Any]] = self.get("/v1/peers")
        return found

    def volumes(self) -> dict[str, dict[str, Any]]:
        return {v["name"]: v for v in self.get("/v1/volumes")}

    # its bricks

    def credentials(self, volume: str) -> tuple[str, str]:
        """Return the user name and password with which root on this peer logs in to the bricks."""
        volfile = self.gluster("system", "getspec", volume).out
        options = dict(re.findall(r"option (username|password) (\S+)", volfile))
        return options["username"], options["password"]

    def brick(self, name: str) -> str:
        """Return `ADDRESS:/path`, as commands expect it."""
        return f"{self.address}:{self.bricks / name}"

    def brick_directory(self, name: str) -> Path:
        return self.bricks / name

    def brick_pids(self) -> set[int]:
        """Return the pids of the glusterfsd processes on the peer's machine."""
        return {
            pid
            for pid, argv in self.machine.gluster_processes().items()
            if os.path.basename(argv[0]) == "glusterfsd"
        }

    def kill_process(self, pid: int, sig: signal.Signals = signal.SIGKILL) -> None:
        """Signal a process by the pid that it has on this machine."""
        assert pid in self.machine.gluster_processes(), f"{pid} is no process of {self}"
        self.machine.run(["kill", f"-{int(sig)}", str(pid)])

    def __str__(self) -> str:
        return self.address

    def __repr__(self) -> str:
        return f"<peer {self.address}>"


ON_TERMINAL = """
import contextlib, os, subprocess, sys
ours, theirs = os.openpty()
os.write(ours, sys.argv[1].encode() + b"\\n")
code = subprocess.call(sys.argv[2:], timeout=90, stdin=theirs, stdout=theirs, stderr=theirs)
os.close(theirs)
with contextlib.suppress(OSError):
    while more := os.read(ours, 4096):
        sys.stdout.buffer.write(more)
sys.exit(code)
"""


def at_terminal(peer: Peer, answer: str, *words: str) -> tuple[int, str]:
    """Run gd2 on a pseudo-terminal, and return its exit code and output.

    It runs on the peer's machine, because the address of a peer in a namespace exists only there.
    """
    options = [f"--endpoints=http://{peer.address}:{REST_PORT}", f"--secret-file={peer.state}/auth"]
    command = [sys.executable, "-c", ON_TERMINAL, answer, BIN / "gd2", *options, *words]
    done = peer.machine.run(list(map(str, command)), 100.0)
    return done.returncode, " ".join(done.stdout.split())
