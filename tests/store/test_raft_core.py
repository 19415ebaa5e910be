"""One scripted scenario for each known defect of the unguarded kernel.

Late, duplicated or false messages must do no harm. docs/design/consensus.md lists these tests next
to the defects (D1, D2, ...).
"""

import math
import random
from typing import Any

import pytest

from bench.simulation.store import planted
from gd2raft.store.raft import messages as m
from gd2raft.store.raft.errors import BadMessage
from gd2raft.store.raft.instructions import Conflict
from gd2raft.store.raft.log import (
    OPERATIONS,
    Config,
    Entry,
    HardState,
    Log,
    command,
    config_command,
)
from gd2raft.store.raft.raft_core import BUSY_COMMITS, RaftCore
from gd2raft.store.raft.settings import Settings

pytestmark = pytest.mark.fast

SETTINGS = Settings()
THREE = ("a", "b", "c")
FIVE = ("a", "b", "c", "d", "e")


def entry(index: int, term: int, text: str = "x") -> Entry:
    return Entry(command(OPERATIONS, text.encode()), index, term)


class Scene:
    """One Raft core, `a`, with an in-memory log. The test plays the other peers."""

    def __init__(
        self,
        voters: tuple[str, ...] = THREE,
        entries: tuple[Entry, ...] = (),
        hard: HardState | None = None,
        commit: int = 0,
    ) -> None:
        self.now = 100.0
        self.log = Log(
            0, 0, Config(0, voters), hard or HardState(entries[-1].term if entries else 0, "")
        )
        for one in entries:
            self.log.append(one)
        self.core = RaftCore("a", self.log, commit, SETTINGS, random.Random(1), self.now)
        self.sync()

    def sync(self) -> None:
        self.log.take_changes()
        self.log.synced(self.log.change_number)
        self.core.flush(self.now)

    def say(self, peer: str, message: m.Message) -> list[tuple[str, m.Message]]:
        """Deliver a message from a peer and return the responses, immediate or after an fsync."""
        self.core.receive(peer, message, self.now)
        out = self.responses()
        self.sync()
        self.core.check()
        return out + self.responses()

    def responses(self) -> list[tuple[str, m.Message]]:
        return [(out.peer, out.message) for out in self.core.take_outbox()]

    def pass_time(self, seconds: float) -> list[tuple[str, m.Message]]:
        self.now += seconds
        self.core.tick(self.now)
        self.sync()
        return self.responses()

    def elect(self) -> None:
        """Make the core leader with the votes of all other peers."""
        self.pass_time(3.0)
        others = [peer for peer in self.log.config.voters if peer != "a"]
        for peer in others:
            self.say(peer, m.PreVoteReply(self.core.term + 1, True, False))
            if self.core.role == "candidate":
                break
        for peer in others:
            self.say(peer, m.VoteReply(self.core.term))
        assert self.core.is_leader

    def propose(self, text: str = "x") -> int:
        index, _ = self.core.propose(command(OPERATIONS, text.encode()), self.now)
        self.core.flush(self.now)
        self.sync()
        return index


def append(
    term: int, prev: tuple[int, int], *entries: Entry, commit: int = 0, round_: int = 1
) -> m.Append:
    return m.Append(
        term,
        prev[0],
        prev[1],
        tuple((e.command, e.index, e.term) for e in entries),
        commit,
        round_,
        True,
    )


def of(kind: type[Any], responses: list[tuple[str, m.Message]]) -> list[Any]:
    return [message for _, message in responses if isinstance(message, kind)]


def test_d1_a_vote_is_sent_only_after_it_is_durable_and_only_once_per_term() -> None:
    scene = Scene()
    scene.core.receive("b", m.Vote(5, 0, 0, False), scene.now)
    (out,) = scene.core.take_outbox()
    assert isinstance(out.message, m.VoteReply) and out.gate == scene.log.change_number
    assert HardState(5, "b") in scene.log.changes
    scene.sync()
    assert of(m.VoteReply, scene.say("c", m.Vote(5, 9, 4, False))) == []
    again = Scene(hard=HardState(5, "b"))  # after a restart
    assert of(m.VoteReply, again.say("c", m.Vote(5, 9, 4, False))) == []


def test_a_leader_without_followers_sets_no_timer_until_a_learner_follows_it() -> None:
    scene = Scene(voters=("a",))
    scene.pass_time(3.0)
    assert scene.core.is_leader
    scene.propose()
    scene.pass_time(1.0)  # the entry is announced, with no recipients
    assert scene.core.next_timer() == math.inf
    assert scene.core.has_quorum(scene.now + 3600)
    scene.core.observe("b", scene.now)
    assert scene.core.next_timer() <= scene.now + SETTINGS.heartbeat_s
    assert [peer for peer, _ in scene.pass_time(SETTINGS.heartbeat_s)] == ["b"] * 2, (
        "what it has, and a heartbeat"
    )
    scene.core.forget("b")
    assert scene.core.next_timer() == math.inf


def test_d2_a_message_that_repeats_a_prefix_truncates_nothing() -> None:
    scene = Scene(entries=tuple(entry(i, 1) for i in range(1, 11)), commit=8)
    responses = scene.say("b", append(1, (2, 1), entry(3, 1), entry(4, 1), commit=4))
    assert scene.log.last_index == 10
    assert [reply.match for reply in of(m.AppendReply, responses)] == [4]


def test_d2_a_conflicting_message_replaces_entries_only_from_the_first_difference() -> None:
    scene = Scene(entries=tuple(entry(i, 1) for i in range(1, 6)), commit=2)
    scene.say("b", append(2, (1, 1), entry(2, 1), entry(3, 1), entry(4, 2, "new"), commit=3))
    assert [(e.index, e.term) for e in scene.log.entries[1:]] == [(1, 1), (2, 1), (3, 1), (4, 2)]
    assert scene.core.commit_index == 3


def test_a_commit_index_applies_only_to_the_entries_that_the_message_has_matched() -> None:
    """Entries after those that the leader's message covers may come from another leader."""
    scene = Scene(entries=tuple(entry(i, 1) for i in range(1, 6)))
    scene.say("b", append(2, (2, 1), commit=5))
    assert scene.core.commit_index == 2


def test_an_attempt_to_replace_a_committed_entry_is_reported_and_changes_nothing() -> None:
    scene = Scene(entries=tuple(entry(i, 1) for i in range(1, 6)), commit=4)
    scene.say("b", append(2, (2, 1), entry(3, 2)))
    assert scene.core.take_instructions() == [
        Conflict("b", "b wants to replace the committed entry 3")
    ]
    assert (scene.core.log.last_index, scene.core.log.last_term, scene.core.leader) == (5, 1, "")


def test_d3_an_acknowledgement_from_an_earlier_term_is_ignored() -> None:
    scene = Scene()
    scene.elect()
    index = scene.propose()
    scene.say("b", m.AppendReply(scene.core.term - 1, 1, index, 0))
    assert scene.core.commit_index < index
    scene.say("b", m.AppendReply(scene.core.term, 1, index, 0))
    assert scene.core.commit_index == index


def test_the_fast_path_for_acknowledgements_gives_the_same_state_as_the_normal_path() -> None:
    """Two leaders receive the same messages. One of them uses the fast path where possible."""
    dice, noted, whole = random.Random(7), 0, Scene(FIVE)
    short = Scene(FIVE)
    for scene in (whole, short):
        scene.elect()
    for _ in range(3000):
        peer, term, match = (
            dice.choice(FIVE[1:]),
            short.core.term - (dice.random() < 0.02),
            short.log.last_index + dice.randint(-3, 1),
        )
        reply = m.AppendReply(
            term, dice.randint(0, 99), max(0, match), max(0, match) if dice.random() < 0.01 else 0
        )
        what, seconds = dice.random(), dice.random() / 10
        for scene in (whole, short):
            if what < 0.2:
                scene.propose()
            elif what < 0.25:
                scene.pass_time(seconds)
            elif what < 0.26:
                scene.core.read_index(scene.now)
            elif scene is short and scene.core.note_surplus(peer, reply, scene.now):
                noted += 1
            else:
                scene.core.receive(peer, reply, scene.now)
        assert after(short) == after(whole)
    assert short.core.is_leader and noted > 100


def after(scene: Scene) -> tuple[object, ...]:
    """Return the leader's state and pending output, without its private objects."""
    core = scene.core
    progress = {
        peer: {name: value for name, value in vars(one).items() if name != "snapshot"}
        for peer, one in core.progress.items()
    }
    return (
        progress,
        core.election.heard,
        core.standing()[:2],
        core.next_timer(),
        core.take_instructions(),
        scene.responses(),
    )


def test_d3_is_detected_when_it_is_planted() -> None:
    """The simulator triggers this bug too rarely."""
    with planted.BUGS["count_acknowledgements_of_old_terms"](), pytest.raises(AssertionError):
        test_d3_an_acknowledgement_from_an_earlier_term_is_ignored()


def test_an_acknowledgement_is_sent_only_after_the_entries_are_durable() -> None:
    scene = Scene()
    scene.core.receive("b", append(1, (0, 0), entry(1, 1)), scene.now)
    (out,) = scene.core.take_outbox()
    assert out.message == m.AppendReply(1, 1, 1, 0) and out.gate == scene.log.change_number > 0


def test_a_commit_announcement_is_answered_only_if_there_is_something_new_to_report() -> None:
    """The four responses to each announcement were a fifth of the leader's work per change."""
    scene = Scene()
    assert [r.match for r in of(m.AppendReply, scene.say("b", append(1, (0, 0), entry(1, 1))))] == [
        1
    ]
    assert scene.say("b", append(1, (1, 1), commit=1)) == [] and scene.core.commit_index == 1
    for round_ in (2, 3):
        responses = of(m.AppendReply, scene.say("b", append(1, (1, 1), commit=1, round_=round_)))
        assert [(r.match, r.round) for r in responses] == [(1, round_)], (
            "a heartbeat is always answered"
        )
    assert [
        r.next for r in of(m.AppendReply, scene.say("b", append(1, (5, 1), commit=1, round_=3)))
    ] == [2]
    assert [
        r.match for r in of(m.AppendReply, scene.say("b", append(1, (1, 1), commit=1, round_=3)))
    ] == [1], "after a denial it is"
    of_another = append(2, (1, 1), commit=1, round_=3)
    matches = [r.match for _ in range(2) for r in of(m.AppendReply, scene.say("c", of_another))]
    assert matches == [0, 1], "so is another leader, without a promise until its term is on disk"


@pytest.mark.parametrize("voters", [FIVE[:4], FIVE])
def test_a_voter_that_is_being_removed_counts_neither_its_vote_nor_its_copy(voters) -> None:
    others = voters[1:]
    *too_few, last = others[: len(others) // 2 + 1]
    scene = Scene(voters, entries=(Entry(config_command(others), 1, 1),))
    scene.pass_time(3.0)
    steps = [
        (m.PreVoteReply(2, True, False), lambda: scene.core.role == "candidate"),
        (m.VoteReply(2), lambda: scene.core.is_leader),
        (m.AppendReply(2, 1, 2, 0), lambda: scene.core.commit_index == 2),
    ]
    for answer, has_succeeded in steps:
        for peer in too_few:
            scene.say(peer, answer)
        assert not has_succeeded()
        scene.say(last, answer)
        assert has_succeeded() and not scene.core.can_propose
    assert of(m.TimeoutNow, scene.pass_time(SETTINGS.heartbeat_s)) and not scene.core.is_leader
    assert of(m.PreVote, scene.pass_time(3.0)) == []


def test_under_load_the_commit_index_is_sent_with_the_next_entries_and_soon_after_the_last() -> (
    None
):
    """This saves one message and one wake-up per voter and change.

    A peer that waits for the commit index does not have to wait for entries.
    """
    scene = Scene()
    scene.elect()
    scene.pass_time(SETTINGS.heartbeat_s)  # the next heartbeat comes after all of this

    def announced_without_entries(wait_s: float) -> int:
        """Commit one more entry and let the given time pass."""
        index = scene.propose()
        responses = scene.responses()
        for peer in ("b", "c"):
            responses += scene.say(peer, m.AppendReply(scene.core.term, 1, index, 0))
        assert scene.core.commit_index == index
        responses += scene.pass_time(wait_s)
        return len([message for message in of(m.Append, responses) if not message.entries])

    assert [announced_without_entries(0.008) for _ in range(BUSY_COMMITS - 1)] == [2] * (
        BUSY_COMMITS - 1
    )
    assert [announced_without_entries(0.008) for _ in range(5)] == [0] * 5
    assert announced_without_entries(SETTINGS.commit_notice_s) == 2
    scene.core.flush_commit()
    assert announced_without_entries(0.0) == 2
    assert announced_without_entries(0.0) == 0
    for peer, value in (("b", 1), ("b", 0), ("outsider", 0)):
        scene.core.tell(peer, scene.now)
        assert len(of(m.Append, scene.responses())) == value, "one that waits for it, once"


def test_a_leader_commits_only_what_is_on_its_own_disk() -> None:
    scene = Scene()
    scene.elect()
    index, term = scene.core.propose(command(OPERATIONS, b"x"), scene.now)
    scene.core.receive("b", m.AppendReply(term, 1, index, 0), scene.now)
    scene.core.receive("c", m.AppendReply(term, 1, index, 0), scene.now)
    assert scene.core.commit_index < index
    scene.sync()
    assert scene.core.commit_index == index


def test_entries_of_older_terms_are_not_committed_by_counting() -> None:
    """Figure 8 of the Raft paper: older entries commit only with an entry of the current term."""
    scene = Scene(entries=(entry(1, 1), entry(2, 2)))
    scene.elect()
    scene.say("b", m.AppendReply(scene.core.term, 1, 2, 0))
    assert scene.core.commit_index == 0
    scene.say("b", m.AppendReply(scene.core.term, 1, 3, 0))
    assert scene.core.commit_index == 3


def test_d12_a_second_change_of_the_voters_waits_for_the_first() -> None:
    scene = Scene()
    scene.elect()
    assert scene.core.propose_config(("a", "b", "c", "d"), scene.now) is None, (
        "nothing of its own term is committed yet"
    )
    scene.say("b", m.AppendReply(scene.core.term, 1, scene.log.last_index, 0))
    assert scene.core.propose_config(("a", "b", "c", "d"), scene.now) is not None
    assert scene.core.propose_config(FIVE, scene.now) is None


def test_d13_a_voter_change_applies_when_it_is_logged_and_reverts_when_it_is_truncated() -> None:
    from gd2raft.store.raft.log import config_command

    change = Entry(config_command(FIVE), 2, 1)
    scene = Scene(entries=(entry(1, 1), change))
    assert set(scene.log.config.voters) == set(FIVE), (
        "uncommitted, and in force, also after a restart"
    )
    scene.say("b", append(2, (1, 1), entry(2, 2)))
    assert set(scene.log.config.voters) == set(THREE)


def test_d14_a_leader_without_a_majority_steps_down_within_an_election_timeout() -> None:
    scene = Scene()
    scene.elect()
    for _ in range(10):
        scene.pass_time(SETTINGS.heartbeat_s)
    assert not scene.core.is_leader
    for _ in range(5):
        scene.pass_time(SETTINGS.election_max_s)
    assert not scene.core.has_quorum(scene.now)


def test_d14_a_read_waits_until_a_majority_confirms_the_leadership() -> None:
    scene = Scene()
    scene.elect()
    scene.say("b", m.AppendReply(scene.core.term, 0, scene.log.last_index, 0))
    ticket = scene.core.read_index(scene.now)
    round_ = of(m.Append, scene.responses())[0].round
    scene.say("b", m.AppendReply(scene.core.term, round_ - 1, 0, 0))
    assert scene.core.take_instructions() == []
    scene.say("b", m.AppendReply(scene.core.term, round_, 0, 0))
    assert scene.core.take_instructions() == [(ticket, scene.core.commit_index)]


def test_d14_a_read_of_a_new_leader_waits_for_an_entry_of_its_own_term() -> None:
    scene = Scene(entries=(entry(1, 1),))
    scene.elect()
    scene.core.read_index(scene.now)
    scene.say("b", m.AppendReply(scene.core.term, 99, 0, 0))
    assert scene.core.take_instructions() == []


def test_a_read_fails_when_the_leadership_is_lost() -> None:
    scene = Scene()
    scene.elect()
    ticket = scene.core.read_index(scene.now)
    scene.say("b", m.Stale(scene.core.term + 1))
    assert not scene.core.is_leader and scene.core.take_instructions() == [(ticket, None)]


def test_d15_a_follower_of_a_live_leader_grants_no_vote_and_keeps_its_term() -> None:
    scene = Scene()
    scene.say("b", append(7, (0, 0)))
    assert of(m.VoteReply, scene.say("c", m.Vote(99, 50, 90, False))) == []
    assert scene.core.term == 7
    assert [
        reply.granted for reply in of(m.PreVoteReply, scene.say("c", m.PreVote(99, 50, 90)))
    ] == [False]


def test_d15_a_vote_for_a_leadership_transfer_is_granted() -> None:
    scene = Scene()
    scene.say("b", append(7, (0, 0)))
    assert len(of(m.VoteReply, scene.say("c", m.Vote(8, 0, 0, True)))) == 1


def test_d15_the_term_does_not_increase_without_a_majority_of_pre_votes() -> None:
    scene = Scene()
    for _ in range(20):
        scene.pass_time(SETTINGS.election_max_s)
    assert scene.core.term == 0


def test_a_newly_started_voter_campaigns_sooner_than_one_that_lost_its_leader() -> None:
    scene = Scene()
    assert of(m.PreVote, scene.pass_time(0.7 * SETTINGS.election_min_s)) != []
    scene.say("b", append(1, (0, 0)))
    assert of(m.PreVote, scene.pass_time(0.99 * SETTINGS.election_min_s)) == []
    assert of(m.PreVote, scene.pass_time(SETTINGS.election_max_s)) != []


def test_a_newly_started_voter_gives_its_candidate_the_full_timeout() -> None:
    scene = Scene()
    scene.say("b", m.Vote(1, 0, 0, False))
    assert of(m.PreVote, scene.pass_time(0.99 * SETTINGS.election_min_s)) == []


def test_a_late_pre_vote_does_not_make_a_leader_campaign() -> None:
    scene = Scene(FIVE)
    scene.pass_time(3.0)
    for peer in "bc":
        scene.say(peer, m.PreVoteReply(1, True, False))
    scene.pass_time(3.0)  # no votes in time: it asks for pre-votes again, and then the votes arrive
    for peer in "bc":
        scene.say(peer, m.VoteReply(1))
    assert scene.core.role == "leader"
    for peer in "bc":
        scene.say(peer, m.PreVoteReply(2, True, False))
    scene.pass_time(3.0)  # nobody answers: it steps down
    scene.pass_time(0.01)
    assert scene.core.term == 1


def test_d16_a_duplicate_vote_counts_once() -> None:
    scene = Scene(FIVE)
    scene.pass_time(3.0)
    for peer in "bc":
        scene.say(peer, m.PreVoteReply(1, True, False))
    assert scene.core.role == "candidate"
    for _ in range(5):
        scene.say("b", m.VoteReply(1))
    assert scene.core.role == "candidate"
    scene.say("c", m.VoteReply(1))
    assert scene.core.is_leader


def test_d16_a_vote_from_a_non_voter_is_ignored() -> None:
    scene = Scene()
    scene.pass_time(3.0)
    scene.say("b", m.PreVoteReply(1, True, False))
    scene.say("outsider", m.VoteReply(1))
    assert scene.core.role == "candidate"


def test_d13b_a_removed_voter_gets_no_vote_and_is_notified() -> None:
    scene = Scene(("a", "b"), entries=(entry(1, 1), entry(2, 1)), commit=2)
    responses = scene.say("gone", m.PreVote(5, 1, 1))
    assert [(reply.granted, reply.removed) for reply in of(m.PreVoteReply, responses)] == [
        (False, True)
    ]
    assert of(m.VoteReply, scene.say("gone", m.Vote(5, 1, 1, False))) == [] and scene.core.term < 5


def test_a_removed_voter_is_notified_until_it_confirms_and_then_uses_the_feed() -> None:
    scene = Scene()
    scene.elect()
    for peer in "bc":
        scene.say(peer, m.AppendReply(scene.core.term, 1, scene.log.last_index, 0))
    index, _ = scene.core.propose_config(("a", "b"), scene.now) or (0, 0)
    scene.sync()
    scene.say("b", m.AppendReply(scene.core.term, 1, index, 0))
    assert scene.core.commit_index == index
    scene.core.tell_committed(scene.now)
    for _ in range(3):
        assert "c" in dict(scene.pass_time(SETTINGS.heartbeat_s)), (
            "it has not acknowledged that it votes no more"
        )
    scene.say("c", m.AppendReply(scene.core.term, 1, index, 0))
    assert dict(scene.pass_time(SETTINGS.heartbeat_s)).keys() == {"b"}


@pytest.mark.parametrize("kind", [b"\x00", b"\x02", b"\x03", b""])
def test_d18_entries_that_the_kernel_would_unpickle_are_refused_when_decoded(kind: bytes) -> None:
    bad = m.Append(1, 0, 0, ((kind + b"cos\nsystem\n(S'true'\ntR.", 1, 1),), 0, 1, True)
    with pytest.raises(BadMessage):
        m.decode(m.Encoder("pool").encode("a", bad))


@pytest.mark.parametrize(
    "data",
    [
        b"",
        b"\x80",
        b"\xff" * 100,
        b"\x9f" * 5000,
        b"cos\nsystem\n(S'true'\ntR.",
        bytes(m.MESSAGE_BYTES_MAX + 1),
        b"\x87\x01\x61p\x61a\x04\xf6\xf6\xf6",
    ],
)
def test_d19_garbage_is_refused_when_decoded(data: bytes) -> None:
    with pytest.raises(BadMessage):
        m.decode(data)


def test_every_message_survives_encoding_and_decoding() -> None:
    samples: list[m.Message] = [
        m.PreVote(1, 2, 3), m.PreVoteReply(1, True, False), m.Vote(1, 2, 3, True), m.VoteReply(4),
        append(5, (1, 1), entry(2, 5), commit=1), m.AppendReply(1, 2, 3, 4), m.Stale(9), m.TimeoutNow(2),
        m.SnapshotChunk(1, 2, 1, 0, 3, b"abc", 7), m.SnapshotReply(1, 2, 3, 4),
    ]  # fmt: skip
    encoder = m.Encoder("pool")
    for message in samples:
        for to in ("b", "a-longer-name", "b"):
            assert m.decode(encoder.encode(to, message)) == m.Envelope("pool", to, message)
    assert {type(sample) for sample in samples} == set(m.KINDS)


def test_a_lagging_log_is_searched_by_term_and_not_by_entry() -> None:
    """D22: the unguarded kernel steps back one entry per round trip."""
    scene = Scene(entries=(entry(1, 1), *(entry(i, 2) for i in range(2, 50))))
    responses = scene.say("b", append(9, (40, 8), entry(41, 9)))
    assert [(reply.match, reply.next) for reply in of(m.AppendReply, responses)] == [(0, 2)]


def test_a_voter_that_lost_acknowledged_entries_is_reported_and_caught_up() -> None:
    """An old copy of the voter's state was restored during this term.

    Unless that is handled, every later commit would wait for the silent voter.
    """
    scene = Scene()
    scene.elect()
    index = [scene.propose() for _ in range(3)][-1]
    scene.say("b", m.AppendReply(scene.core.term, scene.core._round, index, 0))
    assert scene.core.commit_index == index

    def deny() -> list[m.Append]:
        scene.pass_time(SETTINGS.heartbeat_s)
        responses = scene.say("b", m.AppendReply(scene.core.term, scene.core._round, 0, 2))
        return [
            message for peer, message in responses if peer == "b" and isinstance(message, m.Append)
        ]

    assert [a.prev_index for a in deny()] == [index], (
        "it is asked once more, at what it acknowledged"
    )
    assert scene.core.take_instructions() == []
    (sent,) = deny()
    assert (sent.prev_index, [e[1] for e in sent.entries]) == (1, list(range(2, index + 1)))
    assert (
        scene.core.take_instructions() == [("b", index, 1)]
        and scene.core.kernel.match_index("b") == 1
    )
    new = scene.propose()
    scene.say("b", m.AppendReply(scene.core.term, scene.core._round, index, 0))
    assert scene.core.commit_index == index, "it has not got the new one yet"
    scene.say("b", m.AppendReply(scene.core.term, scene.core._round, new, 0))
    assert scene.core.commit_index == new and scene.core.take_instructions() == []


def test_a_rejection_overtaken_by_an_acknowledgement_is_ignored() -> None:
    scene = Scene()
    scene.elect()
    early = scene.core._round
    index = scene.propose()
    scene.pass_time(SETTINGS.heartbeat_s)
    scene.say("b", m.AppendReply(scene.core.term, scene.core._round, index, 0))
    for _ in range(3):
        scene.say("b", m.AppendReply(scene.core.term, early, 0, 1))
        scene.pass_time(SETTINGS.heartbeat_s)
    assert scene.core.forgotten == 0 and scene.core.progress["b"].match == index


def test_a_rejection_at_a_term_start_below_the_acknowledged_index_is_probed_there() -> None:
    """The voter's log continues with entries of the old term that the leader lacks.

    It requests that term from its start, which both logs share.
    """
    scene = Scene(entries=tuple(entry(index, 1) for index in range(1, 4)), commit=1)
    scene.elect()
    index = scene.propose()
    scene.pass_time(SETTINGS.heartbeat_s)
    # It matched there, and the rest was lost in transit.
    scene.say("b", m.AppendReply(scene.core.term, scene.core._round, 3, 0))
    scene.pass_time(SETTINGS.heartbeat_s)
    responses = scene.say("b", m.AppendReply(scene.core.term, scene.core._round, 0, 2))
    (sent,) = [
        message for peer, message in responses if peer == "b" and isinstance(message, m.Append)
    ]
    assert sent.prev_index == 3 and [e[1] for e in sent.entries] == list(range(4, index + 1)), (
        "what replaces its old entries"
    )
    assert scene.core.forgotten == 0


def under_load() -> Scene:
    """Return a scene in which commits came in quick succession and c answered faster than b."""
    scene = Scene()
    scene.elect()
    scene.say("b", m.AppendReply(scene.core.term, 1, scene.log.last_index, 0))
    for _ in range(BUSY_COMMITS):
        scene.say("c", m.AppendReply(scene.core.term, 1, scene.propose(), 0))
    return scene


def test_under_load_a_spare_voter_gets_batched_entries_and_replaces_a_stalled_voter() -> None:
    scene = under_load()
    indexes = [scene.propose(), scene.propose()]
    assert [peer for peer, _ in scene.responses()] == ["c", "c"]
    assert scene.core.next_timer() <= scene.now + SETTINGS.spare_delay_s
    (late,) = [
        responses for peer, responses in scene.pass_time(SETTINGS.spare_delay_s) if peer == "b"
    ]
    assert [index for _, index, _ in late.entries][-2:] == indexes
    scene.say("b", m.AppendReply(scene.core.term, 1, indexes[-1], 0))
    assert scene.core.commit_index == indexes[-1]
    scene.propose()
    assert [peer for peer, _ in scene.responses()] == ["b"]


def test_a_spare_voter_that_waits_for_a_commit_gets_it_at_once() -> None:
    scene = under_load()
    index = scene.propose()
    scene.say("c", m.AppendReply(scene.core.term, 1, index, 0))
    scene.core.tell("b", scene.now)
    ((peer, responses),) = scene.responses()
    assert (peer, responses.entries[-1][1], responses.commit) == ("b", index, index)
