"""The servers of `bench commit`: three of gd2raft and three of etcd, on loopback addresses.

Both use fsync and mutual TLS 1.3, and keep their data below one directory. This file must not know
what is measured.
"""

import contextlib
import http.client
import json
import signal
import ssl
import subprocess
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, Protocol, Self

from bench.commit import etcd_tls
from bench.common import kernel
from bench.common.report import ROOT
from bench.rig.daemon import PEER_PORT, settings
from bench.rig.ours import binary
from bench.rig.rest import CLIENT_PORT, token
from bench.rig.waiting import NotDone, wait_for

NETWORK = "127.26"
SIZE = 3
ETCD_CLIENT, ETCD_PEER, ETCD_HTTP = 2379, 2380, 2381
CALL_S = 10.0
END_S = 10.0


class Servers(Protocol):
    """Three servers, which run inside the context."""

    side: str
    label: str

    def __enter__(self) -> Servers: ...
    def __exit__(self, *_: object) -> None: ...
    def targets(self) -> dict[str, Any]:
        """Return the targets as commit_load reads them."""

    def revision(self) -> int:
        """Return a number that grows by at least one with every commit."""

    def rss_mib(self) -> float:
        """Return the total resident memory of the three servers."""

    def cpu_s(self) -> float:
        """Return the total CPU time of the three servers so far."""

    def kill(self, number: int) -> None: ...
    def start(self, number: int) -> None: ...
    def wait_ready(self) -> None: ...


class Processes:
    """Three processes and their directories. They run inside the context."""

    def __init__(self, directory: Path, subnet: int) -> None:
        self.addresses = [f"{NETWORK}.{subnet}.{number + 1}" for number in range(SIZE)]
        self.directories = [directory / str(number) for number in range(SIZE)]
        self.running: list[subprocess.Popen[bytes] | None] = [None] * SIZE
        for path in self.directories:
            path.mkdir(parents=True)

    def __enter__(self) -> Self:
        with contextlib.ExitStack() as unless_begun:
            unless_begun.callback(self.end)
            self.begin()
            unless_begun.pop_all()
        return self

    def __exit__(self, *_: object) -> None:
        self.end()

    def begin(self) -> None:
        """Start the servers, and wait until they are ready."""
        raise NotImplementedError

    def launch(self, number: int, command: list[str]) -> None:
        with (self.directories[number] / "output").open("ab") as log:
            self.running[number] = subprocess.Popen(
                command,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                cwd=ROOT,
                start_new_session=True,
            )

    def log_tail(self, number: int) -> str:
        return (self.directories[number] / "output").read_text(errors="replace")[-800:]

    def kill(self, number: int, how: signal.Signals = signal.SIGKILL) -> None:
        process = self.running[number]
        if process is not None:
            process.send_signal(how)
            try:
                process.wait(END_S)
            except subprocess.TimeoutExpired:
                process.kill()
                process.wait(END_S)
        self.running[number] = None

    def end(self) -> None:
        for number in range(SIZE):
            self.kill(number, signal.SIGTERM)

    def rss_mib(self) -> float:
        sizes = []
        for process in self.running:
            if process is not None:
                words = Path(f"/proc/{process.pid}/status").read_text().split()
                sizes.append(int(words[words.index("VmRSS:") + 1]) / 1024)
        return sum(sizes)

    def cpu_s(self) -> float:
        return kernel.cpu_s(self.pids)

    @property
    def pids(self) -> list[int]:
        return [process.pid for process in self.running if process is not None]


def ask(
    address: str,
    port: int,
    method: str,
    path: str,
    body: Mapping[str, Any] | None = None,
    token: str = "",
    tls: ssl.SSLContext | None = None,
) -> Any:
    """JSON in, JSON out. Raises OSError, HTTPException, NotDone."""
    connection = (
        http.client.HTTPSConnection(address, port, timeout=CALL_S, context=tls)
        if tls
        else http.client.HTTPConnection(address, port, timeout=CALL_S)
    )
    headers = {"Content-Type": "application/json"} | (
        {"Authorization": f"Bearer {token}"} if token else {}
    )
    try:
        connection.request(method, path, None if body is None else json.dumps(body), headers)
        reply = connection.getresponse()
        data = reply.read()
    finally:
        connection.close()
    if reply.status >= 400:
        raise NotDone(f"{method} {address}{path}: {reply.status} {data[:300]!r}")
    return json.loads(data) if data else None


def daemon_of_commit(commit: str, directory: Path) -> list[str]:
    """Unpack a commit's sources, and return the command that runs its daemon. Raises NotDone."""
    archive = subprocess.run(["git", "archive", commit], cwd=ROOT, capture_output=True)
    if archive.returncode:
        raise NotDone(f"cannot read the commit {commit}: {archive.stderr.decode().strip()}")
    directory.mkdir()
    subprocess.run(["tar", "-x", "-C", directory], input=archive.stdout, check=True)
    path = ":".join(str(directory / part) for part in ("", "cli", "volgen"))
    return ["/usr/bin/env", f"--chdir={directory}", f"PYTHONPATH={path}", str(binary())]


class Ours(Processes):
    side = label = "ours"

    def __init__(self, directory: Path, program: Sequence[str] = (), subnet: int = 11) -> None:
        """`program`: what is run in the place of `gd2raft`."""
        super().__init__(directory, subnet)
        self._program = program or [str(binary())]
        self._ids: list[str] = []

    def begin(self) -> None:
        for number in range(SIZE):
            self._configure(number)
            self.start(number)
        wait_for("the daemons answer", lambda: all(map(self.answers, range(SIZE))), every=0.1)
        for address in self.addresses[1:]:
            self._call(0, "POST", "/v1/peers", {"addresses": [address]})
        self.wait_ready()

    def _configure(self, number: int) -> None:
        directory, address = self.directories[number], self.addresses[number]
        (directory / "gd2raft.toml").write_text(settings(directory, address))

    def start(self, number: int) -> None:
        self.launch(
            number, [*self._program, "--config", str(self.directories[number] / "gd2raft.toml")]
        )

    def answers(self, number: int) -> bool:
        process = self.running[number]
        if process is None or process.poll() is not None:
            raise NotDone(f"the daemon {number} ended: {self.log_tail(number)}")
        try:
            ask(self.addresses[number], CLIENT_PORT, "GET", "/ping")
        except OSError, http.client.HTTPException:
            return False
        return True

    def _call(
        self, number: int, method: str, path: str, body: Mapping[str, Any] | None = None
    ) -> Any:
        secret = (self.directories[number] / "state" / "auth").read_text().strip()
        return ask(
            self.addresses[number], CLIENT_PORT, method, path, body, token(secret, method, path)
        )

    def _status(self, number: int) -> dict[str, Any]:
        status: dict[str, Any] = self._call(number, "GET", "/v1/cluster/status")
        return status

    def wait_ready(self) -> None:
        wait_for("three voters, all online", self._ready, every=0.1)
        self._ids = [
            json.loads((path / "state" / "peer.json").read_text())["peer_id"]
            for path in self.directories
        ]

    def _ready(self) -> bool:
        try:
            for number in range(SIZE):
                status, peers = self._status(number), self._call(number, "GET", "/v1/peers")
                if (
                    not status["quorum"]
                    or len(status["voters"]) != SIZE
                    or [p["online"] for p in peers] != [True] * SIZE
                ):
                    return False
        except NotDone, OSError, http.client.HTTPException:
            return False
        return True

    def targets(self) -> dict[str, Any]:
        return {
            "addresses": [f"{address}:{PEER_PORT}" for address in self.addresses],
            "leader": self._ids.index(self._status(0)["leader"]),
            "state": str(self.directories[0] / "state"),
        }

    def revision(self) -> int:
        return int(self._status(0)["revision"])


class Etcd(Processes):
    side, label = "etcd", "etcd"

    def __init__(self, directory: Path, program: Path) -> None:
        super().__init__(directory, 12)
        self._program = program
        self._certificate = directory / "etcd.pem"
        etcd_tls.write_certificate(self._certificate, self.addresses)

    def begin(self) -> None:
        for number in range(SIZE):
            self.start(number)
        self.wait_ready()

    def start(self, number: int) -> None:
        client, peer, gateway = (
            f"https://{self.addresses[number]}:{port}"
            for port in (ETCD_CLIENT, ETCD_PEER, ETCD_HTTP)
        )
        cluster = ",".join(
            f"e{n}=https://{address}:{ETCD_PEER}" for n, address in enumerate(self.addresses)
        )
        options = {
            "name": f"e{number}",
            "data-dir": str(self.directories[number] / "data"),
            "listen-client-urls": client,
            # As etcd advises: gRPC is slower on a TLS port that it shares with HTTP.
            "listen-client-http-urls": gateway,
            "advertise-client-urls": client,
            "listen-peer-urls": peer,
            "initial-advertise-peer-urls": peer,
            "initial-cluster": cluster,
            "initial-cluster-token": "bench",
            "logger": "zap",
            **etcd_tls.options(self._certificate),
        }
        self.launch(
            number, [str(self._program), *(f"--{key}={value}" for key, value in options.items())]
        )

    def _status(self, number: int) -> dict[str, Any]:
        status: dict[str, Any] = ask(
            self.addresses[number],
            ETCD_HTTP,
            "POST",
            "/v3/maintenance/status",
            {},
            tls=etcd_tls.context(self._certificate),
        )
        return status

    def answers(self, number: int) -> bool:
        with contextlib.suppress(NotDone, OSError, http.client.HTTPException):
            return bool(self._status(number))
        return False

    def wait_ready(self) -> None:
        wait_for("three members with a leader", self._ready, every=0.1)

    def _ready(self) -> bool:
        with contextlib.suppress(NotDone, KeyError, OSError, http.client.HTTPException):
            states = [self._status(number) for number in range(SIZE)]
            applied = [int(state["raftAppliedIndex"]) for state in states]
            return (
                len({state["leader"] for state in states}) == 1
                and states[0]["leader"] != "0"
                and max(applied) - min(applied) < 10
            )
        return False

    def targets(self) -> dict[str, Any]:
        states = [self._status(number) for number in range(SIZE)]
        members = [state["header"]["member_id"] for state in states]
        return {
            "addresses": [f"{address}:{ETCD_CLIENT}" for address in self.addresses],
            "leader": members.index(states[0]["leader"]),
            "certificate": str(self._certificate),
        }

    def revision(self) -> int:
        return int(self._status(0)["header"]["revision"])
