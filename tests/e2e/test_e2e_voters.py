"""Voters in a real pool: their number, replacing a lost one, and duplicated or wiped voters."""

import shutil
import time
from collections.abc import Iterator
from pathlib import Path

import pytest
from kit.backups import copy_state
from kit.peer import Peer
from kit.pool import MakePool, Pool, open_pool

from bench.rig.waiting import pause, until

pytestmark = pytest.mark.real


@pytest.fixture(scope="module")
def five(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Pool]:
    with open_pool(5, tmp_path_factory.mktemp("p")) as made:
        yield made.start().form()


def voters(peer: Peer) -> list[str]:
    found: list[str] = peer.get("/v1/cluster/voters")["voters"]
    return found


@pytest.mark.timeout(300)
def test_the_requested_number_of_peers_vote_and_the_pool_accepts_changes_meanwhile(
    five: Pool,
) -> None:
    asked = five[4]
    for words, wanted in (("5", 5), ("7", 5), ("1", 1), ("3", 3), ("auto", 3)):
        shown = asked.gd2_done("--json", "cluster", "voters", words).json
        assert shown["wanted"] == wanted
        for peer in five.peers:
            until(
                lambda peer=peer, wanted=wanted: len(voters(peer)) == wanted,
                f"{peer} sees {wanted} voters",
            )  # type: ignore[misc]
        asked.must(
            "POST",
            "/v1/cluster/options",
            {"options": {"cluster.server-quorum-ratio": f"{50 + wanted}%"}},
        )
    assert "auto" in asked.gd2_done("cluster", "voters").out
    assert len(five.settled()) == 0


@pytest.mark.timeout(300)
def test_a_demoted_voter_keeps_receiving_every_change(five: Pool) -> None:
    """The feed must take over from the leader's Raft log.

    A regression once caused a gap of 7 s, which began 10 s after the demotion.
    """
    five[0].gd2_done("cluster", "voters", "5")
    until(lambda: len(voters(five[0])) == 5, "all peers vote")
    five[0].gd2_done("cluster", "voters", "1")
    until(lambda: len(voters(five[0])) == 1, "one peer votes")
    began, number = time.monotonic(), 0
    while time.monotonic() - began < 15:
        number = (number + 1) % 40
        five[0].must(
            "POST",
            "/v1/cluster/options",
            {"options": {"cluster.server-quorum-ratio": f"{51 + number}%"}},
        )
        newest = max(peer.status["revision"] for peer in five.peers)
        until(
            lambda newest=newest: all(peer.status["revision"] >= newest for peer in five.peers),
            "all peers have the change",
            4,
        )  # type: ignore[misc]
        pause(1.0)
    five[0].gd2_done("cluster", "voters", "auto")
    five.whole()


@pytest.mark.parametrize(
    ("words", "why"), [("4", "even"), ("8", "slower"), ("0", "number"), ("many", "number")]
)
def test_an_impossible_number_of_voters_is_refused_with_the_reason(
    five: Pool, words: str, why: str
) -> None:
    ran = five[0].gd2("cluster", "voters", words)
    assert ran.code != 0
    assert why in ran.err
    assert five[0].get("/v1/cluster/voters")["set"] == 0


@pytest.mark.timeout(300)
def test_a_lost_voter_is_replaced_by_a_learner_and_returns_as_a_learner(five: Pool) -> None:
    five[0].gd2_done("cluster", "voters", "replace-after", "5")
    leader = five.leader()
    lost = next(p for p in five.peers if p is not leader and p.id in voters(leader))
    lost_id = lost.id
    lost.kill()
    until(
        lambda: lost_id not in voters(leader) and len(voters(leader)) == 3,
        "the voter is replaced",
        60,
    )
    lost.start().ready()
    five.whole()
    assert lost_id not in voters(leader)
    assert until(
        lambda: next(r for r in lost.status["peers"] if r["id"] == lost_id)["role"] == "learner",
        "the former voter is a learner",
    )
    five[0].gd2_done("cluster", "voters", "replace-after", "60")


@pytest.mark.timeout(300)
def test_a_returning_peer_votes_only_after_it_has_been_online_for_a_while(
    five: Pool,
) -> None:
    five[0].gd2_done("cluster", "voters", "1")
    until(lambda: len(voters(five[0])) == 1, "one peer votes")
    leader = five.leader()
    flapper = next(p for p in five.peers if p is not leader)
    flapper_id = flapper.id
    flapper.kill()
    until(
        lambda: not {r["id"]: r["online"] for r in leader.peers()}[flapper_id],
        "the leader sees the peer as offline",
    )
    came_back = time.monotonic()
    flapper.start().ready()
    leader.gd2_done("cluster", "voters", "5")
    until(lambda: len(voters(leader)) == 5, "all peers vote")
    assert five.leader() is leader and time.monotonic() - came_back >= 10
    five[0].gd2_done("cluster", "voters", "auto")
    five.whole()


@pytest.mark.timeout(300)
def test_three_voters_in_one_zone_give_way_to_learners_in_other_zones(five: Pool) -> None:
    crowd = set(voters(five[0]))
    zones = {
        peer.id: "crowded" if peer.id in crowd else f"zone-{n}" for n, peer in enumerate(five.peers)
    }
    for peer_id, zone in zones.items():
        five[0].gd2_done("peer", "edit", peer_id, "zone", zone)
    for peer in five.peers:
        until(
            lambda peer=peer: sorted(zones[v] for v in voters(peer)) == sorted({*zones.values()}),
            f"{peer} sees one voter in each zone",
        )  # type: ignore[misc]
    five.settled()


@pytest.mark.timeout(300)
def test_the_voters_shrink_with_the_pool_down_to_one_even_when_the_leader_leaves(
    make_pool: MakePool,
) -> None:
    pool = make_pool(4).start().form()
    members = list(pool.peers)
    while len(members) > 1:
        leaves = pool.leader(members)
        members.remove(leaves)
        by = pool.peers.index(members[0])
        if len(members) == 1:
            pool.made("still", peers=[by], by=by)
        members[0].must("DELETE", f"/v1/peers/{leaves.id}")
        until(
            lambda leaves=leaves: [p["id"] for p in leaves.peers()] == [leaves.id],
            "the former leader is a pool of one",
        )
        pool.whole(members)
    assert pool.settled(members)["still"]["state"] == "Started"
    pool.remove("still", by=by)


@pytest.mark.timeout(300)
def test_a_copy_of_the_leader_exits_with_a_message_and_the_original_continues(
    make_pool: MakePool,
) -> None:
    pool = make_pool(4)
    members, copy = pool.peers[:3], pool[3]
    for peer in [peer.start() for peer in members]:
        peer.ready()
    pool.form(3)
    original = pool.leader(members)
    copy_state(original, copy.state)
    copy.altered(
        "import gd2raft.peers.history.duplicate_identity as d; d.PATIENCE_S = 5.0",
        after_imports=True,
    )
    copy.start()
    assert copy.ended(120) == 1
    assert "must not run twice" in copy.log_tail()
    pool.whole(members)
    members[0].must(
        "POST", "/v1/cluster/options", {"options": {"cluster.server-quorum-ratio": "61%"}}
    )


@pytest.mark.timeout(300)
def test_a_copy_of_a_voter_has_no_vote_also_when_another_voter_meets_it_first(
    make_pool: MakePool,
) -> None:
    """The third voter restarts while the copy runs, and may mistake it for the original.

    The second voter knows the original, so neither of the two gets a vote.
    """
    pool = make_pool(4)
    members, copy = pool.peers[:3], pool[3]
    for peer in [peer.start() for peer in members]:
        peer.ready()
    pool.form(3)
    original = pool.leader(members)
    second, third = (peer for peer in members if peer is not original)
    copy_state(original, copy.state)
    copy.start()
    pause(2.0)  # It dials the others. The result must not depend on the timing.
    third.kill()
    third.start().ready()
    until(
        lambda: (
            second.call(
                "POST", "/v1/cluster/options", {"options": {"cluster.server-quorum-ratio": "60%"}}
            ).status
            == 200
        ),
        "the pool continues",
    )
    assert copy.ended(120) == 1
    if (
        not original.alive
    ):  # the third voter met the copy first, and took the original for the duplicate
        original.start()
    original.ready()
    pool.whole(members)

    def ratio(peer: Peer) -> str:
        found: str = {o["key"]: o for o in peer.get("/v1/cluster/options")}[
            "cluster.server-quorum-ratio"
        ]["value"]
        return found

    for peer in members:  # reads are local: the original has it when the leader has found it again
        until(
            lambda peer=peer: ratio(peer) == "60%",
            f"{peer} has what was acknowledged, and did not follow the copy",
        )


@pytest.mark.timeout(300)
def test_a_peer_restored_from_an_old_copy_of_its_state_catches_up_and_is_reported(
    make_pool: MakePool, tmp_path: Path
) -> None:
    pool = make_pool(3).start().form()
    leader = pool.leader()
    other = next(p for p in pool.peers if p is not leader)

    def change(percent: int) -> None:
        leader.must(
            "POST",
            "/v1/cluster/options",
            {"options": {"cluster.server-quorum-ratio": f"{percent}%"}},
        )
        value = f"{percent}%"
        until(
            lambda: (
                {o["key"]: o for o in other.get("/v1/cluster/options")}[
                    "cluster.server-quorum-ratio"
                ]["value"]
                == value
            ),
            "the peer has the change",
        )

    other.kill()
    shutil.copytree(other.state, tmp_path / "copy")
    other.start().ready()
    for percent in range(52, 57):
        change(percent)
    other.kill()
    shutil.rmtree(other.state)
    shutil.copytree(tmp_path / "copy", other.state)
    other.start().ready()
    change(61)
    until(
        lambda: "which it had acknowledged" in leader.log.read_text(errors="replace"),
        "the leader reports the peer",
    )
    assert pool.leader() is leader
    pool.whole()
    for peer in pool.peers:  # whichever is asked
        (found,) = until(
            lambda peer=peer: [
                found
                for found in peer.get("/v1/health")["findings"]
                if found["code"] != "PLAIN_HTTP"
            ],
            f"{peer} tells of it",
            every=0.5,
        )  # type: ignore[misc]
        assert (
            found["code"] == "LOG_LOST"
            and other.id in found["what"]
            and "old copy" in found["what"]
        )
    other.restart().ready()
    pool.whole()
    until(
        lambda: pool[0].gd2_done("--json", "health").json["healthy"],
        "the report ends after the peer's restart",
        every=0.5,
    )


RARE_NOTIFICATIONS = """
from functools import partial
from gd2raft.peers import pool_switch
from gd2raft.store.raft import raft_core as guard, settings
guard.BUSY_S = 3600.0
pool_switch.Settings = partial(settings.Settings, heartbeat_s=600.0, election_min_s=3000.0, election_max_s=3600.0, commit_notice_s=600.0)
"""
"""Makes heartbeats and commit notices so rare that a request that waited for one would fail."""


def test_a_change_sent_to_a_voter_does_not_wait_for_the_next_change(make_pool: MakePool) -> None:
    pool = make_pool(3)
    for peer in pool.peers:
        peer.altered(RARE_NOTIFICATIONS, after_imports=True)
    pool.start().form()
    leader = pool.leader()
    asked = next(p for p in pool.peers if p is not leader)
    for percent in range(51, 81):
        asked.must(
            "POST",
            "/v1/cluster/options",
            {"options": {"cluster.server-quorum-ratio": f"{percent}%"}},
        )
    assert "80%" in asked.gd2_done("volume", "get", "all", "cluster.server-quorum-ratio").out
