"""Our side of a benchmark: a pool of executed gd2raft daemons, each in its own namespace.

Each is driven over one kept HTTP/1.1 connection, so no measurement includes a TCP handshake.
"""

import contextlib
import functools
import http.client
import shutil
import signal
import sys
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path

from bench.rig.daemon import EXIT_S, POLL_S, Daemon, start_all
from bench.rig.glusterd_rpc import Glusterd
from bench.rig.machine_kinds import Namespaced
from bench.rig.namespaces import Host, Rig
from bench.rig.rest import CALL_DEADLINE_S, Inside, Json, RestFailed, decoded, request
from bench.rig.sides import Brick, as_installed
from bench.rig.theirs import SOCKET
from bench.rig.waiting import wait_for

PROGRAM, LOG = "gd2raft", "gd2raft.log"


def binary() -> Path | None:
    """The daemon of this very Python environment, else of PATH."""
    beside = Path(sys.executable).parent / PROGRAM
    found = str(beside) if beside.exists() else shutil.which(PROGRAM)
    return Path(found) if found else None


def why_not() -> str | None:
    return None if binary() else f"{PROGRAM} is not installed in this environment (run ./dev setup)"


class Peer(Daemon):
    """One daemon on a host of a rig, and our kept connection to it."""

    call_s = CALL_DEADLINE_S

    def __init__(self, host: Host) -> None:
        super().__init__(Namespaced(host), host.directory / "gd2", host.directory / LOG)
        self.host = host
        self.program = [binary() or PROGRAM]
        self._connection = Inside(host, self.call_s)
        self._secret = ""
        self.directory.mkdir()
        self.configure()

    def __str__(self) -> str:
        return self.host.name

    @property
    def id(self) -> str:
        """Return the id without a request. It is known after the daemon's first answer."""
        return self.known_id

    def kill(self, sig: signal.Signals = signal.SIGKILL, seconds: float = EXIT_S) -> None:
        super().kill(sig, seconds)
        self.close()

    @contextlib.contextmanager
    def connected(self, timeout_s: float) -> Iterator[http.client.HTTPConnection]:
        """Provide the kept connection, whose timeout is always `call_s`."""
        yield self._connection

    def secret(self) -> str:
        self._secret = super().secret()
        return self._secret

    def call(self, method: str, path: str, body: Mapping[str, Json] | None = None) -> Json:
        """Do what `ask` does, with the last known secret, so that no file is read while timing."""
        secret = self._secret or self.secret()
        return decoded(request(self._connection, secret, method, path, body, self.host.name))

    def status(self) -> Json:
        """Return the daemon's view of the cluster, or None if it does not respond."""
        try:
            return self.ask("GET", "/v1/cluster/status")
        except RestFailed, OSError, http.client.HTTPException:
            return None

    def close(self) -> None:
        self._connection.close()


def ailments(peers: Sequence[Peer]) -> str:
    """Return why the pool of exactly these peers is not complete and idle, or "" if it is.

    Every daemon must run, see all others and the same leader, have the same revision, and have no
    unfinished work.
    """
    statuses = [peer.status() if peer.alive else None for peer in peers]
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
            start_all(self.peers)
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
        try:
            self.peers[0].call("POST", "/v1/clients/allow", {"addresses": ["*"]})
        except RestFailed as error:
            if error.status != http.client.NOT_FOUND:  # A release without this route admits all.
                raise
        self.peers[0].probe(*self.peers[1:])
        self.until_whole(self._size)

    def until_whole(self, size: int, every: float = POLL_S) -> float:
        """Wait until the first `size` peers see each other and their voters. Return the seconds."""
        return wait_for(
            "every peer sees the whole pool and its voters",
            lambda: all(peer.sees_pool(size) for peer in self.peers[:size]),
            every=every,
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
