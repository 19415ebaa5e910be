"""Our side: a pool of gd2raft daemons, each in its own namespace, driven by REST /v1 over one kept
HTTP/1.1 connection per peer.

This file must not import the daemon: it measures what a client of the REST API gets.
"""

import contextlib
import functools
import hashlib
import http.client
import json
import shutil
import socket
import sys
import time
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

import jwt

from bench.rig.glusterd_rpc import Glusterd
from bench.rig.namespaces import Host, Process, Rig, RigError
from bench.rig.sides import Brick, NotDone, as_installed, wait_for
from bench.rig.theirs import SOCKET

CLIENT_PORT, PEER_PORT = 24007, 24008
TOKEN_LIFETIME_S = 120
CALL_DEADLINE_S = 60.0
EXIT_S = 20.0
VOTERS = {1: 1, 2: 1, 3: 3, 4: 3, 5: 3, 6: 3}  # by pool size; 5 from seven peers on
JOIN_SECRET = "the join secret of the labs"
PROGRAM, LOG = "gd2raft", "gd2raft.log"

Json = Any  # what json.loads gives
LAB_BRICKS = {"X-Gluster-Accept": "split-brain:two-copies,power-cut,exposure"}
"""The labs have volumes with two copies or with the trash, and bricks in memory or on btrfs."""


def token(secret: str, method: str, path: str) -> str:
    """Return a JWT of the user gd2 for exactly this request. The path excludes the query."""
    return _token(secret, method, path, int(time.time()))


@functools.lru_cache
def _token(secret: str, method: str, path: str, now: int) -> str:
    """Cache tokens, because signing takes the client about as long as a read takes the daemon."""
    qsh = hashlib.sha256(f"{method}&{path}".encode()).hexdigest()
    claims = {"iss": "gd2", "exp": now + TOKEN_LIFETIME_S, "qsh": qsh}
    return jwt.encode(claims, jwt.Key.from_secret(secret))


class RestFailed(RuntimeError):
    """A response with status 400 or higher. The text has the status and the daemon's message."""

    def __init__(self, what: str, status: int, body: bytes) -> None:
        super().__init__(f"{what}: {status} {body.decode(errors='replace')[:600]}")
        self.status = status


def request(
    connection: http.client.HTTPConnection,
    secret: str,
    method: str,
    path: str,
    body: Mapping[str, Json] | None,
    who: str,
) -> bytes:
    """The answer to one request as the user gd2. Raises RestFailed, OSError, HTTPException."""
    headers = {"Authorization": f"Bearer {token(secret, method, path.partition('?')[0])}"}
    data = None
    if body is not None:
        data, headers["Content-Type"] = json.dumps(body).encode(), "application/json"
        headers |= LAB_BRICKS
    connection.request(method, path, data, headers)
    reply = connection.getresponse()
    answer = reply.read()
    if reply.status >= 400:
        raise RestFailed(f"{method} {path} on {who}", reply.status, answer)
    return answer


def decoded(answer: bytes) -> Json:
    """Decode a response body, or return None if it is empty."""
    return json.loads(answer) if answer else None


def settings(directory: Path, address: str, loglevel: str = "INFO") -> str:
    """Return a configuration file that keeps all files below the directory and logs to stdout."""
    return (
        f'localstatedir = "{directory}/state"\nrundir = "{directory}/run"\nlogdir = "{directory}/log"\nlogfile = "-"\nloglevel = "{loglevel}"\n'
        f'peeraddress = "{address}:{PEER_PORT}"\nclientaddress = "{address}:{CLIENT_PORT}"\nrestauth = true\n'
    )


def join_secret(directory: Path) -> str:
    """Write the join secret that all machines of the labs share, and return its path."""
    file = directory / "lab-join-secret"
    file.touch(0o600)
    file.write_text(JOIN_SECRET)
    return str(file)


def join_setting(host: Host) -> str:
    """Return the setting with which a daemon can join others on a host that is not furnished."""
    return f'joinsecretfile = "{join_secret(host.directory)}"\n'


def binary() -> Path | None:
    """The daemon of this very Python environment, else of PATH."""
    beside = Path(sys.executable).parent / PROGRAM
    found = str(beside) if beside.exists() else shutil.which(PROGRAM)
    return Path(found) if found else None


def why_not() -> str | None:
    return None if binary() else f"{PROGRAM} is not installed in this environment (run ./dev setup)"


class Inside(http.client.HTTPConnection):
    """An HTTP connection in a host's network. It reconnects when the server has closed it."""

    def __init__(self, host: Host, call_s: float = CALL_DEADLINE_S) -> None:
        super().__init__(host.address, CLIENT_PORT, timeout=call_s)
        self._inside = host
        self._call_s = call_s

    def connect(self) -> None:
        self.sock = self._inside.connect(CLIENT_PORT, timeout_s=self._call_s)
        self.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)


class Peer:
    """One daemon and our connection to it. `state`: its localstatedir, as seen from here."""

    call_s = CALL_DEADLINE_S

    def __init__(self, host: Host) -> None:
        self.host = host
        self.directory = host.directory / "gd2"
        self.directory.mkdir()
        self.state = self.directory / "state"
        self.id = ""  # known after its first answer
        self._connection = Inside(host, self.call_s)
        self._secret: str | None = None
        self._config().write_text(settings(self.directory, host.address) + join_setting(host))

    def _config(self) -> Path:
        return self.directory / "gd2raft.toml"

    def start(self) -> None:
        program = binary()
        assert program
        self.launch([program, "--config", self._config()])

    def launch(self, command: Sequence[str | Path]) -> None:
        self._process = self.host.popen(command, log=LOG)

    @property
    def process(self) -> Process:
        return self._process

    def running(self) -> bool:
        return hasattr(self, "_process") and self._process.poll() is None

    def kill(self) -> None:
        """Send SIGKILL, and wait until the daemon has exited."""
        with contextlib.suppress(RigError):
            self._process.kill()
        self._process.wait(EXIT_S)
        self.close()

    def ping(self) -> bool:
        if self._process.poll() is not None:
            raise NotDone(
                f"{PROGRAM} on {self.host.name} ended with {self._process.returncode}: {self.log_tail()}"
            )
        try:
            self._connection.request("GET", "/ping")
            reply = self._connection.getresponse()
            reply.read()
        except OSError, http.client.HTTPException:
            self._connection.close()
            return False
        self.id = reply.headers.get("X-Gluster-Peer-Id", "")
        return reply.status == 200

    def log_tail(self) -> str:
        return (self.host.directory / LOG).read_text(errors="replace")[-800:].strip() or "no output"

    def forget_secret(self) -> None:
        """A peer gets the pool's secret when it joins."""
        self._secret = None

    def call(self, method: str, path: str, body: Mapping[str, Json] | None = None) -> Json:
        """The decoded answer; None for an empty one. Raises RestFailed, OSError, HTTPException."""
        if self._secret is None:
            self._secret = (self.state / "auth").read_text().strip()
        try:
            return decoded(
                request(self._connection, self._secret, method, path, body, self.host.name)
            )
        except OSError, http.client.HTTPException:
            self._connection.close()
            raise

    def status(self) -> Json:
        """Return the daemon's view of the cluster, or None if it does not respond."""
        try:
            self.forget_secret()
            return self.call("GET", "/v1/cluster/status")
        except RestFailed, OSError, http.client.HTTPException:
            return None

    def close(self) -> None:
        self._connection.close()


def ailments(peers: Sequence[Peer]) -> str:
    """Return why the pool of exactly these peers is not complete and idle, or "" if it is.

    Every daemon must run, see all others and the same leader, have the same revision, and have no
    unfinished work.
    """
    statuses = [peer.status() if peer.running() else None for peer in peers]
    answers = [status for status in statuses if status is not None]
    if len(answers) < len(peers):
        return f"{[peer.host.name for peer, status in zip(peers, statuses, strict=True) if status is None]} do not answer"
    for status in answers:
        offline = [peer["name"] for peer in status["peers"] if not peer["online"]]
        open_ends = {
            name: status[name] for name in ("locks", "transactions", "leftovers") if status[name]
        }
        if offline or not status["quorum"] or len(status["peers"]) != len(peers) or open_ends:
            return f"{status['peer-id']}: quorum {status['quorum']}, offline {offline}, {len(status['peers'])} peers, open {open_ends}"
    views = {(status["leader"], status["revision"]) for status in answers}
    return (
        "" if len(views) == 1 and answers[0]["leader"] else f"leaders and revisions differ: {views}"
    )


class Gd2raft:
    """`size` daemons in one pool; commands go to the first.

    `keep`: leave what they wrote, to look at it.
    """

    label = PROGRAM

    def __init__(
        self, size: int, directory: str | Path | None = None, *, keep: bool = False
    ) -> None:
        self.hosts: list[Host] = []
        self._size = size
        self._directory = directory
        self._keep = keep
        self._stack = contextlib.ExitStack()
        self.peers: list[Peer] = []

    def __enter__(self) -> Gd2raft:
        with contextlib.ExitStack() as stack:
            self.hosts = stack.enter_context(
                Rig(self._size, directory=self._directory, keep=self._keep)
            ).hosts[:]
            self.peers = [Peer(host) for host in self.hosts]
            for peer in self.peers:
                stack.callback(peer.close)
                as_installed(peer.host, "groups")
                peer.start()
            for peer in self.peers:
                wait_for(f"{PROGRAM} on {peer.host.name} answers /ping", peer.ping, every=0.1)
            self._form_pool()
            self._stack = stack.pop_all()
        return self

    def __exit__(self, *_: object) -> None:
        self._stack.close()

    @functools.cached_property
    def connection(self) -> Glusterd:
        """Connect to the first peer as the stock `gluster` does."""
        made = Glusterd(self.hosts[0].path(SOCKET))
        self._stack.callback(made.close)
        return made

    def reconnect(self) -> None:
        """Reconnect at the next call, because a daemon closes connections that are idle for long."""
        for peer in self.peers:
            peer.close()

    def _form_pool(self) -> None:
        # glusterd admits every machine, and both sides must have the same volfiles.
        self.peers[0].call("POST", "/v1/clients/allow", {"addresses": ["*"]})
        for peer in self.peers[1:]:
            self.peers[0].call("POST", "/v1/peers", {"addresses": [peer.host.address]})
        self.until_whole(self._size)

    def until_whole(self, size: int, every: float = 0.1) -> float:
        """Wait until the first `size` peers see each other and their voters. Return the seconds."""
        return wait_for(
            "every peer sees the whole pool and its voters",
            lambda: all(self._sees_pool(peer, size) for peer in self.peers[:size]),
            every=every,
        )

    def _sees_pool(self, peer: Peer, size: int) -> bool:
        peer.forget_secret()
        try:
            status, peers = peer.call("GET", "/v1/cluster/status"), peer.call("GET", "/v1/peers")
        except RestFailed, OSError, http.client.HTTPException:
            # it is joining: 401 until it has the pool's secret, 503 until it knows a leader
            return False
        peer.id = status["peer-id"]  # a new one after a detach
        return (
            bool(status["quorum"])
            and len(status["voters"]) == VOTERS.get(size, 5)
            and [entry["online"] for entry in peers] == [True] * size
        )

    def create(self, volume: str, bricks: Sequence[Brick]) -> None:
        ids = {peer.host.number: peer.id for peer in self.peers}
        entries = [{"peerid": ids[brick.host.number], "path": str(brick.path)} for brick in bricks]
        subvolume = {"type": "replicate", "replica": len(entries), "bricks": entries}
        self.peers[0].call(
            "POST", "/v1/volumes", {"name": volume, "subvols": [subvolume], "force": True}
        )

    def start(self, volume: str) -> None:
        self.peers[0].call("POST", f"/v1/volumes/{volume}/start")

    def set(self, volume: str, key: str, value: str) -> None:
        self.peers[0].call("POST", f"/v1/volumes/{volume}/options", {"options": {key: value}})

    def info(self, volume: str) -> object:
        return self.peers[0].call("GET", f"/v1/volumes/{volume}")

    def seen(self, volume: str, via: int) -> tuple[str, dict[str, str]] | None:
        try:
            info = self.peers[via].call("GET", f"/v1/volumes/{volume}")
        except RestFailed as error:
            if error.status == 404:
                return None
            raise
        return info["state"], dict(info.get("options") or {})

    def stop(self, volume: str) -> None:
        self.peers[0].call("POST", f"/v1/volumes/{volume}/stop")

    def delete(self, volume: str) -> None:
        self.peers[0].call("DELETE", f"/v1/volumes/{volume}")
