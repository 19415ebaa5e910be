"""aiohttp's HTTP protocol, extended with our limits and error format.

It handles the failures that occur before a complete request exists. This is the only file that uses
aiohttp's private names (`_waiter`, `_current_request` and others), and pyproject.toml bounds aiohttp's version.
"""

import asyncio
from collections.abc import Awaitable, Callable
from typing import Any, cast

from aiohttp import web
from aiohttp.http_exceptions import HttpProcessingError, LineTooLong
from aiohttp.streams import StreamReader
from aiohttp.web_protocol import RequestHandler
from aiohttp.web_server import Server

from gd2raft.core.plan import CommandError, Refused
from gd2raft.core.security.buffer_budget import BufferBudget
from gd2raft.core.security.connection_shares import ConnectionShares, TurnedAway
from gd2raft.port_mux import remote_host
from gd2raft.rest.backend import Limits
from gd2raft.rest.reply import Internal
from gd2raft.tasks import loop_time

Respond = Callable[[web.BaseRequest], Awaitable[web.StreamResponse]]
RespondBroken = Callable[[web.BaseRequest, CommandError], web.StreamResponse]


HALF_CLOSED_POLL_S = 0.05
REFUSAL_S = 0.5
KEPT_BYTES_MAX = 32 * 1024
"""aiohttp keeps a connection's last request in memory, so a larger one closes its connection."""
FRAMING_BYTES = 512
"""An upper bound on the method, version and separators of an ordinary request."""


class Protocol(RequestHandler):
    """Handles one HTTP connection."""

    def __init__(
        self, manager: HttpServer, limits: Limits, broken: RespondBroken, **options: Any
    ) -> None:
        super().__init__(manager, **options)
        self._limits = limits
        self._server = manager
        self._budget = manager.budget
        self._host = ""
        self._broken = broken
        self._head_timer: asyncio.TimerHandle | None = None
        self._body: StreamReader | None = None  # The body of the most recent request.
        self.gone = asyncio.Event()
        """Set when the connection is lost."""
        self.has_eof = False
        """Whether the client has closed its side. TCP does not tell whether it still reads."""
        self.streaming = False
        """Whether an endless reply is being streamed. If so, EOF from the client ends the reply."""
        self.is_of_root = False
        """Whether the kernel has confirmed that root on this peer made the connection."""

    @property
    def idle(self) -> bool:
        """Whether the connection is waiting for a request. It is False until its task starts."""
        return self._waiter is not None and not self._waiter.done()

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        super().connection_made(transport)
        self._host = remote_host(transport.get_extra_info("socket")) or "this machine"
        self._server.anonymous.add(self._host, self)

    def trust(self) -> None:
        """Keep callers without credentials from displacing this connection until its reply is sent."""
        self._server.anonymous.discard(self)
        self._use_budget(self._server.trusted_budget)

    def _distrust(self) -> None:
        self._server.anonymous.discard(self)  # It becomes the newest of its machine.
        if self.transport is not None:
            self._server.anonymous.add(self._host, self)
            self._use_budget(self._server.budget)

    def _use_budget(self, budget: BufferBudget) -> None:
        held = self._budget.held(self)
        self._budget.hold(self, 0)
        self._budget = budget
        budget.hold(self, held)

    def data_received(self, data: bytes) -> None:
        """Process incoming data and enforce the deadline for a request's headers.

        Bodies have their own deadline in http_call.py.
        """
        self._budget.hold(self, self._budget.held(self) + len(data))
        if self.transport is None:  # The budget has aborted this connection.
            return
        before = self._request_count
        of_body = self._body is not None and not self._body.is_eof()
        super().data_received(data)
        if self._request_count != before:
            self._body = self._messages[-1][1]
            self._stop_head_timer()
        elif not of_body and self._head_timer is None:
            self._head_timer = self._loop.call_later(self._limits.head_s, self._head_too_slow)

    def abort(self) -> None:
        if self.transport is not None:
            self.transport.abort()
        self.force_close()

    async def finish_response(
        self, request: web.BaseRequest, resp: web.StreamResponse, start_time: float | None
    ) -> tuple[web.StreamResponse, bool]:
        """Send the response, and return the request's bytes to the budget."""
        head = len(request.raw_path) + sum(len(n) + len(v) for n, v in request.raw_headers)
        size = FRAMING_BYTES + head + request.content.total_bytes
        if size > KEPT_BYTES_MAX:
            resp.force_close()
            return await super().finish_response(request, resp, start_time)
        try:
            return await super().finish_response(request, resp, start_time)
        finally:
            self._budget.hold(self, self._budget.held(self) - size)
            self._distrust()

    def _head_too_slow(self) -> None:
        self._head_timer = None
        if self.idle:
            self.force_close()
        else:  # An earlier request is still being answered.
            self._head_timer = self._loop.call_later(self._limits.head_s, self._head_too_slow)

    def _stop_head_timer(self) -> None:
        if self._head_timer is not None:
            self._head_timer.cancel()
            self._head_timer = None

    def eof_received(self) -> bool:  # type: ignore[override]
        """Keep a half-closed connection open until its pending requests have been answered."""
        self.has_eof = True
        if self.streaming or self.idle:
            return False
        self._end_bodies()
        self._loop.call_later(HALF_CLOSED_POLL_S, self._close_when_answered)
        return True

    def _close_when_answered(self) -> None:
        if self.transport is None:
            return
        if self.idle:
            self.force_close()
        else:
            self._end_bodies()
            self._loop.call_later(HALF_CLOSED_POLL_S, self._close_when_answered)

    def _end_bodies(self) -> None:
        """Fail the bodies that are still incomplete after the client's EOF."""
        current = [] if self._current_request is None else [self._current_request.content]
        for content in (*current, *[payload for _, payload in self._messages]):
            if not content.is_eof():
                content.set_exception(web.RequestPayloadError("the body is truncated"))
                content.feed_eof()

    def connection_lost(self, exc: BaseException | None) -> None:
        self._stop_head_timer()
        self._budget.hold(self, 0)
        self._server.anonymous.discard(self)
        super().connection_lost(exc)
        self.gone.set()

    def handle_error(
        self,
        request: web.BaseRequest,
        status: int = 500,
        exc: BaseException | None = None,
        message: str | None = None,
    ) -> web.StreamResponse:
        """Answer invalid HTTP with the API's usual error body."""
        if request.writer.output_size > 0:
            raise ConnectionResetError("an error occurred after the reply had started")
        return self._broken(request, _as_error(status, exc))


class Refusal(asyncio.Protocol):
    """Sends a prepared response and closes the connection."""

    def __init__(self, response: bytes) -> None:
        self._response = response

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        stream = cast(asyncio.Transport, transport)
        stream.write(self._response)
        stream.close()
        # TLS would wait much longer for the client to confirm the close.
        asyncio.get_running_loop().call_later(REFUSAL_S, stream.abort)


def _as_error(status: int, exc: BaseException | None) -> CommandError:
    if isinstance(exc, LineTooLong):
        return Refused(
            "the request line or a header is too long",
            hint="shorten the URL, or send fewer cookies and shorter headers",
            code="too-large",
            http=431,
        )
    if isinstance(exc, HttpProcessingError) or status == 400:
        return Refused(
            "this is not a valid HTTP request",
            hint="send it with an HTTP/1.1 client, such as curl or gd2",
            code="bad-http",
        )
    error = Internal(f"internal error while handling the request: {type(exc).__name__}")
    error.__cause__ = exc  # The log shows its traceback.
    return error


class HttpServer(Server):
    """Creates a Protocol for each connection and tracks all connections."""

    def __init__(
        self, respond: Respond, limits: Limits, broken: RespondBroken, turned_away: TurnedAway
    ) -> None:
        super().__init__(respond)
        self._limits = limits
        self._broken = broken
        self.budget = BufferBudget(limits.buffered_bytes_max)
        self.trusted_budget = BufferBudget(limits.buffered_bytes_max)
        self.anonymous = ConnectionShares[Protocol]()
        """The connections that are idle, or whose request has shown no valid credentials."""
        self._turned_away = turned_away
        self.count: Callable[[], int] = self._connections.__len__

    def __call__(self) -> Protocol:
        limits = self._limits
        return Protocol(
            self,
            limits,
            self._broken,
            loop=asyncio.get_running_loop(),
            keepalive_timeout=limits.idle_s,
            max_line_size=limits.header_bytes_max,
            max_field_size=limits.header_bytes_max,
            max_headers=limits.headers_max,
            lingering_time=1.0,
            auto_decompress=False,
            access_log=None,
        )

    def for_root(self) -> Protocol:
        protocol = self()
        protocol.is_of_root = True
        return protocol

    def make_room(self) -> bool:
        """Make room for a new connection, which may have credentials, if the limit is reached.

        Returns False if every connection is busy with an authenticated request.
        """
        if self.count() < self._limits.connections_max:
            return True
        if not len(self.anonymous):
            return False
        self._turned_away.note(self.anonymous, loop_time())
        closed = self.anonymous.take_oldest()
        if closed.idle:
            closed.force_close()
        else:
            closed.abort()
        return True
