"""The read index by which a peer becomes current after its start, asked through its upstream.

When thousands start together, each would else make a TLS handshake with the leader for this one
question. The upstream asks the leader after it was asked itself, so the index is as good (Raft
thesis 6.4). Later reads go to the leader: they must not wait for an upstream that hangs.
"""

from __future__ import annotations

import contextlib

from gd2raft.membership import Membership
from gd2raft.peers.peer_client import PeerClient
from gd2raft.replication.follower import Follower
from gd2raft.replication.null_log import NoLog
from gd2raft.rpc import methods
from gd2raft.rpc.errors import RpcError
from gd2raft.store.raft.forwarding import READ_INDEX, decode_answer
from gd2raft.store.raft.raft_store import RaftStore

RELAY = b"relay"
"""A payload of store.read, which a leader of any version takes for READ_INDEX."""


class RelayedReads:
    def __init__(
        self, membership: Membership, log: RaftStore | NoLog, follower: Follower, peers: PeerClient
    ) -> None:
        self._membership = membership
        self._log = log
        self._follower = follower
        self._peers = peers

    async def forward(self, leader: str, question: bytes, timeout_s: float) -> bytes:
        """The leader's answer to store.read. Raises TimeoutError, OSError, StoreError."""
        upstream = self._follower.connection
        if question == READ_INDEX and upstream is not None and not self._membership.current:
            half_s = timeout_s / 2
            request = methods.Forwarded(RELAY, int(half_s * 1000))
            with contextlib.suppress(RpcError):
                answer = await upstream.call(methods.STORE_READ, request, timeout_s=half_s)
                if decode_answer(answer.payload).index:  # an older upstream says "not-leader"
                    return answer.payload
        return await self._peers.forward_read(leader, question, timeout_s)

    async def answer(self, question: bytes, timeout_s: float) -> bytes:
        """What another peer is told."""
        leader = self._membership.store.status().leader
        if question == RELAY and leader not in ("", self._membership.peer_id):
            with contextlib.suppress(TimeoutError, OSError):
                return await self._peers.forward_read(leader, READ_INDEX, timeout_s)
        return await self._log.handle_forward_read(question, timeout_s)
