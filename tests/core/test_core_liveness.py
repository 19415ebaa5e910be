"""Which peers are online: leases, and how long a peer has been online or offline."""

from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st
from searches import sample_of

from gd2raft.core.pool.liveness import (
    LEASE_S,
    LOST_GRACE_S,
    ORPHANS_S,
    STEADY_S,
    Liveness,
    ReportedPeers,
)

pytestmark = pytest.mark.fast


def liveness(*followers: str, now: float = 0.0) -> Liveness:
    made = Liveness("me")
    for follower in followers:
        made.lease(follower, (), now)
    return made


def test_a_peer_sees_itself() -> None:
    assert Liveness("me").online(0.0) == {"me"}


def test_a_follower_is_online_for_as_long_as_its_lease() -> None:
    seen = liveness("a")
    assert seen.online(LEASE_S - 0.1) == {"me", "a"}
    assert seen.online(LEASE_S) == {"me"}


def test_a_lease_from_an_earlier_term_does_not_hide_what_the_last_leader_saw() -> None:
    seen = liveness("a")  # it followed us, then it led itself, and now we lead again
    seen.seed({"a"}, 100.0)
    assert seen.online(100.0) == {"me", "a"}


def test_the_peers_below_a_follower_go_online_and_offline_with_it() -> None:
    seen = Liveness("me")
    seen.lease("a", ["b", "c"], 0.0)
    seen.lease("a", None, 4.0)
    assert seen.online(8.0) == {"me", "a", "b", "c"}
    seen.lease("a", ["c"], 8.0)
    assert seen.online(8.0) == {"me", "a", "c"}
    assert seen.online(8.0 + LEASE_S) == {"me", "c"}, "it has time to find another upstream"
    assert seen.online(8.0 + LEASE_S + ORPHANS_S) == {"me"}


def test_a_relay_that_has_exited_is_offline_at_once_but_not_the_peers_below_it() -> None:
    seen = Liveness("me")
    seen.lease("a", ["b"], 0.0)
    seen.lost("a", 1.0)
    seen.exited("a")
    assert seen.online(1.1) == {"me", "b"}
    seen.lease("a", None, 1.2)
    assert seen.online(1.2) == {"me", "a", "b"}


def test_a_follower_whose_connection_broke_has_a_short_time_to_reconnect() -> None:
    seen = liveness("a")
    seen.lost("a", 1.0)
    assert "a" in seen.online(1.0 + LOST_GRACE_S - 0.1) and "a" not in seen.online(
        1.0 + LOST_GRACE_S
    )


def test_a_broken_connection_never_lengthens_a_lease() -> None:
    seen = liveness("a")
    seen.lost("a", LEASE_S - 0.1)
    assert "a" not in seen.online(LEASE_S)


def test_the_loss_of_an_outsider_is_ignored() -> None:
    seen = liveness("a")
    seen.lost("b", 0.0)
    assert seen.online(0.0) == {"me", "a"}


def test_a_new_leader_trusts_the_last_one_for_one_lease() -> None:
    seen = liveness("a", now=0.0)
    seen.seed(["a", "b", "me"], 4.0)
    assert seen.online(4.5) == {"me", "a", "b"}
    assert seen.online(LEASE_S) == {"me", "b"}, "what it heard itself counts more"
    assert seen.online(4.0 + LEASE_S) == {"me"}


def test_a_follower_that_returns_in_a_later_term_of_this_peer_counts_from_then() -> None:
    seen = liveness("a")
    seen.online(0.0)
    seen.seed({"a"}, 100.0)  # no query in between
    seen.online(100.0)
    assert seen.seen_s("a", 101.0) == 1.0


def test_a_joined_peer_counts_as_uninterrupted_until_it_first_goes_offline() -> None:
    seen = liveness("a")
    seen.joined(frozenset({"b", "c"}), 1.0)
    seen.online(1.0)
    assert [seen.unbroken(p) for p in "abc"] == [False, True, True], (
        "a was here before: it may have gone while others led"
    )
    seen.lease("b", (), 4.0)
    seen.online(1.0 + LEASE_S)
    assert [seen.unbroken(p) for p in "bc"] == [True, False], "c never showed up"
    seen.lease("c", (), 7.0)
    seen.online(7.0)
    assert not seen.unbroken("c")
    seen.forget(frozenset({"me"}))
    assert not seen.unbroken("b")


def test_the_time_that_a_peer_has_been_online_or_offline_is_tracked() -> None:
    seen = liveness("a")
    seen.online(0.0)
    assert (seen.seen_s("a", 3.0), seen.gone_s("a", 3.0, 0.0)) == (3.0, 0.0)
    seen.online(10.0)
    assert (seen.seen_s("a", 15.0), seen.gone_s("a", 15.0, 0.0)) == (0.0, 5.0)
    seen.lease("a", (), 20.0)
    seen.online(20.0)
    assert (seen.seen_s("a", 21.0), seen.gone_s("a", 21.0, 0.0)) == (1.0, 0.0)


def test_a_peer_that_was_never_seen_is_offline_since_it_became_known() -> None:
    assert Liveness("me").gone_s("x", 50.0, 20.0) == 30.0
    assert Liveness("me").gone_s("x", 20.0, 20.0) > 0, "never 0: that would mean online"


def test_the_records_of_former_members_are_dropped() -> None:
    seen = liveness("a", "b")
    seen.online(0.0)
    seen.forget(frozenset({"me", "a"}))
    assert seen.online(0.0) == {"me", "a"} and seen.seen_s("b", 9.0) == 0.0


EVENTS = st.lists(
    st.tuples(
        st.sampled_from(["lease", "below", "lost", "seed", "look"]),
        st.sampled_from("abcd"),
        st.integers(0, 32).map(lambda n: n / 8),
    ),
    max_size=40,
)


@sample_of(100)
@given(EVENTS)
def test_no_peer_is_online_without_a_recent_lease_or_both_online_and_offline(
    events: list[Any],
) -> None:
    seen, now = Liveness("me"), 0.0
    heard: dict[str, float] = {}
    for what, who, pause in events:
        now += pause
        if what == "lease":
            seen.lease(who, (), now)
        elif what == "below":
            seen.lease(who, ["x"], now)
            heard["x"] = now
        elif what == "lost":
            seen.lost(who, now)
        elif what == "seed":
            seen.seed([who], now)
        if what in ("lease", "below", "seed"):
            heard[who] = now
        online = seen.online(now)
        assert "me" in online
        for peer in "abcd":
            if peer in online:
                assert now - heard[peer] < LEASE_S + 1e-6
            assert (seen.seen_s(peer, now) >= 0) and (
                (seen.gone_s(peer, now, 0.0) == 0) == (peer in online)
            )


def test_a_peer_that_received_nothing_for_a_while_keeps_its_last_online_list() -> None:
    """During a short partition it saw no peer, its connection survived, and nothing changed
    upstream.
    """
    online_list = ReportedPeers()
    online_list.hear(["a", "b", "c"], (), ())
    online_list.hear(None, (), ())
    assert online_list.online == {"a", "b", "c"}
    online_list.hear(None, ["d"], ["a"])
    assert online_list.online == {"b", "c", "d"}
    online_list.hear(["a"], (), ())
    assert online_list.online == {"a"}


def test_the_peers_below_a_resubscribing_relay_stay_online_but_do_not_return_with_it():
    """This happens when the relay is promoted.

    A command at that moment would find the peers offline.
    """
    liveness = Liveness("leader")
    liveness.lease("relay", ["below"], 100.0)
    liveness.follows("relay", 101.0)
    assert liveness.online(101.0) == {"leader", "relay", "below"}
    liveness.lost("relay", 102.0)
    liveness.follows("relay", 110.0)
    assert liveness.online(110.0) == {"leader", "relay"}


def test_a_stall_of_this_peer_neither_expires_nor_revives_a_lease() -> None:
    seen = Liveness("me")
    seen.lease("gone", (), 0.0)
    seen.lease("relay", ["below"], 5.0)
    seen.sleeps(6.0, until=7.0)
    assert seen.online(67.0) == seen.online(69.9) == {"me", "relay", "below"}
    assert seen.online(70.0) == {"me", "below"}


@pytest.mark.parametrize(
    ("every_s", "exits", "flaps"), [(10.0, False, True), (100.0, False, False), (10.0, True, False)]
)
def test_a_peer_that_keeps_dropping_out_flaps_until_it_has_been_back_for_a_while(
    every_s: float, exits: bool, flaps: bool
) -> None:
    seen = Liveness("me")
    for now in (0.0, every_s, 2 * every_s):
        seen.follows("a", now)
        assert not seen.flapping(now)
        if exits:
            seen.exited("a")
        assert not seen.flapping(now + LEASE_S), "it is offline"
    back = 3 * every_s
    for second in range(int(STEADY_S)):
        seen.lease("a", (), back + second)
        assert seen.flapping(back + second) == (["a"] if flaps else [])
    assert not seen.flapping(back + STEADY_S)
