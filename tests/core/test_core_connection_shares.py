"""At a limit on connections, the caller with the most gives one up."""

import pytest

from gd2raft.core.security.connection_shares import REPORTED_S, ConnectionShares, TurnedAway

pytestmark = pytest.mark.fast


def holding(*connections: str) -> ConnectionShares[str]:
    """The first letter of a connection names its caller."""
    shares = ConnectionShares[str]()
    for connection in connections:
        shares.add(connection[0], connection)
    return shares


def test_the_greediest_caller_loses_a_connection_and_not_the_oldest_caller() -> None:
    assert holding("a1", "b1", "b2", "c1").take_oldest() == "b1"
    assert holding("a1", "b1", "b2", "c1").take_newest("c") == "b2"


def test_a_newcomer_does_not_displace_its_equals() -> None:
    assert holding("a1", "a2", "b1", "b2").take_newest("b") == "b2"
    assert holding("a1", "b1", "c1").take_newest("c") == "c1"


def test_health_names_the_greediest_caller_for_a_while() -> None:
    turned_away = TurnedAway("the connections")
    assert turned_away.problem(0.0) == ""
    turned_away.note(holding("a1", "b1", "b2"), 10.0)
    assert turned_away.problem(11.0).endswith("b holds the most (2)")
    assert turned_away.problem(10.0 + REPORTED_S) == ""
