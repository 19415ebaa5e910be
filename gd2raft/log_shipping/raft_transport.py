"""Carries Raft messages between voters, over one connection per voter that is opened on demand.

Messages may be lost.

In two cases a message is sent over the other peer's incoming connection instead. A newly invited
peer does not know the leader's address yet. And a peer that is unreachable at its recorded address
may have moved, in which case its vote may be needed to commit the new address.
"""

import asyncio
from collections import defaultdict
from collections.abc import Awaitable, Callable

import structlog

from gd2raft.rpc import methods
from gd2raft.rpc.connection import Connection
from gd2raft.rpc.errors import RpcError
from gd2raft.tasks import cancel_tasks, loop_time

DIAL_PAUSE_S = (0.05, 1.0)
WAITING_MAX = 256
WAITING_BYTES_MAX = 4 * 1024 * 1024

log = structlog.get_logger("raft-transport")


class _Line:
    """The connection to one peer, and the messages that are waiting for it to open."""

    def __init__(self) -> None:
        self.connection: Connection | None = None
        self.incoming: Connection | None = None  # The connection that the other peer opened.
        self.waiting: list[bytes] = []
        self.waiting_bytes = 0
        self.dialling: asyncio.Task[None] | None = None
        self.pause_s = DIAL_PAUSE_S[0]
        self.not_before = 0.0
        self.missed_at = ""  # The address of the last failed connection attempt.


class RaftTransport:
    """Sends Raft messages to other voters.

    `dial` opens a dedicated connection to a peer. `address_of` returns a peer's address, or an
    empty string if it is unknown. While `muted` returns true, no messages are sent or accepted.
    """

    def __init__(
        self,
        dial: Callable[[str, str], Awaitable[Connection]],
        address_of: Callable[[str], str],
        muted: Callable[[], bool] = lambda: False,
    ) -> None:
        self._dial = dial
        self._address_of = address_of
        self.muted = muted
        self._lines: defaultdict[str, _Line] = defaultdict(_Line)

    def send(self, peer_id: str, message: bytes) -> None:
        line = self._lines[peer_id]
        connection = line.connection
        if connection is None or connection.closed:
            connection = self._incoming(peer_id, line)
        if connection is not None:
            if not self.muted():
                connection.notify(methods.RAFT_MESSAGE, methods.RaftMessage(message))
            return
        # Connect even while muted. This peer stays muted for as long as the other peer rejects it
        # as a duplicate, and only a connection attempt reveals that.
        if (
            not self.muted()
            and len(line.waiting) < WAITING_MAX
            and line.waiting_bytes + len(message) <= WAITING_BYTES_MAX
        ):
            line.waiting.append(message)
            line.waiting_bytes += len(message)
        if line.dialling is None:
            line.dialling = asyncio.create_task(
                self._connect(peer_id, line), name=f"dial voter {peer_id}"
            )

    def heard(self, connection: Connection) -> None:
        """Record that a Raft message arrived on this connection."""
        self._lines[connection.peer.peer_id].incoming = connection

    def came_by(self, connection: Connection) -> bool:
        """Return whether the peer's most recent Raft message arrived on this connection."""
        line = self._lines.get(connection.peer.peer_id)
        return line is not None and line.incoming is connection

    def instance_of(self, peer_id: str) -> str:
        """Return the instance id of the peer's process that last sent a message, or "" if none."""
        line = self._lines.get(peer_id)
        return line.incoming.peer.instance if line is not None and line.incoming is not None else ""

    def _incoming(self, peer_id: str, line: _Line) -> Connection | None:
        """Return the peer's incoming connection if there is no other known way to reach it."""
        if (
            line.incoming is not None
            and not line.incoming.closed
            and self._address_of(peer_id) in ("", line.missed_at)
        ):
            return line.incoming
        return None

    async def _connect(self, peer_id: str, line: _Line) -> None:
        address = self._address_of(peer_id)
        try:
            if address == line.missed_at and (pause := line.not_before - loop_time()) > 0:
                await asyncio.sleep(pause)
                address = self._address_of(peer_id)
            line.connection = await self._dial(address, peer_id)
            line.pause_s, line.missed_at = DIAL_PAUSE_S[0], ""
            for message in line.waiting if not self.muted() else ():
                line.connection.notify(methods.RAFT_MESSAGE, methods.RaftMessage(message))
        except (RpcError, OSError, TimeoutError, ValueError) as error:
            log.debug("a voter can't be reached", peer=peer_id, error=str(error))
            line.pause_s = min(DIAL_PAUSE_S[1], line.pause_s * 2)
            line.not_before = loop_time() + line.pause_s
            line.missed_at = address
        finally:
            line.waiting, line.waiting_bytes, line.dialling = [], 0, None

    async def close(self) -> None:
        for line in self._lines.values():
            if line.dialling is not None:
                await cancel_tasks(line.dialling)
            if line.connection is not None:
                await line.connection.close("this peer is stopping or leaving the pool")
        self._lines.clear()
