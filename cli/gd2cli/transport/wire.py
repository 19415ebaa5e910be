"""One HTTP exchange with one peer, within a deadline.

Errors distinguish a request that was never sent from one whose response was lost.

A hung daemon (suspended, or with a stuck disk) accepts connections and sends nothing, and so does a
daemon that is busy with a long request. A silent peer therefore gets a liveness check on a second
connection, which a busy daemon answers.

Proxies are ignored, because one that is configured in the environment must not see the pool's
secret. This module must not know what a request means or whether it can be retried.
"""

import contextlib
import functools
import os
import socket
import time
from collections.abc import Callable
from typing import NamedTuple
lazy import ssl
lazy from urllib.parse import urlsplit

from gd2cli.transport.messages import BadAnswer, NotHttp, RawAnswer, Request
lazy from gd2cli.transport import tls_problems
lazy from gd2raft import tls_clients

PORT = 24007
CONNECT_S = 5.0
QUIET_S, ASK_AGAIN_S = 1.0, 3.0
"""How long a peer may be silent before the first liveness check, and between later checks."""
LAST_LOOK_S = 0.05
CHUNK_BYTES = 64 << 10
SCHEMES = ("http", "https")
UNIX = "unix"
"""The scheme of the daemon's socket on a peer. The host of such an endpoint is the socket's path."""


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
        if self.scheme == UNIX:
            return f"{UNIX}:{self.host}"
        host = f"[{self.host}]" if ":" in self.host else self.host
        return f"{self.scheme}://{host}:{self.port}"

    @property
    def host_header(self) -> str:
        if self.scheme == UNIX:
            return "localhost"
        host = self.host.encode("idna").decode()
        if ":" in host:
            host = f"[{host.partition('%')[0]}]"
        is_implied = (self.scheme, self.port) in (("http", 80), ("https", 443))
        return host if is_implied else f"{host}:{self.port}"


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
    usual_s = float("inf") if request is PING else CONNECT_S
    with connect(endpoint, tls, deadline, patience_s + QUIET_S if patience_s else usual_s) as sock:
        try:
            data = request.encoded(endpoint.host_header)
        except ValueError as error:
            raise NotSent(str(error)) from None
        old_authority = endpoint.scheme == "https" and tls_problems.by_old_authority(sock)
        answer = _Exchange(sock, endpoint, tls, deadline, patience_s).run(data)
    answer.old_authority = old_authority
    return answer


RESET = "the connection was reset"
CLOSED = "the connection was closed without an answer"
TRUNCATED = "the connection was lost before the whole answer had arrived"
HANGS = "it accepts connections but does not answer, not even a liveness check"
PING = Request("GET", "/ping", {}, None)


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


def is_listening(path: str) -> bool:
    """Return whether this process can connect to a Unix socket. A killed daemon leaves its file."""
    with socket.socket(socket.AF_UNIX) as probe:
        probe.setblocking(False)
        return probe.connect_ex(path) == 0


def connect(
    endpoint: Endpoint, tls: Tls, deadline: float, limit_s: float = CONNECT_S
) -> socket.socket:
    """Connect to a peer, with TLS if its scheme is https. Raises NotSent."""
    left_s = deadline - time.monotonic()
    if left_s <= 0:
        raise NotSent(
            "this endpoint was not tried, because the time limit (--timeout) had already passed"
        )
    timeout_s = min(limit_s, left_s)
    context = None
    if endpoint.scheme == "https":
        context = _context(tls, tuple(map(_changed_at, (tls.cacert, tls.pool_ca))))
    try:
        # The kernel accepts a connection however busy the daemon is. Only the handshake can be slow.
        sock = _dial(endpoint, min(CONNECT_S, timeout_s))
        if context is None:
            return sock
        with sock:  # The TLS socket takes over its descriptor.
            sock.settimeout(timeout_s)
            # "localhost" requests the pool's certificate, even if the peer has another one too.
            name = "localhost" if tls.proved_ca else endpoint.host
            return context.wrap_socket(sock, server_hostname=name)
    except ssl.SSLCertVerificationError as error:
        raise Untrusted(tls_problems.untrusted(error, endpoint.host)) from None
    except (OSError, ValueError) as error:
        raise NotSent(reason_of(error), isinstance(error, TimeoutError)) from None


def _dial(endpoint: Endpoint, timeout_s: float) -> socket.socket:
    if endpoint.scheme != UNIX:
        sock = socket.create_connection((endpoint.host, endpoint.port), timeout_s)
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return sock
    sock = socket.socket(socket.AF_UNIX)
    try:
        sock.settimeout(timeout_s)
        sock.connect(endpoint.host)
    except OSError:
        sock.close()
        raise
    return sock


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


class _Exchange:
    """Sends a request and reads its response, until the deadline or until the peer hangs."""

    def __init__(
        self, sock: socket.socket, endpoint: Endpoint, tls: Tls, deadline: float, patience_s: float
    ) -> None:
        self._sock = sock
        self._endpoint = endpoint
        self._tls = tls
        self._deadline = deadline
        self._patience_s = patience_s

    def run(self, request: bytes) -> RawAnswer:
        answer = RawAnswer()
        unsent = memoryview(request)
        try:
            while unsent:
                unsent = unsent[self._patiently(self._sock.send, unsent[:CHUNK_BYTES]) :]
            while not answer.is_complete:
                if not (data := self._patiently(self._sock.recv, CHUNK_BYTES)):
                    raise Lost(TRUNCATED if answer.has_begun else CLOSED)
                answer.feed(data)
        except NotHttp as error:
            raise NotSent(str(error)) from None
        except (BadAnswer, OSError) as error:
            raise Lost(reason_of(error), isinstance(error, TimeoutError)) from None
        return answer

    def _patiently[A, R](self, operation: Callable[[A], R], argument: A) -> R:
        """Wait for an operation on the socket, with a liveness check after each silence."""
        quiet_s = QUIET_S if self._patience_s else float("inf")
        hangs = False
        while (left_s := self._deadline - time.monotonic()) > 0:
            self._sock.settimeout(min(left_s, quiet_s))
            try:
                return operation(argument)
            except TimeoutError as error:
                if error.errno:  # The kernel has given up on the connection.
                    raise
            if hangs:
                break
            if quiet_s < left_s:
                hangs = self._hangs()
            # The response may have arrived during a check that has failed.
            quiet_s = LAST_LOOK_S if hangs else ASK_AGAIN_S
        raise Lost(HANGS if hangs else "no answer in time", timed_out=True)

    def _hangs(self) -> bool:
        # The check ends early enough for a last look at the socket.
        deadline = min(self._deadline - LAST_LOOK_S, time.monotonic() + self._patience_s)
        try:
            look_alive(self._endpoint, self._tls, deadline)
        except NotSent:
            return True
        return False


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
