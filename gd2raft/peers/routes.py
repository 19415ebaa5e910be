"""Lists the addresses at which a peer is dialled if its recorded address does not reach it.

They come from the peer's record, and from the connections that the peer has opened to this one. A
peer that has moved is therefore found before the pool can record its new address, which may need
that very link. Every dial proves the peer's identity, so a wrong address does no harm.

Nothing here is stored, and clients never learn of these addresses.
"""

from gd2raft.core.addresses import host_of, join_address, named_addresses, port_of
from gd2raft.peers.membership.pool_membership import PoolMembership
from gd2raft.peers.names import Names
from gd2raft.rpc.connection import Connection


class Routes:
    def __init__(self, pool: PoolMembership, names: Names) -> None:
        self._pool = pool
        self._names = names
        self._called_from: dict[str, str] = {}  # peer id -> its last source address and its port

    def note_caller(self, connection: Connection) -> None:
        """Remember where a member's connection comes from."""
        if connection.join_mode or not self._pool.is_open:
            return
        peer_id = connection.peer.peer_id
        port = port_of(connection.peer.address)
        if port and not self._pool.is_guest(peer_id) and self._pool.is_member(connection):
            self._called_from[peer_id] = join_address(host_of(connection.remote), port)

    def others(self, address: str, peer_id: str) -> list[str]:
        """Return the alternatives to `address`. Without a peer id, they are only its last lookup."""
        found = self._names.remembered(address)
        peer = self._pool.view().peer(peer_id) if peer_id and self._pool.is_open else None
        if peer is not None:
            found += (*peer.addresses, *named_addresses(peer))
            if peer_id in self._called_from:
                found.append(self._called_from[peer_id])
        return found
