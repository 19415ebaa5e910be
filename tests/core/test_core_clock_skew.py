"""Which of the clocks that differ is called wrong."""

import pytest

from gd2raft.core import model
from gd2raft.core.kv import KeyValueState
from gd2raft.core.monitoring import clock_skew

pytestmark = pytest.mark.fast


def wrong(**ahead: float) -> list[str]:
    return [each.what for each in clock_skew.findings(model.View(KeyValueState()), "a", ahead)]


def test_clocks_that_differ_a_little_are_right() -> None:
    assert wrong() == wrong(b=25, c=-4) == []


def test_the_peer_that_is_asked_names_itself_when_the_others_agree() -> None:
    assert wrong(b=7200, c=7203) == ["the clock of peer a is 2 hours behind that of peer b"]


def test_of_two_the_other_is_named() -> None:
    assert wrong(b=45) == ["the clock of peer b is 45 seconds ahead of that of peer a"]
