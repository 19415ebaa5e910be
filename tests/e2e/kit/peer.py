"""One peer of a test: the lab's daemon, with assertions on its responses and on its log.

Tests query it as users do: over REST, with `gd2` and with `gluster`.
"""

import itertools
import json
import os
import re
import signal
import subprocess
import sys
from pathlib import Path
from typing import Any, NamedTuple
from urllib.parse import quote, urlencode

from bench.rig.daemon import PROGRAMS, Daemon
from bench.rig.machine_kinds import Machine
from bench.rig.rest import RestResponse, decoded, exchange, signed_headers
from bench.rig.waiting import DEADLINE_S

from . import daemon_logs
from .forked import daemon_after

BIN = Path(os.environ.get("GD2_BIN") or PROGRAMS)
LAB_BRICKS = "split-brain:two-copies,power-cut"
"""What requests accept by default. Most tests have two copies or bricks in memory to save time."""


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


class Peer(Daemon):
    """A daemon on a machine. `settings` overrides keys of the daemon's configuration."""

    programs = BIN
    ready_s = DEADLINE_S
    log_tail_chars = 12_000

    def __init__(self, machine: Machine, **settings: object) -> None:
        super().__init__(machine, machine.directory, machine.directory / "daemon.log")
        self.run_directory = self.directory / "run"
        self.bricks = self.directory / "bricks"
        # not this machine's own scripts, unless a test wants them
        self.hooks = self.directory / "hooks"
        self.socket = self.directory / "glusterd.socket"
        self.bricks.mkdir(exist_ok=True)
        self.cut_off = False
        self.accepts_lab_bricks = True  # A test of the harms of new bricks turns this off.
        self.planted_error = ""  # Any internal error without this text fails the test.
        self.configure(**settings)

    # the daemon

    def configure(self, **settings: object) -> None:
        usual = {
            "rundir": str(self.run_directory),
            "hooksdir": str(self.hooks),
            "glusterdsocket": str(self.socket),
        }
        super().configure(**(usual | settings))

    def altered(self, statement: str, *, after_imports: bool = False) -> None:
        """Change a constant of the daemon's code from its next start on.

        This imitates another release or shortens waits. Set `after_imports` if no module copies the
        constant on import, which saves a fork server.
        """
        self.program = daemon_after(statement, after_imports=after_imports)

    def start(self) -> Peer:
        assert not self.alive, f"{self} runs already"
        super().start()
        daemon_logs.watch(self.log, self.planted_error)
        return self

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
    ) -> RestResponse:
        """Send one request with a valid token. `key` is its Idempotency-Key, and `accept` its consent.

        Raises OSError or http.client.HTTPException when there is no response.
        """
        target = quote(path) + (f"?{urlencode(query)}" if query else "")
        headers = {}
        if key:
            headers["Idempotency-Key"] = key
        if accept or self.accepts_lab_bricks:
            headers["X-Gluster-Accept"] = accept or LAB_BRICKS
        with self.connected(timeout_s) as connection:
            reply, data = exchange(connection, self.secret(), method, target, body, headers)
        return RestResponse(reply.status, reply.headers, decoded(data))

    def secret(self) -> str:
        """Return "" while the daemon has no secret, so that requests are sent without a token."""
        try:
            return super().secret()
        except FileNotFoundError:
            return ""

    def headers(self, method: str, path: str, data: bytes | None = None) -> dict[str, str]:
        return signed_headers(self.secret(), method, path, data)

    def get(self, path: str, /, **query: str) -> Any:
        """The body of a read that must succeed."""
        answer = self.call("GET", path, **query)
        assert answer.status == 200, f"GET {path} on {self}: {answer.status} {answer.message}"
        return answer.body

    def text(self, path: str) -> str:
        """The body of a read that need not be JSON."""
        with self.connected(20.0) as connection:
            _, data = exchange(connection, self.secret(), "GET", path)
        return data.decode()

    def must(self, method: str, path: str, body: object = None, *, accept: str = "") -> Any:
        """The body of a write that must succeed."""
        answer = self.call(method, path, body, accept=accept)
        assert answer.status in (200, 201, 202, 204), (
            f"{method} {path} on {self}: {answer.status} {answer.message}"
        )
        return answer.body

    def gd2(self, *words: object, timeout_s: float = 90.0, yes: bool = True) -> Ran:
        options = [*self.gd2_options, "-y"] if yes else self.gd2_options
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
    command = [sys.executable, "-c", ON_TERMINAL, answer, BIN / "gd2", *peer.gd2_options, *words]
    done = peer.machine.run(list(map(str, command)), 100.0)
    return done.returncode, " ".join(done.stdout.split())
