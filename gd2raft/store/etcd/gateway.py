"""Calls an etcd cluster through its JSON gateway, with deadlines and failover between endpoints.

The gateway uses the same port as gRPC and is part of every etcd since 3.3. It cannot identify etcd
users by certificate name, so `--client-cert-auth` works but roles by CN do not.

No client library is used. The maintained one (aetcd 1.0) connects to a single endpoint and requires
grpcio and protobuf, which add tens of megabytes for the five calls that are needed here.

This module does not interpret keys.
"""

from __future__ import annotations

import asyncio
import contextlib
import ssl
from collections.abc import AsyncGenerator, Sequence
from typing import Any, TypeVar
from urllib.parse import urlsplit

import msgspec

from gd2raft.store.etcd.errors import EtcdError, Lost, NotSent, of_answer
from gd2raft.store.etcd.http import Broken, HttpConnection
from gd2raft.store.etcd.messages import ErrorAnswer, WatchLine, WatchPart, decode
from gd2raft.tasks import loop_time

T = TypeVar("T")

DIAL_TIMEOUT_S = 2.0
CALLS_MAX = 64
"""Maximum number of concurrent calls. Further calls wait until their deadline."""
IDLE_MAX = 8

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


class Gateway:
    """A client for one etcd cluster. `tls` is used for the https endpoints."""

    def __init__(self, endpoints: Sequence[Endpoint], tls: ssl.SSLContext | None = None) -> None:
        self._endpoints = list(endpoints)
        # Share one context. Otherwise asyncio would reload the system's CAs for each connection.
        secure = any(endpoint.secure for endpoint in endpoints)
        self._tls = tls or (ssl.create_default_context() if secure else None)
        self._preferred = 0
        self._faults: dict[int, float] = {}  # The time of each endpoint's last failure.
        self.watched = 0  # The endpoint of the last watch.
        self._idle: dict[int, list[HttpConnection]] = {}
        self._slots = asyncio.Semaphore(CALLS_MAX)

    def __str__(self) -> str:
        return ", ".join(f"{e.host}:{e.port}" for e in self._endpoints)

    async def call(self, path: str, body: dict[str, Any], kind: type[T], *, timeout_s: float) -> T:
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
            raise Lost(f"cannot decode etcd's answer: {error}") from error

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
        connection = await self._connection(number)
        sent.append(number)
        try:
            status, answer = await connection.post(path, body)
        except Broken as error:
            raise Lost(f"etcd {self._name(number)}: {error}") from error
        finally:
            self._put_back(number, connection)
        if status != 200:
            raise error_of(answer, status)
        return answer

    async def _connection(self, number: int) -> HttpConnection:
        idle = self._idle.setdefault(number, [])
        while idle:
            connection = idle.pop()
            if connection.idle_and_open:
                return connection
            connection.abort()
        return await self._dial(number)

    async def _dial(self, number: int) -> HttpConnection:
        endpoint = self._endpoints[number]
        try:
            async with asyncio.timeout(DIAL_TIMEOUT_S):
                return await HttpConnection.open(
                    endpoint.host, endpoint.port, self._tls if endpoint.secure else None
                )
        except TimeoutError as error:
            raise NotSent(f"etcd {self._name(number)} does not answer") from error
        except (OSError, UnicodeError) as error:  # UnicodeError means an invalid host name.
            raise NotSent(
                f"etcd {self._name(number)} can't be reached: "
                f"{getattr(error, 'strerror', None) or error}"
            ) from error

    def _put_back(self, number: int, connection: HttpConnection) -> None:
        idle = self._idle.setdefault(number, [])
        if connection.idle_and_open and len(idle) < IDLE_MAX:
            idle.append(connection)
        else:
            connection.abort()

    def _name(self, number: int) -> str:
        return f"{self._endpoints[number].host}:{self._endpoints[number].port}"

    async def watch(
        self, prefix: bytes, end: bytes, revision: int, *, silence_s: float
    ) -> AsyncGenerator[WatchPart, None]:
        """Yield the parts of a watch in order, starting at `revision`.

        The watch always ends with an EtcdError, including after `silence_s` without data. etcd
        sends a part at least every ten minutes. To detect a dead connection sooner, the caller must
        close the watch itself.
        """
        self.watched = number = self._preferred
        connection = await self._dial(number)
        body = {
            "create_request": {
                "key": prefix,
                "range_end": end,
                "start_revision": revision,
                "fragment": True,
                "progress_notify": True,
            }
        }
        lines = connection.stream(WATCH, msgspec.json.encode(body))
        try:
            while True:
                async with asyncio.timeout(silence_s):
                    line = await anext(lines, None)
                if line is None:
                    raise Lost(f"etcd {self._name(number)} ended the watch")
                yield watch_part(line)
        except (Broken, TimeoutError, msgspec.MsgspecError) as error:
            raise Lost(
                f"the watch on etcd {self._name(number)} failed: {str(error) or 'no data received'}"
            ) from error
        finally:
            connection.abort()
            await lines.aclose()

    async def close(self) -> None:
        for connections in self._idle.values():
            for connection in connections:
                with contextlib.suppress(OSError):
                    await connection.close()
        self._idle.clear()


def watch_part(line: bytes) -> WatchPart:
    found = decode(line, WatchLine)
    if found.error is not None:
        raise Lost(f"etcd ended the watch: {found.error.message}")
    return found.result or WatchPart()


def error_of(answer: bytes, status: int) -> EtcdError:
    """Convert an answer with an HTTP status other than 200 into an exception.

    >>> error_of(b'{"message": "etcdserver: request is too large", "code": 3}', 400)
    Rejected('etcdserver: request is too large')
    """
    try:
        error = decode(answer, ErrorAnswer)
    except msgspec.MsgspecError:
        return Lost(
            f"unexpected HTTP status {status}: "
            "check that the endpoint is an etcd with its JSON gateway (3.3 or later)"
        )
    text = error.message or str(error.error)
    return of_answer(error.code, text)
