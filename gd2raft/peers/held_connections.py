"""Holds a connection to each of some peers, and tells whether their machines still hold it too.

A daemon can wait a long time for its disk or for the processor while its bricks work. Its kernel
still acknowledges TCP's keepalive probes, but only while the process exists and the network works.
The connection must be opened before the daemon stalls, because only the handshake proves which peer
is at the other end.
"""

from collections.abc import Set as AbstractSet

from gd2raft.membership import Membership
from gd2raft.rpc.connection import Connection
from gd2raft.rpc.errors import RpcError
from gd2raft.rpc.pool import ConnectionPool
from gd2raft.tasks import KeyedQueue

ACKNOWLEDGED_S = 2.5
"""A machine holds its connection for this long after it has acknowledged a probe."""
REDIAL_S = 1.0


class HeldConnections:
    def __init__(self, membership: Membership, connections: ConnectionPool) -> None:
        self._membership = membership
        self._connections = connections
        self._wanted: frozenset[str] = frozenset()
        self._open: dict[str, Connection] = {}
        self._holding = KeyedQueue("connection for server quorum", self._hold)

    def watch(self, peer_ids: AbstractSet[str]) -> None:
        """Keep a connection to exactly these peers."""
        for peer_id in self._wanted - peer_ids:
            self._holding.drop(peer_id)
        for peer_id in peer_ids - self._wanted:
            self._holding.wake(peer_id)
        self._wanted = frozenset(peer_ids)

    def connected(self) -> frozenset[str]:
        """Return the peers whose machines have just confirmed that they hold the connection."""
        return frozenset(
            peer_id
            for peer_id, connection in self._open.items()
            if connection.machine_silent_s < ACKNOWLEDGED_S
        )

    async def close(self) -> None:
        self._wanted = frozenset()
        await self._holding.close()

    async def _hold(self, peer_id: str) -> float:
        """Open a connection, wait until it closes, and return the pause before the next one."""
        if not (address := self._membership.address_of(peer_id)):
            return REDIAL_S
        try:
            connection = await self._connections.dial(address, expect_peer_id=peer_id)
        except RpcError:
            return REDIAL_S
        try:
            connection.outlast_stalls()
            self._open[peer_id] = connection
            await connection.wait_closed()
        finally:
            self._open.pop(peer_id, None)
            connection.drop("no longer needed for server quorum")
        return REDIAL_S
