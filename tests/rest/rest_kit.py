"""A REST server on a real socket, backed by the real state machine and the real plans.

There is no cluster. Steps do not run, there is one peer, and the test sets the responses of the
others.
"""

import asyncio
import contextlib
import hashlib
import json
import socket
import threading
import time
import uuid
from collections.abc import Callable, Iterator, Mapping, Sequence
from types import SimpleNamespace
from typing import Any

import jwt
import msgspec

from gd2raft.commands import lookup
from gd2raft.commands.peer_add import FoundPeer, PeerAdd
from gd2raft.commands.peer_edit import PeerEdit
from gd2raft.commands.peer_replace import PeerReplace
from gd2raft.commands.peers_add import PeersAdd
from gd2raft.core import kv, model, plan
from gd2raft.core.monitoring.network.reachability import Probes
from gd2raft.core.pool.feature_levels import FEATURE_LEVEL, marks
from gd2raft.core.pool.links import Link, Pair, State, Survey
from gd2raft.core.security.volume_authority import Authority
from gd2raft.core.transactions.request_context import RequestContext
from gd2raft.core.volumes import jobs
from gd2raft.core.volumes.brick_facts import BrickFacts, SizeInfo
from gd2raft.daemon.admission import graph_switch
from gd2raft.daemon.admission.runner import AdmissionRunner
from gd2raft.daemon.event_loop import Loop
from gd2raft.daemon.registry import commands, registry
from gd2raft.daemon.simulation import DaemonSimulation
from gd2raft.features.quota.commands.limit import QuotaSetLimit
from gd2raft.features.quota.commands.remove import QuotaRemove
from gd2raft.queries.kind import Answered
from gd2raft.rest.backend import Compacted, Limits, PeerReports
from gd2raft.rest.server import RestServer
from gd2volgen.tables import option_table

ADDRESS = "127.16.0.1"
SECRET = b"5ecre7" * 11
PEER = "11111111-1111-4111-8111-111111111111"
OTHER = "22222222-2222-4222-8222-222222222222"
DEADLINE_S = 30.0


class Done(msgspec.Struct, frozen=True):
    revision: int
    result: dict[str, Any]
    warnings: tuple[str, ...] = ()


class MemoryWatch:
    def __init__(self, prefix: str) -> None:
        self.prefix = prefix
        self.queue: asyncio.Queue[Sequence[kv.Event]] = asyncio.Queue()
        self.closed = False

    def __aiter__(self) -> MemoryWatch:
        return self

    async def __anext__(self) -> Sequence[kv.Event]:
        return await self.queue.get()

    def close(self) -> None:
        self.closed = True

    def offer(self, events: Sequence[kv.Event]) -> None:
        if fitting := [e for e in events if e.key.startswith(self.prefix)]:
            self.queue.put_nowait(fitting)


class MemoryApi:
    """Implements gd2raft.rest.backend.Api.

    `fail`: raised by the next command instead of running it.
    """

    def __init__(self) -> None:
        self.state = kv.KeyValueState()
        self.changed = asyncio.Event()
        self.peer_id = PEER
        self.find: Callable[[str], FoundPeer] = found_peer
        self.dns: dict[str, tuple[str, ...]] = {}
        self.version = "1.2.3"
        self.option_table = option_table()
        self.log_level = "INFO"
        self.pids: dict[str, int] = {PEER: 4711, OTHER: 0}
        self.facts: dict[str, BrickFacts] = {}
        self.answers: dict[str, Answered] = {}
        self.answers_to: dict[str, dict[str, Answered]] = {}  # These replace `answers` by query.
        self.asked: list[tuple[str, dict[str, Any], list[str]]] = []
        self.fail: BaseException | None = None
        self.hang: asyncio.Event | None = None
        self.warnings: tuple[str, ...] = ()
        self.services = registry().services
        self.contexts: list[RequestContext] = []
        self.linearizable_calls = 0
        self.compacted_below = 0
        self.history: list[kv.Event] = []
        self.watches: list[MemoryWatch] = []
        self.on_events: Callable[[Sequence[kv.Event]], object] = lambda events: None
        self.put(
            model.CLUSTER,
            model.Cluster(id="cccccccc-cccc-4ccc-8ccc-cccccccccccc", feature_level=FEATURE_LEVEL),
        )
        self.put(model.peer_key(PEER), peer(PEER, "node1"))
        self.put(model.peer_key(OTHER), peer(OTHER, "node2"))

    def put(self, key: str, record: model.Record) -> int:
        """Change the state directly, bypassing REST, and return the revision."""
        return self.apply(
            plan.make_commit(self.state, (), (plan.Change(key, msgspec.to_builtins(record)),))
        )

    def apply(self, commit: kv.Commit) -> int:
        result, events = self.state.apply(kv.Operation(commit=commit))
        assert result.outcome == "done", result
        self.history += events
        self.on_events(events)
        self.changed.set()
        self.changed = asyncio.Event()
        for watch in self.watches:
            watch.offer(events)
        return result.revision

    # the Api

    def cluster_id(self) -> str:
        return "cccccccc-cccc-4ccc-8ccc-cccccccccccc"

    def secret(self) -> bytes:
        return SECRET

    def other_secrets(self) -> Sequence[bytes]:
        return ()

    def authority(self) -> str:
        return "ca" * 32

    async def join(self, token: str) -> None:
        assert token

    def view(self) -> model.View:
        return model.View(self.state)

    def revision(self) -> int:
        return self.state.revision

    def stale(self) -> bool:
        return not self.quorum if hasattr(self, "quorum") else False

    async def settled(self) -> None:
        self.settled_calls = getattr(self, "settled_calls", 0) + 1

    def online(self) -> Mapping[str, int]:
        return self.pids

    def cluster_status(self) -> Mapping[str, Any]:
        revision = self.state.revision
        return {
            "peers": [{"id": PEER, "name": "node1"}, {"id": OTHER, "name": "node2"}],
            "leader": PEER, "term": 3, "quorum": True, "voters": [PEER], "learners": [OTHER], "log-index": 9, "applied": 9, "revision": revision,
        }  # fmt: skip

    async def option_group_files(self) -> dict[str, dict[str, str]]:
        return self.group_files

    group_files: dict[str, dict[str, str]] = {}

    async def peer_reports(self, *, only_troubled: bool = False) -> PeerReports:
        return PeerReports(full_disks=self.full, notices=self.noticed, answered=self.full)

    async def undecided_commands(self) -> dict[str, str]:
        return self.undecided

    undecided: dict[str, str] = {}
    full: frozenset[str] = frozenset()
    noticed: list[dict[str, str]] = []

    async def probe_network(self) -> Probes:
        return Probes()

    async def survey_links(self, *, of_voters: bool = False) -> Survey:
        """Return tests in which no offline peer has answered."""
        missing = {peer.id for peer in self.view().peers()} - self.online().keys()
        return Survey(links={Pair(PEER, p): Link(State.SILENT) for p in missing}, missing=missing)

    async def look_up(self, hosts: object) -> dict[str, list[str]]:
        return {}

    def https_authority(self) -> str:
        return "a certificate"

    def export(self, *, with_secrets: bool) -> Iterator[bytes]:
        yield from (b"a log ", b"snapshot")

    async def wait_revision(self, revision: int, timeout_s: float) -> None:
        async with asyncio.timeout(timeout_s):
            while self.state.revision < revision:
                await self.changed.wait()

    async def linearizable(self, timeout_s: float) -> int:
        self.linearizable_calls += 1
        return self.state.revision

    gfid = "8f1274b3-fe82-4b68-abd1-f5ce10f68c2b"
    """The gfid of every directory that quota looks up."""

    async def run(self, command: str, request: plan.Request, context: RequestContext) -> Done:
        self.contexts.append(context)
        if self.hang is not None:
            await self.hang.wait()
        if self.fail is not None:
            raise self.fail
        request.check_body()
        if isinstance(request, PeerEdit) and request.address:
            moved = lookup.peer(self.view(), request.peer).id
            found = msgspec.structs.replace(self.find(request.address), id=moved)
            request = msgspec.structs.replace(request, found=found)
        if isinstance(request, PeerAdd | PeerReplace):
            request = msgspec.structs.replace(request, found=self.find(request.addresses[0]))
        if isinstance(request, PeersAdd):
            request = msgspec.structs.replace(
                request, found=[self.find(newcomer.addresses[0]) for newcomer in request.peers]
            )
        if isinstance(request, QuotaSetLimit | QuotaRemove):
            request = msgspec.structs.replace(request, gfid=self.gfid)
        view = plan.View(
            self.state,
            online=frozenset(self.pids),
            options=self.option_table,
            resolved=self.dns,
            initiator=self.peer_id,
        )
        made = commands()[command].plan(view, request, plan.Ids(lambda: str(uuid.uuid4()), 0.0))
        made.check()
        changes = tuple(
            msgspec.structs.replace(c, facts_from=-1) for c in (*made.claims, *made.changes)
        )
        revision = self.apply(
            plan.make_commit(
                self.state,
                (*view.expectations, *context.expect),
                tuple({c.key: c for c in (*changes, *made.last)}.values()),
            )
        )
        return Done(revision, made.result, self.warnings)

    def simulation(self) -> DaemonSimulation:
        """Return the daemon's own simulation, with no check but that of open files."""
        context: Any = SimpleNamespace(
            store=self.state,
            peer_id=self.peer_id,
            view=self.view,
            online=lambda: frozenset(self.pids),
            query_peers=self.ask,
        )
        admission = AdmissionRunner(context, self.look_up, (), [graph_switch.OPEN_FILES])
        return DaemonSimulation(admission, registry(), self.option_table)

    async def keep(self, key: str, record: model.Record | None, revision: int) -> None:
        item = self.state.get(key)
        if (item.modified if item is not None else 0) != revision:
            raise plan.Moved("it was changed by another request meanwhile", http=409)
        self.apply(
            plan.make_commit(
                self.state,
                (),
                (plan.Change(key, None if record is None else msgspec.to_builtins(record)),),
            )
        )

    async def brick_facts(
        self, volume: model.Volume, *, own_only: bool = False
    ) -> Mapping[str, BrickFacts]:
        return self.facts

    async def job_progress(self, job: jobs.Job) -> Mapping[str, jobs.Progress]:
        known = jobs.results(self.view(), job)
        return {p: known.get(p, jobs.Progress(status=jobs.Status.UNKNOWN)) for p in job.peers}

    async def ask(
        self,
        volume: model.Volume,
        ask: str,
        arguments: Mapping[str, Any],
        *,
        peers: Sequence[str],
        timeout_s: float,
    ) -> Mapping[str, Answered]:
        self.asked.append((ask, dict(arguments), list(peers)))
        answers = self.answers_to.get(ask, self.answers)
        return {p: answers.get(p, Answered(error="the peer is down")) for p in peers}

    def volume_size(self, volume: model.Volume, facts: Mapping[str, BrickFacts]) -> SizeInfo:
        return SizeInfo(capacity=100, used=40, free=60)

    def describe(self, volume: model.Volume) -> Mapping[str, Any]:
        return {"name": volume.name, "username": "hidden"}

    async def client_certificate(
        self, name: str, authority: Authority
    ) -> tuple[tuple[str, str, str], str]:
        return ("a key", f"a certificate of {name}", authority.name), "an issuer"

    def watch(self, prefix: str, from_revision: int) -> MemoryWatch:
        start = from_revision
        if start < self.compacted_below:
            raise Compacted(
                f"changes after revision {start} are not remembered",
                hint="list again, then watch from that revision",
            )
        watch = MemoryWatch(prefix)
        watch.offer([e for e in self.history if e.revision > start])
        self.watches.append(watch)
        return watch


def peer(peer_id: str, host: str) -> model.Peer:
    return model.Peer(
        id=peer_id,
        name=host,
        hostname=host,
        addresses=(f"{host}:24008",),
        client_addresses=(f"{host}:24007",),
    )


def found_peer(address: str) -> FoundPeer:
    found = str(uuid.uuid5(uuid.NAMESPACE_URL, address))
    return FoundPeer(
        id=found, pool="", address=f"{address}:24008", hostname=address, client_address=f"{address}:24007",
        op_version_min=model.OP_VERSION_MIN, op_version_max=model.OP_VERSION, steps=marks("0.2.0"),
    )  # fmt: skip


class HttpAnswer(msgspec.Struct, frozen=True):
    status: int
    headers: dict[str, str]  # names in lower case
    body: bytes

    @property
    def json(self) -> Any:
        return json.loads(self.body)

    @property
    def error(self) -> dict[str, Any]:
        """Return the only error in an error body."""
        (only,) = self.json["errors"]
        return dict(only)


class Lines:
    """A logger that records its lines."""

    def __init__(self) -> None:
        self.lines: list[dict[str, Any]] = []

    def info(self, event: str, **fields: Any) -> None:
        self.lines.append({"event": event, **fields})

    warning = error = info


class Rest:
    """The server in its own thread, and its clients."""

    def __init__(
        self, limits: Limits | None = None, *, auth_required: bool = True, **options: Any
    ) -> None:
        self.log = Lines()
        self.loop = Loop()
        self._thread = threading.Thread(target=self.loop.run_forever, daemon=True)
        self._thread.start()
        self.api: MemoryApi = self.do(MemoryApi)
        self.server = RestServer(
            self.api,
            registry().endpoints,
            auth_required=auth_required,
            limits=limits,
            log=self.log,
            **options,
        )
        self.api.on_events = self.server.on_events
        self._listener = socket.create_server((ADDRESS, 0), backlog=128)
        self._listener.setblocking(False)
        self.address = self._listener.getsockname()
        self.wait(self.server.start())
        self._accepting = asyncio.run_coroutine_threadsafe(self._accept(), self.loop)

    async def _accept(self) -> None:
        while True:
            sock, _ = await self.loop.sock_accept(self._listener)
            sock.setblocking(False)
            await self.server.adopt(sock)

    def do[T](self, function: Callable[[], T]) -> T:
        """Call a function in the server's thread."""

        async def call() -> T:
            return function()

        return self.wait(call())

    def wait(self, awaitable: Any) -> Any:
        return asyncio.run_coroutine_threadsafe(awaitable, self.loop).result(DEADLINE_S)

    def close(self) -> None:
        self._accepting.cancel()
        self.wait(self.server.close())
        self._listener.close()
        self.loop.call_soon_threadsafe(self.loop.stop)
        self._thread.join(DEADLINE_S)
        self.loop.close()

    # clients

    def connect(self) -> socket.socket:
        return socket.create_connection(self.address, DEADLINE_S)

    def raw(self, data: bytes, *, half_close: bool = False) -> bytes:
        """Send bytes and read until the server closes the connection."""
        with self.connect() as sock:
            sock.sendall(data)
            if half_close:
                sock.shutdown(socket.SHUT_WR)
            return read_all(sock)

    def ask(
        self,
        method: str,
        path: str,
        body: Any = None,
        *,
        token: str | None = "",
        headers: Mapping[str, str] | None = None,
    ) -> HttpAnswer:
        """Send one request on a new connection.

        `body` is sent verbatim if it is bytes, and as JSON otherwise. A `token` of None sends no
        token.
        """
        content = (
            body if isinstance(body, bytes) else b"" if body is None else json.dumps(body).encode()
        )
        given = {"Host": "x", "Connection": "close", **(headers or {})}
        if token is not None:
            given.setdefault("Authorization", f"Bearer {token or make_token(method, path)}")
        if body is not None:
            given.setdefault("Content-Type", "application/json")
            given.setdefault("Content-Length", str(len(content)))
        lines = [
            f"{method} {path} HTTP/1.1",
            *[f"{name}: {value}" for name, value in given.items() if value],
        ]
        with self.connect() as sock:
            sock.sendall(
                "\r\n".join(lines).encode("utf-8", "surrogateescape") + b"\r\n\r\n" + content
            )
            return read_answer(sock, head_only=method == "HEAD")

    def get(self, path: str, **more: Any) -> HttpAnswer:
        return self.ask("GET", path, **more)

    def create(self, name: str = "v1", *paths: str, **fields: Any) -> HttpAnswer:
        bricks = [f"node1:{path}" for path in paths or (f"/bricks/{name}",)]
        return self.ask("POST", "/v1/volumes", {"name": name, "bricks": bricks, **fields})


def make_token(
    method: str, path: str, *, secret: bytes = SECRET, algorithm: str = "HS256", **claims: Any
) -> str:
    qsh = hashlib.sha256(
        f"{method}&{path.partition('?')[0]}".encode("utf-8", "surrogateescape")
    ).hexdigest()
    payload = {"iss": "gd2", "exp": int(time.time()) + 60, "qsh": qsh, **claims}
    key = None if algorithm == "none" else jwt.Key.from_secret(secret, algorithm)
    return jwt.encode({k: v for k, v in payload.items() if v is not None}, key, algorithm)


def read_all(sock: socket.socket) -> bytes:
    parts = []
    with contextlib.suppress(ConnectionError):
        while part := sock.recv(65536):
            parts.append(part)
    return b"".join(parts)


def read_head(file: Any) -> tuple[int, dict[str, str]]:
    status = file.readline()
    assert status.startswith(b"HTTP/"), f"not a status line: {status!r}"
    headers = {}
    while line := file.readline().strip():
        name, _, value = line.decode().partition(":")
        headers[name.lower()] = value.strip()
    return int(status.split()[1]), headers


def read_answer(sock: socket.socket, *, head_only: bool = False) -> HttpAnswer:
    with sock.makefile("rb") as file:
        return read_answer_of(file, head_only=head_only)


def read_answer_of(file: Any, *, head_only: bool = False) -> HttpAnswer:
    status, headers = read_head(file)
    length = 0 if head_only else int(headers.get("content-length", 0))
    body = file.read(length)
    assert len(body) == length, f"the body broke off after {len(body)} of {length} bytes"
    return HttpAnswer(status, headers, body)


def answers_in(data: bytes) -> Iterator[HttpAnswer]:
    """Return all responses in the data from one connection."""
    import io

    file = io.BytesIO(data)
    while file.tell() < len(data):
        yield read_answer_of(file)
