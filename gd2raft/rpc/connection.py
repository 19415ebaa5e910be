"""An established connection between two daemons, on which either end may call or notify.

These rules protect a daemon from a slow or dead peer:

* Calls and replies wait, within their deadline, while more than send_pause_bytes are unsent.
* A notification is dropped if it would queue more than notify_bytes_max. The sender is informed.
* The connection is aborted if more than send_bytes_max are unsent, or after dead_after_s of
  silence. `outlast_stalls` leaves the second decision to the two kernels.

This module does not run the handshake and does not interpret methods.
"""

import asyncio
import math
from collections.abc import Callable
from typing import Any

import msgspec
import structlog

from gd2raft.rpc import wire
from gd2raft.rpc.dispatch import Endpoint, IncomingCalls
from gd2raft.rpc.errors import (
    OLD_DAEMON,
    BadReply,
    FrameError,
    Overloaded,
    RemoteError,
    RpcClosed,
    RpcTimeout,
)
from gd2raft.rpc.handshake import Agreed
from gd2raft.rpc.service import Method
from gd2raft.rpc.tcp_probes import TcpProbes

log = structlog.get_logger("gd2raft.rpc")

OnClose = Callable[["Connection"], None]


NO_BUFFER = memoryview(b"")
READ_BYTES = 64 * 1024
"""The read size when the transport gives no size hint."""
WRITE_BYTES = 32 * 1024
GATHER_CALLS_MIN = 8
GATHER_BYTES_MAX = 32 * 1024
"""Limit for coalesced writes, so that a peer that has stopped reading is noticed."""

KEEPALIVE_SLACK = 0.5
"""The keepalive timer is rescheduled at most once per this fraction of its interval."""


class Connection(asyncio.BufferedProtocol):
    """One end of a connection.

    peer       the other end's description of itself
    remote     the other end's address, as seen on the socket
    dialled    the address that the dialer used to reach the listener
    join_mode  whether only methods with join=True are allowed
    link       the other end's TLS identity
    token      the id of the join token that both ends know, if any

    `local` is this end's address. For `proved_secret`, see handshake.Agreed.
    """

    def __init__(self, agreed: Agreed, endpoint: Endpoint, on_close: OnClose | None = None) -> None:
        self.peer = agreed.peer
        self.dialled = agreed.dialled
        self.join_mode = agreed.join
        self.link = agreed.link
        self.token = agreed.token
        self.proved_secret = agreed.proved_secret
        self.remote = "?"
        self.local = "?"
        self.close_reason = ""
        self._endpoint = endpoint
        self._limits = endpoint.limits
        self._frame_bytes_max = (
            self._limits.join_frame_bytes_max if agreed.join else self._limits.frame_bytes_max
        )
        self._traffic = endpoint.traffic
        self._on_close = on_close
        self._loop = asyncio.get_running_loop()
        self._transport: asyncio.Transport | None = None
        self._decoder = wire.Decoder(self._frame_bytes_max, self._limits.depth_max)
        self._incoming = IncomingCalls(endpoint, self)
        self._waiting: dict[int, tuple[Method[Any, Any], asyncio.Future[Any]]] = {}
        self._last_call_id = 0
        self._may_write = asyncio.Event()
        self._closed = asyncio.Event()
        self._heard_at = self._loop.time()
        self._timer: asyncio.TimerHandle | None = None
        self._timer_at = 0.0  # uvloop's handle has no `when` if it was due from the start.
        self._probes: TcpProbes | None = None
        self._gathered: list[bytes] = []  # Sent at the end of this event loop iteration.
        self._gathered_bytes = 0
        self._buffer = NO_BUFFER

    def start(self, transport: asyncio.Transport) -> None:
        """Take over a transport whose handshake is done."""
        transport.set_protocol(self)
        self._transport = transport
        self.remote = address_text(transport.get_extra_info("peername"))
        self.local = address_text(transport.get_extra_info("sockname"))
        transport.set_write_buffer_limits(high=self._limits.send_pause_bytes)
        self._may_write.set()
        self._arm_keepalive()

    # The interface for the rest of the daemon

    @property
    def closed(self) -> bool:
        return self._transport is None or self._transport.is_closing()

    @property
    def pending_bytes(self) -> int:
        """Return the number of bytes that are waiting to be sent."""
        return self._unsent() or 0

    @property
    def calls_in_progress(self) -> int:
        """Return the number of unanswered calls in both directions."""
        return len(self._waiting) + len(self._incoming)

    async def call[Req: msgspec.Struct, Rep: msgspec.Struct](
        self, method: Method[Req, Rep], request: Req, *, timeout_s: float
    ) -> Rep:
        """Call a method and wait for its reply.

        Raises RpcTimeout or RpcClosed if the request may have run, and Overloaded or FrameTooLarge
        if it was not sent. Raises RemoteError if the other peer returned an error, and BadReply if
        its reply has the wrong type.
        """
        self._check_usable(method, one_way=False)
        self._check_open(method)
        if why := self._endpoint.why_too_old(self):
            raise RemoteError(OLD_DAEMON, why, peer=self.describe(), method=method.name)
        if len(self._waiting) >= self._limits.calls_out_max:
            raise Overloaded(
                f"{len(self._waiting)} calls to {self.describe()} are waiting: {method.name} was "
                "not sent; try again later"
            )
        self._last_call_id += 1
        call_id = self._last_call_id
        answer: asyncio.Future[Any] = self._loop.create_future()
        self._waiting[call_id] = (method, answer)
        try:
            async with asyncio.timeout(timeout_s) as timeout:
                return await self._ask(
                    call_id, method, request, answer, self._loop.time() + timeout_s
                )
        except TimeoutError:
            if not timeout.expired():
                raise
            raise RpcTimeout(
                f"{method.name} on {self.describe()}: no answer within {timeout_s:g} s; check "
                "that peer's daemon and the network"
            ) from None
        finally:
            self._waiting.pop(call_id, None)
            if answer.cancelled():  # The call was sent, but its caller has stopped waiting.
                self.send_frame(wire.Cancel(call_id), "cancel")
            elif answer.done():
                # Retrieve any exception, so that asyncio does not log it as unhandled.
                answer.exception()

    def notify[Req: msgspec.Struct](self, method: Method[Req, Any], message: Req) -> bool:
        """Send a one-way message.

        Return False if it was dropped because the other end is too slow or too old, or the
        connection is closed.
        """
        self._check_usable(method, one_way=True)
        return self.notify_encoded(wire.encode_notify(method, message, self._frame_bytes_max))

    def notify_encoded(self, *notices: wire.Notice) -> bool:
        """Send messages from wire.encode_notify in one write, or drop them all and return False."""
        if self._endpoint.why_too_old(self):
            return False
        data = (
            notices[0].frame
            if len(notices) == 1
            else b"".join([notice.frame for notice in notices])
        )
        pending = self._unsent()
        if pending is None or (pending and pending + len(data) > self._limits.notify_bytes_max):
            return False
        if self._write(data, pending):
            for notice in notices:
                self._traffic.sent(notice.name, len(notice.frame))
        return True

    def outlast_stalls(self) -> None:
        """Keep the connection for as long as the other machine does, even if its daemon is silent."""
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None
        if self._transport is not None and not self.closed:
            self._probes = TcpProbes(self._transport.get_extra_info("socket"))

    @property
    def machine_silent_s(self) -> float:
        """Return how long ago the other machine proved that it receives. See `outlast_stalls`."""
        if self._probes is None or self.closed:
            return math.inf
        try:
            return self._probes.unanswered_s()
        except OSError:  # The socket has closed, and the TLS transport has yet to learn of it.
            return math.inf

    async def wait_closed(self) -> None:
        await self._closed.wait()

    async def close(self, reason: str = "closed by this peer") -> None:
        """Flush and close the connection. Data still unsent after close_timeout_s is discarded."""
        self._shut(reason)
        try:
            async with asyncio.timeout(self._limits.close_timeout_s):
                await self._closed.wait()
        except TimeoutError:
            self.abort(reason)
            await self._closed.wait()

    def drop(self, reason: str) -> None:
        """Close the connection without waiting. Queued data is sent for up to close_timeout_s."""
        self._shut(reason)
        self._loop.call_later(self._limits.close_timeout_s, self.abort, reason)

    def abort(self, reason: str) -> None:
        """Close the connection immediately and discard unsent data."""
        self._shut(reason)
        if self._transport is not None:
            self._transport.abort()

    def describe(self) -> str:
        return f"peer {self.peer.peer_id} at {self.remote}"

    # The interface for IncomingCalls

    def send_frame(self, frame: wire.Frame, name: str) -> None:
        """Queue a frame without backpressure, unless the connection is closed.

        Raises FrameTooLarge.
        """
        data = wire.encode(frame, self._frame_bytes_max)
        if (pending := self._unsent()) is not None and self._write(data, pending):
            self._traffic.sent(name, len(data))

    async def writable(self) -> None:
        """Wait until the send buffer has drained enough or the connection is closed."""
        while not self._may_write.is_set():
            await self._may_write.wait()

    # Callbacks from the event loop

    def get_buffer(self, sizehint: int) -> memoryview:
        """Provide a read buffer. Otherwise uvloop's TLS maps and unmaps 256 KiB per message."""
        self._buffer = memoryview(bytearray(sizehint if sizehint > 0 else READ_BYTES))
        return self._buffer

    def buffer_updated(self, nbytes: int) -> None:
        data, self._buffer = self._buffer[:nbytes].tobytes(), NO_BUFFER
        self.data_received(data)

    def data_received(self, data: bytes) -> None:
        if self.close_reason:
            return
        self._heard_at = now = self._loop.time()
        if (
            self._timer is not None
            and self._timer_at - now < self._limits.keepalive_s * KEEPALIVE_SLACK
        ):
            self._timer.cancel()  # It would otherwise wake an idle process needlessly.
            self._arm_keepalive()
        try:
            for frame, size_bytes in self._decoder.feed(data):
                self._traffic.received(self._take(frame), size_bytes)
                if self.close_reason:
                    return
        except FrameError as error:
            log.warning(
                "rpc connection closed: malformed input",
                peer=self.peer.peer_id,
                remote=self.remote,
                error=str(error),
                hint="check that the other end is a gd2raft peer of a compatible version",
            )
            self.abort(f"the other end sent malformed input: {error}")

    def pause_writing(self) -> None:
        self._may_write.clear()

    def resume_writing(self) -> None:
        self._may_write.set()

    def eof_received(self) -> None:
        self._shut("closed by the other end")

    def connection_lost(self, error: Exception | None) -> None:
        self._shut(f"connection lost: {error}" if error else "closed by the other end")
        if self._timer is not None:
            self._timer.cancel()
        # Free TLS's 256 KiB buffer now instead of waiting for the garbage collector.
        self._transport = None
        self._closed.set()
        if self._on_close is not None:
            self._on_close(self)

    # Internals

    async def _ask[Req: msgspec.Struct, Rep: msgspec.Struct](
        self,
        call_id: int,
        method: Method[Req, Rep],
        request: Req,
        answer: asyncio.Future[Any],
        deadline: float,
    ) -> Rep:
        await self.writable()
        self._check_open(method)
        left_ms = max(1, round((deadline - self._loop.time()) * 1000))
        self.send_frame(
            wire.CallFrame(call_id, method.number, min(left_ms, 0xFFFFFFFF), request), method.name
        )
        body = await answer
        try:
            return method.decode_reply(body)
        except (ValueError, TypeError) as error:
            raise BadReply(
                f"{method.name} on {self.describe()}: the reply is not a {method.reply.__name__}: "
                f"{error}; check that both peers run the same version"
            ) from None

    def _take(self, frame: wire.Frame) -> str:
        """Handle one frame and return its method's name for the traffic counters."""
        match frame:
            case wire.Reply() | wire.Error():
                return self._take_answer(frame)
            case wire.Notify():
                return self._incoming.on_notify(frame)
            case wire.CallFrame():
                self._incoming.on_call(frame)
                return self._incoming.name_of(frame.method)
            case wire.Cancel():
                self._incoming.on_cancel(frame)
                return "cancel"
            case wire.Ping():
                if self._may_write.is_set():  # Otherwise the queued data shows that we are alive.
                    self.send_frame(wire.Pong(), "ping")
                return "ping"
            case wire.Pong():
                return "ping"
            case wire.Refused():
                return self._take_refusal(frame)
        raise FrameError(
            f"protocol error: the other peer sent a {type(frame).__name__} frame, which is not "
            "allowed after the handshake"
        )

    def _take_refusal(self, frame: wire.Refused) -> str:
        """Handle a refusal by the dialer, which checks the listener's hello after the handshake."""
        log.warning(
            "rpc connection refused by the other end",
            peer=self.peer.peer_id,
            remote=self.remote,
            code=frame.code,
            error=frame.message,
            hint="see the log of that peer",
        )
        self.abort(f"the other end refuses this peer: {frame.message}")
        return "unknown"

    def _take_answer(self, frame: wire.Reply | wire.Error) -> str:
        method, answer = self._waiting.get(frame.call_id, (None, None))
        if method is None or answer is None:
            return "unknown"  # The reply arrived after the caller gave up.
        if answer.done():
            return method.name
        if isinstance(frame, wire.Reply):
            answer.set_result(frame.body)
        else:
            answer.set_exception(
                RemoteError(
                    frame.code,
                    frame.message,
                    frame.fields,
                    peer=self.describe(),
                    method=method.name,
                )
            )
        return method.name

    def _unsent(self) -> int | None:
        """Return the number of unsent bytes, or None if the connection is closing."""
        transport = self._transport
        return (
            None
            if transport is None or transport.is_closing()
            else transport.get_write_buffer_size() + self._gathered_bytes
        )

    def _write(self, data: bytes, pending: int) -> bool:
        """Send `data` now or at the end of this loop iteration, and return whether it was accepted.

        `pending` is the result of _unsent().
        """
        assert self._transport is not None
        if pending + len(data) > self._limits.send_bytes_max:
            log.warning(
                "rpc connection closed: the other end does not read",
                peer=self.peer.peer_id,
                remote=self.remote,
                hint="check whether that peer is overloaded or hung",
            )
            self.abort(f"the other end does not read: {pending} bytes are unsent")
            return False
        # Coalesce writes only while many calls are in progress, when more data is likely to follow.
        # Log entries must not wait for the end of this iteration. The leader's fsync would come
        # first, and the followers could start theirs only afterwards.
        if not self._gathered and self.calls_in_progress < GATHER_CALLS_MIN:
            _write_in_pieces(self._transport, data)
            return True
        if not self._gathered:
            self._loop.call_soon(self._flush)
        self._gathered.append(data)
        self._gathered_bytes += len(data)
        if self._gathered_bytes > GATHER_BYTES_MAX:
            self._flush()
        return True

    def _flush(self) -> None:
        """Send the coalesced data, so that hundreds of small replies take one system call."""
        gathered, self._gathered, self._gathered_bytes = self._gathered, [], 0
        if gathered and self._transport is not None and not self._transport.is_closing():
            _write_in_pieces(self._transport, b"".join(gathered))

    def _shut(self, reason: str) -> None:
        """Refuse new work and fail the pending calls. Every way of closing starts with this."""
        if not self.close_reason:
            self.close_reason = reason
            self._incoming.close()
        for method, answer in self._waiting.values():
            if not answer.done():
                answer.set_exception(
                    RpcClosed(f"{method.name} on {self.describe()}: {self.close_reason}")
                )
        self._may_write.set()
        if self._transport is not None:
            self._flush()
            self._transport.close()

    def _check_usable(self, method: Method[Any, Any], *, one_way: bool) -> None:
        if method.one_way is not one_way:
            raise TypeError(
                f"internal error: {method.name} is "
                f"{'one-way: use notify' if method.one_way else 'not one-way: use call'}"
            )
        if self.join_mode and not method.join:
            raise TypeError(
                f"{method.name} cannot be used on a join connection: "
                "declare it with join=True or dial in pool mode"
            )

    def _check_open(self, method: Method[Any, Any]) -> None:
        if self.closed:
            raise RpcClosed(
                f"{method.name} on {self.describe()}: {self.close_reason or 'not started'}"
            )

    def _arm_keepalive(self) -> None:
        self._set_timer(self._heard_at + self._limits.keepalive_s)

    def _set_timer(self, at: float) -> None:
        self._timer_at = at
        self._timer = self._loop.call_at(at, self._keepalive)

    @property
    def silent_s(self) -> float:
        return self._loop.time() - self._heard_at

    def _keepalive(self) -> None:
        silent_s = self.silent_s
        if silent_s >= self._limits.dead_after_s:
            log.warning(
                "rpc connection closed: the other end is silent; check that peer's daemon and "
                "the network",
                peer=self.peer.peer_id,
                remote=self.remote,
                silent_s=silent_s,
            )
            self.abort(f"the other end was silent for {silent_s:.0f} s")
        elif silent_s < self._limits.keepalive_s:
            self._arm_keepalive()
        else:
            if self._may_write.is_set():
                self.send_frame(wire.Ping(), "ping")
            wait_s = min(self._limits.keepalive_s, self._limits.dead_after_s - silent_s)
            self._set_timer(self._loop.time() + wait_s)


def _write_in_pieces(transport: asyncio.Transport, data: bytes) -> None:
    """Write in small pieces, because OpenSSL keeps a buffer as large as the largest write."""
    for start in range(0, len(data), WRITE_BYTES):
        if not transport.is_closing():
            transport.write(data[start : start + WRITE_BYTES])


def address_text(name: Any) -> str:
    """Format a socket address as host:port, with an IPv6 host in brackets."""
    if not isinstance(name, tuple) or len(name) < 2:
        return str(name)
    return f"[{name[0]}]:{name[1]}" if ":" in str(name[0]) else f"{name[0]}:{name[1]}"
