"""This peer's role as an upstream: admits followers and handles their departure.

replication/feed.py decides what is sent to them.
"""

import asyncio
from collections.abc import Callable, Sequence
from functools import partial
from typing import Protocol

from gd2raft.core import model
from gd2raft.core.kv import Versioned
from gd2raft.core.pool.liveness import Liveness
from gd2raft.log_shipping.fan_out import FanOut
from gd2raft.log_shipping.feed import Feed
from gd2raft.log_shipping.follower import Follower
from gd2raft.log_shipping.null_log import NoLog
from gd2raft.membership import Membership
from gd2raft.peers.history.exit_check import ExitCheck
from gd2raft.peers.links.log_traffic import LogTraffic
from gd2raft.peers.membership.member_list import PEERS_GUARD
from gd2raft.peers.store_backend import PoolStore
from gd2raft.rpc import methods
from gd2raft.rpc.connection import Connection
from gd2raft.rpc.sockets import Resolve
from gd2raft.store.raft.raft_store import RaftStore
from gd2raft.store.raft.timelines import Position
from gd2raft.tasks import loop_time

VERIFY_S = 5.0
"""How long this peer may take to reach the position of a follower that is ahead of it."""


class Member(Membership, Protocol):
    log: RaftStore | NoLog
    feed: Feed
    follower: Follower
    liveness: Liveness
    log_traffic: LogTraffic
    resolve: Resolve

    @property
    def store(self) -> PoolStore: ...
    def members(self) -> frozenset[str]: ...
    def known_voters(self) -> Sequence[str]: ...
    def suspect_history(self, peer_id: str, why: str) -> None: ...


class Followers:
    """Handles the requests of followers. `went` is called when a daemon is found to have exited."""

    def __init__(self, member: Member, went: Callable[[], None]) -> None:
        self._member = member
        self._feed = member.feed
        self._went = went
        self._fed: Versioned | None = None  # The peers guard at the last check of the followers.
        self._only_voting: set[str] = set()  # These voters are online without following.
        self._fan_out = FanOut(member.feed, member)
        self.exit_check = ExitCheck(self._address_unless_following, self.note_exit, member.resolve)

    async def close(self) -> None:
        self._fan_out.close()
        await self.exit_check.close()

    def on_follow(
        self, connection: Connection, request: methods.FollowRequest
    ) -> methods.FollowReply:
        member, peer_id = self._member, connection.peer.peer_id
        status, members = member.store.status(), member.members()
        leader = status.leader, member.address_of(status.leader) if status.leader else ""
        position = Position(request.index, request.term, request.mark, request.checksum)
        if self._has_other_history(peer_id, position):
            return methods.FollowReply("history", *leader)
        if peer_id not in members:
            index, _ = member.store.last_applied
            knows = 0 < request.member_since <= index and status.quorum
            removed = knows and member.peer_id in members
            return methods.FollowReply("removed" if removed else "unknown", *leader)
        if not request.frames and status.role != "leader":
            return methods.FollowReply("not-leader", *leader)
        if request.frames and member.log.entries_after(request.index, 1) is None:
            return methods.FollowReply("snapshot", *leader)
        ahead = request.frames and position.index > status.applied
        verify = partial(self._verify, peer_id, position) if ahead else None
        self._feed.subscribe(
            connection,
            peer_id,
            request.index,
            entries=request.frames,
            runs=request.runs,
            verify=verify,
        )
        self._only_voting.discard(peer_id)
        member.follower.came()
        self._fan_out.follower_came()
        return methods.FollowReply("ok", *leader)

    def _has_other_history(self, peer_id: str, position: Position) -> bool:
        """Return whether the follower has applied something that this peer will never have."""
        member, status = self._member, self._member.store.status()
        if not isinstance(member.log, RaftStore):
            return False
        # An unknown peer that is ahead was not removed. This peer was restored to before its join.
        unknown = peer_id not in member.members() and position.index > status.applied
        beyond = status.role == "leader" and position.index > status.log_index
        return unknown or beyond or member.log.contradicts(position)

    async def _verify(self, peer_id: str, position: Position) -> bool:
        """Wait until this peer has reached a follower's position, and compare the two entries."""
        log = self._member.log
        assert isinstance(log, RaftStore)
        try:
            async with asyncio.timeout(VERIFY_S):
                await log.wait_applied(position.index)
            if not log.contradicts(position):
                return True
        except TimeoutError:
            pass
        self._member.suspect_history(peer_id, "a follower has entries that this peer lacks")
        return False

    def on_lease(self, connection: Connection, lease: methods.Lease) -> None:
        self._feed.lease(connection, lease)
        self._member.log_traffic.note_progress(connection.peer.peer_id, lease.index)
        # The leader must learn of arrivals before their old leases expire, and of departures so
        # that it can record an event.
        if lease.came or lease.below or lease.went:
            self._member.follower.came()

    def on_raft_message(self, peer_id: str) -> None:
        """Keep a voter online while it answers this leader, even if it has not managed to follow."""
        member, now = self._member, loop_time()
        if peer_id not in self._only_voting and peer_id in member.liveness.online(now):
            return
        if isinstance(member.log, RaftStore) and member.log.has_just_answered(peer_id):
            self._only_voting.add(peer_id)
            member.liveness.follows(peer_id, now)

    def on_connection_closed(self, connection: Connection) -> None:
        if connection.peer.peer_id in self._feed.followers:
            self.exit_check.suspect(connection.peer.peer_id)
        self._feed.unsubscribe(connection)

    def leave_out_gone(self) -> None:
        """Drop followers that were removed from the pool.

        This runs before entries are forwarded, so that a removed peer receives no later entries.
        """
        store = self._member.store
        if (guard := store.get(PEERS_GUARD)) is not self._fed:
            self._fed = guard
            for peer_id in self._feed.followers:
                if store.get(model.peer_key(peer_id)) is None:
                    self._feed.drop(peer_id)

    def _address_unless_following(self, peer_id: str) -> str:
        return "" if peer_id in self._feed.followers else self._member.address_of(peer_id)

    def note_exit(self, peer_id: str) -> None:
        """Treat a peer as offline at once, without waiting for its lease to expire."""
        if isinstance(self._member.log, RaftStore):
            self._member.log.mirror.partner_exited()
        self._only_voting.discard(peer_id)
        self._member.liveness.exited(peer_id)
        self._feed.tell_all()
        self._went()
        if self._member.follower.upstream:
            self._member.follower.wake()
