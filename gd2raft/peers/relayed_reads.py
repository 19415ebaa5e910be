"""Relays a starting peer's first read index request through its upstream.

Without this, thousands of peers that start together would each perform a TLS handshake with the
leader for one request. The upstream queries the leader after it receives the request, so the index
is equally valid (Raft thesis, section 6.4). Later reads go directly to the leader, so that a hung
upstream cannot delay them.
"""

import contextlib

from gd2raft.log_shipping.follower import Follower
from gd2raft.log_shipping.null_log import NoLog
from gd2raft.membership import Membership
from gd2raft.peers.peer_client import PeerClient
from gd2raft.rpc import methods
from gd2raft.rpc.errors import RpcError
from gd2raft.store.raft.forwarding import READ_INDEX, decode_answer
from gd2raft.store.raft.raft_store import RaftStore

RELAY = b"relay"
"""A store.read payload that a leader of any version treats as READ_INDEX."""


class RelayedReads:
    def __init__(
        self, membership: Membership, log: RaftStore | NoLog, follower: Follower, peers: PeerClient
    ) -> None:
        self._membership = membership
        self._log = log
        self._follower = follower
        self._peers = peers

    async def forward(self, leader: str, question: bytes, timeout_s: float) -> bytes:
        """Return the leader's answer to store.read. Raises TimeoutError, OSError or StoreError."""
        upstream = self._follower.connection
        if question == READ_INDEX and upstream is not None and not self._membership.current:
            half_s = timeout_s / 2
            request = methods.Forwarded(RELAY, int(half_s * 1000))
            with contextlib.suppress(RpcError):
                answer = await upstream.call(methods.STORE_READ, request, timeout_s=half_s)
                if decode_answer(answer.payload).index:  # Older upstreams answer "not-leader".
                    return answer.payload
        return await self._peers.forward_read(leader, question, timeout_s)

    async def answer(self, question: bytes, timeout_s: float) -> bytes:
        """Answer another peer's store.read, relaying it to the leader if requested."""
        leader = self._membership.store.status().leader
        if question == RELAY and leader not in ("", self._membership.peer_id):
            with contextlib.suppress(TimeoutError, OSError):
                return await self._peers.forward_read(leader, READ_INDEX, timeout_s)
        return await self._log.handle_forward_read(question, timeout_s)
