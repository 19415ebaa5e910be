"""The methods of the peer RPC that compare histories and confirm the second copy."""

import hmac

from gd2raft.core.security.former_peers import FORMER_PEERS
from gd2raft.log_shipping.null_log import WHY
from gd2raft.peers.history.continuity import Continuity
from gd2raft.peers.history.history_client import Other, proof_of_secret
from gd2raft.peers.membership.pool_membership import PoolMembership
from gd2raft.rpc import methods
from gd2raft.rpc.connection import Connection
from gd2raft.rpc.dispatch import Handlers
from gd2raft.rpc.errors import RpcRefusal


class HistoryRpc:
    def __init__(self, pool: PoolMembership) -> None:
        self._pool = pool

    def handlers(self) -> Handlers:
        return {
            methods.HISTORY_COMPARE: self.on_compare,
            methods.HISTORY_STATE: self.on_state,
            methods.HISTORY_KEEP: self.on_keep,
            methods.FOLLOW_STORED: self.on_stored,
        }

    def on_compare(
        self, connection: Connection, query: methods.HistoryQuery
    ) -> methods.HistoryAnswer:
        return self._continuity().on_compare(
            connection, query, trusted=self._trusts(connection, query.proof)
        )

    async def on_state(
        self, connection: Connection, request: methods.SnapshotRequest
    ) -> methods.SnapshotChunk:
        self._require_trust(connection, request.proof)
        return await self._continuity().states.on_request(connection, request)

    async def on_keep(self, connection: Connection, choice: methods.HistoryChoice) -> methods.Empty:
        await self._pool.switched()
        self._require_trust(connection, choice.proof)
        await self._continuity().keep(Other(choice.peer_id, choice.address))
        return methods.Empty()

    def on_stored(self, connection: Connection, stored: methods.Stored) -> methods.StoredReply:
        copy = self._pool.member.second_copy
        return copy.on_stored(connection, stored) if copy else methods.StoredReply(False)

    def _require_trust(self, connection: Connection, proof: bytes) -> None:
        if not self._trusts(connection, proof):
            raise RpcRefusal(
                "no-member", "the history of configuration changes is only for members of the pool"
            )

    def _trusts(self, connection: Connection, proof: bytes) -> bool:
        """Return whether the caller is a member, or may have joined after this peer's backup.

        The latter must have the REST secret, with which it could make any change anyway.
        """
        pool, key = self._pool, connection.link.key
        if pool.is_member(connection):
            return True
        detached = pool.store.get(FORMER_PEERS + connection.peer.peer_id) is not None
        proven = hmac.compare_digest(proof, proof_of_secret(pool.secret, key))
        return bool(key) and proven and not detached

    def _continuity(self) -> Continuity:
        if (continuity := self._pool.member.continuity) is None:
            raise RpcRefusal("in-etcd", WHY)
        return continuity
