"""Turns a socket into an established connection: dials, and runs the handshake on either end.

This module does not depend on handlers, connection pools or servers.
"""

import asyncio
import errno
import os
import secrets
import socket
import ssl
from collections.abc import Callable
from typing import cast

import structlog

from gd2raft.rpc import handshake, hello, sockets, tcp_probes
from gd2raft.rpc.connection import Connection, OnClose
from gd2raft.rpc.dispatch import Endpoint
from gd2raft.rpc.errors import DialFailed, HelloRefused, RpcError
from gd2raft.rpc.handshake import Agreed, Handshake, LinkNow
from gd2raft.rpc.hello import HelloPolicy, JoinDial
from gd2raft.rpc.link import CLEAR, Link, link_of

log = structlog.get_logger("gd2raft.rpc")

PORT_MAX = 65535
HANDSHAKE_ROUND_TRIPS = 6
"""A dial takes five round trips: one for TCP, and the others for TLS and the hello."""
OTHER_AUTHORITY = (
    "one of the two machines may have been detached or reinstalled. "
    "Use `gd2 peer replace` to let a reinstalled machine take its old place."
)
BROKEN_OFF = (ssl.SSLError, ConnectionResetError, ConnectionAbortedError, BrokenPipeError)
"""The errors of a dial whose other end accepts the connection but rejects the TLS hello."""


class Opening(asyncio.Protocol):
    """Runs one handshake within a deadline.

    Exactly one of `on_ready` and `on_failed` is called. `on_ready` creates and starts the
    Connection that takes over the transport. Only the listener passes `certificate`, which is the
    DER form of the certificate that it presents.
    """

    def __init__(
        self,
        make: Callable[[LinkNow], Handshake],
        deadline_s: float,
        on_ready: Callable[[Opening, Agreed, asyncio.Transport], Connection],
        on_failed: Callable[[Opening, Exception], None],
        certificate: bytes | None = None,
    ) -> None:
        self._link: Link = CLEAR
        self._certificate = certificate
        self._handshake = make(lambda: self._link)
        self._deadline_s = deadline_s
        self._on_ready = on_ready
        self._on_failed = on_failed
        self._over = False
        self.transport: asyncio.Transport | None = None
        # Start the timer now, because a failed TLS handshake never reaches connection_made.
        self._timer = asyncio.get_running_loop().call_later(deadline_s, self._too_late)

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        # uvloop's transport is not a subclass of asyncio.Transport.
        transport = self.transport = cast(asyncio.Transport, transport)
        if self._over:
            transport.abort()
            return
        if (sock := transport.get_extra_info("socket")) is not None and sock.family in (
            socket.AF_INET,
            socket.AF_INET6,
        ):
            sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self._link = link_of(transport, self._certificate)
        transport.write(self._handshake.start())

    def data_received(self, data: bytes) -> None:
        if self._over:
            return
        assert self.transport is not None
        try:
            self.transport.write(self._handshake.feed(data))
        except HelloRefused as error:
            self.transport.write(error.last_words)
            self.fail(error)
        except Exception as error:
            # A bug in the daemon's policy must not leave the socket open.
            self.fail(error)
        if self._handshake.agreed is not None:
            self._agreed(self._handshake.agreed, self.transport)

    def connection_lost(self, error: Exception | None) -> None:
        why = f"the connection was closed during the handshake{f': {error}' if error else ''}"
        if self._link.tls and self._certificate is None:
            why += ": the other end may not accept this peer's certificate; see its log"
        self.fail(HelloRefused(hello.H_CLOSED, why))

    def fail(self, error: Exception, *, abort: bool = False) -> None:
        """Fail the handshake, unless it has already finished."""
        if self._over:
            return
        self._finish()
        if self.transport is not None:
            if abort:
                self.transport.abort()
            else:
                self.transport.close()
        self._on_failed(self, error)

    def _agreed(self, agreed: Agreed, transport: asyncio.Transport) -> None:
        self._finish()
        connection = self._on_ready(self, agreed, transport)
        self.transport = None  # The connection owns it now, and frees it when it closes.
        if rest := self._handshake.rest:
            connection.data_received(rest)

    def _too_late(self) -> None:
        self.fail(
            HelloRefused(
                hello.H_TIMEOUT, f"the handshake did not finish within {self._deadline_s:g} s"
            ),
            abort=True,
        )

    def _finish(self) -> None:
        self._over = True
        self._timer.cancel()


async def dial(
    address: str,
    policy: HelloPolicy,
    endpoint: Endpoint,
    *,
    join: JoinDial | None = None,
    expect_peer_id: str | None = None,
    local_address: str | None = None,
    timeout_s: float | None = None,
    tls: ssl.SSLContext | None = None,
    on_close: OnClose | None = None,
    resolve: sockets.Resolve = sockets.resolve_uncached,
) -> Connection:
    """Open a connection to "host:port".

    Raises DialFailed if nothing answers, and HelloRefused if the handshake fails. Once the other
    machine has accepted the connection, `timeout_s` is extended by the handshake's round trips.

    `local_address` binds this end, so that daemons on one machine can be told apart by address. If
    `expect_peer_id` is given, any other peer at that address is refused, because a peer is
    identified by its UUID.
    """
    host, port = split_address(address)
    timeout_s = endpoint.limits.dial_timeout_s if timeout_s is None else timeout_s
    loop = asyncio.get_running_loop()
    outcome: asyncio.Future[Connection] = loop.create_future()

    def ready(_: Opening, agreed: Agreed, transport: asyncio.Transport) -> Connection:
        connection = Connection(agreed, endpoint, on_close)
        connection.start(transport)
        if outcome.done():
            connection.abort("the connection attempt was abandoned")
        else:
            outcome.set_result(connection)
        return connection

    def failed(_: Opening, error: Exception) -> None:
        if not outcome.done():
            outcome.set_exception(error)

    def make(link: LinkNow) -> Handshake:
        nonce = secrets.token_bytes(handshake.NONCE_BYTES)
        return handshake.dialer(policy, nonce, address, join, endpoint.limits, link)

    opening: Opening | None = None
    try:
        async with asyncio.timeout(timeout_s) as timeout:
            deadline = loop.time() + timeout_s
            sock = await sockets.connect(host, port, resolve, local_address)
            travel_s = HANDSHAKE_ROUND_TRIPS * tcp_probes.round_trip_s(sock)
            timeout.reschedule(deadline + travel_s)
            protocol = Opening(make, timeout_s + travel_s, ready, failed)
            opening = protocol
            await loop.create_connection(
                lambda: protocol, sock=sock, ssl=tls, server_hostname=host if tls else None
            )
            connection = await outcome
    except BaseException as error:
        if opening is not None:
            _abandon(opening, outcome)
        accepted = opening is not None and opening.transport is not None
        raise _dial_error(address, timeout_s, error, local_address, silent=accepted) from None
    try:
        check_peer(connection, expect_peer_id, address)
    except HelloRefused:
        connection.abort("a different peer answered than expected")
        raise
    return connection


def tls_refused(error: Exception) -> HelloRefused:
    """Explain a failed TLS handshake, including what to do about it."""
    if isinstance(error, ssl.SSLCertVerificationError):
        why = (
            "the other end's certificate does not belong to this pool "
            f"({error.verify_message}): {OTHER_AUTHORITY}"
        )
    elif "unknown ca" in alert_of(error):
        why = (
            "the other end does not know this pool's certificate authority "
            f"({alert_of(error)}): {OTHER_AUTHORITY}"
        )
    else:
        why = (
            f"the other end does not speak TLS the way gd2raft does ({alert_of(error)}); "
            "check that the address is the peer port of a gd2raft daemon"
        )
        return HelloRefused(hello.H_NO_TLS, why)
    return HelloRefused(hello.H_TLS, why)


def alert_of(error: Exception) -> str:
    """Return the reason for a TLS error in lower case.

    >>> alert_of(ssl.SSLError(1, "x"))
    'x'
    """
    reason = getattr(error, "reason", None) or getattr(error, "strerror", None) or str(error)
    return str(reason).lower().replace("_", " ") or type(error).__name__


def check_peer(connection: Connection, peer_id: str | None, address: str) -> None:
    """Raise HelloRefused if a peer other than `peer_id` is at the other end."""
    if peer_id is not None and connection.peer.peer_id != peer_id:
        text = (
            f"peer RPC at {address}: peer {connection.peer.peer_id} answers there, not "
            f"{peer_id}; check the addresses in `gd2 peer list`"
        )
        raise HelloRefused(hello.H_WRONG_PEER, text)


def _dial_error(
    address: str, timeout_s: float, error: BaseException, local_address: str | None, *, silent: bool
) -> BaseException:
    """Add the address and a hint to a dial's error.

    `silent` means that the other end accepted the connection but did not answer.
    """
    if isinstance(error, BROKEN_OFF):
        error = tls_refused(error)
    made: RpcError
    if isinstance(error, HelloRefused) and error.code != hello.H_TIMEOUT:
        cause = error.message
        made = HelloRefused(error.code, f"peer RPC at {address}: {cause}")
    elif isinstance(error, HelloRefused | OSError):
        cause, hint = _why_no_connection(error, timeout_s, local_address, silent=silent)
        made = DialFailed(f"peer RPC at {address}: {cause}: {hint}")
    else:
        return error
    made.cause = cause
    return made


def _why_no_connection(
    error: HelloRefused | OSError, timeout_s: float, local_address: str | None, *, silent: bool
) -> tuple[str, str]:
    """Return the cause of a failed connection and a hint."""
    if isinstance(error, TimeoutError | HelloRefused):
        if silent:
            return (
                "the connection was accepted, but no gd2raft daemon answered "
                f"within {timeout_s:g} s",
                "check which program listens there and whether it is responsive",
            )
        return (
            f"no connection within {timeout_s:g} s",
            "check that the peer is up and that no firewall blocks the port",
        )
    if error.errno in (errno.EINVAL, errno.EAFNOSUPPORT) and local_address:
        return (  # The local address is a loopback address or belongs to another family.
            f"can't be reached from this daemon's own address {local_address}",
            "give this daemon an address on that network",
        )
    if isinstance(error, socket.gaierror):
        return error.strerror or str(error), "add the name to DNS or /etc/hosts"
    # Prefer the plain errno text, because asyncio's message repeats the address.
    cause = os.strerror(error.errno) if error.errno and error.errno > 0 else error.strerror
    return cause or str(error), "is gd2raft running there?"


def _abandon(opening: Opening, outcome: asyncio.Future[Connection]) -> None:
    """Close the socket of a failed or cancelled dial, and retrieve any pending exception."""
    if outcome.done() and not outcome.cancelled() and outcome.exception() is None:
        outcome.result().abort("the connection attempt was abandoned")
    outcome.cancel()
    opening.fail(HelloRefused(hello.H_CLOSED, "the connection attempt was abandoned"), abort=True)


def split_address(address: str) -> tuple[str, int]:
    """Split "host:port" or "[v6]:port" into host and port, or raise ValueError."""
    host, colon, port = address.rpartition(":")
    if host.startswith("[") and host.endswith("]"):
        host = host[1:-1]
    if (
        not colon
        or not host
        or not port.isascii()
        or not port.isdigit()
        or not 0 < int(port) <= PORT_MAX
    ):
        raise ValueError(f"{address!r} is not an address of the form host:port")
    return host, int(port)
