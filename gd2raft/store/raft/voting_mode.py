"""Switches a peer's store between voter and learner.

The configuration in the local log determines the mode. A voter runs a Raft core, which this module
starts and stops. A learner has none, and knows the leader only from the feed.
"""

import logging
import random
from typing import Protocol

from gd2raft.store.raft import messages
from gd2raft.store.raft.callbacks import Links
from gd2raft.store.raft.clock import Clock
from gd2raft.store.raft.election import MISSED_HEARTBEATS_MAX
from gd2raft.store.raft.errors import OtherHistory, StorageError
from gd2raft.store.raft.instructions import Install
from gd2raft.store.raft.local_log import LocalLog
from gd2raft.store.raft.raft_core import RaftCore
from gd2raft.store.raft.settings import Settings
from gd2raft.store.raft.voter import Voter
from gd2raft.tasks import Tasks

logger = logging.getLogger(__name__)


class Owner(Protocol):
    """What the mode needs from its store."""

    peer: str
    links: Links

    def leader(self) -> str: ...
    def fail(self, error: StorageError) -> None: ...
    def fail_proposals(self, why: str) -> None: ...
    def wake(self) -> None: ...


class VotingMode:
    def __init__(
        self, owner: Owner, local: LocalLog, settings: Settings, rng: random.Random, clock: Clock
    ) -> None:
        self._owner = owner
        self._local = local
        self._settings = settings
        self._rng = rng
        self._clock = clock
        self.voter: Voter | None = None
        self.is_suspended = False
        self.hint = ("", 0, True)  # A learner's (leader, term, quorum), from the feed.
        self.tasks = Tasks()
        self._switching = False
        self._was_leader = False
        # The last result of RaftCore.standing().
        self._standing: tuple[int, bool, object] = (0, False, None)
        self._deaf_until = 0.0  # Raft messages are ignored briefly after the core has stopped.
        self._closed = False
        self._passive_since = 0.0
        self._voted = False  # Whether this peer has been a voter since its core started.

    @property
    def term(self) -> int:
        return self.voter.core.term if self.voter is not None else self.hint[1]

    def stop_voter(self) -> None:
        if self.voter is not None:
            self.voter.stop()
            self.voter = None

    def close(self) -> None:
        self._closed = True
        for task in list(self.tasks):
            task.cancel()

    def follow_mode(self) -> None:
        """Switch between voter and learner according to the configuration in the local log."""
        assert self._local.storage is not None
        log = self._local.storage.log
        if self.is_suspended:
            return
        if self.voter is None and self._owner.peer in log.config.voters:
            if log.durable_index == log.last_index and log.is_hard_durable:
                self._start_voter()
            else:
                self.tasks.spawn(self._become_voter())
        elif self.voter is not None and not self.voter.core.votes:
            self._maybe_retire(self.voter.core)

    def deliver(self, peer: str, message: messages.Message) -> None:
        """Pass a Raft message to the core, which is started first if the message calls for it."""
        if self.voter is not None:
            self.voter.receive(peer, message)
        elif self._clock.now() >= self._deaf_until and isinstance(
            message,
            messages.Append | messages.Vote | messages.PreVote | messages.SnapshotChunk,
        ):
            self.tasks.spawn(self._wake_for(peer, message))

    async def _wake_for(self, peer: str, message: messages.Message) -> None:
        """Start the Raft core because a learner received a Raft message.

        This peer is about to become a voter or recently was one. A leader's message can be dropped,
        because the leader resends it promptly. A candidate's request is delivered, because its
        retry would arrive after the core has stopped again. The candidate may need this vote under
        a configuration that this peer does not have yet (thesis 4.1).
        """
        await self._become_voter()
        if self.voter is not None and isinstance(message, messages.Vote | messages.PreVote):
            self.voter.receive(peer, message)

    def suspend(self, *, quorum: bool = False) -> None:
        """Stop voting, leading and learning. Commits wait if `quorum` is true, or else they fail."""
        self.is_suspended = True
        self.hint = ("", self.term, quorum)
        self.stop_voter()
        self._owner.fail_proposals("this peer has suspended replication")
        self._owner.wake()

    def resume(self) -> None:
        if self.is_suspended:
            self.is_suspended = False
            self.hint = ("", self.term, True)
            if self._local.storage is not None:
                self.follow_mode()
            self._owner.wake()

    def note_leader(self, leader: str, term: int, quorum: bool) -> None:
        """Record the leader, term and quorum that the feed reports to a learner."""
        if (leader, term, quorum) != self.hint and not self.is_suspended:
            self.hint = (leader, term, quorum)
            self._owner.wake()

    def _maybe_retire(self, core: RaftCore) -> None:
        """Stop the Raft core if this voter was removed, or if its promotion was abandoned.

        A promotion counts as abandoned when the leader stops sending messages.
        """
        removed = self._voted and core.log.config.index <= self._local.state_machine.applied[0]
        silent = (
            self._clock.now() - max(core.election.leader_heard, self._passive_since)
            > MISSED_HEARTBEATS_MAX * self._settings.heartbeat_s
        )
        if not core.is_leader and not core.may_campaign and (removed or silent):
            self._become_learner()

    async def _become_voter(self) -> None:
        if self._switching or self.voter is not None or self._local.storage is None:
            return
        self._switching = True
        try:
            async with self._local.lock:
                self._local.storage.lazy_s = None
                await self._local.storage.flush()
                if self.voter is None and not self._closed and not self.is_suspended:
                    self._start_voter()
        except StorageError:
            pass  # It has already been reported to on_fatal.
        finally:
            self._switching = False

    def _start_voter(self) -> None:
        assert self._local.storage is not None
        self._local.storage.lazy_s = None
        self._passive_since = self._clock.now()
        self._voted = False
        self._standing = (0, False, None)
        core = RaftCore(
            self._owner.peer,
            self._local.storage.log,
            self._local.state_machine.applied[0],
            self._settings,
            self._rng,
            self._clock.now(),
        )
        self.voter = Voter(
            core,
            self._local.storage,
            self._clock,
            self._owner.links.send,
            self._on_progress,
            self._local.read_snapshot,
            self._install_from_leader,
            self._owner.fail,
            self._owner.links.on_forgetful,
            self._owner.links.on_conflict,
        )
        self._on_progress()

    def _become_learner(self) -> None:
        assert self.voter is not None and self._local.storage is not None
        self.hint = (self.voter.core.leader, self.voter.core.term, True)
        # Messages that are still in flight would start a core that no leader talks to.
        self._deaf_until = self._clock.now() + self._settings.heartbeat_s
        self.voter.stop()
        self.voter = None
        self._local.storage.lazy_s = self._settings.learner_write_s
        self._owner.fail_proposals("this peer is no longer a voter")
        self._owner.wake()

    def _on_progress(self) -> None:
        voter = self.voter
        if voter is None or self._local.storage is None:
            return
        core, before = voter.core, self._standing
        standing = self._standing = core.standing()
        commit_index, votes, rest = standing
        if votes and standing == before:
            return  # Most events change nothing.
        self._local.apply_until(commit_index)
        if rest != before[2]:
            self._follow_role(core)
        self._voted = self._voted or votes
        if not votes or (core.election.removed and not core.is_leader):
            self._retire_soon(core)

    def _follow_role(self, core: RaftCore) -> None:
        if self._was_leader and not core.is_leader:
            self._owner.fail_proposals("this peer is no longer the leader")
            if core.election.disk_overdue:
                logger.warning(
                    "this peer is no longer the leader, because a write to its state disk "
                    "(localstatedir) does not finish; check that disk"
                )
            elif not core.election.hears_majority(self._clock.now(), self._settings.election_min_s):
                logger.warning(
                    "this peer is no longer the leader, because most voters did not answer in "
                    "time; check their daemons, their state disks and the network"
                )
        self._was_leader = core.is_leader
        self._owner.wake()

    def _retire_soon(self, core: RaftCore) -> None:
        if core.election.removed:
            self._become_learner()
        else:
            self._maybe_retire(core)

    async def _install_from_leader(self, install: Install) -> bool:
        async with self._local.lock:
            if install.index > self._local.state_machine.applied[0]:
                try:
                    await self._local.install(install.index, install.last_term, install.data)
                except OtherHistory as error:
                    self._owner.links.on_conflict(self._owner.leader(), str(error))
                    raise
            return True
