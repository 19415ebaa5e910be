"""Runs `gd2raft` and `gd2` as forks of a process that has imported them (fork_server.py).

Imports take most of the CPU time of a daemon that lives for one test. A fork is the whole program
in its own process, but it cannot show the startup, the memory use, or peers with different hash
seeds. Tests of these set `Machine.forks` to False. GD2_E2E_EXEC=1 does so for all tests.
"""

import atexit
import contextlib
import functools
import json
import os
import select
import signal
import socket
import subprocess
import sys
import threading
from collections.abc import Sequence
from pathlib import Path
from typing import IO, Any

Command = Sequence[str | os.PathLike[str]]

BY_DEFAULT = not os.environ.get("GD2_E2E_EXEC")
PROGRAMS = [Path(sys.executable).with_name(name) for name in ("gd2raft", "gd2")]
PYTHONPATH = os.environ.get("PYTHONPATH")
RUN_DAEMON = "\nfrom gd2raft.main import main\nraise SystemExit(main())"
AFTER_IMPORTS = "# a fork may run this after the imports\n"
_SENDING = threading.Lock()


def daemon_after(statement: str, *, after_imports: bool = False) -> list[Path | str]:
    """The command of a daemon that runs this Python first."""
    return [sys.executable, "-c", (AFTER_IMPORTS if after_imports else "") + statement + RUN_DAEMON]


def _split(command: Command) -> tuple[str, list[str]]:
    """Split a command into the statement of `daemon_after` (or "") and the program's argv."""
    words = [os.fspath(word) for word in command]
    if words[:2] == [sys.executable, "-c"] and words[2].endswith(RUN_DAEMON):
        return words[2].removesuffix(RUN_DAEMON), [str(PROGRAMS[0]), *words[3:]]
    return "", words


def can_fork(command: Command) -> bool:
    """Return whether this is one of our programs, and would import what the fork server has."""
    _, argv = _split(command)
    return Path(argv[0]) in PROGRAMS and os.environ.get("PYTHONPATH") == PYTHONPATH


class Forked:
    """A running program, with the methods of subprocess.Popen that tests use.

    It runs in the namespaces of the process `namespaces_of`. `pid` is its pid in the test's /proc.
    """

    def __init__(
        self, command: Command, out: IO[Any], err: IO[Any], namespaces_of: int | None
    ) -> None:
        statement, self.args = _split(command)
        statement, _, after_imports = statement.partition(AFTER_IMPORTS)
        self.returncode: int | None = None
        self._reading = threading.Lock()
        request = {
            "argv": self.args,
            "statement": after_imports,
            "cwd": os.getcwd(),
            "environment": dict(os.environ),
            "namespaces_of": namespaces_of,
        }
        self._answers, theirs = socket.socketpair(type=socket.SOCK_SEQPACKET)
        with theirs, _SENDING:
            descriptors = [file.fileno() for file in (theirs, out, err)]
            socket.send_fds(_server(statement), [json.dumps(request).encode()], descriptors)
        self.pid = self._answer()

    def __del__(self) -> None:
        self._answers.close()

    def _answer(self) -> int:
        if not (answer := self._answers.recv(32)):
            raise RuntimeError(f"the fork server failed to run {self.args}: see stderr")
        return int(answer)

    def _has_answer(self, within_s: float | None) -> bool:
        poller = select.poll()
        poller.register(self._answers, select.POLLIN)
        return bool(poller.poll(None if within_s is None else within_s * 1000))

    def poll(self) -> int | None:
        with self._reading:
            if self.returncode is None and self._has_answer(0):
                self.returncode = self._answer()
        return self.returncode

    def wait(self, timeout: float | None = None) -> int:
        self._has_answer(timeout)
        if (code := self.poll()) is None:
            raise subprocess.TimeoutExpired(self.args, timeout or 0)
        return code

    def send_signal(self, sig: int) -> None:
        if self.poll() is None:
            with contextlib.suppress(ProcessLookupError):
                os.kill(self.pid, sig)

    def terminate(self) -> None:
        self.send_signal(signal.SIGTERM)

    def kill(self) -> None:
        self.send_signal(signal.SIGKILL)


@functools.cache
def _server(statement: str) -> socket.socket:
    """Return this test process's server for the statement. It exits when the socket closes."""
    ours, theirs = socket.socketpair(type=socket.SOCK_SEQPACKET)
    with theirs:
        process = subprocess.Popen(
            [sys.executable, "-P", Path(__file__).with_name("fork_server.py"), statement],
            stdin=theirs.fileno(),
            stdout=subprocess.DEVNULL,
            start_new_session=True,
        )
    atexit.register(process.wait)
    atexit.register(ours.close)
    return ours
