"""Signs and sends requests to the REST API as the user gd2.

This file must not import the daemon, because benchmarks measure what any client of the API gets.
"""

import contextlib
import functools
import hashlib
import http.client
import json
import socket
import time
from collections.abc import Mapping
from email.message import Message
from pathlib import Path
from typing import Any, NamedTuple, Protocol

import jwt

from bench.rig.namespaces import Host

CLIENT_PORT = 24007
TOKEN_LIFETIME_S = 120
CALL_DEADLINE_S = 60.0
LAB_BRICKS = {"X-Gluster-Accept": "split-brain:two-copies,power-cut,exposure"}
"""The labs have volumes with two copies or with the trash, and bricks in memory or on btrfs."""

Json = Any  # what json.loads gives


class RestFailed(RuntimeError):
    """A response with status 400 or higher. The text has the status and the daemon's message."""

    def __init__(self, what: str, status: int, body: bytes) -> None:
        super().__init__(f"{what}: {status} {body.decode(errors='replace')[:600]}")
        self.status = status


class RestResponse(NamedTuple):
    """A response of any status. `body` is the decoded JSON, or None if it is empty."""

    status: int
    headers: Message
    body: Json

    @property
    def etag(self) -> int:
        return int(self.headers.get("ETag", "0").strip('"'))

    @property
    def message(self) -> str:
        """Return the messages and hints of an error as one text."""
        return "; ".join(
            f"{error['message']} ({error.get('fields', {}).get('hint', '')})"
            for error in self._errors()
        )

    @property
    def code(self) -> str:
        """Return the stable code of an error."""
        errors = self._errors()
        return str(errors[0].get("fields", {}).get("code", "")) if errors else ""

    def _errors(self) -> list[Json]:
        return list(self.body.get("errors", [])) if isinstance(self.body, dict) else []


class Reachable(Protocol):
    """A machine, or a host of a rig."""

    address: str

    def connect(self, port: int, *, timeout_s: float) -> socket.socket: ...


class Inside(http.client.HTTPConnection):
    """An HTTP connection in a machine's network. It reconnects when the server has closed it."""

    def __init__(self, machine: Reachable, call_s: float = CALL_DEADLINE_S) -> None:
        super().__init__(machine.address, CLIENT_PORT, timeout=call_s)
        self._machine = machine
        self._call_s = call_s

    def connect(self) -> None:
        self.sock = self._machine.connect(CLIENT_PORT, timeout_s=self._call_s)
        self.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)


def read_secret(state: Path) -> str:
    """Return the secret of the user gd2 from a daemon's state directory. Raises OSError."""
    return (state / "auth").read_text().strip()


def token(secret: str, method: str, path: str) -> str:
    """Return a JWT of the user gd2 for exactly this request. The path excludes the query."""
    return _token(secret, method, path, int(time.time()))


@functools.lru_cache
def _token(secret: str, method: str, path: str, now: int) -> str:
    """Cache tokens, because signing takes the client about as long as a read takes the daemon."""
    qsh = hashlib.sha256(f"{method}&{path}".encode()).hexdigest()
    claims = {"iss": "gd2", "exp": now + TOKEN_LIFETIME_S, "qsh": qsh}
    return jwt.encode(claims, jwt.Key.from_secret(secret))


def signed_headers(secret: str, method: str, path: str, data: bytes | None) -> dict[str, str]:
    """Return the headers of a request. Without a secret, the request has no token."""
    headers = {}
    if secret:
        headers["Authorization"] = f"Bearer {token(secret, method, path.partition('?')[0])}"
    if data is not None:
        headers["Content-Type"] = "application/json"
    return headers


def exchange(
    connection: http.client.HTTPConnection,
    secret: str,
    method: str,
    path: str,
    body: Json = None,
    headers: Mapping[str, str] | None = None,
) -> tuple[http.client.HTTPResponse, bytes]:
    """Send one request, and return the response with its undecoded body.

    After an OSError or HTTPException, the request's outcome is unknown and the connection is closed.
    """
    data = None if body is None else json.dumps(body).encode()
    sent = {**signed_headers(secret, method, path, data), **(headers or {})}
    try:
        connection.request(method, path, data, sent)
        reply = connection.getresponse()
        return reply, reply.read()
    except OSError, http.client.HTTPException:
        connection.close()
        raise


def request(
    connection: http.client.HTTPConnection,
    secret: str,
    method: str,
    path: str,
    body: Json,
    who: str,
) -> bytes:
    """Return the body of a request that must succeed. Raises RestFailed, OSError, HTTPException."""
    consent = None if body is None else LAB_BRICKS
    reply, answer = exchange(connection, secret, method, path, body, consent)
    if reply.status >= 400:
        raise RestFailed(f"{method} {path} on {who}", reply.status, answer)
    return answer


def request_once(
    host: Host,
    state: str | Path,
    method: str,
    path: str,
    body: Json = None,
    call_s: float = CALL_DEADLINE_S,
) -> bytes:
    """Send a `request` on a new connection. `state` is the daemon's state directory on the host."""
    secret = read_secret(host.path(str(state)))
    with contextlib.closing(Inside(host, call_s)) as connection:
        return request(connection, secret, method, path, body, host.name)


def decoded(answer: bytes) -> Json:
    """Decode a response body, or return None if it is empty."""
    return json.loads(answer) if answer else None
