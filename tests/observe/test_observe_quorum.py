"""A voter has seen no quorum since second 100. Either the pool lost it or the voter was cut off."""

import pytest

from gd2raft.core.events import Event, Listed, Place
from gd2raft.observe.pool_watch import nobody_led

pytestmark = pytest.mark.fast


@pytest.mark.parametrize(
    ("noted", "lost"),
    [
        ({1: "LEADER_CHANGED", 160: "LEADER_CHANGED", 165: "PEER_DISCONNECT"}, True),
        ({1: "LEADER_CHANGED"}, False),
        ({101: "LEADER_CHANGED"}, False),
        ({103: "PEER_DISCONNECT", 160: "LEADER_CHANGED"}, False),
    ],
)
def test_the_leaders_events_distinguish_a_lost_quorum_from_a_partition(
    noted: dict[int, str], lost: bool
) -> None:
    listed = [Listed(Place(at), Event(name=name, at=at)) for at, name in noted.items()]
    assert nobody_led(listed, 100.0) == lost
