"""A peer that runs twice is detected from the hellos of its processes."""

import pytest

from gd2raft.log_shipping.raft_transport import DIAL_PAUSE_S
from gd2raft.peers.history.duplicate_identity import (
    MUTE_S,
    PATIENCE_S,
    PAUSE_S_MAX,
    RUNS_TWICE,
    DuplicateIdentity,
)
from gd2raft.rpc.hello import HelloInfo

pytestmark = pytest.mark.fast


def hello(peer: str, instance: str) -> HelloInfo:
    return HelloInfo(peer, "pool", instance=instance)


def duplicates(*known: HelloInfo) -> DuplicateIdentity:
    return DuplicateIdentity(
        lambda: hello("me", "1"), lambda peer_id: [(one, "10.0.0.1:5") for one in known]
    )


def test_another_instance_of_a_connected_peer_is_refused_with_advice() -> None:
    refusal = duplicates(hello("a", "1")).verdict(hello("a", "2"))
    assert refusal is not None and refusal.code == RUNS_TWICE
    assert (
        "10.0.0.1:5" in refusal.message
        and "copied" in refusal.message
        and "Stop one" in refusal.message
    )


def test_another_instance_of_ourselves_is_refused() -> None:
    assert duplicates().verdict(hello("me", "2")) is not None


@pytest.mark.parametrize("known", [(), (hello("a", "2"),), (hello("b", "1"),), (hello("a", ""),)])
def test_the_same_instance_a_restarted_one_another_peer_and_an_older_daemon_are_admitted(
    known: tuple[HelloInfo, ...],
) -> None:
    assert duplicates(*known).verdict(hello("a", "2")) is None


def test_a_daemon_gives_up_only_when_refused_for_longer_than_a_dead_connection_lasts() -> None:
    made = duplicates()
    times = [0.0]
    while times[-1] < PATIENCE_S:
        times.append(times[-1] + PAUSE_S_MAX / 2)
    assert [made.refused(now) for now in times] == [False] * (len(times) - 1) + [True]
    assert not made.refused(times[-1] + PAUSE_S_MAX + 1), "it was let in meanwhile"


def test_a_recently_refused_daemon_may_be_a_duplicate():
    found = duplicates()
    assert not found.suspected(100.0)
    found.refused(100.0)
    assert found.suspected(101.0)
    assert not found.suspected(120.0)


def test_a_daemon_refused_as_a_duplicate_is_muted_until_it_is_accepted():
    found = duplicates()
    assert not found.muted(100.0)
    found.refused(100.0)
    assert found.muted(100.0 + MUTE_S) and not found.muted(100.1 + MUTE_S)
    assert 2 * DIAL_PAUSE_S[1] < MUTE_S, "between two refusals it would have a voice"
