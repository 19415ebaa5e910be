"""The ranges that the preparation chooses. A system test compares them with a real client's."""

import itertools

import pytest

from gd2raft.migration import layouts
from gd2raft.migration.layouts import HASHES, NONE

pytestmark = pytest.mark.fast

THIRD = (HASHES - 1) // 3
THIRDS = [range(THIRD), range(THIRD, 2 * THIRD), range(2 * THIRD, HASHES)]
ALL_STAY = [False] * 3


def among_equal_sets(key_hash: int, old: list[range]) -> list[range]:
    return layouts.choose(key_hash, old, [100] * 3, ALL_STAY, 3)


@pytest.mark.parametrize(("key_hash", "order"), [(0, "012"), (1, "201"), (2, "120"), (7, "201")])
def test_the_hash_of_a_new_directory_picks_the_set_with_the_first_range(key_hash, order):
    assert among_equal_sets(key_hash, [NONE] * 3) == [THIRDS[int(index)] for index in order]


@pytest.mark.parametrize("pair", [(0, 1), (0, 2), (1, 2)])
def test_two_equal_sets_trade_ranges_if_that_saves_moves(pair):
    one, other = pair
    old = list(THIRDS)
    old[one], old[other] = old[other], old[one]
    assert among_equal_sets(0, old) == old


@pytest.mark.parametrize("key_hash", range(3))
def test_another_run_would_not_change_the_chosen_layout(key_hash):
    for old in map(list, itertools.permutations(THIRDS)):
        chosen = among_equal_sets(key_hash, old)
        assert among_equal_sets(key_hash, chosen) == chosen


def test_a_third_set_gets_the_middle_and_the_others_keep_most_of_their_halves():
    halves = [range(HASHES // 2), range(HASHES // 2, HASHES), NONE]
    assert among_equal_sets(0, halves) == [THIRDS[0], THIRDS[2], THIRDS[1]]


@pytest.mark.parametrize(
    ("middle", "is_kept"),
    [(THIRDS[1], True), (range(THIRD + 1, 2 * THIRD), False), (range(THIRD - 1, 2 * THIRD), False)],
    ids=["whole", "gap", "overlap"],
)
def test_a_layout_with_a_gap_or_an_overlap_is_not_kept(middle, is_kept):
    assert layouts.is_kept([THIRDS[0], middle, THIRDS[2]], THIRDS, ALL_STAY) == is_kept
