"""GET /v1/watch: changes of the state as server-sent events.

Each change is an `event: put` or `event: delete` whose JSON data has the fields "revision", "kind",
"name" and "value". "value" has the same format as the response to a GET. Only the last change of a
revision carries `id:`, so a client that reconnects with Last-Event-ID misses nothing.

Only the kinds of keys listed in this file are sent. Other keys may contain secrets, as transactions
do.
"""

import asyncio
from collections.abc import Callable, Sequence
from typing import Any

import msgspec

from gd2raft.core import model
from gd2raft.core.kv import Event
from gd2raft.core.plan import CommandError, Refused
from gd2raft.rest import auth, schemas
from gd2raft.rest.backend import Watch
from gd2raft.rest.call import REVISION_MAX, Call
from gd2raft.rest.reply import Internal, Reply, Sink, error_body
from gd2raft.rest.routes import READ, Parameter, Routes
from gd2raft.rest.ui import sessions
from gd2raft.rest.v1 import accounts
from gd2raft.tasks import cancel_tasks, loop_time

STREAM_TYPE = "text/event-stream; charset=utf-8"
Show = Callable[[Sequence[Event]], bytes]
"""Encodes changes as server-sent events, omitting those that the client may not see."""
PREFIXES = (model.CLUSTER, model.PEERS, model.VOLUMES, model.BRICKS, "options/", model.LOCKS)
PREFIX = Parameter(
    "prefix",
    "Watch only keys with this prefix: volumes/, peers/, bricks/, options/, locks/ or cluster.",
)
FROM_REVISION = Parameter(
    "from-revision",
    "Send the changes after this revision. A Last-Event-ID header takes precedence. The default "
    "is the current revision.",
    "integer",
)
ROUTES = Routes()


class WatchReply(schemas.Shape, frozen=True, kw_only=True):
    """The data of a watch event.

    `kind` is volume, peer, brick, options, lock or cluster. `value` is null after a deletion.
    """

    revision: int
    kind: str
    name: str
    value: Any = None


class Watches:
    """Counts the open watches and closes them all at shutdown."""

    def __init__(self) -> None:
        self.open = 0
        self._ended = asyncio.Event()

    def end(self) -> None:
        self._ended.set()

    @ROUTES.read(
        "GET /v1/watch",
        "watch",
        media=STREAM_TYPE,
        errors=(400, 410, 429),
        parameters=(*READ, PREFIX, FROM_REVISION),
    )
    async def watch(self, call: Call) -> Reply:
        """Stream changes as server-sent events."""
        prefix = call.query.get("prefix", "")
        if not any(known.startswith(prefix) or prefix.startswith(known) for known in PREFIXES):
            raise Refused(
                f"cannot watch the unknown key prefix {prefix[:100]!r}",
                hint="valid prefixes: " + ", ".join(PREFIXES),
                code="bad-parameter",
            )
        start = await _start(call)
        # Send an id first, so that a client can resume even if it has seen no change yet.
        begin = f"id: {start}\n\n".encode()
        return self.stream(call, prefix, start, begin, lambda batch: encode_batch(call, batch))

    def stream(self, call: Call, prefix: str, start: int, begin: bytes, show: Show) -> Reply:
        """Stream `begin`, then the changes under `prefix` after `start`, encoded by `show`."""
        if call.method == "HEAD":
            return Reply(body=b"", content_type=STREAM_TYPE)
        if self.open >= call.limits.watches_max:
            raise Refused(
                f"this peer already has {self.open} open watches, which is the limit",
                hint="send the request to another peer",
                code="too-many-watches",
                http=429,
            )
        watch = call.api.watch(prefix, start)
        self.open += 1

        async def stream(sink: Sink) -> None:
            try:
                await sink.write(begin)
                await self._stream(call, watch, sink, show)
            finally:
                self.open -= 1
                watch.close()

        return Reply(content_type=STREAM_TYPE, stream=stream, close=True)

    async def _stream(self, call: Call, watch: Watch, sink: Sink, show: Show) -> None:
        ended = asyncio.ensure_future(self._ended.wait())
        gone = asyncio.ensure_future(sink.gone.wait())
        following = asyncio.ensure_future(watch.__anext__())
        end_at = call.received + call.limits.watch_s_max
        try:
            while loop_time() < end_at and not (ended.done() or gone.done()):
                await asyncio.wait(
                    {following, ended, gone},
                    timeout=call.limits.heartbeat_s,
                    return_when=asyncio.FIRST_COMPLETED,
                )
                if call.token_key is not None:
                    accounts.check_not_revoked(call)
                elif call.user != auth.ANYBODY:
                    sessions.authenticate(call)  # A dashboard's stream ends with its session.
                if not following.done():
                    if not (ended.done() or gone.done()):
                        await sink.write(b": still here\n\n")
                    continue
                batch = following.result()
                if text := show(batch):
                    await sink.write(text)
                following = asyncio.ensure_future(watch.__anext__())
        except StopAsyncIteration:
            pass
        except (CommandError, model.BadRecord) as error:
            reported = error if isinstance(error, CommandError) else Internal(str(error))
            await sink.write(
                _event("error", msgspec.json.encode(error_body(reported, call.request_id)))
            )
        finally:
            await cancel_tasks(ended, gone, following)


async def _start(call: Call) -> int:
    """Return the revision after which the watch begins."""
    text = call.headers.get("Last-Event-ID") or call.query.get("from-revision")
    if text is None:
        return call.api.revision()
    revision = call.number("from-revision", text, 0, REVISION_MAX)
    await call.reach(revision)
    return revision


def encode_batch(call: Call, batch: Sequence[Event]) -> bytes:
    parts = []
    for index, event in enumerate(batch):
        shown = show(call, event)
        last = index + 1 == len(batch) or batch[index + 1].revision != event.revision
        if shown is not None:
            parts.append(
                _event(
                    "delete" if event.value is None else "put",
                    msgspec.json.encode(shown),
                    event.revision if last else None,
                )
            )
        elif last and parts:
            parts.append(f"id: {event.revision}\n\n".encode())
    return b"".join(parts)


def _event(kind: str, data: bytes, identity: int | None = None) -> bytes:
    head = "" if identity is None else f"id: {identity}\n"
    return f"{head}event: {kind}\ndata: ".encode() + data + b"\n\n"


def show(call: Call, event: Event) -> WatchReply | None:
    """Return the client's view of a change, or None if clients may not see it."""
    for prefix, (kind, type_, shape) in _KINDS.items():
        if event.key.startswith(prefix) and (prefix.endswith("/") or event.key == prefix):
            name = event.key[len(prefix) :]
            if kind == "brick" and "/" not in name:
                return None  # This is the guard key of a peer's bricks.
            return WatchReply(
                revision=event.revision,
                kind=kind,
                name=name,
                value=None
                if event.value is None
                else shape(call, model.load(event.key, event.value, type_)),
            )
    return None


def _volume(call: Call, volume: model.Volume) -> Any:
    return schemas.volume_info(call.api.view(), volume)


def _peer(call: Call, peer: model.Peer) -> Any:
    return schemas.peer_info(peer, call.api.online())


def _plain(call: Call, record: model.Record) -> Any:
    return {name.replace("_", "-"): value for name, value in msgspec.to_builtins(record).items()}


_KINDS: dict[str, tuple[str, type[model.Record], Callable[[Call, Any], Any]]] = {
    model.VOLUMES: ("volume", model.Volume, _volume),
    model.PEERS: ("peer", model.Peer, _peer),
    model.BRICKS: ("brick", model.BrickClaim, _plain),
    model.GLOBAL_OPTIONS: ("options", model.GlobalOptions, _plain),
    model.LOCKS: ("lock", model.Lock, _plain),
    model.CLUSTER: ("cluster", model.Cluster, _plain),
}
