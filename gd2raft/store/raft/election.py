"""Elections: who may ask for votes, who gets one, and whether a leader is there (Raft, 5.2 and 5.4.1;
thesis, 3.4, 4.2.3, 6.4 and 9.6). Pure.

The kernel grants and counts votes, and changes roles. Between it and the network stands this:

* A follower that has heard no leader for a random time first asks whether it would be elected
  (pre-vote, thesis 9.6). Terms grow only when a majority says yes. So a peer that was cut off
  doesn't depose a working leader with its high term when it returns.
* Whoever has heard the leader a moment ago denies both (leader stickiness, thesis 4.2.3). So a peer
  that was removed, or that alone can't hear the leader, disturbs nobody.
* A vote goes to a candidate whose log is at least as new as ours, once a term (Raft, 5.4.1). So a
  leader has every committed entry. The vote is on the disk before it leaves: a voter that forgot it
  could give the same term two leaders.
* A leader that hears no majority steps down (check-quorum, thesis 6.2), so that who asks it learns
  soon that nothing can be committed.
"""

from __future__ import annotations

import random

from gd2raft.store.raft import messages as m
from gd2raft.store.raft.instructions import Outbox
from gd2raft.store.raft.log import Log
from gd2raft.store.raft.pysyncobj_kernel import CANDIDATE, Kernel
from gd2raft.store.raft.settings import Settings

MISSED_HEARTBEATS_MAX = 3
"""So many heartbeats must be missing until a peer that doesn't vote takes its entries from the feed
again. (A leader brings them to one that is to vote, and for a moment to one that did. Meanwhile it
takes none from the feed: it would fall behind.)"""

SEEK_BETWEEN, SEEK_FOR = (0.2, 0.7), 2
"""A voter that was just started asks for pre-votes in such parts of the shortest time-out, until so
many longest time-outs are over.
"""


class Election:
    """`due`: when it wants to ask for pre-votes; `heard`: when each peer said something last;
    `removed`: others have said that this peer votes no more.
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
        self.removed = False
        self._leader_lost = False  # its connection broke since we heard it
        self._leader_has_quorum = False
        self._pre_votes: set[str] | None = None
        self._searching_since: float | None = None  # the first pre-vote since there was a leader
        self._votes: set[str] = set()

    # is there a leader, and a majority?

    def has_quorum(self, now: float) -> bool:
        """Whether a majority of the voters seems to be online."""
        if self._kernel.leads:
            return self.hears_majority(now, self._settings.election_min_s)
        if self._kernel.leader and now - self.leader_heard < self._settings.election_min_s:
            return self._leader_has_quorum
        if (
            self._searching_since is None
            or now - self._searching_since < 2 * self._settings.heartbeat_s
        ):
            return True  # not known yet: the first pre-vote after the leader's loss tells
        return self.hears_majority(now, self._settings.election_max_s)

    def hears_majority(self, now: float, within_s: float) -> bool:
        voters, heard, since = self._log.config.voters, self.heard, now - within_s
        seen = 0
        for peer in voters:
            seen += peer == self._peer or (peer in heard and heard[peer] > since)
        return 2 * seen > len(voters)

    def _leader_lives(self, now: float) -> bool:
        """Leader stickiness (thesis, 4.2.3): no vote against a leader that was heard a moment ago."""
        if self._kernel.leads:
            return self.hears_majority(now, self._settings.election_min_s)
        return (
            bool(self._kernel.leader)
            and not self._leader_lost
            and now - self.leader_heard < self._settings.election_min_s
        )

    def hear_leader(self, quorum: bool, now: float) -> None:
        """A message of this term's leader came; `quorum`: it hears a majority itself."""
        self.leader_heard = now
        self._leader_has_quorum = quorum
        self._leader_lost = False
        self.removed = False
        self._pre_votes = self._searching_since = None
        self.postpone(now)

    def lost_connection(self, peer: str, now: float) -> None:
        """If that peer led, its process is probably gone: ask for pre-votes soon, not after the
        time-out.

        The others answer by what they see themselves, so a broken connection alone deposes nobody.
        """
        if not self._kernel.leads and peer == self._kernel.leader and not self._leader_lost:
            self._leader_lost = True
            self.due = min(self.due, now + self._settings.heartbeat_s * (0.25 + self._rng.random()))

    def won(self) -> None:
        """This peer leads: a late answer must not make a leader campaign."""
        self._pre_votes = self._searching_since = None

    def lost_majority(self, now: float) -> None:
        """This peer led, and nobody follows any more: whoever asks for a quorum shall know at once."""
        self._searching_since = now - self._settings.election_max_s
        self.postpone(now)

    # when to ask

    def postpone(self, now: float) -> None:
        """The random time-out (Raft, 5.2), anew: so that mostly one asks before the others.

        Who doesn't vote wakes up sooner, and finds out that the leader brings it no entries any
        more.
        """
        low, high = self._settings.election_min_s, self._settings.election_max_s
        self.due = now + (
            low + (high - low) * self._rng.random()
            if self._peer in self._log.config.voters
            else (MISSED_HEARTBEATS_MAX + 0.5) * self._settings.heartbeat_s
        )

    def postpone_or_seek(self, now: float) -> None:
        """As postpone(), but sooner while we have just begun and heard of no leader: when all were
        restarted, nobody needs to wait for one.

        Only pre-votes are asked for so soon, and where a leader lives they are denied.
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

    # pre-votes: would I be elected?

    def ask_for_pre_votes(self, now: float) -> None:
        self._pre_votes = {self._peer}
        self._searching_since = now if self._searching_since is None else self._searching_since
        log = self._log
        for peer in log.config.voters:
            if peer != self._peer:
                message = m.PreVote(self._kernel.term + 1, log.last_index, log.last_term)
                self._outbox.send(peer, message)
        self._count_pre_votes(now)

    def on_pre_vote(self, peer: str, message: m.PreVote, commit_index: int, now: float) -> None:
        """Granted under the conditions of a vote, but nothing is promised by it."""
        log, term = self._log, self._kernel.term
        if message.term < term:
            self._outbox.send(peer, m.PreVoteReply(term, False, False))
            return
        newer = log.is_up_to_date(message.last_term, message.last_index)
        fresh = message.term > term or log.hard.vote in ("", peer)
        non_member = self._is_non_member(peer, message.last_term, message.last_index)
        granted = newer and fresh and not self._leader_lives(now) and not non_member
        # A committed configuration says that it votes no more, and its log is not newer, so it can't
        # know of a later one.
        removed = log.config.index <= commit_index and non_member
        reply = m.PreVoteReply(message.term if granted else term, granted, removed)
        self._outbox.send(peer, reply)
        if granted:
            self._give_way(peer, now)

    def _give_way(self, peer: str, now: float) -> None:
        """It is about to ask for votes.

        Two that do so in the same term take them from each other, and the next try is a second and
        more away.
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

    # votes

    def campaign(self, now: float, *, transfer: bool) -> None:
        """Begin a new term and ask for votes in it (Raft, 5.2).

        `transfer`: the leader wants it, so its voice counts more than its being there (thesis,
        3.10).
        """
        self._pre_votes = None
        self._votes = {self._peer}
        self.postpone(now)
        for peer, request in self._kernel.campaign(now):
            vote = m.Vote(
                request["term"], request["last_log_index"], request["last_log_term"], transfer
            )
            self._outbox.send_when_durable(peer, vote)

    def on_vote(self, peer: str, message: m.Vote, now: float) -> None:
        """Rules V1 to V3. The kernel decides (SyncObj.__onMessageReceived, "request_vote").

        It adopts a higher term, and grants the vote if it has given none in this term and the
        candidate's last entry has a higher term than ours, or the same term and no lower index.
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
            self.postpone(now)
            self._outbox.send_when_durable(peer, m.VoteReply(term))

    def on_vote_reply(self, peer: str, message: m.VoteReply, now: float) -> None:
        """A voter counts once, in the term in which it was asked (the kernel alone counts messages)."""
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
        """Not a voter as far as we know, and not one that could know better."""
        return peer not in self._log.config.voters and (last_term, last_index) <= (
            self._log.last_term,
            self._log.last_index,
        )

    def observe_term(self, term: int, now: float) -> None:
        """Whoever sees a higher term adopts it and follows (Raft, 5.1)."""
        if term > self._kernel.term:
            self._kernel.observe_term(term, now)
            self.postpone(now)
