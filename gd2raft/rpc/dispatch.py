"""Dispatches the CALL and NOTIFY frames of one connection to their handlers.

An async handler runs in its own task with the caller's deadline. It is cancelled when the caller
cancels or the connection closes. Work that must run to completion belongs in a separate task that
the handler only waits for.

A plain function runs immediately, in the order of the frames, and must be quick. Use one for
streams whose order matters and for replies that are ready at once. It may return a Deferred, which
is answered later without a task.

This module does not depend on sockets or the handshake.
"""

import asyncio
import inspect
from collections.abc import Awaitable, Callable, Coroutine, Mapping
from dataclasses import dataclass, field
from typing import Any, Protocol

import msgspec
import structlog

from gd2raft.rpc import errors, wire
from gd2raft.rpc.errors import FrameError, FrameTooLarge, RpcRefusal
from gd2raft.rpc.hello import HelloInfo
from gd2raft.rpc.limits import RpcLimits
from gd2raft.rpc.service import Method, ServiceTable
from gd2raft.rpc.traffic import Traffic
from gd2raft.tasks import Tasks

log = structlog.get_logger("gd2raft.rpc")

# A handler takes (connection, request), and returns a reply or raises RpcRefusal.
Handler = Callable[[Any, Any], Awaitable[Any] | Any]
Handlers = Mapping[Method[Any, Any], Handler]
Work = Coroutine[Any, Any, Any]
Explain = Callable[[Exception], RpcRefusal | None]


class Caller(Protocol):
    """The part of `Connection` that dispatching uses. Handlers receive the whole connection."""

    peer: HelloInfo
    join_mode: bool

    def send_frame(self, frame: wire.Frame, name: str) -> None: ...

    async def writable(self) -> None: ...


class Standing(Protocol):
    """Decides which peers are members of the pool.

    A non-member may use only guest methods, and only if `admits_guest` allows it.
    """

    def is_member(self, connection: Any, /) -> bool:
        """Return whether the other end is a member. It runs per message and must be quick."""
        ...

    async def arrives(self, connection: Any, /) -> bool:
        """Return whether a caller is a member, waiting briefly in case it has only just joined."""
        ...

    def admits_guest(self, connection: Any, method: Method[Any, Any], /) -> bool: ...

    def why_too_old(self, peer: HelloInfo, /) -> str:
        """Return why a member's daemon cannot take part, or "". This too runs per message."""
        ...


class Deferred:
    """A reply that the handler provides later, by calling answer() once.

    The reply is discarded if the connection has closed. The caller's deadline is not enforced here,
    so a handler must limit the number of Deferreds that it keeps.
    """

    __slots__ = ("_reply", "_send")

    def __init__(self) -> None:
        self._send: Callable[[Any], None] | None = None
        self._reply: Any = None

    def answer(self, reply: Any) -> None:
        if self._send is None:
            self._reply = reply
        else:
            self._send(reply)

    def attach(self, send: Callable[[Any], None]) -> None:
        """Set the function that sends the reply. The connection calls this."""
        self._send = send
        if self._reply is not None:
            send(self._reply)


@dataclass(frozen=True)
class Served:
    method: Method[Any, Any]
    handler: Handler


@dataclass
class Endpoint:
    """The handlers and settings that all connections of one server or connection pool share.

    `explain` converts one of the daemon's exceptions into the refusal that the caller sees. If it
    is missing or returns None, the caller gets the code 'internal'. If `standing` is None, every
    peer is treated as a member.
    """

    handlers: Handlers
    limits: RpcLimits = field(default_factory=RpcLimits)
    traffic: Traffic = field(default_factory=Traffic)
    explain: Explain | None = None
    standing: Standing | None = None

    def __post_init__(self) -> None:
        self._table = ServiceTable()
        self.served: dict[int, Served] = {}
        self.serve(self.handlers)

    def serve(self, handlers: Handlers) -> None:
        """Add handlers, which apply to every connection."""
        for method, handler in handlers.items():
            self._table.register(method)
            self.served[method.number] = Served(method, handler)

    def why_too_old(self, connection: Caller) -> str:
        """Return why nothing may be sent to the other end or accepted from it, or ""."""
        if self.standing is None or connection.join_mode:
            return ""
        return self.standing.why_too_old(connection.peer)


class IncomingCalls:
    """The incoming calls in progress on one connection, limited to calls_in_max."""

    def __init__(self, endpoint: Endpoint, connection: Caller) -> None:
        self._endpoint = endpoint
        self._served = endpoint.served
        self._connection = connection
        self._calls: dict[int, asyncio.Task[None]] = {}
        self._streams = Tasks()
        self._deferred: set[int] = set()
        self._complained = False

    def __len__(self) -> int:
        return len(self._calls) + len(self._streams) + len(self._deferred)

    def name_of(self, number: int) -> str:
        served = self._served.get(number)
        return served.method.name if served else "unknown"

    def on_call(self, frame: wire.CallFrame) -> None:
        """Answer a call immediately, or start a task for it.

        Raises FrameError if the call id is in use, because the two replies would be ambiguous.
        """
        if frame.call_id in self._calls or frame.call_id in self._deferred:
            raise FrameError(
                f"protocol error: call id {frame.call_id} is used by two calls at once"
            )
        served = self._served.get(frame.method)
        name = served.method.name if served else "unknown"
        try:
            served, request = self._prepare(served, frame.method, frame.body, one_way=False)
            if len(self) >= self._endpoint.limits.calls_in_max:
                raise RpcRefusal(
                    errors.BUSY,
                    f"{len(self)} calls are in progress on this connection: try again later",
                )
            if self._lacks_membership(served.method):
                self._start_call(frame, served.method, self._once_member(served, request))
                return
            reply = served.handler(self._connection, request)
            if isinstance(reply, Deferred):
                self._deferred.add(frame.call_id)
                reply.attach(lambda found: self._answer_later(frame.call_id, served.method, found))
            elif inspect.iscoroutine(reply):
                self._start_call(frame, served.method, reply)
            else:
                self._answer(frame.call_id, served.method, reply)
        except Exception as error:
            self._send_error(frame.call_id, name, error)

    def on_notify(self, frame: wire.Notify) -> str:
        """Run a notification's handler and return the method's name.

        Errors are logged, because a notification has no reply.
        """
        served = self._served.get(frame.method)
        name = served.method.name if served else "unknown"
        try:
            served, message = self._prepare(served, frame.method, frame.body, one_way=True)
            if self._lacks_membership(served.method):
                raise self._no_member(served.method)
            work = served.handler(self._connection, message)
            if work is None or not inspect.iscoroutine(work):
                return name
            if len(self) < self._endpoint.limits.calls_in_max:
                self._start_stream(served.method, work)
            else:
                work.close()
        except Exception as error:
            self._log_failed_notify(name, error)
        return name

    def on_cancel(self, frame: wire.Cancel) -> None:
        task = self._calls.get(frame.call_id)
        if task is not None:
            task.cancel()
        self._deferred.discard(frame.call_id)

    def close(self) -> None:
        for task in (*self._calls.values(), *self._streams):
            task.cancel()
        self._deferred.clear()

    def _prepare(
        self, served: Served | None, number: int, body: Any, *, one_way: bool
    ) -> tuple[Served, Any]:
        if served is None or served.method.one_way is not one_way:
            raise RpcRefusal(
                errors.UNKNOWN_METHOD,
                f"unknown method {number}: this peer runs another version of gd2raft",
            )
        method = served.method
        if self._connection.join_mode and not method.join:
            raise RpcRefusal(
                errors.JOIN_ONLY,
                f"{method.name} cannot be used before the peer is a member of the pool",
            )
        if not method.any_release and (why := self._endpoint.why_too_old(self._connection)):
            raise RpcRefusal(errors.OLD_DAEMON, why)
        try:
            return served, method.decode_request(body)
        except (msgspec.ValidationError, ValueError, TypeError) as error:
            raise RpcRefusal(
                errors.BAD_REQUEST,
                f"the request {method.name} is malformed: {error}; check that both peers run the "
                "same gd2raft version",
            ) from None

    def _lacks_membership(self, method: Method[Any, Any]) -> bool:
        standing = self._endpoint.standing
        return not (
            standing is None
            or self._connection.join_mode
            or standing.is_member(self._connection)
            or (method.guest and standing.admits_guest(self._connection, method))
        )

    def _no_member(self, method: Method[Any, Any]) -> RpcRefusal:
        return RpcRefusal(
            errors.NO_MEMBER,
            f"{method.name} is only for members of the pool, "
            f"and peer {self._connection.peer.peer_id} is not currently a member",
        )

    async def _once_member(self, served: Served, request: Any) -> Any:
        standing = self._endpoint.standing
        if standing is not None and not await standing.arrives(self._connection):
            raise self._no_member(served.method)
        reply = served.handler(self._connection, request)
        if isinstance(reply, Deferred):
            later = asyncio.get_running_loop().create_future()
            reply.attach(lambda found: None if later.done() else later.set_result(found))
            return await later
        return await reply if inspect.iscoroutine(reply) else reply

    def _start_call(self, frame: wire.CallFrame, method: Method[Any, Any], work: Work) -> None:
        task = asyncio.get_running_loop().create_task(
            self._run_call(frame, method, work), name=f"rpc {method.name}"
        )
        self._calls[frame.call_id] = task
        task.add_done_callback(lambda _: self._calls.pop(frame.call_id, None))
        # A task that is cancelled immediately never starts the coroutine, so close it here.
        task.add_done_callback(lambda _: work.close())

    def _start_stream(self, method: Method[Any, Any], work: Work) -> None:
        task = self._streams.spawn(self._run_notify(method, work), f"rpc {method.name}")
        task.add_done_callback(lambda _: work.close())

    async def _run_call(self, frame: wire.CallFrame, method: Method[Any, Any], work: Work) -> None:
        deadline_s = frame.deadline_ms / 1000
        if not method.long:
            deadline_s = min(deadline_s, self._endpoint.limits.call_deadline_s_max)
        try:
            async with asyncio.timeout(deadline_s) as timeout:
                reply = await work
                await self._connection.writable()
            self._answer(frame.call_id, method, reply)
        except TimeoutError as error:
            late = RpcRefusal(
                errors.DEADLINE,
                f"{method.name} did not finish within {deadline_s:g} s; that peer may be "
                "overloaded, or its disk may be slow",
            )
            self._send_error(frame.call_id, method.name, late if timeout.expired() else error)
        except Exception as error:
            self._send_error(frame.call_id, method.name, error)

    async def _run_notify(self, method: Method[Any, Any], work: Work) -> None:
        try:
            async with asyncio.timeout(self._endpoint.limits.call_deadline_s_max):
                await work
        except Exception as error:
            self._log_failed_notify(method.name, error)

    def _answer(self, call_id: int, method: Method[Any, Any], reply: Any) -> None:
        if not isinstance(reply, method.reply):
            raise TypeError(
                f"internal error: the handler of {method.name} returned {type(reply).__name__}, "
                f"but the declared type is {method.reply.__name__}"
            )
        self._connection.send_frame(wire.Reply(call_id, reply), method.name)

    def _answer_later(self, call_id: int, method: Method[Any, Any], reply: Any) -> None:
        if call_id in self._deferred:
            self._deferred.discard(call_id)
            self._answer(call_id, method, reply)

    def _send_error(self, call_id: int, name: str, error: Exception) -> None:
        refusal = self._explain(name, error)
        fields = {
            str(key)[:64]: str(value)[:8192] for key, value in list(refusal.fields.items())[:32]
        }
        self._connection.send_frame(
            wire.Error(call_id, refusal.code[:64], refusal.message[:8192], fields), name
        )

    def _explain(self, name: str, error: Exception) -> RpcRefusal:
        if isinstance(error, RpcRefusal):
            return error
        if isinstance(error, FrameTooLarge):
            log.error(
                "rpc reply too large to send, so the other peer's request failed; please "
                "report this bug (see `gd2 support-bundle --help`)",
                method=name,
                error=str(error),
            )
            return RpcRefusal(
                errors.TOO_LARGE,
                f"the reply of {name} is too large: {error}; please report this bug (see `gd2 support-bundle --help`)",
            )
        explain = self._endpoint.explain
        if explain is not None and (known := explain(error)) is not None:
            return known
        log.error(
            "rpc handler failed",
            method=name,
            peer=self._connection.peer.peer_id,
            error=repr(error),
            exc_info=error,
            hint="this is an internal error; please report this bug (see `gd2 support-bundle --help`)",
        )
        return RpcRefusal(
            errors.INTERNAL,
            f"{name} failed inside the other peer ({type(error).__name__}): see that peer's log",
        )

    def _log_failed_notify(self, name: str, error: Exception) -> None:
        peer = self._connection.peer.peer_id
        if not isinstance(error, RpcRefusal):
            log.error(
                "internal error: rpc notification failed while it was being handled; please "
                "report this bug (see `gd2 support-bundle --help`)",
                method=name,
                peer=peer,
                error=repr(error),
                exc_info=error,
            )
        elif not self._complained:  # Log only once, so that the other end cannot flood the log.
            self._complained = True
            log.warning(
                "rpc notification refused: this peer ignored a one-way message from another "
                "peer; if this repeats, check that both peers run the same gd2raft version",
                method=name,
                peer=peer,
                error=str(error),
            )
