"""The REST server, which combines the routes, the checks for every request and the request log.

The server does not listen. The daemon accepts each connection, inspects its first bytes and passes
the socket to `adopt`.

Every request passes the checks for length, token, route, query string and consistency before it
reaches its handler. Every reply, including an error, carries the headers of call.base_headers.
"""

import asyncio
import contextlib
import socket
from collections.abc import Callable, Iterable, Sequence
from typing import cast

import structlog
from aiohttp import web
from msgspec.structs import replace
from structlog.typing import FilteringBoundLogger as Log

from gd2raft.core.kv import Event
from gd2raft.core.plan import CommandError, NotFound, OutcomeUnknown, Unavailable
from gd2raft.core.security import link_proof
from gd2raft.core.security.connection_shares import TurnedAway
from gd2raft.core.security.link_proof import LINK_TEST_AGENT
from gd2raft.rest import auth, plain_http
from gd2raft.rest.backend import Api, Limits
from gd2raft.rest.call import Call, base_headers, request_id
from gd2raft.rest.dry_run import with_dry_run
from gd2raft.rest.heketi import replies as heketi_replies
from gd2raft.rest.heketi.server import HeketiServer
from gd2raft.rest.heketi.tokens import Keys
from gd2raft.rest.http_call import HttpCall
from gd2raft.rest.local import LocalCall, LocalRequest
from gd2raft.rest.metrics import Metrics, OfDaemon
from gd2raft.rest.pages import with_pages
from gd2raft.rest.protocol import HttpServer, Protocol, Refusal
from gd2raft.rest.reply import Internal, Late, NotAllowed, Reply, error_reply
from gd2raft.rest.routes import TIMEOUT, Endpoint, Router, with_timeout
from gd2raft.rest.ui import files, history, manual, sessions
from gd2raft.rest.v1 import (
    accounts,
    audit,
    clients,
    devices,
    diagnostics,
    events,
    exports,
    health,
    invitations,
    jobs,
    maintenance,
    permissions,
    pool_file,
    read_routes,
    recovery,
    self_heal,
    split_brain,
    system,
    tokens,
    upgrade,
    volume_defaults,
    volume_tls,
    watch,
    webhooks,
)
from gd2raft.tasks import loop_time

HANDLER_GRACE_S = 5.0
"""How long a handler may run past the client's timeout before it is cancelled.

The handler's own deadlines should have stopped it by then.
"""
WARNING_CHARS_MAX = 1000
WARNINGS_MAX = 20


class RestServer:
    """Serves the REST API. Call start(), then adopt() for each socket, and finally close().

    If `auth_required` is False (restauth = false), every client has full access. `heketi_keys`
    holds the keys of heketi's roles. `metrics` supplies the metrics of the daemon's other
    components. `registered` holds the routes of all commands and features. `pool_key` returns the
    key that signs the replies to other peers' link tests.
    """

    def __init__(
        self,
        api: Api,
        registered: Iterable[Endpoint],
        *,
        auth_required: bool = True,
        heketi_keys: Keys | None = None,
        limits: Limits | None = None,
        log: Log | None = None,
        metrics: OfDaemon | None = None,
        quorum_lost_at: Callable[[], float] = float,
        pool_key: Callable[[], bytes] | None = None,
    ) -> None:
        self.api = api
        self.auth_required = auth_required
        self.limits = limits or Limits()
        self.log: Log = log or structlog.get_logger("rest")
        self._of_daemon = metrics
        self._registered = tuple(registered)
        self._heketi_keys = (heketi_keys or Keys()) if auth_required else None
        self._health = health.HealthRoutes(quorum_lost_at)
        self._pool_key = pool_key
        self._closing = False
        self.turned_away = TurnedAway("the connections to the API")
        self._heketi: HeketiServer

    async def start(self) -> None:
        self._http = HttpServer(self._respond, self.limits, self._respond_broken, self.turned_away)
        self.metrics = Metrics(self.api, self._http.count, self._of_daemon)
        self._watches = watch.Watches()
        outlets = exports.Exports()
        self._heketi = HeketiServer(self.api, self.log, outlets, self._heketi_keys)
        endpoints = [
            *read_routes.ROUTES,
            *volume_defaults.ROUTES,
            *jobs.ROUTES,
            *self._registered,
            *self_heal.ROUTES,
            *split_brain.ROUTES,
            *diagnostics.ROUTES,
            *maintenance.ROUTES,
            *upgrade.ROUTES,
            *pool_file.ROUTES,
            *recovery.ROUTES,
            *invitations.ROUTES,
            *devices.ROUTES,
            *exports.ROUTES.of(outlets),
            *events.ROUTES.of(events.Events(self._watches)),
            *audit.ROUTES,
            *health.ROUTES.of(self._health),
            *webhooks.ROUTES,
            *accounts.ROUTES,
            *tokens.ROUTES,
            *volume_tls.ROUTES,
            *clients.ROUTES,
            *plain_http.ROUTES,
            *manual.ROUTES,
            *files.ROUTES,
            *sessions.ROUTES.of(sessions.Sessions(self.auth_required)),
            *history.ROUTES,
            *system.ROUTES.of(system.System(lambda: self.endpoints, self.metrics, self._watches)),
            *watch.ROUTES.of(self._watches),
            self._heketi.described(),
        ]
        self._router = Router(with_timeout(with_dry_run(with_pages(each))) for each in endpoints)
        self._heketi.queue.start()

    def on_events(self, events: Sequence[Event] | None) -> None:
        """Handle changes of the state. None means that anything may have changed."""
        if hasattr(self, "_heketi"):  # The attribute exists once start() has run.
            self._heketi.queue.on_events(events)

    @property
    def endpoints(self) -> tuple[Endpoint, ...]:
        return self._router.endpoints

    async def adopt(self, sock: socket.socket) -> None:
        """Take over a connected, non-blocking stream socket from which nothing has been read."""
        await self._adopt(sock, self._http)

    async def adopt_from_root(self, sock: socket.socket) -> None:
        """Take over a socket of root on this peer, whose requests need no token."""
        await self._adopt(sock, self._http.for_root)

    async def _adopt(self, sock: socket.socket, protocol: Callable[[], Protocol]) -> None:
        if refusal := self._refusal():
            with contextlib.suppress(OSError):
                sock.send(refusal)
            sock.close()
            return
        with contextlib.suppress(OSError):  # The socket is not TCP or is already closed.
            sock.setsockopt(
                socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT, int(self.limits.unread_s * 1000)
            )
        try:
            await asyncio.get_running_loop().connect_accepted_socket(protocol, sock)
        except OSError:
            sock.close()

    def protocol(self) -> asyncio.Protocol:
        """Return a protocol for a connection that the caller has accepted and decrypts."""
        refusal = self._refusal()
        return Refusal(refusal) if refusal else self._http()

    async def close(self) -> None:
        """Stop accepting requests, wait up to close_s for running ones, and close connections."""
        self._closing = True
        self._watches.end()
        await self._heketi.queue.close()
        if self._of_daemon is not None:
            await self._of_daemon.close()
        self._http.pre_shutdown()
        # aiohttp applies this timeout twice: before and after it cancels the reading of bodies.
        await self._http.shutdown(self.limits.close_s / 2)

    def _refusal(self) -> bytes:
        """Make room for a new connection. If there is none, return the response that refuses it."""
        if not self._closing and self._http.make_room():
            return b""
        self.metrics.refused += 1
        error = Unavailable(
            "too many connections to this peer",
            hint="try again, or send the request to another peer",
            code="too-many-connections",
        )
        reply, headers = self._without_request(error)
        body = reply.encoded()
        headers |= {"Connection": "close", "Content-Length": str(len(body))}
        lines = "".join(f"{name}: {value}\r\n" for name, value in headers.items())
        return f"HTTP/1.1 {reply.status} Service Unavailable\r\n{lines}\r\n".encode() + body

    def _without_request(self, error: CommandError) -> tuple[Reply, dict[str, str]]:
        """Build an error reply and all its headers for a connection without a parsed request."""
        identity = request_id(None)
        reply = error_reply(error, identity)
        headers = base_headers(self.api, identity, self.api.revision())
        return reply, {**headers, **reply.headers, "Content-Type": reply.content_type}

    # Handling a request

    async def _respond(self, request: web.BaseRequest) -> web.StreamResponse:
        call = HttpCall(request, self.api, self.limits)
        reply = await self._reply(call)
        if _is_scrape(call, reply):  # Scrapes are neither logged nor counted.
            return await self._send(call, reply)
        try:
            return await self._send(call, reply)
        finally:
            self._note(call, reply)

    async def ask(self, request: LocalRequest) -> Reply:
        """Answer a request from another part of this daemon. Errors are returned as replies."""
        call = LocalCall(request, self.api, self.limits)
        reply = await self._reply(call)
        self._note(call, reply)
        return reply

    async def pool_health(self) -> health.Health:
        """Return the health for the daemon's own use, without logging or counting a request."""
        request = LocalRequest(method="GET", path="/v1/health", user="")
        reply = await self._health.get(LocalCall(request, self.api, self.limits))
        assert isinstance(reply.body, health.Health)
        return reply.body

    async def _reply(self, call: Call) -> Reply:
        try:
            return await self._answer(call)
        except CommandError as error:
            if error.http in (401, 403):
                call.refusal = f"{error.message}; {error.hint}"[:WARNING_CHARS_MAX]
            return self._error_reply(call, error)
        except ConnectionError, asyncio.CancelledError:
            raise
        except Exception as error:
            self._log_bug(call.request_id, call.raw_path, error)
            return self._error_reply(
                call,
                Internal(
                    "internal error", hint="the daemon's log has the details under this request id"
                ),
            )

    def _log_bug(self, identity: str, path: str, error: Exception) -> None:
        self.log.error(
            "internal error while answering a request; please report this bug with the "
            "traceback (see `gd2 support-bundle --help`)",
            request_id=identity,
            path=path,
            exc_info=error,
        )

    def _error_reply(self, call: Call, error: CommandError) -> Reply:
        if self._heketi.owns(call.raw_path):
            realm, reply = "heketi", heketi_replies.error_reply(error)
        else:
            realm, reply = "gd2raft", error_reply(error, call.request_id)
        if error.http not in (401, 403):
            return reply
        challenge = auth.challenge(realm, call.headers.get("Authorization"), error)
        return replace(reply, headers={**reply.headers, "WWW-Authenticate": challenge})

    async def _answer(self, call: Call) -> Reply:
        call.check()
        if (to_https := plain_http.check(call)) is not None:
            return to_https
        if self._heketi.owns(call.raw_path):
            return await self._answer_heketi(call)
        await accounts.load_cryptography(call)
        self._authenticate(call)
        call.note_user()
        await accounts.check_unchanged(call)
        if call.method == "OPTIONS":
            return Reply(status=204, headers={"Allow": self._router.allow(call.raw_path)})
        endpoint, call.fields = self._router.find(call.method, call.raw_path)
        call.endpoint = endpoint
        call.read_query(endpoint)
        await permissions.authorize(call, endpoint)
        has_timeout = TIMEOUT in endpoint.parameters and "timeout" in call.query
        is_timed = endpoint.command or endpoint.slow or has_timeout
        limit_s = (
            (call.timeout_s() if is_timed else self.limits.read_s) + call.wait_s() + HANDLER_GRACE_S
        )
        try:
            async with asyncio.timeout(limit_s):
                await call.catch_up()
                return await endpoint.handler(call)
        except TimeoutError:
            if endpoint.command:
                raise OutcomeUnknown(
                    "the command timed out, and it may or may not take effect",
                    hint="check the result before you retry; a REST client can safely repeat the "
                    "request with the same Idempotency-Key",
                ) from None
            raise Late("the request timed out", hint="try again") from None

    async def _answer_heketi(self, call: Call) -> Reply:
        try:
            async with asyncio.timeout(self.limits.read_s):
                return await self._heketi.answer(call)
        except TimeoutError:
            raise Late("the request timed out", hint="try again") from None

    def _authenticate(self, call: Call) -> None:
        if isinstance(call, LocalCall):
            return
        if not self.auth_required:
            call.user = auth.ANYBODY
            return
        if isinstance(call, HttpCall) and call.is_of_root and "Authorization" not in call.headers:
            call.user = auth.ROOT
            return
        with contextlib.suppress(NotFound, NotAllowed):
            if accounts.is_public(call, self._router.find(call.method, call.raw_path)[0]):
                return
        if not sessions.authenticate(call):
            accounts.authenticate(call)

    # Sending the reply

    async def _send(self, call: HttpCall, reply: Reply) -> web.StreamResponse:
        headers = base_headers(self.api, call.request_id, call.revision) | dict(reply.headers)
        if self._pool_key and (challenge := call.headers.get(link_proof.CHALLENGE)):
            # A refusal is signed too, because the link test uses plain HTTP.
            proof = link_proof.proof(self._pool_key(), self.api.peer_id, challenge)
            headers[link_proof.PROOF] = proof
        if reply.stream is not None and call.method != "HEAD":
            return await self._send_stream(call, reply, headers)
        body = reply.encoded()
        if reply.body is not None or reply.stream is not None:
            headers["Content-Type"] = reply.content_type
        response = web.Response(status=reply.status, body=body or None, headers=headers)
        for warning in reply.warnings[:WARNINGS_MAX]:
            response.headers.add("X-Gluster-Warning", header_text(warning))
        if reply.close or self._closing:
            response.force_close()
        return response

    async def _send_stream(
        self, call: HttpCall, reply: Reply, headers: dict[str, str]
    ) -> web.StreamResponse:
        assert reply.stream is not None
        response = web.StreamResponse(
            status=reply.status, headers={**headers, "Content-Type": reply.content_type}
        )
        response.headers["X-Accel-Buffering"] = "no"  # nginx would hold events back.
        response.force_close()
        try:
            await reply.stream(_TimedSink(call.request, response, self.limits.unread_s))
            await response.write_eof()
        except ConnectionError, TimeoutError:
            if call.request.transport is not None:
                call.request.transport.abort()
        return response

    def _respond_broken(self, request: web.BaseRequest, error: CommandError) -> web.StreamResponse:
        """Answer and log data that is no HTTP request, or a request whose reply has raised."""
        reply, headers = self._without_request(error)
        if isinstance(error, Internal) and not isinstance(error.__cause__, ConnectionError):
            self._log_bug(headers["X-Request-Id"], request.raw_path, error)
        self.log.info(
            "request",
            request_id=headers["X-Request-Id"],
            user="",
            method="?",
            path="?",
            status=reply.status,
            ms=0.0,
            remote=request.remote,
        )
        self.metrics.answered("?", "?", reply.status, 0.0)
        response = web.Response(status=reply.status, body=reply.encoded(), headers=headers)
        response.force_close()
        return response

    def _note(self, call: Call, reply: Reply) -> None:
        seconds = loop_time() - call.received
        route = call.endpoint.path if call.endpoint is not None else "?"
        # Clients must not be able to create arbitrary metric labels.
        method = call.method if call.endpoint is not None else "?"
        self.metrics.answered(method, route, reply.status, seconds)
        if call.raw_path == "/ping" and call.headers.get("User-Agent") == LINK_TEST_AGENT:
            return
        self.log.info(
            "request",
            request_id=call.request_id,
            user=call.user,
            method=call.method,
            path=call.raw_path[:500],
            status=reply.status,
            ms=round(seconds * 1000, 1),
            remote=call.remote,
            **({"refused": call.refusal} if call.refusal else {}),
        )


class _TimedSink:
    """A Sink whose writes time out after `seconds` if the client does not read."""

    def __init__(
        self, request: web.BaseRequest, response: web.StreamResponse, seconds: float
    ) -> None:
        self._request = request
        self._response = response
        self._seconds = seconds
        protocol = cast(Protocol, request.protocol)
        protocol.streaming = True
        self.gone = protocol.gone

    async def write(self, data: bytes) -> None:
        async with asyncio.timeout(self._seconds):
            if not self._response.prepared:
                await self._response.prepare(self._request)
            await self._response.write(data)


def header_text(text: str) -> str:
    """
    >>> header_text("caf\\u00e9\\n")
    'caf??'
    """
    return "".join(c if c.isascii() and c.isprintable() else "?" for c in text[:WARNING_CHARS_MAX])


def _is_scrape(call: Call, reply: Reply) -> bool:
    """A request with its own id is not a scrape, because its sender expects it in the log."""
    request = (call.method, call.raw_path, reply.status)
    return request == ("GET", "/metrics", 200) and "X-Request-Id" not in call.headers
