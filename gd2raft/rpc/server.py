"""The peer RPC's listener. It accepts connections and passes established ones to the daemon.

An unauthenticated caller holds one of handshakes_max slots for at most handshake_deadline_s. When
all slots are taken, the machine with the most loses its oldest handshake. Anyone can connect in join
mode, so those connections have slots of their own. Such callers never use the slots of the pool's
members and cannot flood the log. This module does not interpret methods.
"""

import asyncio
import contextlib
import errno
import functools
import secrets
import socket
from collections.abc import Awaitable, Callable

import structlog

from gd2raft.core.model import host_of
from gd2raft.core.security.connection_shares import ConnectionShares, TurnedAway
from gd2raft.port_mux import PortMux, remote_host
from gd2raft.rpc import handshake, hello
from gd2raft.rpc.connection import Connection, OnClose, address_text
from gd2raft.rpc.dispatch import Endpoint, Explain, Handlers, Standing
from gd2raft.rpc.errors import HelloRefused, ListenFailed
from gd2raft.rpc.handshake import Agreed, Handshake, LinkNow
from gd2raft.rpc.hello import HelloPolicy
from gd2raft.rpc.limits import RpcLimits
from gd2raft.rpc.link import ListenerTls
from gd2raft.rpc.opening import Opening, tls_refused
from gd2raft.rpc.traffic import Traffic
from gd2raft.tasks import cancel_tasks, loop_time, start_supervised

log = structlog.get_logger("gd2raft.rpc")

BACKLOG = 512
HUNG_UP = (
    "the other end hung up during the TLS handshake. Either it abandoned the connection attempt, "
    "or it does not accept this peer's certificate and its log says why."
)
LOG_BURST = 20
LOG_PER_S = 1.0


class RpcServer:
    """Listens on host:port. With port 0, the system chooses a port (see `address`).

    With `tls`, the server accepts both TLS and clear text, using the same handshake. The policy
    decides who may still use clear text. `tls` is called for each connection, because this peer may
    have joined another pool. `ready` is awaited before each connection's handshake.
    """

    def __init__(
        self,
        host: str,
        port: int,
        policy: HelloPolicy,
        handlers: Handlers,
        limits: RpcLimits | None = None,
        *,
        traffic: Traffic | None = None,
        explain: Explain | None = None,
        on_connection: Callable[[Connection], None] | None = None,
        on_close: OnClose | None = None,
        standing: Standing | None = None,
        tls: Callable[[], ListenerTls] | None = None,
        ready: Callable[[], Awaitable[None]] | None = None,
    ) -> None:
        self._host = host
        self._port = port
        self._policy = policy
        self._endpoint = Endpoint(
            handlers, limits or RpcLimits(), traffic or Traffic(), explain, standing
        )
        self._on_connection = on_connection
        self._on_close = on_close
        self._tls = tls
        self._until_ready = ready
        self._listeners: list[socket.socket] = []
        self._muxes: list[PortMux] = []
        self._accepting: list[asyncio.Task[None]] = []
        self._openings = ConnectionShares[Opening]()
        self._joining = ConnectionShares[Connection]()
        self.turned_away = TurnedAway("the connections to the peer port")
        self._connections: set[Connection] = set()
        self._by_peer: dict[str, set[Connection]] = {}
        self._log_budget = _LogBudget()

    @property
    def connections(self) -> frozenset[Connection]:
        return frozenset(self._connections)

    def connections_from(self, peer_id: str) -> list[Connection]:
        """Return the open pool-mode connections that `peer_id` has made to this peer."""
        return [c for c in self._by_peer.get(peer_id, ()) if not (c.join_mode or c.closed)]

    @property
    def handshakes(self) -> int:
        """Return the number of connections that are not authenticated yet."""
        return len(self._openings) + sum(mux.undecided for mux in self._muxes)

    @property
    def traffic(self) -> Traffic:
        return self._endpoint.traffic

    @property
    def address(self) -> str:
        """Return the host:port that the server actually listens on."""
        assert self._listeners, "internal error: the peer RPC server is not started"
        return address_text(self._listeners[0].getsockname())

    def serve(self, handlers: Handlers) -> None:
        """Add handlers to the server."""
        self._endpoint.serve(handlers)

    async def start(self) -> None:
        """Start listening. Raises ListenFailed, which names the address and the reason."""
        try:
            self._listeners = await _listen(self._host, self._port)
        except OSError as error:
            raise ListenFailed(_listen_text(self._host, self._port, error)) from None
        for listener in self._listeners:
            mux = PortMux(
                listener,
                {"tls": self._adopt_tls, "clear": self._adopt},
                log=log,
                kind_of=first_byte_kind,
                decide_s=self._endpoint.limits.handshake_deadline_s,
                undecided_max=self._endpoint.limits.handshakes_max,
            )
            self._muxes.append(mux)
            self._accepting.append(start_supervised("peer RPC listener", mux.run))

    async def close(self) -> None:
        """Stop listening and close every connection, within close_timeout_s."""
        await cancel_tasks(*self._accepting)
        for opening in self._openings.connections():
            opening.fail(HelloRefused(hello.H_CLOSED, "this peer is stopping"), abort=True)
        await asyncio.gather(
            *(connection.close("this peer is stopping") for connection in list(self._connections))
        )

    async def _adopt(self, sock: socket.socket) -> None:
        if self._until_ready is not None:
            await self._until_ready()
        with contextlib.suppress(OSError):  # The other end has already disconnected.
            accept = functools.partial(self._accept, remote_host(sock))
            await asyncio.get_running_loop().connect_accepted_socket(accept, sock)

    async def _adopt_tls(self, sock: socket.socket) -> None:
        if self._tls is None:
            sock.close()
            return
        try:
            remote = address_text(sock.getpeername())
        except OSError:  # The other end has already disconnected.
            sock.close()
            return
        if self._until_ready is not None:
            await self._until_ready()
        tls = self._tls()
        opening = self._accept(remote_host(sock), tls.certificate, remote)
        try:
            await asyncio.get_running_loop().connect_accepted_socket(
                lambda: opening,
                sock,
                ssl=tls.context,
                ssl_handshake_timeout=self._endpoint.limits.handshake_deadline_s,
            )
        except ConnectionResetError, BrokenPipeError:
            opening.fail(HelloRefused(hello.H_CLOSED, HUNG_UP))
        except OSError as error:
            opening.fail(tls_refused(error))

    def _accept(self, host: str, certificate: bytes | None = None, remote: str = "") -> Opening:
        if len(self._openings) >= self._endpoint.limits.handshakes_max:
            self._openings.take_oldest().fail(
                HelloRefused(hello.H_TIMEOUT, "too many handshakes at once; try again later"),
                abort=True,
            )
        opening = Opening(
            self._handshake,
            self._endpoint.limits.handshake_deadline_s,
            self._ready,
            functools.partial(self._failed, remote),
            certificate,
        )
        self._openings.add(host, opening)
        return opening

    def _handshake(self, link: LinkNow) -> Handshake:
        nonce = secrets.token_bytes(handshake.NONCE_BYTES)
        return handshake.listener(self._policy, nonce, self._endpoint.limits, link)

    def _ready(self, opening: Opening, agreed: Agreed, transport: asyncio.Transport) -> Connection:
        self._openings.discard(opening)
        connection = Connection(agreed, self._endpoint, self._closed)
        self._connections.add(connection)
        self._by_peer.setdefault(connection.peer.peer_id, set()).add(connection)
        connection.start(transport)
        if connection.join_mode:
            self._count_joining(connection)
        members = len(self._connections) - len(self._joining)
        if not connection.join_mode and members > self._endpoint.limits.connections_max:
            log.warning(
                "rpc connection closed: too many connections to the peer port; check which "
                "machines connect to it",
                peer=connection.peer.peer_id,
                remote=connection.remote,
            )
            connection.abort("too many connections to the peer port")
        elif self._on_connection is not None and connection in self._connections:
            self._on_connection(connection)
        return connection

    def _count_joining(self, connection: Connection) -> None:
        host = host_of(connection.remote)
        self._joining.add(host, connection)
        if len(self._joining) > self._endpoint.limits.connections_max:
            closed = self._joining.take_newest(host)
            self._connections.discard(closed)
            self.turned_away.note(self._joining, loop_time())
            closed.abort("too many connections to the peer port")

    def _failed(self, remote: str, opening: Opening, error: Exception) -> None:
        self._openings.discard(opening)
        remote = remote or (
            address_text(opening.transport.get_extra_info("peername")) if opening.transport else "?"
        )
        if not isinstance(error, HelloRefused):
            log.error(
                "rpc handshake failed",
                remote=remote,
                error=repr(error),
                exc_info=error,
                hint="this is an internal error; please report this bug (see `gd2 support-bundle --help`)",
            )
        elif self._log_budget.take(loop_time()):
            log.info(
                "rpc handshake refused",
                remote=remote,
                code=error.code,
                error=str(error),
                unlogged=self._log_budget.unlogged(),
                hint="if the remote address is a peer, check its version, pool and join secret",
            )

    def _closed(self, connection: Connection) -> None:
        self._connections.discard(connection)
        self._joining.discard(connection)
        if (others := self._by_peer.get(connection.peer.peer_id)) is not None:
            others.discard(connection)
            if not others:
                del self._by_peer[connection.peer.peer_id]
        if self._on_close is not None:
            self._on_close(connection)


class _LogBudget:
    """A token bucket that limits how much unauthenticated callers can write to the log."""

    def __init__(self) -> None:
        self._tokens = float(LOG_BURST)
        self._at = 0.0
        self._unlogged = 0

    def take(self, now: float) -> bool:
        self._tokens = min(LOG_BURST, self._tokens + (now - self._at) * LOG_PER_S)
        self._at = now
        if self._tokens < 1:
            self._unlogged += 1
            return False
        self._tokens -= 1
        return True

    def unlogged(self) -> int:
        """Return the number of lines that were suppressed since the last one, and reset it."""
        count, self._unlogged = self._unlogged, 0
        return count


def first_byte_kind(first_bytes: bytes) -> str | None:
    """Classify a connection as TLS if it starts with a TLS handshake record.

    Everything else is treated as clear text, which the RPC handshake then accepts or refuses.

    >>> first_byte_kind(b"\\x16\\x03"), first_byte_kind(b"GD2R")
    ('tls', 'clear')
    """
    return None if not first_bytes else "tls" if first_bytes[0] == 0x16 else "clear"


async def _listen(host: str, port: int) -> list[socket.socket]:
    """Listen on every address of `host`, or on all addresses if it is empty. Raises OSError."""
    found = await asyncio.get_running_loop().getaddrinfo(
        host or None, port, type=socket.SOCK_STREAM, flags=socket.AI_PASSIVE
    )
    listeners: list[socket.socket] = []
    try:
        for family, address in dict.fromkeys((family, place) for family, _, _, _, place in found):
            try:
                listeners.append(socket.create_server(address, family=family, backlog=BACKLOG))
            except OSError as error:
                if error.errno != errno.EAFNOSUPPORT:  # Tolerate a machine without IPv6.
                    raise
    except OSError:
        for listener in listeners:
            listener.close()
        raise
    return listeners


def _listen_text(host: str, port: int, error: OSError) -> str:
    where = f"{host}:{port}"
    if error.errno == errno.EADDRINUSE:
        return (
            f"peer RPC: {where} is in use by another process: "
            "stop it, or set peeraddress to a free address"
        )
    if error.errno == errno.EADDRNOTAVAIL:
        return f"peer RPC: {where} is not an address of this machine: correct peeraddress"
    return f"peer RPC: cannot listen on {where}: {error.strerror or error}; check peeraddress"
