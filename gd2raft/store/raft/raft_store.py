"""`RaftStore` is the `Store` of one peer, running as a voter or as a learner.

A voter runs a Raft core, while a learner receives committed entries from the feed. Both keep the
same log in the same files and apply it with the same code. voting_mode.py switches between
them. opening.py restores the log at the start, and routing.py takes commits and reads to the leader.

This module does not depend on sockets, the peer RPC or the feed's topology. Messages, forwarded
operations and entries leave through callbacks and arrive through methods.
"""

import asyncio
import logging
import os
import random
from collections.abc import Awaitable, Callable, Sequence
from functools import partial

from gd2raft.core.kv import Commit, Event, Items, Put, Result, Versioned
from gd2raft.store.interface import NoLeader, StoreError, StoreStatus
from gd2raft.store.listing import listed
from gd2raft.store.raft import adoption, batch, messages, opening, wal
from gd2raft.store.raft import read_index as reads
from gd2raft.store.raft.callbacks import Links
from gd2raft.store.raft.clock import Clock, LoopClock
from gd2raft.store.raft.disk import Disk
from gd2raft.store.raft.errors import BadMessage, StorageError, WalCorrupt
from gd2raft.store.raft.local_log import Diverged, LocalLog
from gd2raft.store.raft.log import (
    OPERATIONS,
    Config,
    Entry,
    HardState,
    Log,
    config_command,
    first_command,
)
from gd2raft.store.raft.mirror import Mirror
from gd2raft.store.raft.pace import Pace
from gd2raft.store.raft.routing import Routing
from gd2raft.store.raft.settings import Settings
from gd2raft.store.raft.state_machine import StateMachine
from gd2raft.store.raft.storage import SNAPSHOT, WAL, Storage, load
from gd2raft.store.raft.timelines import MARK_BITS, Position
from gd2raft.store.raft.voter import Voter
from gd2raft.store.raft.voter_changes import VoterChanges
from gd2raft.store.raft.voting_mode import VotingMode
from gd2raft.store.watch import HistoryWatch

__all__ = ["Diverged", "Links", "RaftStore"]

ON_ITS_WAY_S = 0.01
"""How long awaited entries may take to arrive unrequested. A message often just precedes them."""

COMMIT_FLUSHES_MAX = 6
"""A commit can wait for a running flush, the commit hint and its own entry, and so can the opening
of its session.
"""

UNAPPLIED_BYTES_MAX = 4 * 1024 * 1024
"""Limits the decoding for a report. A leader sends no more than this without an acknowledgement."""

logger = logging.getLogger(__name__)


class RaftStore:
    """The Raft implementation of `Store`.

    Create it with open(). Initialize an empty store with bootstrap() or reset_to_learner().
    """

    def __init__(
        self,
        peer: str,
        disk: Disk,
        links: Links,
        settings: Settings,
        rng: random.Random,
        clock: Clock,
    ) -> None:
        self.now = clock.now
        self._disk = disk
        self.settings = settings
        self._rng = rng
        self.links = links
        self._local = local = LocalLog(self, disk, settings, rng, links)
        # These methods are the same for voters and learners.
        self.entries_after = local.entries_after
        self.take_entries = local.take_entries
        self.accept_entries = local.accept_entries
        self.snapshot_for_learner = local.snapshot_for_learner
        self.install_snapshot = local.install_snapshot
        self.export = local.export
        self.compact = local.compact
        self.raise_format = local.raise_format
        self.history = local.history
        self.contradicts = local.contradicts
        self.stage_adoption = local.stage_adoption
        self.make_durable = local.make_durable
        self.persist = local.persist
        self.write_lazily = local.write_lazily
        self._mode = mode = VotingMode(self, local, settings, rng, clock)
        self.follow_mode = mode.follow_mode
        self.suspend = mode.suspend
        self.resume = mode.resume
        self.note_leader = mode.note_leader
        self.mirror = Mirror(lambda: self.links.partner(), self.now)
        self.peer = peer
        self._routing = routing = Routing(self, local, mode, rng, clock)
        self._proposer = routing.proposer
        self.leads = routing.leads
        self.leader = routing.leader
        self.has_quorum = routing.has_quorum
        self.is_full = routing.is_full
        self.wait_change = routing.wait_change
        self.take_forward = routing.take_forward
        self.handle_forward_read = routing.handle_forward_read
        self._closed = False
        changes = VoterChanges(self)
        self.add_voter = changes.add_voter
        self.remove_voter = changes.remove_voter
        self.transfer_leadership = changes.transfer_leadership

    @classmethod
    async def open(
        cls,
        peer: str,
        disk: Disk,
        links: Links,
        settings: Settings | None = None,
        rng: random.Random | None = None,
        clock: Clock | None = None,
        *,
        expect: bool = False,
        known_committed: Callable[[str], tuple[int, int]] = lambda _pool: (0, 0),
        suspended: bool = False,
    ) -> RaftStore:
        """Load the store from its directory.

        An empty directory yields a store without a pool (`pool` is ""), or raises WalCorrupt if
        `expect` is true. The entries up to `known_committed(pool)` are applied immediately. That
        value is a hint saved by the last run (see commit_index_file.py).

        A `suspended` store takes no part in replication until resume() is called.
        """
        store = cls(
            peer,
            disk,
            links,
            settings or Settings(),
            rng or random.Random(os.urandom(16)),
            clock or LoopClock(),
        )
        store._mode.is_suspended = suspended
        await adoption.finish(disk, peer, store._rng)
        loaded = await disk.compute(lambda: load(disk, peer))
        if loaded is not None:
            pool = loaded.identity.pool
            hint = await disk.compute(lambda: known_committed(pool))
            await opening.restore(store._local, disk, store.settings, loaded, hint)
            if store.is_suspended and loaded.log.config.voters == (peer,):
                # A sole voter may have answered every entry of its log, whatever the hint says.
                store._local.apply_until(loaded.log.last_index)
            store.follow_mode()
        elif expect:
            raise WalCorrupt(
                disk.path(WAL),
                0,
                "it is missing, although this peer is a member of a pool (was its disk replaced?)",
                "missing",
            )
        # On a slow disk, the promise of a start has expired before this peer accepts connections.
        store.mirror.renew_promise()
        return store

    # Store: reading

    @property
    def revision(self) -> int:
        return self._local.state_machine.state.revision

    @property
    def items(self) -> Items:
        return self._local.state_machine.state.items

    def get(self, key: str) -> Versioned | None:
        return self._local.state_machine.state.get(key)

    def list(
        self, prefix: str, *, after: str = "", limit: int | None = None
    ) -> list[tuple[str, Versioned]]:
        return listed(self.items, prefix, after, limit)

    @property
    def last_events(self) -> Sequence[Event]:
        """Return the events of the newest revision."""
        return self._local.state_machine.history.last

    def watch(self, prefix: str = "", from_revision: int | None = None) -> HistoryWatch:
        return self._local.state_machine.history.watch(prefix, from_revision)

    async def wait_revision(self, revision: int, *, timeout_s: float = 3600.0) -> None:
        if self.revision < revision:
            async with asyncio.timeout(timeout_s):
                await self._expect(self._local.state_machine.wait_revision(revision))

    async def _expect(self, arrival: Awaitable[None]) -> None:
        """Wait for entries, and request them if they are late, because the feed batches them."""
        late = asyncio.get_running_loop().call_later(ON_ITS_WAY_S, self.links.on_late)
        try:
            await arrival
        finally:
            late.cancel()

    @property
    def kept_index(self) -> int:
        """Return the index of the last entry in this peer's log file (see Storage.kept_index)."""
        return self._local.storage.kept_index if self._local.storage else 0

    @property
    def last_applied(self) -> tuple[int, int]:
        return self._local.state_machine.applied

    def unapplied_puts(self) -> Sequence[Put]:
        """Return the writes in this peer's log that may still take effect."""
        log, puts = self._local.log, list[Put]()
        if log is None:
            return puts
        for entry in log.after(max(self.last_applied[0], log.base_index), UNAPPLIED_BYTES_MAX):
            if entry.kind != OPERATIONS:
                continue
            for operation in batch.decode(entry.payload):
                if operation.commit is not None:
                    puts += operation.commit.put
        return puts

    @property
    def was_recovered(self) -> bool:
        """Whether become_sole_voter() was ever used in this history."""
        log = self._local.log
        return log is not None and any(timeline.recovery for timeline in log.timelines)

    @property
    def position(self) -> Position:
        return self._local.position

    @property
    def pool(self) -> str:
        return self._local.pool

    def status(self) -> StoreStatus:
        log, applied = self._local.log, self._local.state_machine.applied[0]
        voters, last = (log.config.voters, log.last_index) if log else ((), 0)
        storage = self._local.storage
        if self._voter is None:
            role, commit_index = "learner", applied
            leader, term, quorum = self._mode.hint
        else:
            core = self._voter.core
            role, commit_index = core.role if core.votes else "learner", core.commit_index
            leader, term, quorum = core.leader, core.term, core.has_quorum(self.now())
        return StoreStatus(
            role,
            leader,
            term,
            quorum,
            voters,
            last,
            commit_index,
            applied,
            self.revision,
            disk_full=storage is not None and storage.full,
            disk_hangs=storage is not None and storage.pace.waiting_s > self.settings.flush_max_s,
        )

    @property
    def pace(self) -> Pace | None:
        """The speed of this peer's state disk, or None while there is no log."""
        return self._local.storage.pace if self._local.storage else None

    @property
    def _voter(self) -> Voter | None:
        return self._mode.voter

    @property
    def is_suspended(self) -> bool:
        return self._mode.is_suspended

    @property
    def is_voter(self) -> bool:
        """Return whether a Raft core is running on this peer."""
        return self._voter is not None

    # Store: changing

    async def commit(self, commit: Commit, *, timeout_s: float) -> Result:
        self.require_running()
        return await self._routing.client.commit(commit, self.commit_timeout_s(timeout_s))

    def commit_timeout_s(self, timeout_s: float) -> float:
        """Extend a caller's timeout, which assumes a fast disk, while this peer's disk is slow."""
        flush_s = self.pace.last_slow_flush_s if self.pace else 0.0
        return timeout_s + COMMIT_FLUSHES_MAX * min(flush_s, self.settings.flush_max_s)

    async def linearizable(self, *, timeout_s: float) -> int:
        self.require_running()
        await reads.wait_linearizable(self._routing, timeout_s, self.settings.leader_wait_s)
        return self.revision

    def require_running(self) -> None:
        if self._local.failed is not None:
            raise StoreError(str(self._local.failed))
        if self._local.storage is None or self._closed:
            raise StoreError(
                "this peer has no store yet: it belongs to no pool; try again when it has "
                "finished starting or changing pools"
            )

    # The Raft core

    @property
    def term(self) -> int:
        return self._mode.term

    def was_just_cut_off(self) -> bool:
        """Return whether this voter has only just heard from its leader again."""
        return self._voter is not None and self._voter.core.election.was_just_cut_off(self.now())

    def flush_commit(self) -> None:
        """Announce the latest commit now, because a command's steps may wait for it on voters."""
        if self._voter is not None:
            self._voter.core.flush_commit()

    def tell(self, peer: str) -> None:
        """Send the commit index to `peer` now if it is a voter, because it is waiting for it."""
        if self._voter is not None:
            self._voter.do(lambda core, now: core.tell(peer, now))

    # Raft messages

    def receive(self, peer: str, data: bytes) -> None:
        """Handle a Raft message. Drop it if it is malformed or meant for another pool or peer."""
        try:
            envelope = messages.decode(data)
        except BadMessage as error:
            logger.warning(
                "dropped a Raft message from %s: %s; if this repeats, check that all peers run "
                "the same gd2raft version",
                peer,
                error,
            )
            return
        if (
            self._local.storage is None
            or envelope.pool != self._local.storage.identity.pool
            or envelope.to != self.peer
            or peer == self.peer
            or self.is_suspended
        ):
            return
        self._mode.deliver(peer, envelope.message)

    def has_just_answered(self, peer: str) -> bool:
        """Return whether this peer leads, and `peer` has answered it within the last heartbeat."""
        if self._voter is None or not self._voter.core.is_leader:
            return False
        progress = self._voter.core.progress.get(peer)
        if progress is None or not progress.round:
            return False
        return self.now() - progress.heard < self.settings.heartbeat_s

    def lost(self, peer: str) -> None:
        """Handle a broken connection to a voter, which occurs as soon as its process exits."""
        if self._voter is not None:
            self._voter.do(lambda core, now: core.lost(peer, now))

    # Creating and replacing the log

    async def bootstrap(self, pool: str) -> None:
        """Create a new pool with this peer as its only voter."""
        assert self._local.storage is None, "internal error: this peer has a store already"
        await self._create(pool, Log(0, 0, Config(0, (self.peer,))))

    async def reset_to_learner(self, pool: str) -> None:
        """Archive the current log and join `pool` with an empty state.

        A single rename switches from the old pool's log to the new one.
        """
        async with self._local.lock:
            hard = self._local.log.hard if self._local.log and self.pool == pool else None
            await self._stop_parts()
            await self._disk.archive([WAL, SNAPSHOT], f"left-{self._rng.randbytes(4).hex()}")
            # If this is the same pool, this peer may already have voted in the current term.
            # Recording a vote for itself keeps it from voting in that term or an earlier one.
            log = Log(
                0,
                0,
                Config(0, ()),
                HardState(hard.term, self.peer) if hard and hard.term else HardState(0, ""),
            )
            self._local.state_machine.replace(StateMachine(self.settings).state.freeze(), (0, 0))
            self._local.snapshot_meta = None
            self._mode.hint = ("", 0, True)
            self._routing.forget_session()
            await self._create(pool, log)
            await self._disk.remove(SNAPSHOT)

    async def _create(self, pool: str, log: Log) -> None:
        storage = Storage(self._disk, wal.Identity(pool, self.peer), log, self._local.new_nonce)
        await storage.create()
        self._local.attach(storage)
        self.follow_mode()

    async def become_sole_voter(self) -> None:
        """Commit the whole log and continue as the only voter, without asking the other voters.

        This starts a new timeline, so a peer that committed something else is detected later.
        """
        async with self._local.lock:
            self.require_running()
            self.suspend(quorum=True)
            assert self._local.storage is not None
            log, mark = self._local.storage.log, self._rng.getrandbits(MARK_BITS)
            log.set_hard(HardState(log.hard.term + 1, self.peer))
            for command in (first_command(mark, recovery=True), config_command([self.peer])):
                log.append(Entry(command, log.last_index + 1, log.hard.term))
            await self._local.make_durable()
        self.resume()

    def fail_proposals(self, why: str) -> None:
        self.mirror.close()
        self._proposer.fail(why)

    def wake(self) -> None:
        self._routing.wake()
        self.links.on_change()

    def require_leader(self) -> Voter:
        self.require_running()
        if self._voter is None or not self._voter.core.is_leader:
            raise NoLeader("this peer is not the leader")
        return self._voter

    # Stopping

    def fail(self, error: StorageError) -> None:
        if self._local.failed is None:
            self._local.failed = error
            logger.critical("stopping the configuration store because of an error: %s", error)
            if self._voter is not None:
                self._voter.stop()
            self.fail_proposals(str(error))
            self.wake()
            self.links.on_fatal(error)

    async def _stop_parts(self) -> None:
        self._mode.stop_voter()
        self.fail_proposals(
            "the configuration store is closed because this peer is stopping or changing pools"
        )
        await self._local.stop_compacting()
        if self._local.storage is not None:
            await self._local.storage.close()
            self._local.storage = None

    async def close(self) -> None:
        """Stop the store. Every acknowledged change is already on disk."""
        self._closed = True
        self._routing.close()
        self._mode.close()
        await self._stop_parts()
        self._local.state_machine.history.close()
        self.wake()
        await self._disk.drain()
        self._disk.close()

    def leads_with(self, voter: Voter) -> bool:
        """Return whether `voter` is still this store's running voter."""
        return self._voter is voter

    async def wait_applied(self, index: int) -> None:
        if self.last_applied[0] < index:
            await self._expect(self._local.state_machine.wait_applied(index))

    # local_log.Owner

    @property
    def awaits_results(self) -> bool:
        return self._proposer.awaits

    def take_results(self, index: int, term: int, results: Sequence[Result]) -> None:
        if self.mirror.is_waiting:
            self.mirror.hold(index, partial(self._proposer.applied, index, term, list(results)))
        else:
            self._proposer.applied(index, term, list(results))

    def log_compacted(self) -> None:
        if self._voter is not None:
            self._voter.core.compacted()
