"""After a forced commit, bricks are notified once of the client names that may stay connected."""

import pytest

from gd2raft.core.security.volume_authority import Authority
from gd2raft.core.security.volume_tls import PEER_NAMES
from gd2raft.gluster.former_connections import staying

pytestmark = pytest.mark.fast


@pytest.mark.parametrize(
    ("allowed", "expected"),
    [("*", "app1,db1"), ("app*,web1", "app1"), ("web1", PEER_NAMES)],
)
def test_no_name_is_allowed_that_the_volume_excludes(allowed: str, expected: str) -> None:
    assert staying({"db1", "app1"}, allowed) == expected


def test_a_peer_that_misses_a_later_commit_still_learns_of_the_forced_one() -> None:
    gentle = Authority(name="ab").renewed("1")
    assert gentle.forced == 0
    assert gentle.renewed("2", force=True).renewed("3").forced == 2
