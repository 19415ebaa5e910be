"""Which peers a learner asks for the log."""

from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from gd2raft.peers.following import Following

pytestmark = pytest.mark.fast


@pytest.mark.parametrize(("voters", "asked"), [("abc", "abc"), ("a", "abcd")])
def test_a_learner_whose_log_names_too_few_voters_asks_the_other_members_too(
    voters: str, asked: str
) -> None:
    member = Mock(
        peer_id="e",
        online_peers=Mock(reported_voters=()),
        votes=lambda: False,
        members=lambda: frozenset("abcde"),
        known_voters=lambda: list(voters),
        view=lambda: SimpleNamespace(cluster=lambda: None),
        address_of=lambda peer_id: f"{peer_id}:24008",
    )
    found = [each.peer_id for each in Following(member, Mock(), Mock(), Mock()).candidates()]
    assert found[0] in voters and sorted(found) == list(asked)
