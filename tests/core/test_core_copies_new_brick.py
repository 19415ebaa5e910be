"""A new brick gets what the older bricks agree on, and a check finds what a new set has hidden."""

import pytest
from copies_kit import (
    ARBITER,
    DATA,
    DIRECTORY,
    EC21,
    PAIR,
    REPLICA,
    Copy,
    evidence,
    in_set,
    other_file,
    sound,
)
from msgspec.structs import replace

from gd2raft.core.copies.entries import DIRTY
from gd2raft.features.check.rules import new_brick
from gd2raft.features.check.rules.judge import judge
from gd2raft.features.check.rules.new_brick import State

pytestmark = pytest.mark.fast

SAME = Copy()
SHORT = Copy(DATA[:100])
EMPTY = Copy(b"")
ACCUSING = Copy(accuses=(1,), indexed=True)
FRAGMENTS = sound(EC21)
SHARD = "/.shard/00000000-0000-0000-0000-00000000000a.1"


def outcome(shape, bricks, *, unfilled=(1,), crashed=(), offline=(), **parent):
    """Judge a path for the new brick at position 1. An action becomes its remedy and its sources."""
    found = in_set(shape, bricks, **parent)
    looks = {at: look for at, look in found.looks.items() if at not in offline}
    found = replace(found, looks=looks, unfilled=frozenset(unfilled), crashed=frozenset(crashed))
    result = new_brick.judge(found, 1)
    if isinstance(result, State):
        return result
    assert result.bad == (1,), "only the new brick may change"
    return result.remedy, result.good


@pytest.mark.parametrize(
    ("shape", "bricks", "expected"),
    [
        (PAIR, [SAME, SAME], State.EQUAL),
        (PAIR, [SAME, None], ("create", (0,))),
        (PAIR, [SAME, SHORT], ("data", (0,))),
        (PAIR, [SAME, SAME.but(named=False)], ("name", (0,))),
        (PAIR, [SAME, SAME.but(mode=SAME.mode | 0o111)], ("attributes", (0,))),
        (PAIR, [Copy(b"", mode=DIRECTORY), None], ("create", (0,))),
        (REPLICA, [SAME, None, SAME], ("create", (0, 2))),
        (ARBITER, [SAME, None, EMPTY], ("create", (0,))),
        (ARBITER, [SAME, SAME, EMPTY], State.EQUAL),
        (EC21, FRAGMENTS, State.EQUAL),
        (EC21, [FRAGMENTS[0], None, FRAGMENTS[2]], ("create", (0, 2))),
    ],
)
def test_a_new_brick_gets_what_the_older_bricks_agree_on(shape, bricks, expected):
    assert outcome(shape, bricks) == expected


@pytest.mark.parametrize(
    ("shape", "bricks"),
    [
        pytest.param(PAIR, [None, SAME], id="only the new brick has it"),
        pytest.param(PAIR, [SHORT, SAME], id="the new copy is longer"),
        pytest.param(PAIR, [SAME, other_file(DATA)], id="another file"),
        pytest.param(REPLICA, [SAME, None, None], id="an older brick lacks it too"),
        pytest.param(REPLICA, [None, SAME, SAME], id="an older brick lacks it alone"),
        pytest.param(REPLICA, [SAME, SAME, SHORT], id="an older copy is short"),
        pytest.param(REPLICA, [SAME, None, SHORT], id="the sources differ"),
        pytest.param(PAIR, [Copy(gfid="", linked_as=""), None], id="no client has made it"),
        pytest.param(EC21, [FRAGMENTS[0], None, None], id="too few fragments"),
        pytest.param(PAIR, [ACCUSING, Copy(accuses=(0,))], id="split-brain"),
    ],
)
def test_any_other_difference_is_left_to_a_check(shape, bricks):
    assert outcome(shape, bricks) is State.DISPUTED


def test_after_a_crash_the_new_brick_only_gets_what_it_lacks_entirely():
    assert outcome(PAIR, [SAME, SHORT], crashed=[0]) is State.DISPUTED
    assert outcome(PAIR, [SAME, None], crashed=[0]) == ("create", (0,))


def test_what_self_heal_knows_about_is_left_to_it():
    assert outcome(PAIR, [ACCUSING, SHORT]) is State.HEALING
    assert outcome(PAIR, [SAME, None], parent_marks={"c1": (0, 0, 1)}) is State.HEALING
    assert outcome(PAIR, [ACCUSING.but(indexed=False), SHORT]) == ("index", (0,))


def test_neither_a_busy_directory_nor_an_offline_brick_holds_up_the_comparison():
    assert outcome(PAIR, [SAME, None], parent_marks={DIRTY: (0, 0, 1)}) == ("create", (0,))
    missed = Copy(accuses=(2,), indexed=True)
    assert outcome(REPLICA, [missed, missed, None], offline=[2]) is State.EQUAL
    marks = {"c2": (0, 0, 1)}
    assert outcome(REPLICA, [SAME, None, None], offline=[2], parent_marks=marks) == ("create", (0,))


def test_another_new_brick_is_a_source_only_if_no_older_one_is_left():
    assert outcome(REPLICA, [SAME, None, None], unfilled=[1, 2]) == ("create", (0,))
    assert outcome(REPLICA, [SAME, SAME, SHORT], unfilled=[1, 2]) is State.EQUAL
    assert outcome(PAIR, [SAME, None], unfilled=[0, 1]) == ("create", (0,))
    assert outcome(PAIR, [None, SAME], unfilled=[0, 1]) is State.EQUAL


@pytest.mark.parametrize(
    ("path", "crashed", "remedies"),
    [(SHARD, [], ["create"]), (SHARD, [0], []), ("/file", [], [])],
)
def test_the_last_copy_of_a_shard_needs_no_choice(path, crashed, remedies):
    found = replace(in_set(REPLICA, [SAME, None, None], path), crashed=frozenset(crashed))
    actions = judge(evidence(found, path=path)).actions
    assert [(each.remedy, each.cleared) for each in actions] == [(r, "asked") for r in remedies]


@pytest.mark.parametrize(
    ("path", "hashed", "kinds"),
    [("/d", True, ["directory"]), ("/d", False, []), ("/.shard", True, [])],
)
def test_a_directory_is_hidden_if_the_set_of_its_name_lacks_it(path, hashed, kinds):
    directory = Copy(b"", mode=DIRECTORY, placement="00000000ffffffff")
    old = in_set(PAIR, [directory, directory], path)
    new = in_set(PAIR, [None, None], path, hashed=hashed)
    verdicts = judge(evidence(old, new, path=path)).verdicts
    assert [(each.kind, each.cleared) for each in verdicts] == [(kind, "asked") for kind in kinds]
