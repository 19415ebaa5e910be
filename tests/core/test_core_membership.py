"""Choosing voters and upstreams: example tables, and properties of every pool."""

from collections import Counter
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st
from searches import sample_of

from gd2raft.core.pool.membership import (
    FAN_OUT,
    VOTERS_MAX,
    Candidate,
    VoterChange,
    first_upstreams,
    next_voter_change,
    upstreams,
    voters_wanted,
)

pytestmark = pytest.mark.fast

STABLE_S, DEAD_S = 10.0, 60.0


def up(name: str, zone: str = "", seen_s: float = 1000.0) -> Candidate:
    return Candidate(id=name, zone=zone, seen_s=seen_s)


def new(name: str, zone: str = "") -> Candidate:
    return Candidate(id=name, zone=zone, seen_s=0.1, unbroken=True)


def down(name: str, gone_s: float = 1000.0, zone: str = "") -> Candidate:
    return Candidate(id=name, zone=zone, gone_s=gone_s)


def change(
    candidates: list[Candidate], voters: str, leader: str = "a", **more: Any
) -> tuple[str, str] | None:
    found = next_voter_change(candidates, frozenset(voters), leader, **more)
    return (found.action, found.peer_id) if found else None


# ---- how many


@pytest.mark.parametrize(
    ("peers", "voters"), [(0, 1), (1, 1), (2, 1), (3, 3), (4, 3), (6, 3), (7, 5), (8, 5), (1000, 5)]
)
def test_the_number_of_voters_follows_the_size_of_the_pool(peers: int, voters: int) -> None:
    assert voters_wanted(peers) == voters


@pytest.mark.parametrize(
    ("peers", "configured", "voters"),
    [
        (1000, 7, 7),
        (1000, 9, 7),
        (1000, 3, 3),
        (5, 7, 5),
        (6, 7, 5),
        (2, 3, 1),
        (4, 3, 3),
        (9, 1, 1),
    ],
)
def test_a_configured_number_of_voters_is_limited_by_the_number_of_peers(
    peers: int, configured: int, voters: int
) -> None:
    assert voters_wanted(peers, configured) == voters


@sample_of(100)
@given(st.integers(0, 3000), st.integers(0, 20))
def test_the_number_of_voters_is_always_odd_and_never_too_large(
    peers: int, configured: int
) -> None:
    wanted = voters_wanted(peers, configured)
    assert wanted % 2 == 1 and 1 <= wanted <= min(max(1, peers), VOTERS_MAX)


# ---- who


def test_a_growing_pool_gets_voters_one_by_one_as_peers_arrive() -> None:
    assert change([up("a"), new("b")], "a") is None
    peers = [up("a"), new("b"), new("c")]
    assert change(peers, "a") == ("add", "b")
    assert change(peers, "ab") == ("add", "c")
    assert change(peers, "abc") is None


def test_an_offline_peer_is_not_made_a_voter() -> None:
    assert change([up("a"), down("b"), up("c")], "a") == ("add", "c")
    assert change([up("a"), down("b", 0.1), down("c")], "a") is None


def test_a_flapping_peer_is_not_promoted_until_it_is_stable_even_if_voters_are_missing() -> None:
    came_back = up("b", seen_s=STABLE_S - 1)
    assert change([up("a"), came_back, down("c")], "a") is None
    assert change([up("a"), came_back, new("c")], "a") == ("add", "c")
    assert change([up("a"), up("b", seen_s=STABLE_S), down("c")], "a") == ("add", "b")


def test_a_stable_learner_is_promoted_before_one_that_has_just_joined() -> None:
    assert change([up("a", "z1"), new("b", "z2"), up("c", "z1")], "a") == ("add", "c")


def test_a_dead_voter_is_replaced_by_a_stable_learner_and_then_removed() -> None:
    peers = [up("a"), up("b"), down("c", DEAD_S), up("d", seen_s=STABLE_S)]
    assert change(peers, "abc") == ("add", "d")
    assert change(peers, "abcd") == ("remove", "c")
    assert change(peers, "abd") is None


@pytest.mark.parametrize("learner", [up("d", seen_s=STABLE_S - 1), down("d"), down("d", 0.5)])
def test_a_dead_voter_is_not_replaced_by_one_that_is_not_stable(learner: Candidate) -> None:
    assert change([up("a"), up("b"), down("c"), learner], "abc") is None


def test_a_briefly_offline_voter_is_kept() -> None:
    assert change([up("a"), up("b"), down("c", DEAD_S - 1), up("d")], "abc") is None


def test_new_voters_come_from_zones_that_have_none() -> None:
    peers = [up("a", "z1"), up("b", "z1"), up("c", "z2"), up("d", "z1")]
    assert change(peers, "a") == ("add", "c")


def test_a_dead_voters_zone_counts_as_empty_for_the_one_that_replaces_it() -> None:
    peers = [up("a", "z1"), up("b", "z2"), down("c", zone="z3"), up("d", "z1"), up("e", "z3")]
    assert change(peers, "abc") == ("add", "e")


def test_voters_of_one_zone_are_replaced_one_at_a_time_by_stable_learners_of_other_zones() -> None:
    peers = [up("a", "z1"), up("b", "z1"), up("c", "z1"), up("d", "z2"), up("e", "z3")]
    assert change(peers, "abc") == ("add", "d")
    assert change(peers, "abcd") == ("remove", "b")
    assert change(peers, "acd") == ("add", "e")
    assert change(peers, "acde") == ("remove", "c")
    assert change(peers, "ade") is None
    assert change(peers, "abcd", leader="b") == ("remove", "a")


def test_voters_that_differ_by_one_between_zones_stay() -> None:
    assert change([up("a", "z1"), up("b", "z1"), up("c", "z2"), up("d", "z2")], "abc") is None


@pytest.mark.parametrize(
    "learner", [new("d", "z2"), up("d", "z2", STABLE_S - 1), down("d", 1.0, "z2")]
)
def test_an_unstable_learner_is_not_used_to_balance_zones(learner: Candidate) -> None:
    assert change([up("a", "z1"), up("b", "z1"), up("c", "z1"), learner], "abc") is None


def test_zones_are_not_balanced_while_a_voter_is_offline() -> None:
    assert (
        change([up("a", "z1"), up("b", "z1"), down("c", 1.0, "z1"), up("d", "z2")], "abc") is None
    )


def test_excess_voters_are_removed_dead_ones_first_and_then_from_the_crowded_zone() -> None:
    peers = [up("a", "z1"), up("b", "z1"), up("c", "z2"), up("d", "z1")]
    assert change([*peers[:2], down("c", 5.0, "z2"), peers[3]], "abcd") == ("remove", "c")
    assert change(peers, "abcd") == ("remove", "b")


def test_two_peers_shrink_to_the_leader_alone() -> None:
    assert change([up("a"), up("b")], "ab") == ("remove", "b")
    assert change([up("a"), up("b")], "ab", leader="b") == ("remove", "a")
    assert change([up("a"), down("b")], "ab") == ("remove", "b")


def test_a_voter_that_left_the_pool_is_removed_first() -> None:
    assert change([up("a"), up("b"), up("c")], "abx") == ("remove", "x")


def test_a_dead_voter_is_removed_before_a_detached_one_when_the_majority_depends_on_it() -> None:
    assert change([up("a"), down("b", 20.0)], "abx") == ("remove", "b")


def test_a_leader_that_is_no_longer_a_member_changes_nothing() -> None:
    found = next_voter_change([up("b"), up("c")], frozenset("abc"), "a")
    assert found is None or found.peer_id != "a"


# ---- properties


@st.composite
def pools(draw: Any) -> tuple[list[Candidate], frozenset[str], str, int]:
    count = draw(st.integers(1, 12))
    names = [f"p{i:02}" for i in range(count)]
    leader = draw(st.sampled_from(names))
    candidates = []
    for name in names:
        gone = 0.0 if name == leader else draw(st.sampled_from([0.0, 0.0, 1.0, 59.0, 60.0, 500.0]))
        seen = 0.0 if gone else draw(st.sampled_from([0.0, 5.0, 10.0, 100.0]))
        unbroken = not gone and draw(st.booleans())
        candidates.append(
            Candidate(
                id=name,
                zone=draw(st.sampled_from("xyz")),
                gone_s=gone,
                seen_s=seen,
                unbroken=unbroken,
            )
        )
    voters = {leader} | set(draw(st.lists(st.sampled_from([*names, "gone1", "gone2"]), max_size=7)))
    return candidates, frozenset(voters), leader, draw(st.sampled_from([0, 0, 1, 3, 5, 7]))


def alive_of(candidates: list[Candidate], voters: frozenset[str]) -> set[str]:
    """Return the voters that respond: online members, and detached peers that still run."""
    known = {c.id: c for c in candidates}
    return {v for v in voters if v not in known or known[v].gone_s == 0}


def after(voters: frozenset[str], change: VoterChange) -> frozenset[str]:
    return voters | {change.peer_id} if change.action == "add" else voters - {change.peer_id}


def majority(alive: set[str], voters: frozenset[str]) -> bool:
    return 2 * len(alive & voters) > len(voters)


@sample_of(300)
@given(pools())
def test_every_change_is_safe(
    pool: tuple[list[Candidate], frozenset[str], str, int],
) -> None:
    candidates, voters, leader, configured = pool
    known = {c.id: c for c in candidates}
    found = next_voter_change(candidates, voters, leader, configured=configured)
    if found is None:
        return
    assert found.why
    if found.action == "remove":
        assert found.peer_id in voters and found.peer_id != leader
    else:
        assert (
            found.peer_id in known
            and found.peer_id not in voters
            and known[found.peer_id].gone_s == 0
        )
        added = known[found.peer_id]
        missing = len(voters) < voters_wanted(len(known), configured)
        assert added.seen_s >= STABLE_S or (missing and added.unbroken)
    living = alive_of(candidates, voters)
    if majority(living, voters):
        living |= {found.peer_id} if found.action == "add" else set()
        assert majority(living, after(voters, found)), "the living voters lose their majority"


@sample_of(300)
@given(pools())
def test_changes_converge_on_the_desired_number_of_voters(
    pool: tuple[list[Candidate], frozenset[str], str, int],
) -> None:
    candidates, voters, leader, configured = pool
    wanted = voters_wanted(len(candidates), configured)
    for _ in range(40):
        found = next_voter_change(candidates, voters, leader, configured=configured)
        if found is None:
            break
        voters = after(voters, found)
    else:
        raise AssertionError("voters come and go for ever")
    assert leader in voters and voters <= {c.id for c in candidates}
    able = sum(
        c.id in voters or (c.gone_s == 0 and (c.seen_s >= STABLE_S or c.unbroken))
        for c in candidates
    )
    assert len(voters) == min(wanted, able)


@sample_of(500)
@given(pools(), st.text("xyzw", min_size=12, max_size=12))
def test_with_all_peers_online_the_voters_converge_on_an_even_spread_over_zones(
    pool: tuple[list[Candidate], frozenset[str], str, int], zones: str
) -> None:
    candidates, voters, leader, configured = pool
    candidates = [up(c.id, zone) for c, zone in zip(candidates, zones, strict=False)]
    wanted = voters_wanted(len(candidates), configured)
    zone_of = {c.id: c.zone for c in candidates}
    steps = 0
    while (
        found := next_voter_change(candidates, voters, leader, configured=configured)
    ) is not None:
        assert steps < 30, "voters come and go for ever"
        steps += 1
        voters = after(voters, found)
    assert leader in voters and len(voters) == wanted
    assert sorted(Counter(zone_of[v] for v in voters).values()) == evenly(
        Counter(zone_of.values()), wanted
    )


def evenly(room: Counter[str], wanted: int) -> list[int]:
    """Return the voters per zone if each voter is placed in the zone that has the fewest."""
    voters: Counter[str] = Counter()
    for _ in range(wanted):
        voters[min((z for z in room if voters[z] < room[z]), key=lambda z: voters[z])] += 1
    return sorted(voters.values())


# ---- whom to follow


def names(count: int) -> list[str]:
    return [f"p{i:05}" for i in range(count)]


@pytest.mark.parametrize("voters", [1, 3, 5, 7])
@pytest.mark.parametrize("count", [1, 2, 3, 4, 33, 34, 100, 170, 500, 2000])
def test_the_tree_of_followers_has_no_cycles_a_bounded_fan_out_and_reaches_the_voters(
    count: int, voters: int
) -> None:
    peers = names(count)
    voting = set(peers[:: max(1, count // voters)][:voters])
    ranked = sorted(set(peers) - voting)
    place = {peer: i for i, peer in enumerate(ranked)}
    # upstreams() sorts all peers. Query every peer of a small pool, and every 37th peer and both
    # ends of a large one.
    asked = ranked if count <= 500 else [*ranked[:60], *ranked[60:-60:37], *ranked[-60:]]
    followers: Counter[str] = Counter()
    for peer in asked:
        choices = upstreams(peer, voting, peers)
        assert peer not in choices and len(set(choices)) == len(choices)
        assert voting <= set(choices), "the voters are the last resort"
        first = choices[0]
        assert first in voting or place[first] < place[peer], "a cycle"
        followers[first] += 1
    assert all(n <= FAN_OUT for n in followers.values())
    direct = sum(n for peer, n in followers.items() if peer in voting)
    assert direct == min(len(asked), len(voting) * FAN_OUT) or count > 500


def test_the_depth_of_the_tree_grows_slowly() -> None:
    peers, voters = names(1000), names(5)

    def depth(peer: str) -> int:
        return 0 if peer in voters else 1 + depth(upstreams(peer, voters, peers)[0])

    assert (
        depth(peers[-1]) == 2 and depth(peers[5]) == 1 and max(depth(p) for p in peers[5::50]) == 2
    )


def test_learners_spread_over_the_voters() -> None:
    peers = names(33)
    first = Counter(upstreams(p, peers[:3], peers)[0] for p in peers[3:])
    assert set(first.values()) == {10}


def test_joining_peers_spread_over_the_voters() -> None:
    first = Counter(first_upstreams(p, {"a", "b", "c", "d", "e"})[0] for p in names(1000))
    assert len(first) == 5 and max(first.values()) < 250
    assert sorted(first_upstreams("p", {"b", "a"})) == ["a", "b"]
    assert first_upstreams("p", []) == []


def test_a_voter_follows_the_other_voters_and_nobody_follows_itself() -> None:
    assert upstreams("b", ["a", "b", "c"], "abcd") == ["a", "c"]
    assert upstreams("a", ["a"], "ab") == []
    assert upstreams("a", [], "ab") == []
    assert upstreams("outsider", ["a"], "ab") == ["a"]


@sample_of(20)
@given(st.permutations(names(40)))
def test_every_peer_computes_the_same_tree_whatever_the_order_of_its_peer_list(
    order: list[str],
) -> None:
    voters = {"p00003", "p00017"}
    assert all(
        upstreams(p, voters, order) == upstreams(p, sorted(voters), names(40)) for p in order[:5]
    )


def test_a_peer_in_maintenance_keeps_its_vote_and_is_not_given_one() -> None:
    voters = frozenset("abc")
    away = Candidate(id="c", zone="", gone_s=10 * DEAD_S, in_maintenance=True)
    assert next_voter_change([up("a"), up("b"), away, up("d")], voters, "a") is None
    dead = Candidate(id="c", zone="", gone_s=10 * DEAD_S)
    resting = Candidate(id="d", zone="", seen_s=1000.0, in_maintenance=True)
    assert next_voter_change([up("a"), up("b"), dead, resting], voters, "a") is None
    change = next_voter_change([up("a"), up("b"), dead, up("d")], voters, "a")
    assert change is not None and (change.action, change.peer_id) == ("add", "d")
