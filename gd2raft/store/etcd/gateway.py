"""Calls an etcd cluster through its JSON gateway, with deadlines and failover between endpoints.

The gateway uses the same port as gRPC and is part of every etcd since 3.3. It cannot identify etcd
users by certificate name, so `--client-cert-auth` works but roles by CN do not.

No etcd client library is used. The maintained one (aetcd 1.0) connects to a single endpoint and requires
grpcio and protobuf, which add tens of megabytes for the five calls that are needed here.

This module does not interpret keys.
"""

import asyncio
import contextlib
import ssl
from collections.abc import AsyncGenerator, AsyncIterator, Callable, Sequence
from types import SimpleNamespace
from typing import Any
from urllib.parse import urlsplit

import aiohttp.client  # `import aiohttp` would leave it for the event loop to import.
import msgspec
from aiohttp.http import HttpProcessingError

from gd2raft.store.etcd.errors import EtcdError, Lost, NotSent, of_answer
from gd2raft.store.etcd.messages import ErrorAnswer, WatchLine, WatchPart, decode
from gd2raft.tasks import loop_time

DIAL_TIMEOUT_S = 2.0
CALLS_MAX = 64
"""Maximum number of concurrent calls. Further calls wait until their deadline."""
ANSWER_BYTES_MAX = 256 * 1024 * 1024
"""Limits the body of an answer, and each line of a watch."""
ERROR_BYTES_MAX = 64 * 1024
HEADERS = {"Content-Type": "application/json", "Accept-Encoding": "identity"}

RANGE, TXN, WATCH = "/v3/kv/range", "/v3/kv/txn", "/v3/watch"
GRANT, REVOKE, KEEP_ALIVE = "/v3/lease/grant", "/v3/lease/revoke", "/v3/lease/keepalive"
MEMBERS = "/v3/cluster/member/list"
ALARMS = "/v3/maintenance/alarm"


class BadEndpoint(ValueError):
    """An endpoint is not a valid etcd URL."""


class Endpoint(msgspec.Struct, frozen=True):
    host: str
    port: int
    secure: bool

    @classmethod
    def parse(cls, text: str) -> Endpoint:
        """Parse an endpoint's URL or HOST:PORT. Raises BadEndpoint.

        >>> Endpoint.parse("http://10.0.0.1:2379"), Endpoint.parse("[::1]:2379")
        (Endpoint(host='10.0.0.1', port=2379, secure=False), Endpoint(host='::1', port=2379, secure=False))
        """
        try:
            url = urlsplit(text if "://" in text else f"http://{text}")
            port = url.port or 2379
        except ValueError as error:
            raise BadEndpoint(f"endpoint {text!r} is not a URL: {error}") from error
        if (
            url.scheme not in ("http", "https")
            or not url.hostname
            or url.path.strip("/")
            or url.query
            or url.username
        ):
            raise BadEndpoint(
                f"endpoint {text!r} must have the form http://HOST:PORT or https://HOST:PORT"
            )
        return cls(url.hostname, port, url.scheme == "https")

    def url(self, path: str) -> str:
        host = f"[{self.host}]" if ":" in self.host else self.host
        return f"{'https' if self.secure else 'http'}://{host}:{self.port}{path}"


class Gateway:
    """A client for one etcd cluster. `tls` is used for the https endpoints."""

    def __init__(self, endpoints: Sequence[Endpoint], tls: ssl.SSLContext | None = None) -> None:
        self._endpoints = list(endpoints)
        self._tls = tls
        self._preferred = 0
        self._faults: dict[int, float] = {}  # The time of each endpoint's last failure.
        self.watched = 0  # The endpoint of the last watch.
        self._session: aiohttp.ClientSession | None = None
        self._slots = asyncio.Semaphore(CALLS_MAX)

    def __str__(self) -> str:
        return ", ".join(f"{e.host}:{e.port}" for e in self._endpoints)

    async def call[T](
        self, path: str, body: dict[str, Any], kind: type[T], *, timeout_s: float
    ) -> T:
        """Make one call and return its decoded answer.

        Other endpoints are tried only while the request is known not to have been processed.
        Raises NotSent, Lost or Rejected.
        """
        sent: list[int] = []  # The endpoints that the request was sent to.
        try:
            async with asyncio.timeout(timeout_s), self._slots:
                return decode(await self._try_all(path, msgspec.json.encode(body), sent), kind)
        except TimeoutError:
            if not sent:
                raise NotSent(
                    f"etcd ({self}) could not be reached within {timeout_s:.1f} s"
                ) from None
            self.demote(sent[-1])
            raise Lost(
                f"no answer from etcd {self._name(sent[-1])} within {timeout_s:.1f} s"
            ) from None
        except msgspec.MsgspecError as error:
            raise Lost(
                f"cannot decode etcd's answer: {error}; check that etcdendpoints names only etcd "
                "servers"
            ) from error

    def demote(self, number: int) -> None:
        """Record a failure of this endpoint, and prefer the one that failed longest ago."""
        self._faults[number] = loop_time()
        self._preferred = min(range(len(self._endpoints)), key=lambda n: self._faults.get(n, 0.0))

    async def _try_all(self, path: str, body: bytes, sent: list[int]) -> bytes:
        last: EtcdError = NotSent("no endpoint")
        for _ in self._endpoints:
            number = self._preferred
            try:
                return await self._post(number, path, body, sent)
            except NotSent as error:
                last = error
                self.demote(number)
            except Lost:
                self.demote(number)
                raise
        raise last

    async def _post(self, number: int, path: str, body: bytes, sent: list[int]) -> bytes:
        answer = bytearray()
        async with self._request(number, path, body, lambda: sent.append(number)) as response:
            async for part in response.content.iter_any():
                answer += part
                if len(answer) > ANSWER_BYTES_MAX:
                    raise Lost(
                        f"the answer of etcd {self._name(number)} is too large for gd2raft to "
                        "read; check that no other program stores keys under etcdprefix"
                    )
        if response.status != 200:
            raise error_of(bytes(answer), response.status)
        return bytes(answer)

    @contextlib.asynccontextmanager
    async def _request(
        self, number: int, path: str, body: bytes, on_send: Callable[[], None] = lambda: None
    ) -> AsyncIterator[aiohttp.ClientResponse]:
        """Send a POST request, and call `on_send` just before its first byte is written.

        A network error becomes NotSent before that point and Lost after it. aiohttp never retries
        a POST request.
        """
        self._session = self._session or _new_session(self._tls)
        progress, name = SimpleNamespace(sent=False, on_send=on_send), self._name(number)
        url = self._endpoints[number].url(path)
        try:
            async with self._session.post(
                url, data=body, allow_redirects=False, trace_request_ctx=progress
            ) as response:
                yield response
        # UnicodeError means an invalid host name. OSError includes TimeoutError.
        except (aiohttp.ClientError, HttpProcessingError, OSError, UnicodeError) as error:
            if progress.sent:
                raise Lost(f"no complete answer from etcd {name}: {_reason(error)}") from error
            if isinstance(error, TimeoutError):
                raise NotSent(f"etcd {name} does not answer") from error
            raise NotSent(f"etcd {name} can't be reached: {_reason(error)}") from error

    def _name(self, number: int) -> str:
        return f"{self._endpoints[number].host}:{self._endpoints[number].port}"

    async def watch(
        self, prefix: bytes, end: bytes, revision: int, *, silence_s: float
    ) -> AsyncGenerator[WatchPart]:
        """Yield the parts of a watch in order, starting at `revision`.

        The watch always ends with an EtcdError, including after `silence_s` without data. etcd
        sends a part at least every ten minutes. To detect a dead connection sooner, the caller must
        close the watch itself.
        """
        self.watched = number = self._preferred
        body = {
            "create_request": {
                "key": prefix,
                "range_end": end,
                "start_revision": revision,
                "fragment": True,
                "progress_notify": True,
            }
        }
        async with contextlib.AsyncExitStack() as stack:
            try:
                async with asyncio.timeout(DIAL_TIMEOUT_S + silence_s):
                    request = self._request(number, WATCH, msgspec.json.encode(body))
                    response = await stack.enter_async_context(request)
                    if response.status != 200:
                        answer = await response.content.read(ERROR_BYTES_MAX)
                        raise error_of(answer, response.status)
                while True:
                    async with asyncio.timeout(silence_s):
                        line = await response.content.readline(max_line_length=ANSWER_BYTES_MAX)
                    if not line:
                        raise Lost(
                            f"etcd {self._name(number)} ended the watch, which sends this peer "
                            "the pool's changes; the daemon reconnects automatically"
                        )
                    yield watch_part(line)
            except (TimeoutError, msgspec.MsgspecError) as error:
                reason = str(error) or "no data received"
                raise Lost(
                    f"the watch on etcd {self._name(number)} failed: {reason}; the daemon "
                    "reconnects automatically"
                ) from error

    async def close(self) -> None:
        session, self._session = self._session, None
        if session is not None:
            await session.close()


def _new_session(tls: ssl.SSLContext | None) -> aiohttp.ClientSession:
    tracing = aiohttp.TraceConfig()
    tracing.on_request_headers_sent.append(_note_sent)
    return aiohttp.ClientSession(
        connector=aiohttp.TCPConnector(ssl=tls or True, limit=0, use_dns_cache=False),
        timeout=aiohttp.ClientTimeout(connect=DIAL_TIMEOUT_S),
        headers=HEADERS,
        auto_decompress=False,
        cookie_jar=aiohttp.DummyCookieJar(),
        trace_configs=[tracing],
    )


async def _note_sent(_session: object, trace: SimpleNamespace, _params: object) -> None:
    trace.trace_request_ctx.sent = True
    trace.trace_request_ctx.on_send()


def _reason(error: Exception) -> str:
    """Describe a network error by its cause, because aiohttp's own text shows its TLS settings."""
    cause = error.__cause__ if isinstance(error, aiohttp.ClientConnectorError) else error
    return getattr(cause, "strerror", None) or str(cause or "") or type(error).__name__


def watch_part(line: bytes) -> WatchPart:
    found = decode(line, WatchLine)
    if found.error is not None:
        raise Lost(
            f"etcd ended the watch: {found.error.message}; the daemon reconnects automatically"
        )
    return found.result or WatchPart()


def error_of(answer: bytes, status: int) -> EtcdError:
    """Convert an answer with an HTTP status other than 200 into an exception.

    >>> error_of(b'{"message": "etcdserver: request is too large", "code": 3}', 400)
    Rejected('etcdserver: request is too large')
    """
    try:
        error = decode(answer, ErrorAnswer)
    except msgspec.MsgspecError:
        if status == 404:  # Nothing handled the request, so another member may be tried.
            return NotSent(
                "HTTP status 404: the endpoint does not serve etcd's JSON gateway. If etcd runs "
                "with --config-file, add `enable-grpc-gateway: true` to that file and restart etcd"
            )
        return Lost(
            f"unexpected HTTP status {status}: "
            "check that the endpoint is an etcd with its JSON gateway (3.3 or later)"
        )
    text = error.message or str(error.error)
    return of_answer(error.code, text)
