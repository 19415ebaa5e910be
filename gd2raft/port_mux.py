"""Serves several protocols on one port by peeking at each connection's first bytes.

`classify` is a pure function that recognizes the protocols of the client port. `PortMux` accepts
connections and hands them over unread. It knows nothing about a protocol beyond its first bytes.
"""

import asyncio
import errno
import functools
import re
import socket
from collections.abc import Awaitable, Callable, Mapping
from typing import Literal

from structlog.typing import FilteringBoundLogger as Log

from gd2raft.core.addresses import canonical
from gd2raft.core.security.connection_shares import ConnectionShares

Kind = Literal["http", "sunrpc", "tls", "garbage"]
Handoff = Callable[[socket.socket], Awaitable[None]]
Classify = Callable[[bytes], str | None]

PEEK_BYTES = 32
_METHOD = re.compile(rb"[A-Z]{1,20}( .*)?", re.DOTALL)
_OUT_OF_RESOURCES = {errno.EMFILE, errno.ENFILE, errno.ENOBUFS, errno.ENOMEM}
_ACCEPT_PAUSE_S = 0.2
_STALLED_PAUSE_S = 0.1
_HANDOVER_S = 5.0


def classify(first_bytes: bytes) -> Kind | None:
    """Return the connection's protocol, or None if more bytes are needed.

    An ONC RPC record starts with a record mark: the top bit, then a length whose high byte is
    always 0. HTTP starts with a method and a space, and TLS with a version 3.x handshake record.

    >>> classify(b"GET /v1/peers"), classify(bytes.fromhex("8000008c")), classify(b"PO")
    ('http', 'sunrpc', None)
    """
    if not first_bytes:
        return None
    if first_bytes[0] in (0x80, 0x00):
        return "sunrpc"
    if first_bytes[0] == 0x16:
        return None if len(first_bytes) < 2 else "tls" if first_bytes[1] == 3 else "garbage"
    if not (match := _METHOD.fullmatch(first_bytes)):
        return "garbage"
    return "http" if match[1] else None


class PortMux:
    """Accepts connections on `listener` and hands each one, unread and non-blocking, to a server.

    `kind_of` identifies the protocol, and `handoffs` has the server for each supported one. A
    connection is closed if it is silent for `decide_s`, uses an unsupported protocol, or is the
    oldest of the machine that holds the most of over `undecided_max` silent connections. If file descriptors run out, accepting
    pauses and then resumes.
    """

    def __init__(
        self,
        listener: socket.socket,
        handoffs: Mapping[str, Handoff],
        *,
        log: Log,
        kind_of: Classify = classify,
        decide_s: float = 10.0,
        undecided_max: int = 256,
    ) -> None:
        listener.setblocking(False)
        self._listener = listener
        self._handoffs = handoffs
        self._kind_of = kind_of
        self._log = log
        self._decide_s = decide_s
        self._undecided_max = undecided_max
        self._undecided = ConnectionShares[asyncio.Task[bool]]()
        self._handing_over: set[asyncio.Task[bool]] = set()

    @property
    def undecided(self) -> int:
        return len(self._undecided)

    async def run(self) -> None:
        """Accept until cancelled, then close the listener and all undecided connections."""
        try:
            while True:
                if (sock := await self._accept()) is not None:
                    self._admit(sock)
                    # Yield to other tasks, because accepting from a full backlog never blocks.
                    await asyncio.sleep(0)
        finally:
            self._listener.close()
            for task in self._undecided.connections():
                task.cancel()
            if tasks := {*self._undecided.connections(), *self._handing_over}:
                await asyncio.wait(tasks, timeout=_HANDOVER_S)

    async def _accept(self) -> socket.socket | None:
        try:
            return (await asyncio.get_running_loop().sock_accept(self._listener))[0]
        except OSError as error:
            if self._listener.fileno() < 0 or error.errno in (errno.EBADF, errno.EINVAL):
                raise  # The listener was closed, which is a bug.
            if error.errno in _OUT_OF_RESOURCES:
                self._log.warning(
                    "cannot accept a connection because the daemon is out of file descriptors or "
                    "memory, trying again; check its limits",
                    cause=str(error),
                    pause_s=_ACCEPT_PAUSE_S,
                )
                await asyncio.sleep(_ACCEPT_PAUSE_S)
            return None  # Otherwise the client disconnected before it was accepted.

    def _admit(self, sock: socket.socket) -> None:
        if len(self._undecided) >= self._undecided_max:
            self._undecided.take_oldest().cancel()
        task = asyncio.create_task(self._decide(sock))
        self._undecided.add(remote_host(sock), task)
        task.add_done_callback(functools.partial(self._done, sock))

    def _done(self, sock: socket.socket, task: asyncio.Task[bool]) -> None:
        self._undecided.discard(task)
        self._handing_over.discard(task)
        if task.cancelled() or not task.result():
            sock.close()

    async def _decide(self, sock: socket.socket) -> bool:
        """Hand the socket to its server. Return True if the server now owns it."""
        kind = await self._kind(sock)
        handoff = self._handoffs.get(kind)
        if handoff is None:
            return False
        task = asyncio.current_task()
        assert task is not None
        self._undecided.discard(task)
        self._handing_over.add(task)
        try:
            await handoff(sock)
        except Exception as error:
            self._log.error(
                "internal error while setting up a new connection on the client port; please "
                "report this bug (see `gd2 support-bundle --help`)",
                kind=kind,
                cause=repr(error),
                exc_info=True,
            )
            return False
        return True

    async def _kind(self, sock: socket.socket) -> str:
        try:
            async with asyncio.timeout(self._decide_s):
                return await self._peek(sock)
        except TimeoutError:
            self._log.debug(
                "connection closed: it sent no recognizable data in time", decide_s=self._decide_s
            )
        except OSError as error:
            self._log.debug("connection lost before its protocol was identified", cause=str(error))
        return ""

    async def _peek(self, sock: socket.socket) -> str:
        seen = 0
        while True:
            await _readable(sock)
            first = sock.recv(PEEK_BYTES, socket.MSG_PEEK)
            if not first:
                return ""
            if (kind := self._kind_of(first)) is not None:
                return self._verdict(sock, kind, first)
            # Peeked bytes stay readable, so without a low-water mark every wait would return at
            # once. Even with it, the end of the stream is readable without bringing a new byte.
            sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVLOWAT, len(first) + 1)
            if len(first) == seen:
                await asyncio.sleep(_STALLED_PAUSE_S)
            seen = len(first)

    def _verdict(self, sock: socket.socket, kind: str, first: bytes) -> str:
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVLOWAT, 1)
        if self._handoffs.get(kind) is None:
            self._log.warning(
                "connection closed: unsupported protocol; the client port accepts only HTTP, "
                "TLS and GlusterFS RPC",
                first_bytes=first.hex(),
            )
        return kind


def remote_host(sock: socket.socket) -> str:
    """Return the address of the other end, or "" if it is gone or uses a unix socket."""
    try:
        return "" if sock.family == socket.AF_UNIX else canonical(sock.getpeername()[0])
    except OSError:
        return ""


async def _readable(sock: socket.socket) -> None:
    loop = asyncio.get_running_loop()
    ready: asyncio.Future[None] = loop.create_future()

    def mark() -> None:
        if not ready.done():
            ready.set_result(None)

    loop.add_reader(sock.fileno(), mark)
    try:
        await ready
    finally:
        loop.remove_reader(sock.fileno())
