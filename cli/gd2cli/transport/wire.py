"""One HTTP exchange with one peer, within a deadline.

Errors distinguish a request that was never sent from one whose response was lost.

A hung daemon (suspended, or with a stuck disk) accepts connections and sends nothing, and so does a
daemon that is busy with a long request. A silent peer therefore gets a liveness check on a second
connection, which a busy daemon answers.

http.client is used because it imports quickly and ignores proxies. A proxy configured in the
environment must not see the pool's secret. This module must not know what a request means or
whether it can be retried.
"""

import contextlib
import functools
import http.client
import math
import os
import socket
import ssl
import threading
import time
from collections.abc import Mapping
from typing import Any, NamedTuple
from urllib.parse import urlsplit

from gd2cli.transport import tls_problems
from gd2raft import tls_clients

PORT = 24007
CONNECT_S = 5.0
QUIET_S, ASK_AGAIN_S = 1.0, 3.0
"""How long a peer may be silent before the first liveness check, and between later checks."""
ANSWER_BYTES_MAX = 64 << 20
SCHEMES = ("http", "https")


class NoAnswer(Exception):
    def __init__(self, reason: str, timed_out: bool = False) -> None:
        super().__init__(reason)
        self.timed_out = timed_out


class NotSent(NoAnswer):
    """The peer did not receive the request, because there was no connection or no HTTP server.

    `timed_out` means that the peer did not respond at all.
    """


class Untrusted(NotSent):
    """The peer's certificate could not be verified."""


class NeedsCacert(NotSent):
    """The request can be sent safely only with a usable --cacert."""


class Lost(NoAnswer):
    """The request may have arrived, but no response was received.

    `timed_out` means that the deadline passed or the peer hangs.
    """


class BadEndpoint(ValueError):
    pass


class Endpoint(NamedTuple):
    """The address of a daemon. A `fallback` is tried only after HTTPS failed on the same host.

    `typed` means that the user wrote the scheme, and so chose plain HTTP deliberately if it is
    http.
    """

    scheme: str
    host: str
    port: int
    fallback: bool = False
    typed: bool = False

    @property
    def url(self) -> str:
        host = f"[{self.host}]" if ":" in self.host else self.host
        return f"{self.scheme}://{host}:{self.port}"


class Tls(NamedTuple):
    """The settings for verifying a daemon's certificate.

    `pool_ca` is trusted in addition to the system's CAs, if it is readable and no `cacert` is
    given. `proved_ca` is a PEM certificate that replaces all other CAs. It is trusted for any host
    name, because it signs only the certificates of peers.
    """

    cacert: str = ""
    insecure: bool = False
    pool_ca: str = ""
    proved_ca: str = ""


class Request(NamedTuple):
    method: str
    target: str
    headers: Mapping[str, str]
    body: bytes | None


class RawAnswer(NamedTuple):
    status: int
    headers: http.client.HTTPMessage
    body: bytes
    old_authority: bool = False

    @property
    def gateway_error(self) -> str:
        """Describe the error if a reverse proxy got no answer from the daemon, or return ""."""
        if self.status not in (502, 504) or self.headers.get_content_type() == "application/json":
            return ""
        ours = "X-Gluster-Peer-Id" in self.headers
        return "" if ours else f"a proxy got no answer from the daemon (HTTP {self.status})"


def parse_endpoint(text: str, scheme: str = "http") -> Endpoint:
    """Parse a host name, an address or a URL, or raise BadEndpoint.

    >>> parse_endpoint("node1").url, parse_endpoint("https://[fd00::1]:7").url, parse_endpoint("::1").url
    ('http://node1:24007', 'https://[fd00::1]:7', 'http://[::1]:24007')
    """
    given = text.strip()
    if "://" not in given:
        given = (
            f"{scheme}://[{given}]"
            if given.count(":") > 1 and not given.startswith("[")
            else f"{scheme}://{given}"
        )
    try:
        parts = urlsplit(given)
        host, port = parts.hostname or "", parts.port
    except ValueError as error:
        raise BadEndpoint(
            f"endpoint {text!r} is not valid ({error}); write it as HOST or https://HOST:PORT"
        ) from None
    if parts.scheme not in SCHEMES or not host or port == 0:
        raise BadEndpoint(f"endpoint {text!r} is not http://HOST:PORT or https://HOST:PORT")
    if (
        parts.path.strip("/")
        or parts.query
        or parts.fragment
        or "@" in parts.netloc
        or not host.isprintable()
        or " " in host
    ):
        raise BadEndpoint(f"endpoint {text!r} must contain only a host and a port")
    return Endpoint(parts.scheme, host, port or PORT, typed="://" in text)


def exchange(
    endpoint: Endpoint, request: Request, tls: Tls, deadline: float, patience_s: float = 0.0
) -> RawAnswer:
    """Send a request and return the response, or raise NotSent or Lost.

    `deadline` is a time.monotonic value. A peer is considered hung if it does not answer a liveness
    check within `patience_s`. With 0, no liveness checks are made.
    """
    # A busy daemon is slow in the TLS handshake too, so a liveness check may use all of its time.
    usual_s = math.inf if request is PING else CONNECT_S
    connection = connect(endpoint, tls, deadline, patience_s + QUIET_S if patience_s else usual_s)
    watch = _Watch(connection.sock, endpoint, tls, deadline, patience_s)
    old = tls_problems.by_old_authority(connection.sock)
    try:
        with watch:
            return _converse(connection, request, deadline)._replace(old_authority=old)
    except NoAnswer:
        if watch.hangs:
            raise Lost(HANGS, timed_out=True) from None
        raise
    finally:
        connection.close()


RESET = "the connection was reset"
CLOSED = "the connection was closed without an answer"
HANGS = "it accepts connections but does not answer, not even a liveness check"
PING = Request("GET", "/ping", {"User-Agent": "gd2", "Connection": "close"}, None)


def look_alive(endpoint: Endpoint, tls: Tls, deadline: float) -> str:
    """Raise NotSent if the peer hangs. Any reaction passes, even a refused connection.

    Returns the error of a reverse proxy that cannot reach the peer, or "".
    """
    try:
        return exchange(endpoint, PING, tls, deadline).gateway_error
    except NoAnswer as error:
        if error.timed_out:
            raise NotSent(HANGS, timed_out=True) from None
    return ""


class _Response(http.client.HTTPResponse):
    # If Ctrl-C interrupts the constructor, the destructor would miss this and print a traceback.
    fp: Any = None


class _Connection(http.client.HTTPConnection):
    response_class = _Response


def connect(
    endpoint: Endpoint, tls: Tls, deadline: float, limit_s: float = CONNECT_S
) -> http.client.HTTPConnection:
    left_s = deadline - time.monotonic()
    if left_s <= 0:
        raise NotSent(
            "this endpoint was not tried, because the time limit (--timeout) had already passed"
        )
    timeout_s = min(limit_s, left_s)
    # The kernel accepts a connection however busy the daemon is. Only the handshake can be slow.
    connection = _Connection(endpoint.host, endpoint.port, timeout=min(CONNECT_S, timeout_s))
    context = None
    if endpoint.scheme == "https":
        connection.default_port = http.client.HTTPS_PORT
        context = _context(tls, tuple(map(_changed_at, (tls.cacert, tls.pool_ca))))
    try:
        connection.connect()
        connection.sock.settimeout(timeout_s)
        if context:
            # "localhost" requests the pool's certificate, even if the peer has another one too.
            name = "localhost" if tls.proved_ca else endpoint.host
            connection.sock = context.wrap_socket(connection.sock, server_hostname=name)
    except ssl.SSLCertVerificationError as error:
        connection.close()
        raise Untrusted(tls_problems.untrusted(error, endpoint.host)) from None
    except (OSError, UnicodeError, ValueError) as error:
        connection.close()
        raise NotSent(reason_of(error), isinstance(error, TimeoutError)) from None
    return connection


@functools.cache
def _context(tls: Tls, _changed: tuple[int, ...]) -> ssl.SSLContext:
    """Build a TLS context, which is cached until one of its files changes.

    Loading the system's certificates takes longer than a request, and polling makes many requests.
    """
    try:
        context = tls_clients.verifying_context(
            cafile=tls.cacert or None, cadata=tls.proved_ca or None
        )
    except (OSError, ValueError) as error:
        raise NeedsCacert(f"--cacert {tls.cacert}: {reason_of(error)}") from None
    if tls.pool_ca and not tls.cacert:
        with contextlib.suppress(OSError):
            context.load_verify_locations(tls.pool_ca)
    context.set_alpn_protocols(["http/1.1"])  # The port also serves other protocols over TLS.
    context.check_hostname = not tls.proved_ca
    if tls.insecure:
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    return context


def _changed_at(path: str) -> int:
    try:
        return os.stat(path).st_mtime_ns
    except OSError, ValueError:
        return 0


def _converse(
    connection: http.client.HTTPConnection, request: Request, deadline: float
) -> RawAnswer:
    try:
        connection.sock.settimeout(max(0.01, deadline - time.monotonic()))
        connection.request(
            request.method, request.target, body=request.body, headers=dict(request.headers)
        )
        answer = connection.getresponse()
        # Our daemons never respond like this, but http.client reports truncated headers this way.
        if answer.length is None and not answer.chunked:
            raise Lost("the connection was lost before the whole answer had arrived")
        if (answer.length or 0) > ANSWER_BYTES_MAX:
            raise Lost(
                f"the answer has {answer.length} bytes, but this client accepts at most "
                f"{ANSWER_BYTES_MAX}; request less at once, such as a single volume"
            )
        body = answer.read(ANSWER_BYTES_MAX + 1)
        # read(n) does not raise an error if the connection breaks off.
        if answer.length and len(body) <= ANSWER_BYTES_MAX:
            raise Lost("the connection was lost before the whole answer had arrived")
    except http.client.RemoteDisconnected:
        raise _lost(CLOSED, deadline) from None
    except http.client.BadStatusLine as error:
        line = str(error.args[0])
        if not line.startswith("HTTP/"[: len(line)]):
            raise NotSent(
                "the server at that address does not speak HTTP, so it is not the REST API of "
                "gd2raft (port 24007 by default)"
            ) from None
        raise _lost(
            "the connection was lost before the whole answer had arrived", deadline
        ) from None
    except (OSError, http.client.HTTPException, ValueError, AttributeError) as error:
        # http.client raises AttributeError when the watchdog closes its socket.
        raise _lost(reason_of(error), deadline) from None
    if len(body) > ANSWER_BYTES_MAX:
        raise Lost(
            f"the answer has more than {ANSWER_BYTES_MAX} bytes, which is the most that this "
            "client accepts; request less at once, such as a single volume"
        )
    return RawAnswer(answer.status, answer.headers, body)


def _lost(reason: str, deadline: float) -> Lost:
    timed_out = time.monotonic() >= deadline - 0.02
    return Lost("no answer in time" if timed_out else reason, timed_out)


class _Watch:
    """A watchdog that ends the exchange on `sock` at the deadline, or when the peer hangs.

    A socket timeout applies to a single read, so a peer that sends an occasional byte could
    otherwise block the command forever.
    """

    def __init__(
        self, sock: socket.socket, endpoint: Endpoint, tls: Tls, deadline: float, patience_s: float
    ) -> None:
        self._sock = sock  # http.client drops its reference when the peer wants to close.
        self._endpoint = endpoint
        self._tls = tls
        self._deadline = deadline
        self._patience_s = patience_s
        self._over = threading.Event()
        self._thread = threading.Thread(target=self._run, daemon=True)
        self.hangs = False

    def __enter__(self) -> None:
        self._thread.start()

    def __exit__(self, *_: object) -> None:
        self._over.set()
        # OpenSSL frees its memory at exit, which would crash a thread that is still using it.
        self._thread.join(QUIET_S)

    def _run(self) -> None:
        pause_s = QUIET_S
        while not self._over.wait(
            max(
                0.0,
                min(
                    self._deadline - time.monotonic(),
                    pause_s if self._patience_s else threading.TIMEOUT_MAX,
                ),
            )
        ):
            if time.monotonic() >= self._deadline or self._asked_in_vain():
                break
            pause_s = ASK_AGAIN_S
        if not self._over.is_set():
            with contextlib.suppress(OSError):
                self._sock.shutdown(socket.SHUT_RDWR)

    def _asked_in_vain(self) -> bool:
        try:
            look_alive(
                self._endpoint, self._tls, min(self._deadline, time.monotonic() + self._patience_s)
            )
        except NotSent:
            self.hangs = not self._over.is_set()
        return self.hangs


def reason_of(error: BaseException) -> str:
    """Describe a connection error in familiar terms."""
    if isinstance(error, TimeoutError):
        return "no answer in time"
    if isinstance(error, ConnectionRefusedError):
        return "connection refused: nothing is listening there"
    if isinstance(error, ConnectionResetError | BrokenPipeError):
        return RESET
    if isinstance(error, socket.gaierror):
        return f"the name cannot be resolved: {error.strerror}"
    if isinstance(error, ssl.SSLError):
        return _tls_reason(error)
    if isinstance(error, OSError) and error.strerror:
        return error.strerror
    return str(error) or type(error).__name__


def _tls_reason(error: ssl.SSLError) -> str:
    """Describe a TLS error, whose own text is "()" or cites a line of Python's source code."""
    if isinstance(error, ssl.SSLEOFError | ssl.SSLZeroReturnError):
        return "TLS failed: the other side closed the connection"
    code = getattr(error, "reason", None) or ""
    if code in ("WRONG_VERSION_NUMBER", "RECORD_LAYER_FAILURE"):
        return "TLS failed: the other side sent data that is not TLS"
    return f"TLS failed: {code.lower().replace('_', ' ') or error.strerror or 'no reason given'}"
