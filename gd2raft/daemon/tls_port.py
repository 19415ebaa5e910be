"""Terminates TLS on port 24007 and passes the stream to HTTP or ONC RPC, based on its first bytes.

HTTPS clients get the administrator's own certificate if there is one, and otherwise the pool's.
Clients of `localhost` always get the pool's, because `gd2` relies on it. On a machine with
secure-access, GlusterFS processes get the machine's glusterfs.pem, which is the certificate that
they trust. They are recognized by a TLS hello that names no protocol (ALPN).
"""

import asyncio
import contextlib
import socket
import ssl
import time
from collections.abc import Callable, Mapping
from typing import cast

import structlog

from gd2raft.certificates.own_certificate import OwnCertificate
from gd2raft.certificates.service_tls import POOL_NAME, ServiceTls
from gd2raft.core.addresses import canonical
from gd2raft.core.security.connection_shares import ConnectionShares
from gd2raft.gluster import tls_files
from gd2raft.port_mux import PEEK_BYTES, classify
from gd2raft.rpc.opening import alert_of
from gd2raft.tasks import loop_time

DECIDE_S = 10.0
UNDECIDED_MAX = 256
"""Beyond this many connections that have sent no request yet, the greediest machine loses one."""
LOCALHOST = ("127.0.0.1", "::1")
HELLO_BYTES_MAX = 1 << 14
OTHER_NAME = "the certificate is for another name"
NOT_VALID_YET = "the client considers the certificate not valid yet"
ADDRESS_OR_CLOCK = "the client rejects the certificate's addresses or its dates"
LOG_EVERY_S = 10.0
"""Minimum interval between log lines for one cause, so that clients cannot flood the log."""

log = structlog.get_logger("tls")

MakeProtocol = Callable[[], asyncio.Protocol]


class TlsPort:
    """Accepts TLS connections. `protocols` maps each result of `classify` to a protocol factory."""

    def __init__(
        self,
        tls: ServiceTls,
        protocols: Mapping[str, MakeProtocol],
        own: OwnCertificate | None = None,
    ) -> None:
        self._tls = tls
        self._own = own
        self._undecided = ConnectionShares[socket.socket]()
        if own is not None:
            own.context()  # Report unusable files at startup.
        self._protocols = protocols
        self._logged_at: dict[str, float] = {}

    async def adopt(self, sock: socket.socket) -> None:
        remote, here, hello, glusterfs = "", "", b"", False
        try:
            remote, here = sock.getpeername()[0], sock.getsockname()[0]
            hello = sock.recv(HELLO_BYTES_MAX, socket.MSG_PEEK)
            glusterfs = tls_files.SECURE_ACCESS.exists() and is_of_glusterfs(hello)
            context = (
                await asyncio.to_thread(tls_files.secure_access_context)
                if glusterfs
                else self._https_context(here, hello)
            )
        except OSError as error:
            self._failed(remote, error, hello, here, glusterfs=glusterfs)
            context = None
        if context is None:
            sock.close()
            return
        self._admit(remote, sock)
        try:
            await asyncio.get_running_loop().connect_accepted_socket(
                lambda: _FirstBytes(self._protocols, lambda: self._undecided.discard(sock)),
                sock,
                ssl=context,
                ssl_handshake_timeout=DECIDE_S,
            )
        except OSError as error:
            self._undecided.discard(sock)
            self._failed(remote, error, hello, here, glusterfs=glusterfs)

    def _admit(self, remote: str, sock: socket.socket) -> None:
        self._undecided.add(remote, sock)
        if len(self._undecided) > UNDECIDED_MAX:
            with contextlib.suppress(OSError):
                self._undecided.take_oldest().shutdown(socket.SHUT_RDWR)

    def _https_context(self, here: str, hello: bytes) -> ssl.SSLContext | None:
        own = self._own.context() if self._own is not None else None
        if own is None or (canonical(here) in LOCALHOST and not server_name(hello)):
            return self._tls.context
        own.sni_callback = self._choose_by_name
        return own

    def _choose_by_name(
        self, stream: ssl.SSLSocket | ssl.SSLObject, name: str | None, _context: object
    ) -> None:
        if name == POOL_NAME and self._tls.context is not None:
            stream.context = self._tls.context

    def _failed(
        self, remote: str, error: OSError, hello: bytes, here: str, *, glusterfs: bool
    ) -> None:
        if not isinstance(error, ssl.SSLError | FileNotFoundError):
            return  # The client has disconnected.
        cause = getattr(error, "verify_message", "") or alert_of(error)
        asked = ""
        # OpenSSL uses one alert for a wrong name and a wrong date.
        if "bad certificate" in cause and not glusterfs:
            name = server_name(hello)
            asked = canonical(name or here)
            cause = OTHER_NAME
            if asked in map(canonical, self._tls.hosts()):
                # The hello contains no IP address, and NAT may have changed the one that was
                # dialled.
                cause = NOT_VALID_YET if name else ADDRESS_OR_CLOCK
        now = loop_time()
        if cause in self._logged_at and now < self._logged_at[cause] + LOG_EVERY_S:
            return
        self._logged_at[cause] = now
        self._tls.wake()  # If this peer's clock was changed, it needs a new certificate.
        hint = self._hint(cause, asked, glusterfs=glusterfs)
        log.warning("TLS handshake with a client failed", remote=remote, cause=cause, hint=hint)

    def _hint(self, cause: str, asked: str, *, glusterfs: bool) -> str:
        clock = time.strftime("this peer's clock reads %Y-%m-%d %H:%M UTC", time.gmtime())
        if glusterfs:
            return (
                "with secure-access, each machine needs a valid glusterfs.pem that the other "
                f"machine's glusterfs.ca trusts; {clock}"
            )
        if "expired" in cause:
            return f"the client considers the certificate expired; compare the clocks ({clock})"
        hosts = ", ".join(self._tls.hosts())
        if cause == ADDRESS_OR_CLOCK:
            return (
                f"if the client connects through a translated address (NAT), use one of {hosts} "
                f"instead. If it connects to {asked}, its clock is behind or this peer's is "
                f"ahead; {clock}. The client's own error message shows which case applies"
            )
        if cause == OTHER_NAME:
            return f"the client connected to {asked!r}; use one of {hosts} instead"
        if cause == NOT_VALID_YET:
            return (
                f"the certificate matches {asked}, so the client's clock is behind or this peer's "
                f"is ahead; correct the wrong clock ({clock})"
            )
        if "unknown" in cause:
            return (
                "the client does not trust the pool's certificate authority; give it "
                "tls/services/ca.pem. With secure-access, GlusterFS needs that file on this peer "
                "too"
            )
        return "the client must support TLS 1.3 and trust tls/services/ca.pem"


def server_name(hello: bytes) -> str:
    """Return the name that the client requested (SNI), or "" if it used an IP address."""
    names: list[str | None] = [None]
    context, incoming = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), ssl.MemoryBIO()
    context.sni_callback = lambda _stream, name, _context: names.append(name)
    incoming.write(hello)
    with contextlib.suppress(ssl.SSLError):  # The handshake fails, as there is no certificate.
        context.wrap_bio(incoming, ssl.MemoryBIO(), server_side=True).do_handshake()
    return names[-1] or ""


def is_of_glusterfs(hello: bytes) -> bool:
    """Return whether a TLS hello comes from GlusterFS.

    GlusterFS sends only a few hundred bytes, so a fragmented hello comes from a browser.
    """
    whole = len(hello) >= 5 + int.from_bytes(hello[3:5], "big")
    return whole and b"\x08http/1." not in hello


class _FirstBytes(asyncio.Protocol):
    def __init__(self, protocols: Mapping[str, MakeProtocol], done: Callable[[], None]) -> None:
        self._done = done
        self._protocols = protocols
        self._first = b""
        self._transport: asyncio.Transport | None = None
        self._timer: asyncio.TimerHandle | None = None

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        # uvloop's transport does not inherit from asyncio.Transport.
        self._transport = cast(asyncio.Transport, transport)
        self._timer = asyncio.get_running_loop().call_later(DECIDE_S, self._transport.abort)

    def connection_lost(self, error: Exception | None) -> None:
        self._done()
        if self._timer is not None:
            self._timer.cancel()

    def data_received(self, data: bytes) -> None:
        assert self._transport is not None and self._timer is not None
        self._first += data
        if (kind := classify(self._first[:PEEK_BYTES])) is None:
            return
        self._done()
        self._timer.cancel()
        if (make := self._protocols.get(kind)) is None:
            self._transport.abort()
            return
        protocol = make()
        self._transport.set_protocol(protocol)
        protocol.connection_made(self._transport)
        protocol.data_received(self._first)
