"""One voter's side of Raft: replication, commits, voter changes, log snapshots and reads.

Elections are in election.py. The core does no I/O. It does not depend on files, sockets or timers,
and it does not interpret entries.

Each event is a method call that takes the current time, such as receive(), tick(), propose(),
flush() or read_index(). After each event, the caller collects the output from take_outbox(),
take_instructions() and `commit_index`. Each outgoing message carries the number of the log change
that must be durable before the message is sent.

The package's docstring explains the model. D1, D2, ... are the kernel's defects as listed in
docs/design/consensus.md. Section numbers refer to the extended Raft paper and to Ongaro's thesis.
"""

import math
import random
from collections import deque
from collections.abc import Callable, Iterable
from typing import Any

from gd2raft.store.raft import messages as m
from gd2raft.store.raft import timelines
from gd2raft.store.raft.election import Election
from gd2raft.store.raft.instructions import (
    Conflict,
    Forgetful,
    Install,
    Instruction,
    Out,
    Outbox,
    ReadDone,
    WantSnapshot,
)
from gd2raft.store.raft.log import Config, Entry, Log, config_command
from gd2raft.store.raft.log_matching import first_suspect, new_entries, replaced_commit
from gd2raft.store.raft.messages import Message
from gd2raft.store.raft.progress import Incoming, Progress, Sender, State
from gd2raft.store.raft.pysyncobj_kernel import FOLLOWER, LEADER, Kernel
from gd2raft.store.raft.settings import Settings

NEVER_AGREED = ("", 0, 0, 0)
BUSY_COMMITS, BUSY_S = 8, 0.4
"""The leader is busy if it makes this many commits within this time.

The next entries then follow soon enough to carry the commit index.
"""
SPARE_BUSY_S = 0.04
"""If those commits take at most this long, entries are batched for the spare voters."""
LEAVING_S = 10.0
"""How long a leader keeps trying to notify a removed voter of its removal."""


class RaftCore:
    """The Raft state machine of one voter. `_handlers` maps each message type to its method."""

    def __init__(
        self,
        peer: str,
        log: Log,
        commit_index: int,
        settings: Settings,
        rng: random.Random,
        now: float,
    ) -> None:
        self.peer = peer
        self.log = log
        self.settings = settings
        self.commit_index = commit_index
        self.kernel = Kernel(
            peer, log, commit_index, now, lambda: rng.getrandbits(timelines.MARK_BITS)
        )
        self.outbox = Outbox(log)
        self.instructions: list[Instruction] = []
        self.election = Election(peer, log, self.kernel, settings, rng, self.outbox, now)
        self.may_lead = True
        # The configuration, role and term that the core last acted on.
        self._config: Config | None = None
        self._role = FOLLOWER
        self._term = self.kernel.term
        # Follower state. `_agreed` is (leader, term, round, index) of the last acknowledgement.
        self._agreed = NEVER_AGREED
        self._incoming: Incoming | None = None
        self._installing: tuple[str, Install] | None = None
        # Leader state.
        self.progress: dict[str, Progress] = {}
        self._sender = Sender(
            log,
            settings,
            self.outbox.send,
            lambda to: self.instructions.append(WantSnapshot(to)),
        )
        self._heartbeat_at = now
        self._spare: list[str] = []  # The voters whose entries are held back.
        self._spare_until = math.inf
        self._others_ahead_since = (
            math.inf
        )  # Since when a majority has entries that our disk lacks.
        self._round = 0  # The number of the current heartbeat round.
        self._own_term_index = 0  # The index of this leader's first entry.
        self._transfer: tuple[str, float] | None = None  # (next leader, deadline)
        self._reads: list[tuple[int, int, list[int]]] = []  # (round, index, tickets)
        self._new_reads: list[int] = []
        self._tickets = 0
        self.forgotten = 0  # How often a peer was found to have lost acknowledged entries.
        # When to send the commit index to the other voters, unless entries carry it earlier.
        self.commit_notice_at: float | None = None
        # Whether to announce the latest or the next commit immediately.
        self.commit_notice_now = False
        self._committed_at: deque[float] = deque(maxlen=BUSY_COMMITS)  # The latest commit times.
        self._follow_config(now)
        self.election.postpone_or_seek(now)
        if self.log.config.voters == (peer,):
            self.election.due = now  # The only voter has nobody to wait for.

    # Queries from the shell

    @property
    def is_leader(self) -> bool:
        return self.kernel.leads

    @property
    def role(self) -> str:
        return ("follower", "candidate", "leader")[self.kernel.state]

    @property
    def leader(self) -> str:
        return self.peer if self.is_leader else self.kernel.leader

    @property
    def term(self) -> int:
        return self.kernel.term

    @property
    def votes(self) -> bool:
        """Return whether this peer is a voter in the current configuration."""
        return self.peer in self.log.config.voters

    @property
    def may_campaign(self) -> bool:
        """Return whether this peer votes, or its removal is not known to be committed.

        A removed voter may be the only one with the entry that removes it. It then denies every
        vote, so it must be able to lead until that entry is committed (thesis 4.2.2).
        """
        if self.votes:
            return True
        return self.log.config.index > self.commit_index and self.election.is_being_removed

    def has_quorum(self, now: float) -> bool:
        """Return whether a majority of the voters appears to be online."""
        return self.election.has_quorum(now)

    @property
    def can_propose(self) -> bool:
        return self.kernel.leads and self._transfer is None and self.may_lead and self.votes

    @property
    def leads_surely(self) -> bool:
        """Return whether this peer is the leader and has committed an entry of its own term."""
        return self.is_leader and self.commit_index >= self._own_term_index

    def standing(self) -> tuple[int, bool, object]:
        """Return the commit index, whether this peer votes, and the other state the store tracks.

        The store compares successive results to detect a change.
        """
        kernel, config = self.kernel, self.log.config
        return (
            self.commit_index,
            self.peer in config.voters,
            (kernel.state, kernel.term, kernel.leader, self.election.removed, config),
        )

    def next_timer(self) -> float:
        """Return the time at which tick() is due, or infinity if only an event can create work."""
        if not self.kernel.leads:
            return self.election.due
        beat_at = math.inf if not self.progress and self._is_alone else self._heartbeat_at
        beat_at = min(beat_at, self._spare_until)
        return (
            beat_at
            if self.commit_notice_at is None or beat_at < self.commit_notice_at
            else self.commit_notice_at
        )

    @property
    def _is_alone(self) -> bool:
        """Return whether no other peer needs heartbeats as a current, future or removed voter."""
        return not self.progress and self.log.config.voters == (self.peer,)

    def take_outbox(self) -> list[Out]:
        messages, self.outbox.messages = self.outbox.messages, []
        return messages

    def take_instructions(self) -> list[Instruction]:
        instructions, self.instructions = self.instructions, []
        return instructions

    # Events from the shell

    def receive(self, peer: str, message: Message, now: float) -> None:
        """Handle a message for this pool and peer, from a sender that has been authenticated."""
        self.election.heard[peer] = now
        handler = self._handlers.get(type(message))
        if handler is not None:
            handler(self, peer, message, now)
        self._settle(now)

    def note_surplus(self, peer: str, message: Message, now: float) -> bool:
        """Handle a redundant acknowledgement cheaply, and return whether the message was one.

        An acknowledgement is redundant if its entries are already committed and nothing else is
        waiting for that peer. With five voters, every second acknowledgement arrives that late.
        receive() has the same effect at many times the cost.
        """
        kernel, progress = self.kernel, self.progress.get(peer)
        if (
            type(message) is not m.AppendReply
            or not kernel.leads
            or message.term != kernel.term
            or progress is None
        ):
            return False
        if (
            message.next
            or not message.match <= self.commit_index <= progress.next - 1 == self.log.last_index
        ):
            return False
        if (
            progress.state is not State.REPLICATE
            or self._reads
            or self._new_reads
            or self._transfer is not None
        ):
            return False
        self.election.heard[peer] = now
        self._heard_from(progress, message.round, now)
        if message.match:
            progress.acknowledged(message.match)
        return True

    def tick(self, now: float) -> None:
        """Run the timers that are due."""
        if self.is_leader:
            if now >= self._spare_until:
                self._release_spares(now)
            self.tell_committed(now)
            self._tick_leader(now)
        elif now >= self.election.due:
            self.election.postpone_or_seek(now)
            if self.may_campaign and self.may_lead and self._installing is None:
                self.election.ask_for_pre_votes(now)
        self._settle(now)

    def propose(self, command: bytes, now: float) -> tuple[int, int]:
        """Append an entry and return its index and term. Call this only while `can_propose`.

        The shell calls flush() after the last entry of a batch.
        """
        self.kernel.propose(command, now)
        return self.log.last_index, self.log.last_term

    def flush(self, now: float) -> None:
        """Continue after propose(), or after more of the log has become durable."""
        self.election.note_flush(now)
        self._settle(now)

    def step_down(self, now: float) -> None:
        """Stop leading, for example because the disk is full."""
        if self.kernel.state != FOLLOWER:
            self.kernel.step_down()
            self.election.postpone(now)
            self._settle(now)

    def lost(self, peer: str, now: float) -> None:
        """Handle a broken connection to a voter."""
        self.election.lost_connection(peer, now)

    def compacted(self) -> None:
        """Notify the kernel that the log was compacted."""
        self.kernel.skip_to(self.log.base_index)

    # A follower receives entries (Raft 5.3)

    def _on_append(self, peer: str, message: m.Append, now: float) -> None:
        if message.term < self.term:
            self.outbox.send(peer, m.Stale(self.term))
            return
        first = (message.prev_index, message.prev_term, message.prev_mark)
        replaced = replaced_commit(self.log, self.commit_index, first, message.entries)
        if self._conflicts(peer, message.term, replaced):
            return
        self._hear_leader(peer, message.term, message.quorum, now)
        if self._installing is not None:
            self.outbox.send(peer, m.AppendReply(self.term, message.round, 0, 0))
            return
        self._match(peer, message, now)

    def _conflicts(self, peer: str, term: int, replaced: int) -> bool:
        """Report a leader that Raft alone cannot produce, and return whether `peer` is one."""
        if replaced:
            why = f"{peer} wants to replace the committed entry {replaced}"
        elif self.is_leader and term == self.term:
            why = f"{peer} also leads in term {term}"
        else:
            return False
        self.instructions.append(Conflict(peer, why))
        return True

    def _hear_leader(self, peer: str, term: int, quorum: bool, now: float) -> None:
        """Follow the sender, which is the leader of the current or a newer term (Raft 5.2)."""
        if (self.kernel.state, self.kernel.leader, self.kernel.term) != (FOLLOWER, peer, term):
            self.kernel.append(peer, term, None, [], 0, now)
        self.election.hear_leader(quorum, now)

    def _match(self, peer: str, message: m.Append, now: float) -> None:
        """Accept the entries that follow an entry which both logs have (log matching, Raft 5.3).

        As a result, two logs with an entry of the same index and term are equal up to that entry.

        The kernel receives only the new entries. On its own it truncates the log after every
        message, even a delayed one with fewer entries, which would lose acknowledged entries (D2).
        """
        if (found := new_entries(self.log, message)) is None:
            resend_from = first_suspect(self.log, self.commit_index, message.prev_index)
            self._reply_append(peer, message.round, 0, resend_from)
            return
        prev, prev_term, entries = found
        last = entries[-1].index if entries else prev
        commit = min(message.commit, last)
        if entries:
            self._take_entries(peer, message.term, prev, prev_term, entries, commit, now)
            self.outbox.send_when_durable(peer, m.AppendReply(self.term, message.round, last, 0))
            self._agreed = peer, self.term, message.round, last
            return
        self.kernel.append(peer, message.term, None, [], commit, now)
        if message.entries or not self._has_agreed(peer, message.round, last):
            self._reply_append(peer, message.round, min(last, self.log.durable_index), 0)

    def _take_entries(
        self,
        peer: str,
        term: int,
        prev: int,
        prev_term: int,
        entries: list[Entry],
        commit: int,
        now: float,
    ) -> None:
        assert entries[0].index > self.commit_index, (
            f"{peer} wants to replace the committed entry {entries[0].index}"
        )
        replies = self.kernel.append(peer, term, (prev, prev_term), entries, commit, now)
        assert [r["success"] for _, r in replies] == [True] and self.log.last_index == entries[
            -1
        ].index, "internal error: pysyncobj refused entries"

    def _has_agreed(self, peer: str, round_: int, match: int) -> bool:
        """Return whether `match` was acknowledged in this round, or will be after the fsync."""
        return self._agreed[:3] == (peer, self.term, round_) and match <= self._agreed[3]

    def _reply_append(self, peer: str, round_: int, match: int, following: int) -> None:
        """Answer at once, so that the leader does not take a slow disk for a dead peer."""
        if not self.log.is_hard_durable:
            match = 0  # After a crash, an older leader could still replace the entries.
        self._agreed = (peer, self.term, round_, match) if not following else NEVER_AGREED
        self.outbox.send(peer, m.AppendReply(self.term, round_, match, following))

    # A leader receives acknowledgements

    def _on_append_reply(self, peer: str, message: m.AppendReply, now: float) -> None:
        self.election.observe_term(message.term, now)
        kernel, progress = self.kernel, self.progress.get(peer)
        if (
            not kernel.leads
            or message.term != kernel.term
            or progress is None
            or message.match > self.log.last_index
        ):
            return  # D3: a reply to an earlier leadership is ignored.
        self._heard_from(progress, message.round, now)
        if message.next:
            had = progress.match
            if progress.reset(
                message.next, self.log.last_index, now=self._round, asked=message.round
            ):
                self.kernel.forget_match(peer, progress.match)
                self.instructions.append(Forgetful(peer, had, progress.match))
                self.forgotten += 1
        elif message.match:
            self._acknowledged(peer, progress, message.match, now)

    def _heard_from(self, progress: Progress, round_: int, now: float) -> None:
        progress.heard = now
        if progress.round < round_ <= self._round:
            progress.round = round_

    def _acknowledged(self, peer: str, progress: Progress, match: int, now: float) -> None:
        news = progress.acknowledged(match)
        # Only a voter's new progress past the commit index can commit anything.
        if news and match > self.kernel.commit_index and peer in self.log.config.voters:
            self.kernel.acknowledge(peer, match, now)
        self._push_transfer()

    def _on_stale(self, _peer: str, message: m.Stale, now: float) -> None:
        self.election.observe_term(message.term, now)

    # Leading

    def _tick_leader(self, now: float) -> None:
        if now < self._heartbeat_at:
            return
        self._heartbeat_at = now + self.settings.heartbeat_s
        if not self.election.hears_majority(now, self.settings.election_min_s):
            self.kernel.step_down()  # D14: without a majority, clients must fail immediately.
            self.election.lost_majority(now)
            return
        if not self.may_campaign or self._holds_up_commits(now):
            self._hand_over(now)
            return
        if self._transfer is not None and now > self._transfer[1]:
            self._transfer = None
        self._drop_left(now)
        busy = self._is_busy(now)
        self._beat(
            now,
            [
                peer
                for peer, progress in self.progress.items()
                if not (progress.has_answered() and busy)
            ],
        )

    def _holds_up_commits(self, now: float) -> bool:
        """Return whether this peer's disk is overdue while the other voters could commit without it.

        They must have been ahead for a while, because disks that stall together resume one by one.
        """
        log = self.log
        # The others receive nothing from a configuration on until it is on the disk here.
        withheld = log.config.index > log.durable_index
        ahead = 0
        for peer in self._others():
            progress = self.progress[peer]
            answers = now - progress.heard < self.settings.election_min_s
            if answers and (withheld or progress.match > log.durable_index):
                ahead += 1
        if 2 * ahead <= len(log.config.voters):
            self._others_ahead_since = math.inf
            return False
        self._others_ahead_since = min(self._others_ahead_since, now)
        ahead_s = now - self._others_ahead_since
        return self.election.disk_overdue and ahead_s >= self.settings.election_min_s

    def _hand_over(self, now: float) -> None:
        """Stop leading, and ask the voter with the longest log to campaign without a timeout."""
        successor = max(self._others(), key=lambda peer: self.progress[peer].match)
        self.outbox.send(successor, m.TimeoutNow(self.term))
        self.kernel.step_down()
        self.election.postpone(now)

    def _is_busy(self, now: float) -> bool:
        times = self._committed_at
        return len(times) == BUSY_COMMITS and now - times[0] <= BUSY_S

    def _beat(self, now: float, peers: Iterable[str]) -> None:
        self._round += 1
        self._sender.round, self._sender.quorum = (
            self._round,
            self.election.hears_majority(now, 1.5 * self.settings.election_min_s),
        )
        for peer in peers:
            self._sender.heartbeat(peer, self.progress[peer], now)

    def _drop_left(self, now: float) -> None:
        """Stop replicating to removed voters that know of their removal, or after LEAVING_S.

        A removed voter knows once it has the new configuration and a commit index that covers it.
        From then on it receives all entries from the feed.
        """
        config = self.log.config.index
        for peer, progress in list(self.progress.items()):
            if progress.leaving_since is not None:
                knows = progress.match >= config and progress.commit_sent >= config
                if knows or now - progress.leaving_since > LEAVING_S:
                    del self.progress[peer]

    def _settle_leader(self, now: float) -> None:
        last = self.log.last_index
        for peer, progress in self.progress.items():
            if progress.state is State.PROBE or (progress.next <= last and peer not in self._spare):
                self._sender.replicate(peer, progress, now)

    def _choose_spares(self, now: float) -> None:
        """Choose the voters that a majority does not need, and batch their entries.

        While commits follow each other closely, only the most up-to-date voters receive each entry
        immediately. The spare voters receive many entries per message and fsync ("thrifty" in
        Moraru et al., Egalitarian Paxos, 6.2).

        To Raft, this is only a delayed message. If a voter in the majority stalls, one commit waits
        for `spare_delay_s`. A spare voter is then further ahead and takes its place.
        """
        farthest = sorted(self._others(), key=lambda peer: -self.progress[peer].match)
        self._spare = farthest[len(self.log.config.voters) // 2 :]
        self._spare_until = now + self.settings.spare_delay_s

    def _release_spares(self, now: float) -> None:
        self._spare = []
        self._spare_until = math.inf
        self._settle_leader(now)

    def _begin_leading(self, now: float) -> None:
        """Initialize the leader's state after the kernel has appended an empty entry.

        A leader may count copies only of entries from its own term. An older entry can be on a
        majority and still be replaced (Raft 5.4.2 and figure 8). Committing the empty entry also
        commits all earlier ones.
        """
        self._own_term_index = self.log.last_index
        self.election.won()
        self._sender.term, self._sender.commit = self.term, self.commit_index
        self._round = 0
        self._others_ahead_since = math.inf
        self._heartbeat_at = now + self.settings.heartbeat_s
        for peer in self._others():
            self.election.heard[peer] = now
            self.progress[peer] = Progress(self.log.last_index - 1, now)
        self._beat(now, self.progress)

    def _end_leading(self) -> None:
        self._transfer = self.commit_notice_at = None
        self.commit_notice_now = False
        self.progress.clear()
        self._spare = []
        self._spare_until = math.inf
        lost = [ticket for _, _, tickets in self._reads for ticket in tickets] + self._new_reads
        self.instructions += [ReadDone(ticket, None) for ticket in lost]
        self._reads = []
        self._new_reads = []

    # After every event

    def _settle(self, now: float) -> None:
        """React to changes in the kernel and the log, and queue the resulting messages.

        The kernel commits any entry that a majority has, and it always counts this peer. Entries
        are sent before they are on the local disk (thesis 10.2.1), so the commit index is limited
        to the entries that are durable here.
        """
        kernel = self.kernel
        if self.log.config is not self._config:
            self._follow_config(now)
        while True:
            if kernel.state != self._role or kernel.term != self._term:
                self._follow_role(now)
            if not kernel.stirred:
                break
            assert not kernel.tick(now), "the kernel sent an unexpected message"
        if kernel.leads:
            self._settle_leader(now)
        commit = min(kernel.commit_index, self.log.durable_index)
        if commit > self.commit_index:
            self.commit_index = self._sender.commit = commit
            if kernel.leads:
                self._plan_commit_notice(now)
        if kernel.leads and (self._new_reads or self._reads):
            self._serve_reads(now)

    def _follow_role(self, now: float) -> None:
        was_leader = self._role == LEADER
        self._role = self.kernel.state
        self._term = self.kernel.term
        if was_leader:
            self._end_leading()
        if self._role == LEADER:
            self._begin_leading(now)

    # Announcing the commit index

    def _plan_commit_notice(self, now: float) -> None:
        """Schedule the announcement of a new commit index.

        Under load, the next entries carry it, which saves each voter a message and a wake-up.
        """
        self._committed_at.append(now)
        if self._is_busy(now):
            self.commit_notice_at = now + self.settings.commit_notice_s
            if not self._spare and now - self._committed_at[0] <= SPARE_BUSY_S:
                self._choose_spares(now)
        else:
            self.commit_notice_at = now
            self.commit_notice_now = True

    def flush_commit(self) -> None:
        """Announce the latest or the next commit immediately, because other peers wait for it."""
        self.commit_notice_now = self.is_leader

    def tell_committed(self, now: float) -> None:
        """Send the commit index to the peers that are otherwise up to date, if it is due.

        While `commit_notice_now` is set, the shell calls this after answering its own clients.
        """
        if self.commit_notice_at is None or (
            now < self.commit_notice_at and not self.commit_notice_now
        ):
            return
        self.commit_notice_at = None
        self.commit_notice_now = False
        for peer in self.progress:
            self.tell(peer, now)

    def tell(self, peer: str, now: float) -> None:
        """Send the commit index to `peer`, unless it has it or pending entries will carry it."""
        progress = self.progress.get(peer)
        if progress is not None and peer in self._spare:
            self._sender.replicate(peer, progress, now)
        if (
            progress is None
            or progress.state is not State.REPLICATE
            or progress.next <= self.log.last_index
        ):
            return
        if progress.commit_sent < self.commit_index:
            self._sender.heartbeat(peer, progress, now)

    # Voter changes (thesis 4)

    def propose_config(self, voters: tuple[str, ...], now: float) -> tuple[int, int] | None:
        """Propose adding or removing one voter, and return the entry's index and term.

        Return None while an earlier change or this leader's first entry is not committed.

        With one change at a time, every old majority overlaps every new one, so no term can have
        two leaders (thesis 4.1). The leader must first commit an entry of its own, because an
        earlier leader's change could still be pending (the known bug in the thesis's algorithm).
        """
        old = self.log.config
        assert len(set(voters) ^ set(old.voters)) == 1, "one voter at a time"
        if not (self.can_propose and self.leads_surely and old.index <= self.commit_index):
            return None
        proposed = self.propose(config_command(voters), now)
        self._settle(now)
        return proposed

    def observe(self, peer: str, now: float) -> Progress:
        """Start replicating the log to a peer that is not a voter yet. Leader only."""
        if peer not in self.progress:
            self.progress[peer] = Progress(self.log.last_index, now)
            self._settle(now)
        return self.progress[peer]

    def forget(self, peer: str) -> None:
        if peer not in self.log.config.voters:
            self.progress.pop(peer, None)

    def _follow_config(self, now: float) -> None:
        """Adopt the latest configuration in the log, whether or not it is committed (thesis 4.1).

        The configuration is committed once a majority of its own voters has it.
        """
        config, old = self.log.config, self._config
        self._config = config
        if config == old:
            return
        self.kernel.set_voters(config.voters, now)
        if not self.is_leader:
            return
        for peer in self._others():
            progress = self.progress.setdefault(peer, Progress(self.log.last_index, now))
            progress.leaving_since = None
            self.election.heard.setdefault(peer, now)
            if progress.match:
                self._confirm(peer, progress.match, now)
        for peer, progress in self.progress.items():
            if peer not in config.voters and progress.leaving_since is None:
                progress.leaving_since = now

    def _confirm(self, peer: str, match: int, now: float) -> None:
        """Pass the kernel the index that a peer acknowledged before it became a voter."""
        if self.kernel.match_index(peer) < match:
            self.kernel.acknowledge(peer, match, now)

    def _others(self) -> list[str]:
        return [peer for peer in self.log.config.voters if peer != self.peer]

    # Leadership transfer (thesis 3.10)

    def transfer(self, to: str, now: float) -> bool:
        """Start transferring the leadership to `to`, or return False if that is not possible.

        `leader` changes when the transfer is complete.
        """
        if (
            not self.is_leader
            or to not in self.log.config.voters
            or to == self.peer
            or self._transfer is not None
        ):
            return False
        self._transfer = (to, now + self.settings.election_min_s)
        self._push_transfer()
        self._settle(now)
        return True

    def _push_transfer(self) -> None:
        if self._transfer is not None and self.is_leader:
            progress = self.progress.get(self._transfer[0])
            if progress is not None and progress.match == self.log.last_index:
                self.outbox.send(self._transfer[0], m.TimeoutNow(self.term))

    def _on_timeout_now(self, peer: str, message: m.TimeoutNow, now: float) -> None:
        if (
            message.term == self.term
            and peer == self.kernel.leader
            and self.votes
            and self.may_lead
            and not self.election.disk_overdue
        ):
            self.election.campaign(now, transfer=True)

    # Log snapshots (Raft 7)

    def _on_chunk(self, peer: str, chunk: m.SnapshotChunk, now: float) -> None:
        if chunk.term < self.term:
            self.outbox.send(peer, m.Stale(self.term))
            return
        last = (chunk.index, chunk.last_term, timelines.UNKNOWN)
        if self._conflicts(peer, chunk.term, replaced_commit(self.log, self.commit_index, last)):
            return
        self._hear_leader(peer, chunk.term, True, now)
        if self._installing is not None or chunk.total > self.settings.snapshot_bytes_max:
            self._reply_append(peer, chunk.round, 0, 0)
        elif chunk.index <= self.commit_index:
            self._reply_append(peer, chunk.round, min(self.commit_index, self.log.durable_index), 0)
        else:
            self._collect(peer, chunk)

    def _collect(self, peer: str, chunk: m.SnapshotChunk) -> None:
        incoming = Incoming(chunk, peer)
        if self._incoming is None or self._incoming.key != incoming.key:
            self._incoming = incoming
        data = self._incoming.data
        if chunk.offset == len(data):
            data.extend(chunk.data[: chunk.total - chunk.offset])
        reply = m.SnapshotReply(self.term, chunk.index, len(data), chunk.round)
        self.outbox.send_when_term_is_durable(peer, reply)
        if len(data) == chunk.total:
            install = Install(chunk.index, chunk.last_term, bytes(data))
            self.instructions.append(install)
            self._installing = (peer, install)

    def _on_snapshot_reply(self, peer: str, message: m.SnapshotReply, now: float) -> None:
        self.election.observe_term(message.term, now)
        progress = self.progress.get(peer)
        if self.is_leader and message.term == self.term and progress is not None:
            self._heard_from(progress, message.round, now)
            self._sender.snapshot_acknowledged(peer, progress, message.index, message.offset, now)

    def snapshot_ready(
        self, peer: str, index: int, last_term: int, data: bytes, now: float
    ) -> None:
        """Start sending the log snapshot that the shell has read for a WantSnapshot."""
        progress = self.progress.get(peer)
        if self.is_leader and progress is not None:
            self._sender.snapshot_ready(peer, progress, index, last_term, data, now)

    def installed(self, ok: bool, now: float) -> None:
        """Finish an Install after the shell has installed or rejected the log snapshot.

        Only now is the snapshot acknowledged, which lets the leader discard its copy and count
        this peer.
        """
        assert self._installing is not None
        (leader, install), self._installing = self._installing, None
        self._incoming = None
        if ok:
            self.commit_index = max(self.commit_index, install.index)
            self.kernel.skip_to(install.index)
            self.outbox.send_when_durable(leader, m.AppendReply(self.term, 0, install.index, 0))
        self._settle(now)

    # Reads (thesis 6.4)

    def read_index(self, now: float) -> int:
        """Request a read index and return a ticket that a ReadDone will answer. Leader only."""
        assert self.is_leader
        self._tickets += 1
        self._new_reads.append(self._tickets)
        self._settle(now)
        return self._tickets

    def _serve_reads(self, now: float) -> None:
        """Answer reads with the commit index once a majority has confirmed this leadership.

        The confirmation needs a new heartbeat round, because another leader may have committed
        more in the meantime. Reads also wait until an entry of this term is committed. Until then,
        this leader does not know how far its predecessor had committed.
        """
        if self._new_reads and self.leads_surely:
            tickets, self._new_reads = self._new_reads, []
            self._beat(now, self.progress)
            self._reads.append((self._round, self.commit_index, tickets))
        if not self._reads:
            return
        confirmed = self._confirmed_round()
        while self._reads and self._reads[0][0] <= confirmed:
            _, index, tickets = self._reads.pop(0)
            self.instructions += [ReadDone(ticket, index) for ticket in tickets]

    def _confirmed_round(self) -> int:
        voters = self.log.config.voters
        rounds = sorted(
            (self._round if p == self.peer else self.progress[p].round for p in voters),
            reverse=True,
        )
        return rounds[len(voters) // 2]

    # Invariants

    def check(self) -> None:
        """Assert the invariants."""
        self.log.check()
        assert self.commit_index <= self.log.last_index, "a committed entry is not in the log"
        assert self.commit_index <= max(self.log.durable_index, self.log.base_index), (
            "a committed entry is not on disk"
        )
        for peer, progress in self.progress.items():
            progress.check()
            if peer in self.log.config.voters:
                assert self.kernel.match_index(peer) <= progress.match, (
                    "pysyncobj counts an unacknowledged entry"
                )

    _handlers: dict[type[Message], Callable[[RaftCore, str, Any, float], None]] = {
        m.PreVote: lambda self, peer, message, now: self.election.on_pre_vote(
            peer, message, self.commit_index, now
        ),
        m.PreVoteReply: lambda self, *event: self.election.on_pre_vote_reply(*event),
        m.Vote: lambda self, *event: self.election.on_vote(*event),
        m.VoteReply: lambda self, *event: self.election.on_vote_reply(*event),
        m.Append: _on_append,
        m.AppendReply: _on_append_reply,
        m.Stale: _on_stale,
        m.TimeoutNow: _on_timeout_now,
        m.SnapshotChunk: _on_chunk,
        m.SnapshotReply: _on_snapshot_reply,
    }
