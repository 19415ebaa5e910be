"""Reports each peer's fitness to be a voter. This implements the autopilot's Lead interface."""

import itertools
from typing import Protocol

from gd2raft.core import model
from gd2raft.core.pool.liveness import Liveness
from gd2raft.core.pool.membership import VOTERS_MAX, Candidate, VotersWished, voters_wanted
from gd2raft.log_shipping.feed import LARGE_POOL
from gd2raft.membership import Membership
from gd2raft.peers.membership.member_list import MemberList
from gd2raft.peers.peer_client import PeerClient
from gd2raft.peers.store_backend import PoolStore
from gd2raft.tasks import loop_time

UNKNOWN_LAG = 1 << 60


class Member(Membership, Protocol):
    liveness: Liveness
    member_list: MemberList

    @property
    def store(self) -> PoolStore: ...
    def voters(self) -> frozenset[str]: ...
    def wished(self) -> VotersWished: ...


class VoteCandidates:
    def __init__(self, member: Member, peers: PeerClient) -> None:
        self._member = member
        self._peers = peers
        self.peer_id, self.wished = member.peer_id, member.wished
        self.leads, self.voters, self.online = member.leads, member.voters, member.online

    def candidates_for_vote(self) -> list[Candidate]:
        now, liveness = loop_time(), self._member.liveness
        since = self._member.member_list.known_since
        return [
            Candidate(
                id=peer.id,
                zone=peer.zone or peer.id,
                gone_s=0.0
                if peer.id == self._member.peer_id
                else liveness.gone_s(peer.id, now, since.get(peer.id, now)),
                seen_s=liveness.seen_s(peer.id, now),
                unbroken=liveness.unbroken(peer.id),
                in_maintenance=peer.in_maintenance,
            )
            for peer in self._peers_to_weigh()
        ]

    def _peers_to_weigh(self) -> list[model.Peer]:
        """Return all peers, or only the voters and a few others if a large pool needs no change."""
        view, online, voters = self._member.view(), self.online(), self.voters()
        size = len(self._member.member_list.members())
        if size > LARGE_POOL and len(voters) == voters_wanted(size, self._member.wished().voters):
            voting = list(filter(None, map(view.peer, voters & online)))
            if len({peer.zone or peer.id for peer in voting}) == len(voters):
                others = list(itertools.islice((p for p in online if p not in voters), VOTERS_MAX))
                # With fewer, the pool would seem to need fewer voters.
                if len(others) == VOTERS_MAX:
                    return [*voting, *filter(None, map(view.peer, others))]
        return view.peers()

    async def hand_over(self, peer_id: str) -> None:
        await self._member.store.transfer_leadership(peer_id)

    async def lag(self, peer_id: str) -> int:
        """Return how many entries the peer is behind, or UNKNOWN_LAG if it does not answer."""
        state = await self._peers.state(peer_id)
        if state is None:
            return UNKNOWN_LAG
        return max(0, self._member.store.status().commit_index - state.index)
