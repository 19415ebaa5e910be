"""This peer's role as a follower: chooses an upstream and applies what the upstream sends.

This implements the Guide and Sink interfaces of log_shipping/follower.py, which owns the connection.
"""

import random
from collections.abc import Callable, Sequence
from typing import Protocol

from gd2raft.core import model
from gd2raft.core.pool.membership import upstreams, voters_wanted
from gd2raft.log_shipping.follower import OPEN_TIMEOUT_S, Follower, Upstream
from gd2raft.log_shipping.null_log import NoLog
from gd2raft.log_shipping.snapshot_transfer import fetch_snapshot
from gd2raft.membership import Membership
from gd2raft.peers.identity import Identity
from gd2raft.peers.membership.online_peers import OnlinePeers
from gd2raft.peers.membership.standing import Standing
from gd2raft.peers.store_backend import PoolStore
from gd2raft.rpc import methods
from gd2raft.rpc.connection import Connection
from gd2raft.rpc.pool import ConnectionPool
from gd2raft.store.raft.log import Entry
from gd2raft.store.raft.raft_store import RaftStore
from gd2raft.store.raft.timelines import Position
from gd2raft.store.state_watch import StateWatch
from gd2raft.tasks import loop_time
from gd2raft.timeouts import scaled

ELECTION_S = 1.0
"""Time for which a voter without a leader dials no peer. Handshakes would delay the election."""
ASKED_MAX = 8
"""Number of non-voters that a voter without a leader queries in each round, besides the voters.

It asks them who the leader is and whether it has been detached.
"""


class Member(Membership, Protocol):
    identity: Identity
    log: RaftStore | NoLog
    online_peers: OnlinePeers
    standing: Standing

    @property
    def store(self) -> PoolStore: ...
    def members(self) -> frozenset[str]: ...
    def votes(self) -> bool: ...
    def known_voters(self) -> Sequence[str]: ...
    def suspect_history(self, peer_id: str, why: str) -> None: ...
    def on_upstream_change(self) -> None: ...


class Following:
    """Guides the follower. `detached(why)` is called when the pool reports this peer as removed."""

    def __init__(
        self,
        member: Member,
        watch: StateWatch,
        connections: ConnectionPool,
        detached: Callable[[str], None],
    ) -> None:
        self._member = member
        self._store = member.store
        self._online = member.online_peers
        self._watch = watch
        self._connections = connections
        self._detached = detached
        self._leaderless_since: float | None = None
        self._chance = random.Random()
        self.leads = member.leads
        self.votes = member.votes
        self.began = member.on_upstream_change
        self.accept_entries = member.log.accept_entries
        self.heard_again = member.online_peers.hear_again
        self.follower = Follower(self, self, self._dial, self._fetch_snapshot, chance=self._chance)

    # Choosing an upstream

    def candidates(self) -> list[Upstream]:
        member = self._member
        if isinstance(member.log, RaftStore) and member.log.is_suspended:
            return []
        chosen = self._of_voter() if self.votes() else self._of_learner()
        if chosen is None:
            return []
        found = [Upstream(p, address) for p in chosen if (address := member.address_of(p))]
        seeds = () if found and member.peer_id in member.members() else member.identity.seeds
        return found + [Upstream("", address) for address in seeds]

    def _of_voter(self) -> list[str] | None:
        """Return a voter's upstream candidates, or None if it should follow no peer for now."""
        status, me = self._store.status(), self._member.peer_id
        if status.leader:
            self._leaderless_since = None
            return None if status.leader == me else [status.leader]
        self._leaderless_since = self._leaderless_since or loop_time()
        if loop_time() - self._leaderless_since < ELECTION_S:
            return None
        voters = sorted({*status.voters} - {me})
        rest = sorted(self._member.members() - {me, *voters})
        if len(rest) > ASKED_MAX:
            rest[1:] = self._chance.sample(rest[1:], ASKED_MAX - 1)  # Keep the first choice.
        return voters + rest

    def _of_learner(self) -> list[str]:
        me, members = self._member.peer_id, self._member.members()
        voters = self._member.known_voters()
        chosen = [p for p in upstreams(me, voters, members) if p != me] or sorted(members - {me})
        # A learner's log does not advance while it is being promoted. If the leader leaves at that
        # moment, the log may name only voters that have left.
        chosen += [p for p in self._online.reported_voters if p not in (me, *chosen, *voters)]
        cluster = self._member.view().cluster()
        if len(voters) < voters_wanted(len(members), cluster.voters if cluster else 0):
            # The log ends before the last promotions, so any other member may be a voter by now.
            chosen += sorted(members - {me, *chosen})[:ASKED_MAX]
        return chosen

    def others(self) -> list[model.Peer]:
        """Return the other peers of the pool, with this peer's upstream candidates first."""
        first = [upstream.peer_id for upstream in self.candidates()]
        ranked = sorted(
            self._member.members() - {self._member.peer_id},
            key=lambda p: (first.index(p) if p in first else len(first), p),
        )
        return list(filter(None, map(self._member.view().peer, ranked)))

    async def _dial(self, address: str, peer_id: str) -> Connection:
        self._member.standing.name([peer_id])
        connection = await self._connections.dial(
            address,
            expect_peer_id=peer_id or None,
            timeout_s=scaled(OPEN_TIMEOUT_S),
            on_close=lambda _: self.follower.wake(),
        )
        if not peer_id:
            self._member.standing.name_seed(connection)
        return connection

    # Information sent to the upstream

    def member_since(self) -> int:
        return self._member.identity.joined_index

    @property
    def last_applied(self) -> tuple[int, int]:
        return self._store.last_applied

    @property
    def position(self) -> Position:
        log = self._member.log
        return log.position if isinstance(log, RaftStore) else Position(*self.last_applied)

    def below(self) -> frozenset[str]:
        return self._online.liveness.below(loop_time())

    # Information received from the upstream

    def take_entries(self, entries: Sequence[Entry]) -> bool:
        self._watch.hold()
        try:
            return self._member.log.take_entries(entries)
        finally:
            self._watch.release()

    async def _fetch_snapshot(self, connection: Connection) -> None:
        await fetch_snapshot(connection, self._member.log)

    def heard(self, state: methods.PoolState | None) -> None:
        if state is None or not state.leader:
            self._member.on_upstream_change()
        if state is None:
            if not self.votes() and self._online.is_old(loop_time()):
                self._member.log.note_leader("", 0, False)
            return
        self._online.hear(state, loop_time())
        self._member.standing.name((state.leader, *state.voters))
        if not self.votes():
            self._member.log.note_leader(state.leader, state.term, state.quorum)

    def removed(self) -> None:
        self._detached("the pool reports that this peer is not a member")

    def contradicted(self, upstream: str) -> None:
        self._member.suspect_history(upstream, "the upstream peer lacks this peer's last entry")
