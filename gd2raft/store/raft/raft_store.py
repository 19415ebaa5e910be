"""`RaftStore`: the `Store` of one peer, as a voter (with a Raft core) or as a learner
(fed with committed entries).

Both keep the same log in the same files and apply it with the same code; the mode follows the
configuration in the log. It must not know of sockets, the peer RPC or who follows whom: messages,
forwarded operations and entries go through functions that it is handed, and come in by methods.
"""

from __future__ import annotations

import asyncio
import logging
import os
import random
from collections.abc import Callable, Sequence

from gd2raft.core.kv import Commit, Event, Result, Versioned
from gd2raft.store.interface import NoLeader, StoreError, StoreStatus
from gd2raft.store.raft import forwarding, messages, wal
from gd2raft.store.raft import read_index as reads
from gd2raft.store.raft.callbacks import Links
from gd2raft.store.raft.client import Answer, Client
from gd2raft.store.raft.clock import Clock, LoopClock
from gd2raft.store.raft.disk import Disk
from gd2raft.store.raft.election import MISSED_HEARTBEATS_MAX
from gd2raft.store.raft.errors import BadMessage, StorageError, WalCorrupt
from gd2raft.store.raft.forward_batches import ForwardBatches
from gd2raft.store.raft.instructions import Install
from gd2raft.store.raft.local_log import Diverged, LocalLog
from gd2raft.store.raft.log import Config, HardState, Log
from gd2raft.store.raft.proposer import Proposer, Waiting
from gd2raft.store.raft.raft_core import RaftCore
from gd2raft.store.raft.settings import Settings
from gd2raft.store.raft.state_machine import StateMachine
from gd2raft.store.raft.storage import SNAPSHOT, WAL, Loaded, Storage, load
from gd2raft.store.raft.voter import Voter
from gd2raft.store.raft.voter_changes import VoterChanges
from gd2raft.store.watch import HistoryWatch
from gd2raft.tasks import Tasks

__all__ = ["Diverged", "Links", "RaftStore"]

logger = logging.getLogger(__name__)


class RaftStore:
    """See the module's docstring.

    Made by open(); `bootstrap`, `reset_to_*` decide what an empty one becomes.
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
        self._clock = clock
        self.now = clock.now
        self._disk = disk
        self.settings = settings
        self._rng = rng
        self._links = links
        self._local = local = LocalLog(self, disk, settings, rng, links)
        # what is the same for voters and learners
        self.entries_after = local.entries_after
        self.take_entries = local.take_entries
        self.accept_entries = local.accept_entries
        self.snapshot_for_learner = local.snapshot_for_learner
        self.install_snapshot = local.install_snapshot
        self.export = local.export
        self.compact = local.compact
        self.raise_format = local.raise_format
        self.peer = peer
        self._voter: Voter | None = None
        self._proposer = Proposer(settings)
        self._client = self._new_client()
        self._leader_clock = forwarding.LeaderClock()
        self._forward_batches = ForwardBatches(
            lambda to, data, timeout_s: self._links.forward(to, data, timeout_s),
            self._leader_clock,
            self.now,
        )
        self._switching = False
        # a dict keeps their order: simulations replay exactly
        self._changed: dict[asyncio.Future[None], None] = {}
        self._was_leader = False
        # of the Raft core, when it was looked at last
        self._standing: tuple[int, bool, object] = (0, False, None)
        self._deaf_until = 0.0  # to voters' messages, after its core was stopped
        self._hint = ("", 0, True)  # learner: leader, term, quorum, as the feed says
        self._tasks = Tasks()
        self._closed = False
        self._passive_since = 0.0
        self._voted = False  # since the Raft core was started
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
    ) -> RaftStore:
        """Load the folder. An empty one gives a store without a pool (`pool` ""), or WalCorrupt if
        one was `expect`ed.

        Entries up to `known_committed(pool)` (a hint kept from the last run, see
        commit_index_file.py) are applied at once.
        """
        store = cls(
            peer,
            disk,
            links,
            settings or Settings(),
            rng or random.Random(os.urandom(16)),
            clock or LoopClock(),
        )
        loaded = load(disk, peer)
        if loaded is not None:
            await store._start(loaded, known_committed(loaded.identity.pool))
        elif expect:
            raise WalCorrupt(
                disk.path(WAL),
                0,
                "it is missing, while this peer is a member of a pool (was its disk replaced?)",
            )
        return store

    async def _start(self, loaded: Loaded, known_committed: tuple[int, int]) -> None:
        self._check_committed(loaded, known_committed[0])
        if loaded.torn:
            where = {"file": self._disk.path(WAL), "bytes": loaded.torn}
            logger.warning(
                "cut off a torn tail of the log: it had not been acknowledged", extra=where
            )
        storage = Storage(self._disk, loaded.identity, loaded.log, self._local.new_nonce)
        self._local.attach(storage)
        if loaded.meta is not None and loaded.frozen is not None:
            self._local.snapshot_meta = loaded.meta
            self._local.state_machine = StateMachine(
                self.settings, loaded.frozen, (loaded.meta.index, loaded.meta.term)
            )
        if loaded.reset:
            await storage.create()
        else:
            await storage.open(loaded.nonce, loaded.size)
        index, term = known_committed
        # that very entry, so everything before it too (log matching)
        if loaded.log.term_at(index) == term:
            self._local.apply_until(index)
        self.follow_mode()

    def _check_committed(self, loaded: Loaded, index: int) -> None:
        """A voter's log that ends before an entry that it had on its disk, committed, was cut:
        nothing may be built on it.

        (A learner's log is fsynced lazily: a power failure may take its end, and the feed brings it
        again.)
        """
        last = max(loaded.log.last_index, loaded.meta.index if loaded.meta else 0)
        if index > last and self.peer in loaded.log.config.voters:
            raise WalCorrupt(
                self._disk.path(WAL),
                loaded.size,
                f"it ends with entry {last}, but entry {index} was committed",
            )

    def _new_client(self) -> Client:
        return Client(
            self,
            lambda: f"{self.peer}/{self._rng.randbytes(8).hex()}",
            self.settings.leader_wait_s,
            self.settings.commits_max,
        )

    # Store: reading

    @property
    def revision(self) -> int:
        return self._local.state_machine.state.revision

    def get(self, key: str) -> Versioned | None:
        return self._local.state_machine.state.get(key)

    def list(
        self, prefix: str, *, after: str = "", limit: int | None = None
    ) -> list[tuple[str, Versioned]]:
        return self._local.state_machine.state.list(prefix, after=after, limit=limit)

    @property
    def last_events(self) -> Sequence[Event]:
        """What the newest revision changed."""
        return self._local.state_machine.history.last

    def watch(self, prefix: str = "", from_revision: int | None = None) -> HistoryWatch:
        return self._local.state_machine.history.watch(prefix, from_revision)

    async def wait_revision(self, revision: int, *, timeout_s: float = 3600.0) -> None:
        async with asyncio.timeout(timeout_s):
            await self._local.state_machine.wait_revision(revision)

    @property
    def kept_index(self) -> int:
        """Entries up to this one are in this peer's file: see Storage."""
        return self._local.storage.kept_index if self._local.storage else 0

    @property
    def last_applied(self) -> tuple[int, int]:
        return self._local.state_machine.applied

    @property
    def pool(self) -> str:
        return self._local.pool

    def status(self) -> StoreStatus:
        log, applied = self._local.log, self._local.state_machine.applied[0]
        voters, last = (log.config.voters, log.last_index) if log else ((), 0)
        if self._voter is None:
            return StoreStatus(
                "learner",
                self._hint[0],
                self._hint[1],
                self._hint[2],
                voters,
                last,
                applied,
                applied,
                self.revision,
            )
        core = self._voter.core
        role, full = (
            core.role if core.votes else "learner",
            self._local.storage is not None and self._local.storage.full,
        )
        quorum = core.has_quorum(self.now())
        return StoreStatus(
            role,
            core.leader,
            core.term,
            quorum,
            voters,
            last,
            core.commit_index,
            applied,
            self.revision,
            full,
        )

    @property
    def is_voter(self) -> bool:
        """Whether a Raft core runs here."""
        return self._voter is not None

    # Store: changing

    async def commit(self, commit: Commit, *, timeout_s: float) -> Result:
        self.require_running()
        return await self._client.commit(commit, timeout_s)

    async def linearizable(self, *, timeout_s: float) -> int:
        self.require_running()
        await reads.wait_linearizable(self, timeout_s, self.settings.leader_wait_s)
        return self.revision

    async def forward_read(self, leader: str, deadline: float) -> int | None:
        """The leader's read index; None when it does not give one."""
        reply = await self._links.forward_read(leader, forwarding.READ_INDEX, deadline - self.now())
        return forwarding.decode_answer(reply).index or None

    def require_running(self) -> None:
        if self._local.failed is not None:
            raise StoreError(str(self._local.failed))
        if self._local.storage is None or self._closed:
            raise StoreError("this peer has no store yet: it belongs to no pool")

    # client.Router

    def leads(self) -> bool:
        return self._voter is not None and self._voter.core.can_propose

    @property
    def term(self) -> int:
        return self._voter.core.term if self._voter is not None else self._hint[1]

    def leader(self) -> str:
        """Of whom we know, not ourselves."""
        leader = self._voter.core.leader if self._voter is not None else self._hint[0]
        return "" if leader == self.peer else leader

    def has_quorum(self) -> bool:
        if self._voter is None or not self._voter.core.votes:
            return self._hint[2]
        return self._voter.core.has_quorum(self.now())

    def is_full(self) -> bool:
        """Our disk is full, and nobody else leads (a leader whose disk is full steps down)."""
        return self._local.storage is not None and self._local.storage.full and not self.leader()

    def submit(self, operation: bytes, deadline: float) -> asyncio.Future[Result]:
        answer: asyncio.Future[Result] = asyncio.get_running_loop().create_future()
        self.offer([Waiting(operation, deadline, answer)])
        return answer

    def offer(self, operations: Sequence[Waiting]) -> None:
        """Propose them, with all that come in this turn of the loop."""
        if not self._proposer.waiting:
            asyncio.get_running_loop().call_soon(self._pump_proposals)
        self._proposer.submit(operations)

    def flush_commit(self) -> None:
        """Steps of a command may wait on other voters until they know that what was applied just
        now is committed.
        """
        if self._voter is not None:
            self._voter.core.flush_commit()

    def tell(self, peer: str) -> None:
        """That peer waits until it knows what is committed here: if it votes, it is told now."""
        if self._voter is not None:
            self._voter.do(lambda core, now: core.tell(peer, now))

    def _pump_proposals(self) -> None:
        if self._voter is None or not self._voter.core.can_propose:
            self._proposer.fail("this peer does not lead any more")
        else:
            self._voter.do(lambda core, now: self._proposer.pump(core, now))

    async def forward_operation(self, leader: str, operation: bytes, deadline: float) -> Answer:
        await self._leader_clock.refresh(leader, self._links.forward_read, deadline, self.now)
        async with asyncio.timeout(max(0.0, deadline - self.now())):
            return await self._forward_batches.add(leader, operation, deadline)

    async def wait_change(self, timeout_s: float) -> None:
        waiter = asyncio.get_running_loop().create_future()
        self._changed[waiter] = None
        try:
            async with asyncio.timeout(timeout_s):
                await waiter
        except TimeoutError:
            pass
        finally:
            self._changed.pop(waiter, None)

    # the leader's side of forwarding

    def take_forward(
        self, data: bytes, timeout_s: float, reply: Callable[[bytes], None], peer: str = ""
    ) -> None:
        """Forwarded operations (what `forward` was given); `reply` is called once, with the
        answers' bytes. `peer`: who asks; a voter waits until it knows that it is committed, too."""
        if self._voter is not None and peer in self._voter.core.progress:
            self._voter.core.flush_commit()
        forwarding.answer_operations(self, data, timeout_s, reply)

    async def handle_forward_read(self, data: bytes, timeout_s: float) -> bytes:
        """A forwarded read index (or question for the clock)."""
        return await forwarding.answer_read(self, data, timeout_s)

    async def read_index(self) -> int | None:
        """Of the leader that we are; None when that ended."""
        assert self._voter is not None
        return await self._voter.read_index()

    # voters' messages

    def receive(self, peer: str, data: bytes) -> None:
        """A message from another voter; what is not one, or not for us, is dropped."""
        try:
            envelope = messages.decode(data)
        except BadMessage as error:
            logger.warning("dropped a message of %s: %s", peer, error)
            return
        if (
            self._local.storage is None
            or envelope.pool != self._local.storage.identity.pool
            or envelope.to != self.peer
            or peer == self.peer
        ):
            return
        if self._voter is not None:
            self._voter.receive(peer, envelope.message)
        elif self.now() >= self._deaf_until and isinstance(
            envelope.message,
            messages.Append | messages.Vote | messages.PreVote | messages.SnapshotChunk,
        ):
            self._tasks.spawn(self._wake_for(peer, envelope.message))

    async def _wake_for(self, peer: str, message: messages.Message) -> None:
        """We shall vote soon, or did. A leader repeats its message at once. A candidate does so
        after its time-out, when this core has stopped again; and it may need our vote, by a
        configuration that we don't have yet (thesis, 4.1)."""
        await self._become_voter()
        if self._voter is not None and isinstance(message, messages.Vote | messages.PreVote):
            self._voter.receive(peer, message)

    def lost(self, peer: str) -> None:
        """The connection to another voter broke (which it does at once when its process ends)."""
        if self._voter is not None:
            self._voter.do(lambda core, now: core.lost(peer, now))

    # modes

    async def bootstrap(self, pool: str) -> None:
        """First start: a pool of one, whose only voter is this peer."""
        assert self._local.storage is None, "this peer has a store already"
        await self._create(pool, Log(0, 0, Config(0, (self.peer,))))

    async def reset_to_learner(self, pool: str) -> None:
        """Join another pool with an empty state; what was there is archived.

        One rename decides: before it the old pool's log is there, after it the new one's.
        """
        async with self._local.lock:
            hard = self._local.log.hard if self._local.log and self.pool == pool else None
            await self._stop_parts()
            await self._disk.archive([WAL, SNAPSHOT], f"left-{self._rng.randbytes(4).hex()}")
            # The same pool again: we may have voted in the terms until now, so we never do again (a
            # vote for ourselves).
            log = Log(
                0,
                0,
                Config(0, ()),
                HardState(hard.term, self.peer) if hard and hard.term else HardState(0, ""),
            )
            self._local.state_machine.replace(StateMachine(self.settings).state.freeze(), (0, 0))
            self._local.snapshot_meta = None
            self._hint = ("", 0, True)
            self._client = self._new_client()
            await self._create(pool, log)
            await self._disk.remove(SNAPSHOT)

    async def _create(self, pool: str, log: Log) -> None:
        storage = Storage(self._disk, wal.Identity(pool, self.peer), log, self._local.new_nonce)
        await storage.create()
        self._local.attach(storage)
        self.follow_mode()

    def follow_mode(self) -> None:
        """Vote or learn, by the configuration of our own log."""
        assert self._local.storage is not None
        log = self._local.storage.log
        if self._voter is None and self.peer in log.config.voters:
            if log.durable_index == log.last_index:
                self._start_voter()
            else:
                self._tasks.spawn(self._become_voter())
        elif self._voter is not None and not self._voter.core.votes:
            self._maybe_retire(self._voter.core)

    def _maybe_retire(self, core: RaftCore) -> None:
        """Stop the Raft core of a voter that was removed, or of a learner that no leader talks to (it
        was to become a voter, and didn't).
        """
        removed = self._voted and core.log.config.index <= self._local.state_machine.applied[0]
        silent = (
            self.now() - max(core.election.leader_heard, self._passive_since)
            > MISSED_HEARTBEATS_MAX * self.settings.heartbeat_s
        )
        if not core.is_leader and (removed or silent):
            self._become_learner()

    async def _become_voter(self) -> None:
        if self._switching or self._voter is not None or self._local.storage is None:
            return
        self._switching = True
        try:
            async with self._local.lock:
                self._local.storage.lazy_s = None
                await self._local.storage.flush()
                if self._voter is None and not self._closed:
                    self._start_voter()
        except StorageError:
            pass  # reported to on_fatal already
        finally:
            self._switching = False

    def _start_voter(self) -> None:
        assert self._local.storage is not None
        self._local.storage.lazy_s = None
        self._passive_since = self.now()
        self._voted = False
        self._standing = (0, False, None)
        core = RaftCore(
            self.peer,
            self._local.storage.log,
            self._local.state_machine.applied[0],
            self.settings,
            self._rng,
            self.now(),
        )
        self._voter = Voter(
            core,
            self._local.storage,
            self._clock,
            self._links.send,
            self._on_progress,
            self._local.read_snapshot,
            self._install_from_leader,
            self.fail,
            self._links.on_forgetful,
        )
        self._on_progress()

    def _become_learner(self) -> None:
        assert self._voter is not None and self._local.storage is not None
        self._hint = (self._voter.core.leader, self._voter.core.term, True)
        # what is still on its way would start a core that no leader talks to
        self._deaf_until = self.now() + self.settings.heartbeat_s
        self._voter.stop()
        self._voter = None
        self._local.storage.lazy_s = self.settings.learner_write_s
        self._proposer.fail("this peer votes no more")
        self._wake()

    # progress of the voter

    def _on_progress(self) -> None:
        voter = self._voter
        if voter is None or self._local.storage is None:
            return
        core, before = voter.core, self._standing
        standing = self._standing = core.standing()
        commit_index, votes, rest = standing
        if votes and standing == before:
            return  # as after most events
        self._local.apply_until(commit_index)
        if rest != before[2]:
            self._follow_role(core)
        self._voted = self._voted or votes
        if not votes or (core.election.removed and not core.is_leader):
            self._retire_soon(core)

    def _follow_role(self, core: RaftCore) -> None:
        if self._was_leader and not core.is_leader:
            self._proposer.fail("this peer does not lead any more")
        self._was_leader = core.is_leader
        self._wake()

    def _retire_soon(self, core: RaftCore) -> None:
        if core.election.removed:
            self._become_learner()
        else:
            self._maybe_retire(core)

    def _wake(self) -> None:
        changed, self._changed = self._changed, {}
        for waiter in changed:
            if not waiter.done():
                waiter.set_result(None)
        self._links.on_change()

    async def _install_from_leader(self, install: Install) -> bool:
        async with self._local.lock:
            if install.index > self._local.state_machine.applied[0]:
                await self._local.install(install.index, install.last_term, install.data)
            return True

    def note_leader(self, leader: str, term: int, quorum: bool) -> None:
        """Learner: what the feed says of the leader."""
        if (leader, term, quorum) != self._hint:
            self._hint = (leader, term, quorum)
            self._wake()

    def require_leader(self) -> Voter:
        self.require_running()
        if self._voter is None or not self._voter.core.is_leader:
            raise NoLeader("this peer does not lead")
        return self._voter

    # the end

    def fail(self, error: StorageError) -> None:
        if self._local.failed is None:
            self._local.failed = error
            logger.critical("the store stops: %s", error)
            if self._voter is not None:
                self._voter.stop()
            self._proposer.fail(str(error))
            self._wake()
            self._links.on_fatal(error)

    async def _stop_parts(self) -> None:
        if self._voter is not None:
            self._voter.stop()
            self._voter = None
        self._proposer.fail("the store is closed")
        await self._local.stop_compacting()
        if self._local.storage is not None:
            await self._local.storage.close()
            self._local.storage = None

    async def close(self) -> None:
        """Stop; what was acknowledged is on the disk already."""
        self._closed = True
        self._forward_batches.close()
        for task in list(self._tasks):
            task.cancel()
        await self._stop_parts()
        self._local.state_machine.history.close()
        self._wake()
        self._disk.close()

    def leads_with(self, voter: Voter) -> bool:
        """Whether this is still the voter that leads, or led."""
        return self._voter is voter

    async def wait_applied(self, index: int) -> None:
        await self._local.state_machine.wait_applied(index)

    # local_log.Owner

    @property
    def awaits_results(self) -> bool:
        return self._proposer.awaits

    def take_results(self, index: int, term: int, results: Sequence[Result]) -> None:
        self._proposer.applied(index, term, list(results))

    def log_compacted(self) -> None:
        if self._voter is not None:
            self._voter.core.compacted()
