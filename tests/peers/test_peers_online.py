"""Which peers count as online: the source of that information, its expiry and its logging."""

from types import SimpleNamespace

import pytest
from structlog.testing import capture_logs

from gd2raft.peers.membership.online_peers import STATE_VALID_S, TRANSITIONS_LOGGED, OnlinePeers
from gd2raft.rpc import methods

pytestmark = pytest.mark.fast

MANY = [f"p{number}" for number in range(50)]


def state(
    online: list[str] | None, came: list[str] | None = None, went: list[str] | None = None
) -> methods.PoolState:
    return methods.PoolState("leader", 1, True, ["leader"], online, came or [], went or [], 2)


def seen(
    online_peers: OnlinePeers, now: float, *, leads: bool = False, members: tuple[str, ...] = ()
) -> frozenset[str]:
    member_list = SimpleNamespace(members=lambda: frozenset(members))
    return online_peers.online(now, leads=leads, members=member_list)


def test_a_follower_uses_its_upstreams_online_list_until_the_upstream_times_out() -> None:
    online_peers = OnlinePeers("me")
    online_peers.hear(state(["a", "b"]), 0.0)
    online_peers.liveness.lease("below", (), 0.0)
    assert seen(online_peers, 1.0) == {"me", "a", "b"}
    online_peers.hear(state(None, ["c"], ["a"]), 1.0)
    assert seen(online_peers, 1.0 + STATE_VALID_S) == {"me", "b", "c"}
    online_peers.liveness.lease("below", (), 6.0)
    assert seen(online_peers, 6.5) == {"me", "below"}, "only whom it sees itself"


def test_a_new_leader_starts_with_the_previous_leaders_online_list() -> None:
    """A change of leader does not make an offline voter appear online."""
    online_peers = OnlinePeers("me")
    members = ("me", "a", "b", "old-leader", "dead-voter")
    online_peers.hear(state(["me", "a", "b", "old-leader"]), 0.0)
    online_peers.take_over(["me", "a", "old-leader", "dead-voter"], 9.0)
    assert seen(online_peers, 9.1, leads=True, members=members) == {"me", "a", "b", "old-leader"}
    online_peers.liveness.lease("a", ("b",), 10.0)
    assert seen(online_peers, 14.5, leads=True, members=members) == {"me", "a", "b"}


def test_without_a_previous_leader_the_voters_are_assumed_online() -> None:
    online_peers = OnlinePeers("me")
    online_peers.take_over(["me", "a"], 1.0)
    assert seen(online_peers, 1.1, leads=True, members=("me", "a", "b")) == {"me", "a"}


def test_the_upstreams_online_list_is_valid_while_the_upstream_sends_anything() -> None:
    online_peers = OnlinePeers("me")
    online_peers.hear_again(0.0)
    assert seen(online_peers, 0.1) == {"me"}, "the other peer has not reported yet"
    online_peers.hear(state(["a"]), 0.1)
    online_peers.hear_again(4.0)
    assert seen(online_peers, 4.0 + STATE_VALID_S) == {"me", "a"}
    assert seen(online_peers, 4.1 + STATE_VALID_S) == {"me"}


def test_a_leader_sees_members_with_a_lease_as_online() -> None:
    online_peers = OnlinePeers("me")
    online_peers.hear(state(["a"]), 0.0)
    online_peers.liveness.lease("b", ("c", "outsider"), 0.0)
    assert seen(online_peers, 0.1, leads=True, members=("me", "a", "b", "c")) == {"me", "b", "c"}


def test_the_same_object_is_returned_while_nothing_changes() -> None:
    online_peers = OnlinePeers("me")
    online_peers.hear(state(["a"]), 0.0)
    first = seen(online_peers, 0.1)
    online_peers.hear(state(None), 0.2)
    assert seen(online_peers, 0.3) is first


@pytest.mark.parametrize(
    ("leads", "count", "lines"),
    [(False, TRANSITIONS_LOGGED, TRANSITIONS_LOGGED), (False, 50, 1), (True, 50, 50)],
)
def test_many_simultaneous_arrivals_log_one_line_except_on_the_leader(
    leads: bool, count: int, lines: int
) -> None:
    online_peers = OnlinePeers("me")
    for peer in MANY[:count]:
        online_peers.liveness.lease(peer, (), 0.0)
    online_peers.hear(state(MANY[:count]), 0.0)
    with capture_logs() as logged:
        seen(online_peers, 0.1, leads=leads, members=tuple(MANY))
    assert len(logged) == lines
    assert sum(line.get("up", 1) for line in logged) == count


def test_a_peer_going_offline_is_a_warning_unless_it_was_detached() -> None:
    online_peers = OnlinePeers("me")
    online_peers.hear(state(["a", "detached"]), 0.0)
    seen(online_peers, 0.1)
    online_peers.hear(state(None, [], ["a", "detached"]), 0.2)
    with capture_logs() as logged:
        assert seen(online_peers, 0.3, members=("me", "a")) == {"me"}
    assert [(line["log_level"], line["event"], line["peer"]) for line in logged] == [
        ("warning", "peer is down", "a")
    ]
