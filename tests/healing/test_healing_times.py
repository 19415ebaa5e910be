"""Only the times of current fragments are aligned, and only if they keep self-heal from finishing."""

import pytest

from gd2raft.healing.fragment_times import Alignment, Fragment, alignment
from gd2raft.sunrpc.brick_access import Times

pytestmark = pytest.mark.fast


def fragment(version: int, modified_s: int, accessed_s: int) -> Fragment:
    return Fragment((version, version), Times((9, 0), (modified_s, 0), (accessed_s, 0)))


def test_each_time_is_raised_to_the_latest_of_the_current_fragments() -> None:
    fragments = {"a": fragment(7, 5, 1), "b": fragment(7, 4, 2), "new": fragment(0, 99, 99)}
    assert alignment("g", fragments, 2) == Alignment("g", fragment(7, 5, 2).times, ["a", "b"])


@pytest.mark.parametrize(
    "fragments",
    [
        [fragment(7, 5, 1), fragment(7, 5, 1), fragment(7, 5, 2)],
        [fragment(7, 5, 1), fragment(6, 5, 2), fragment(0, 5, 3)],
        [],
    ],
    ids=["enough are equal", "too few are current", "deleted"],
)
def test_times_that_block_nothing_are_left_alone(fragments: list[Fragment]) -> None:
    assert alignment("g", dict(zip("abc", fragments, strict=False)), 2) is None
