"""The second copy of each change in a pool of two.

The learner writes each entry to its disk and confirms it. The voter holds its answers back until
then (store/raft/mirror.py). The confirmations also tell the learner whether the voter can have
answered anything on its own, which `gd2 cluster recover begin` reports.
"""

from __future__ import annotations

import asyncio
import contextlib
import time
from collections.abc import Callable
from typing import Protocol

from gd2raft.core.pool import feature_levels
from gd2raft.membership import Membership
from gd2raft.peers.exit_check import refuses_connections
from gd2raft.replication.feed import Feed
from gd2raft.replication.follower import Follower
from gd2raft.rpc import methods
from gd2raft.rpc.connection import Connection
from gd2raft.rpc.errors import RpcError
from gd2raft.store.interface import StoreError
from gd2raft.store.raft.errors import StorageError
from gd2raft.store.raft.mirror import PROMISE_S, Partner
from gd2raft.store.raft.raft_store import RaftStore
from gd2raft.tasks import Worker, loop_time, wait_event

CONFIRM_EVERY_S = 1.0
CONFIRM_S = 5.0
EXIT_POLL_S = 0.1
SINGLE_COPY = "SINGLE_COPY"


class Member(Membership, Protocol):
    feed: Feed
    follower: Follower

    def members(self) -> frozenset[str]: ...


class SecondCopy(Worker):
    """`sync_commit_index` makes the stored commit index durable."""

    task_name = "second copy"

    def __init__(
        self, member: Member, store: RaftStore, sync_commit_index: Callable[[], None]
    ) -> None:
        self._member = member
        self._store = store
        self._sync_commit_index = sync_commit_index
        self._wake = asyncio.Event()
        self._synced = 0
        self._confirms = False
        self._promised_until = 0.0
        self.complete_at = 0.0
        """When this learner last had every answered change, in seconds since the epoch, or 0."""
        self.voter_exited = False
        """The voter's daemon exited while this learner had every change, and has not run since."""

    def wake(self) -> None:
        """Note that the members, the role or the upstream may have changed."""
        self._wake.set()

    def applied(self) -> None:
        """Note that an entry was applied. Every peer calls this for every entry."""
        if self._confirms:
            self._wake.set()

    def other(self) -> str:
        """Return the other peer's id in a pool of two, and "" in any other pool."""
        member = self._member
        members = member.members()
        if len(members) != 2 or member.peer_id not in members:
            return ""
        enabled = feature_levels.enabled(member.view(), "second-copy")
        return min(members - {member.peer_id}) if enabled else ""

    # On the voter

    def partner(self) -> Partner:
        other = self.other()
        if not other or self._store.status().voters != (self._member.peer_id,):
            return Partner.NONE
        return Partner.ONLINE if other in self._member.online() else Partner.OFFLINE

    def on_stored(self, connection: Connection, stored: methods.Stored) -> methods.StoredReply:
        if not self._member.feed.is_verified(connection) or self.partner() is Partner.NONE:
            return methods.StoredReply(False)
        applied = self._store.last_applied[0]
        return methods.StoredReply(self._store.mirror.confirm(stored.index, applied))

    def notices(self) -> list[methods.Notice]:
        partner = self.partner()
        if partner is Partner.NONE or not self._member.leads() or self._store.mirror.is_waiting:
            return []
        view, other = self._member.view(), self.other()
        why = "is offline" if partner is Partner.OFFLINE else "does not confirm that it stored them"
        text = (
            f"changes to the configuration are stored only on peer {view.host(self._member.peer_id)}, "
            f"because peer {view.host(other)} {why}"
        )
        return [methods.Notice(SINGLE_COPY, other, text)]

    # On the learner

    async def _run(self) -> None:
        while True:
            self._wake.clear()
            connection = self._member.follower.following
            self._confirms = bool(self.other()) and not self._store.is_voter
            if not self._confirms:
                self._store.write_lazily()
                self.voter_exited, self.complete_at = False, 0.0
                await self._wake.wait()
            elif connection is not None:
                await self._confirm(connection)
                await wait_event(self._wake, CONFIRM_EVERY_S)
            else:
                await self.watch_voter()
                soon = loop_time() < self._promised_until
                await wait_event(self._wake, EXIT_POLL_S if soon else CONFIRM_EVERY_S)

    async def _confirm(self, connection: Connection) -> None:
        self.voter_exited = False
        with contextlib.suppress(RpcError, TimeoutError, StoreError, StorageError):
            async with asyncio.timeout(CONFIRM_S):
                index = await self._store.make_durable()
                if index != self._synced:
                    # Otherwise this peer would not count the entries as committed after a power cut.
                    await asyncio.to_thread(self._sync_commit_index)
                    self._synced = index
            sent_at, stored = loop_time(), methods.Stored(index)
            reply = await connection.call(methods.FOLLOW_STORED, stored, timeout_s=CONFIRM_S)
            if reply.complete:
                self._promised_until, self.complete_at = sent_at + PROMISE_S, time.time()

    async def watch_voter(self) -> None:
        """Update `voter_exited`. Only a refused connection proves that a daemon is not running."""
        if self.voter_exited or loop_time() < self._promised_until:
            refused = await refuses_connections(self._member.address_of(self.other()))
            in_time = self.voter_exited or loop_time() < self._promised_until
            self.voter_exited = refused and in_time
