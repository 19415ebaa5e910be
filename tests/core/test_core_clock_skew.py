"""Which peer is blamed when clocks differ."""

import pytest

from gd2raft.core import model
from gd2raft.core.kv import KeyValueState
from gd2raft.core.monitoring.network import clock_skew

pytestmark = pytest.mark.fast


def wrong(**ahead: float) -> list[str]:
    return [each.what for each in clock_skew.findings(model.View(KeyValueState()), "a", ahead)]


def test_slightly_different_clocks_are_not_reported() -> None:
    assert wrong() == wrong(b=25, c=-4) == []


def test_the_queried_peer_blames_itself_when_the_others_agree() -> None:
    assert wrong(b=7200, c=7203) == ["the clock of peer a is 2 hours behind that of peer b"]


def test_with_two_peers_the_other_one_is_blamed() -> None:
    assert wrong(b=45) == ["the clock of peer b is 45 seconds ahead of that of peer a"]
