"""What follows from the tests of links: findings, advice, and the voters that can be spared."""

from typing import Any

import pytest
from pool_kit import Pool, peer_id

from gd2raft.core import model
from gd2raft.core.findings import Finding, Severity
from gd2raft.core.monitoring.health_checks import findings
from gd2raft.core.monitoring.observations import PoolObservation
from gd2raft.core.pool.links import Link, Pair, Progress, State, Survey

pytestmark = pytest.mark.fast

A, B, C = map(peer_id, (1, 2, 3))
WORKS, STALLED = Link(State.WORKS), Link(State.STALLED)
SILENT, STRANGER = Link(State.SILENT, "no answer"), Link(State.STRANGER)
BLOCKED = Link(State.PORT_BLOCKED, "port 24008 is closed")
NARROW = Link(State.LOSES_LARGE_PACKETS, "packets of 9000 bytes are lost")


def health(links: dict[tuple[str, str], Link], online: set[str], **more: Any) -> list[Finding]:
    """Return the findings of the peer A in a pool of three voters."""
    tested = {Pair(*pair): link for pair, link in links.items()}
    survey = Survey(links=tested, missing={A, B, C} - online)
    fields = {"quorum": True, "leader": A, "voters": 3, "voter_ids": (A, B, C)} | more
    seen = PoolObservation(online=online, links=survey, peer_id=A, **fields)
    return [f for f in findings(model.View(Pool(3).state), seen) if f.code.name != "PLAIN_HTTP"]


def advice(found: list[Finding]) -> str:
    return " ".join(finding.advice for finding in found)


@pytest.mark.parametrize("results", [(SILENT, SILENT), (STRANGER, STALLED)])
def test_a_peer_that_answers_nobody_may_be_given_up(results: tuple[Link, Link]) -> None:
    found = health({(A, C): results[0], (B, C): results[1]}, {A, B})
    assert [finding.code.name for finding in found] == ["PEER_OFFLINE"]
    assert "gd2 peer detach node3 force" in advice(found)


@pytest.mark.parametrize("witnessed", [WORKS, BLOCKED, NARROW])
def test_a_peer_that_answers_anybody_is_not_given_up_and_the_broken_pair_comes_first(
    witnessed: Link,
) -> None:
    found = health({(A, C): SILENT, (B, C): witnessed}, {A, B})
    assert (found[0].code.name, found[0].severity) == ("PEER_UNREACHABLE", Severity.ERROR)
    assert "node3 can't be reached from node1: no answer" in found[0].what
    assert "gd2 peer" not in advice(found)


@pytest.mark.parametrize("links", [{}, {(A, C): STALLED}])
def test_a_peer_that_is_untested_or_frozen_is_not_given_up(links: dict[Any, Link]) -> None:
    found = health(links, {A, B})
    assert [finding.code.name for finding in found] == ["PEER_OFFLINE"]
    assert "gd2 peer" not in advice(found)


def test_a_peer_that_cannot_reach_the_leader_says_so_and_calls_nobody_offline() -> None:
    found = health({(A, C): SILENT}, {A, B}, leader=C, cut_off=True)
    assert "this peer cannot reach the leader, node3" in [finding.what for finding in found]
    assert not any("is offline" in finding.what for finding in found)
    assert "gd2 peer" not in advice(found)


def test_a_broken_link_that_separates_nobody_from_the_pool_is_a_warning() -> None:
    (found,) = health({(B, C): NARROW}, {A, B, C})
    assert found.severity is Severity.WARNING and "same MTU" in found.advice


def test_a_recovery_is_offered_only_if_no_majority_is_running() -> None:
    dead = health({(A, B): SILENT, (A, C): SILENT}, {A}, quorum=False, leader="")
    assert "recover begin" in advice(dead)
    blocked = health({(A, B): BLOCKED, (A, C): SILENT}, {A}, quorum=False, leader="")
    assert "recover begin" not in advice(blocked) and "port 24008 is closed" in advice(blocked)


def test_a_second_survivor_of_five_prevents_a_recovery_only_until_its_link_works() -> None:
    voters = list(map(peer_id, range(1, 6)))
    assert Survey(links={Pair(A, B): BLOCKED}).voters_to_wait_for(A, voters) == [B]
    assert Survey(links={Pair(A, B): WORKS}).voters_to_wait_for(A, voters) == []


def test_voters_work_together_only_if_they_keep_up_and_one_reaches_the_others() -> None:
    parted = Survey(links={Pair(B, C): SILENT}).faults()
    assert parted.largest_group([A, B, C]) == {A, B, C}
    assert len(parted.largest_group([B, C])) == 1
    assert Survey(behind={C}).faults().largest_group([B, C]) == {B}


def test_a_follower_is_behind_once_it_has_lacked_an_entry_for_long() -> None:
    progress = Progress(10.0)
    for now in range(0, 30, 2):
        progress.note("idle", 5, 5, now)
        progress.note("busy", 100 * now, 100 * now + 300, now)
        progress.note("stuck", 5, 6, now)
        assert set(progress.behind(now)) == ({"stuck"} if now > 10 else set())
    progress.note("stuck", 6, 6, 30)
    assert not progress.behind(30)


def test_a_follower_that_returns_gets_time_to_catch_up() -> None:
    progress = Progress(10.0)
    progress.note("away", 5, 6, 0)
    progress.note("away", 5, 900, 100)
    assert not progress.behind(100)
