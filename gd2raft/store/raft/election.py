"""Decides who may request votes, who gets them, and whether a leader exists. It does no I/O.

The kernel grants and counts votes and changes roles. This module sits between the kernel and the
network and enforces these rules:

* A follower that has received nothing from a leader for a random time first asks whether it would
  be elected (pre-vote, thesis 9.6). The term increases only if a majority agrees. A peer that was
  partitioned therefore cannot depose a working leader with a higher term when it returns.
* A peer with recent contact to the leader denies pre-votes and votes (leader stickiness, thesis
  4.2.3). A removed peer, or the only one that cannot reach the leader, thus disturbs nobody.
* A peer votes once per term, for a candidate whose log is at least as new as its own (Raft 5.4.1).
  A leader therefore has every committed entry. The vote is written to disk before it is sent,
  because a voter that forgot its vote could elect two leaders in one term.
* A leader that loses contact with the majority steps down (check-quorum, thesis 6.2), so that its
  clients learn quickly that nothing can be committed.
* Waiting for a disk is not silence. A voter that is still writing its term or vote, or whose disk
  is overdue, neither requests nor grants pre-votes. A candidate that is writing its own vote tells
  the others to wait. An election thus takes as long as its flushes, without any longer timeout.

See also Raft 5.2 and thesis 3.4 and 6.4.
"""

import random

from gd2raft.store.raft import messages as m
from gd2raft.store.raft.instructions import Outbox
from gd2raft.store.raft.log import Log
from gd2raft.store.raft.pysyncobj_kernel import CANDIDATE, Kernel
from gd2raft.store.raft.settings import Settings

MISSED_HEARTBEATS_MAX = 3
"""Number of missed heartbeats after which a non-voter takes its entries from the feed again.

The leader sends entries directly to a peer that is about to vote, and briefly to a former voter.
Such a peer takes none from the feed, so it would fall behind once the leader stops sending.
"""

SEEK_BETWEEN, SEEK_FOR = (0.2, 0.7), 2
"""A voter that has just started requests pre-votes early.

Its timeout is a fraction in the range SEEK_BETWEEN of the shortest election timeout, until SEEK_FOR
times the longest election timeout has passed.
"""


class Election:
    """The election state of one voter.

    `due` is the time of its next pre-vote. `heard` holds the time of each peer's last message.
    `removed` is true if another peer has reported that this peer is no longer a voter.
    """

    def __init__(
        self,
        peer: str,
        log: Log,
        kernel: Kernel,
        settings: Settings,
        rng: random.Random,
        outbox: Outbox,
        now: float,
    ) -> None:
        self._peer = peer
        self._log = log
        self._kernel = kernel
        self._settings = settings
        self._rng = rng
        self._outbox = outbox
        self._begun = now
        self.due = now
        self.heard: dict[str, float] = {}
        self.leader_heard = -1e9
        self._heard_term = 0
        self._unsteady_until = -1e9
        self.removed = False
        self._leader_lost = False  # The leader's connection broke after its last message.
        self._leader_has_quorum = False
        self._pre_votes: set[str] | None = None
        self._searching_since: float | None = None  # The first pre-vote since the last leader.
        self._votes: set[str] = set()
        self.disk_overdue = False  # The shell sets this. See Settings.flush_max_s.
        self._timeout_held = False  # The timeout restarts when the disk has caught up.

    @property
    def waits_for_disk(self) -> bool:
        return self.disk_overdue or not self._log.is_hard_durable

    @property
    def is_being_removed(self) -> bool:
        """Whether the latest configuration in the log is the one that removes this voter."""
        config = self._log.config
        if self._peer in config.voters or config.index <= self._log.base_index:
            return False
        return self._peer in self._log.config_at(config.index - 1).voters

    # Detecting a leader and a majority

    def has_quorum(self, now: float) -> bool:
        """Return whether a majority of the voters appears to be online."""
        if self._kernel.leads:
            return self.hears_majority(now, self._settings.election_min_s)
        if self._kernel.leader and now - self.leader_heard < self._settings.election_min_s:
            return self._leader_has_quorum
        if (
            self._searching_since is None
            or now - self._searching_since < 2 * self._settings.heartbeat_s
        ):
            return True  # Unknown until the first pre-vote after the leader's loss is answered.
        return self.hears_majority(now, self._settings.election_max_s)

    def hears_majority(self, now: float, within_s: float) -> bool:
        voters, heard, since = self._log.config.voters, self.heard, now - within_s
        seen = 0
        for peer in voters:
            seen += peer == self._peer or (peer in heard and heard[peer] > since)
        return 2 * seen > len(voters)

    def _leader_lives(self, now: float) -> bool:
        """Return whether the leader was active recently enough to deny votes (thesis 4.2.3)."""
        if self._kernel.leads:
            return self.hears_majority(now, self._settings.election_min_s)
        return (
            bool(self._kernel.leader)
            and not self._leader_lost
            and now - self.leader_heard < self._settings.election_min_s
        )

    def was_just_cut_off(self, now: float) -> bool:
        """Return whether this term's leader was silent for an election timeout until just now."""
        return now < self._unsteady_until

    def hear_leader(self, quorum: bool, now: float) -> None:
        """Record a message from this term's leader. `quorum` is true if it reaches a majority."""
        is_same_leader = self._heard_term == self._kernel.term
        if is_same_leader and now - self.leader_heard > self._settings.election_min_s:
            self._unsteady_until = now + self._settings.election_max_s
        self._heard_term = self._kernel.term
        self.leader_heard = now
        self._leader_has_quorum = quorum
        self._leader_lost = False
        self.removed = False
        self._pre_votes = self._searching_since = None
        self._timeout_held = False
        self.postpone(now)

    def lost_connection(self, peer: str, now: float) -> None:
        """Schedule an early pre-vote if `peer` was the leader, whose process has probably exited.

        The other voters answer from their own view, so one broken connection deposes no leader.
        """
        if not self._kernel.leads and peer == self._kernel.leader and not self._leader_lost:
            self._leader_lost = True
            self.due = min(self.due, now + self._settings.heartbeat_s * (0.25 + self._rng.random()))

    def is_newly_silent(self, now: float) -> bool:
        """Return whether silence alone is about to cause a step-down or a first pre-vote."""
        if self._leader_lives(now):
            return False
        return self._kernel.leads or (
            bool(self._kernel.leader) and not self._leader_lost and self._searching_since is None
        )

    def discount(self, stalled_s: float, now: float) -> None:
        """Extend the timeouts by a time during which this peer could not receive anything."""
        self.heard = {peer: min(now, at + stalled_s) for peer, at in self.heard.items()}
        self.leader_heard = min(now, self.leader_heard + stalled_s)
        self.due = min(self.due + stalled_s, now + self._settings.election_max_s)

    def won(self) -> None:
        """Cancel the pre-vote after winning, so that a late reply cannot start a new campaign."""
        self._pre_votes = self._searching_since = None

    def lost_majority(self, now: float) -> None:
        """Record that this leader lost its majority, so that has_quorum reports it immediately."""
        self._searching_since = now - self._settings.election_max_s
        self.postpone(now)

    # Election timeouts

    def postpone(self, now: float) -> None:
        """Restart the election timeout, which is random so that one peer asks first (Raft 5.2).

        A non-voter wakes up sooner, to notice when the leader has stopped sending it entries.
        """
        low, high = self._settings.election_min_s, self._settings.election_max_s
        self.due = now + (
            low + (high - low) * self._rng.random()
            if self._peer in self._log.config.voters
            else (MISSED_HEARTBEATS_MAX + 0.5) * self._settings.heartbeat_s
        )

    def postpone_or_seek(self, now: float) -> None:
        """Restart the election timeout, using a shorter one after startup until a leader is found.

        When all voters were restarted, there is no leader to wait for. The short timeout is safe
        because it starts only a pre-vote, which is denied if a leader exists.
        """
        if (
            self.leader_heard >= self._begun
            or now - self._begun > SEEK_FOR * self._settings.election_max_s
        ):
            self.postpone(now)
        else:
            low, high = SEEK_BETWEEN
            self.due = now + self._settings.election_min_s * (
                low + (high - low) * self._rng.random()
            )

    def _hold_timeout(self, now: float) -> None:
        self._timeout_held = True
        self.due = now + self._settings.heartbeat_s

    def note_flush(self, now: float) -> None:
        """Restart a timeout that was held, because the other voters can only now begin to answer."""
        if self._timeout_held and not self.waits_for_disk:
            self._timeout_held = False
            self.postpone(now)

    # Pre-votes

    def ask_for_pre_votes(self, now: float) -> None:
        if self._searching_since is None:
            self._searching_since = now
        log = self._log
        if self.waits_for_disk:
            self._keep_in_touch(now)
            return
        self._pre_votes = {self._peer} & set(log.config.voters)
        self._send_to_voters(m.PreVote(self._kernel.term + 1, log.last_index, log.last_term))
        self._count_pre_votes(now)

    def _keep_in_touch(self, now: float) -> None:
        """Send a pre-vote that starts no campaign, so that the voters still hear each other."""
        self._pre_votes = None
        self._hold_timeout(now)
        log = self._log
        if self._kernel.state == CANDIDATE and not self.disk_overdue:
            term = self._kernel.term
            self._send_to_voters(m.PreVote(term, log.last_index, log.last_term, campaigning=True))
        else:
            self._send_to_voters(m.PreVote(0, 0, 0))  # Every release denies an old term.

    def _send_to_voters(self, message: m.Message) -> None:
        for peer in self._log.config.voters:
            if peer != self._peer:
                self._outbox.send(peer, message)

    def on_pre_vote(self, peer: str, message: m.PreVote, commit_index: int, now: float) -> None:
        """Answer a pre-vote by the same conditions as a vote, but without promising anything."""
        log, term = self._log, self._kernel.term
        if message.term < max(term, 1):
            self._outbox.send(peer, m.PreVoteReply(term, False, False))
            return
        newer = log.is_up_to_date(message.last_term, message.last_index)
        fresh = message.term > term or log.hard.vote in ("", peer)
        non_member = self._is_non_member(peer, message.last_term, message.last_index)
        eligible = newer and fresh and not non_member
        granted = eligible and not self._leader_lives(now) and not self.waits_for_disk
        # The peer was removed if a committed configuration excludes it and its log is not newer
        # than ours, because it then cannot know of a later configuration.
        removed = log.config.index <= commit_index and non_member
        reply = m.PreVoteReply(message.term if granted else term, granted, removed)
        self._outbox.send(peer, reply)
        if granted and message.campaigning:
            self._pre_votes = None
            self.postpone(now)
        elif granted:
            self._give_way(peer, now)

    def _give_way(self, peer: str, now: float) -> None:
        """Delay this peer's own campaign, because `peer` is about to request votes.

        Two candidates in the same term split the vote, and the next attempt is over a second away.
        """
        if self._pre_votes is not None and peer < self._peer:
            self._pre_votes = None
        self.due = max(self.due, now + self._settings.heartbeat_s)

    def on_pre_vote_reply(self, peer: str, message: m.PreVoteReply, now: float) -> None:
        if message.removed and not self._leader_lives(now):
            self.removed = True
        if not message.granted:
            self.observe_term(message.term, now)
        elif (
            self._pre_votes is not None
            and message.term == self._kernel.term + 1
            and peer in self._log.config.voters
        ):
            self._pre_votes.add(peer)
            self._count_pre_votes(now)

    def _count_pre_votes(self, now: float) -> None:
        if self._pre_votes is not None and 2 * len(self._pre_votes) > len(self._log.config.voters):
            self.campaign(now, transfer=False)

    # Votes

    def campaign(self, now: float, *, transfer: bool) -> None:
        """Start a new term and request votes (Raft 5.2).

        `transfer` means that the leader asked for this election, which overrides leader stickiness
        (thesis 3.10).
        """
        self._pre_votes = None
        self._votes = {self._peer}
        self._hold_timeout(now)
        for peer, request in self._kernel.campaign(now):
            vote = m.Vote(
                request["term"], request["last_log_index"], request["last_log_term"], transfer
            )
            self._outbox.send_when_durable(peer, vote)

    def on_vote(self, peer: str, message: m.Vote, now: float) -> None:
        """Answer a vote request by rules V1 to V3.

        The kernel decides (SyncObj.__onMessageReceived, "request_vote"). It adopts a higher term.
        It grants the vote if it has not voted in this term and the candidate's last entry has a
        higher term than ours, or the same term and at least the same index.
        """
        if message.term < self._kernel.term:
            self._outbox.send(peer, m.Stale(self._kernel.term))
            return
        if (self._leader_lives(now) and not message.transfer) or self._is_non_member(
            peer, message.last_term, message.last_index
        ):
            return
        request = {
            "type": "request_vote",
            "term": message.term,
            "last_log_index": message.last_index,
            "last_log_term": message.last_term,
        }
        for to, answer in self._kernel.receive(peer, request, now):
            term = self._kernel.term
            assert (to, answer["type"], answer["term"]) == (peer, "response_vote", term), answer
            self._pre_votes = None
            self._hold_timeout(now)
            self._outbox.send_when_durable(peer, m.VoteReply(term))

    def on_vote_reply(self, peer: str, message: m.VoteReply, now: float) -> None:
        """Count a vote once per voter and term. The kernel on its own would count every message."""
        if (
            self._kernel.state != CANDIDATE
            or message.term != self._kernel.term
            or peer not in self._log.config.voters
            or peer in self._votes
        ):
            return
        self._votes.add(peer)
        self._kernel.receive(peer, {"type": "response_vote", "term": message.term}, now)

    def _is_non_member(self, peer: str, last_term: int, last_index: int) -> bool:
        """Return whether `peer` is not a voter and its log cannot hold a newer configuration."""
        return peer not in self._log.config.voters and (last_term, last_index) <= (
            self._log.last_term,
            self._log.last_index,
        )

    def observe_term(self, term: int, now: float) -> None:
        """Adopt `term` and become a follower if it is higher than the current term (Raft 5.1)."""
        if term > self._kernel.term:
            self._kernel.observe_term(term, now)
            self.postpone(now)
