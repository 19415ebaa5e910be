"""The random administrator excuses a known fault only for the change that could have met it."""

import stat
import time
from unittest.mock import Mock

import pytest

from bench.admin import caught_changes, contents, failures
from bench.integrity.cell import WrongBytes
from bench.integrity.model import Change
from bench.integrity.tree import Entry, Tree
from bench.integrity.workload import Totals
from gd2raft.core import model

pytestmark = pytest.mark.fast
NO_QUORUM = "Transport endpoint is not connected"
SPLIT = "Input/output error"


def tree(**inodes: int) -> Tree:
    return {
        name: Entry(inode, stat.S_IFREG | 0o644, content=bytes([inode]))
        for name, inode in inodes.items()
    }


HISTORY = [
    tree(old=1, still=9),
    tree(old=1, still=9, early=2),
    tree(old=1, still=9, early=2, draft=3),
    tree(old=3, still=9, early=2),
    tree(old=3, still=9, early=2, late=4),
    tree(old=3, still=9, early=2, late=4, last=5),
]


def lookup(name: str, error: str = NO_QUORUM) -> str:
    return f"{name!r} gave {error!r} before it was listed"


@pytest.mark.parametrize(
    ("moment", "fault", "is_excused"),
    [
        (3, lookup("draft"), True),
        (3, lookup("old"), True),
        (3, lookup("old", SPLIT), True),
        (3, lookup("late"), True),
        (3, lookup("draft", SPLIT), False),
        (3, lookup("late", SPLIT), False),
        (3, lookup("still"), False),
        (3, lookup("early"), False),
        (3, lookup("last"), False),
        (5, lookup("old", SPLIT), False),
        (3, "'old' gave other bytes before it was listed", False),
        (3, "'old' is missing", False),
    ],
)
def test_only_the_change_that_a_snapshot_has_caught_can_be_half_done(
    moment: int, fault: str, is_excused: bool
) -> None:
    assert bool(caught_changes.half_done([fault], HISTORY[moment], HISTORY)) == is_excused


def test_a_snapshot_catches_only_one_change_of_a_writer() -> None:
    of_rename = {lookup("draft"), lookup("old")}
    assert caught_changes.half_done([*of_rename, lookup("late")], HISTORY[3], HISTORY) == of_rename


def test_only_a_rename_can_wait_for_the_quota_daemon() -> None:
    errors = caught_changes.quota_rename_errors
    assert errors(Change(tree(a=1), tree(b=1))) == {"rename 'a' to 'b': Invalid argument"}
    assert errors(Change(tree(a=1, b=2), tree(b=1))) == {"rename 'a' to 'b': Invalid argument"}
    assert not errors(Change(tree(a=1), tree(a=1, b=1)))
    assert not errors(Change(tree(a=1), tree()))


def volume(path: str) -> model.Volume:
    brick = model.Brick(id="b", peer_id="p", path=path, index=0)
    subvolume = model.Subvolume(type=model.SubvolumeType.DISTRIBUTE, bricks=(brick,))
    return model.Volume(
        id="v",
        name="v1",
        username="u",
        password="p",
        state=model.VolumeState.STARTED,
        subvols=(subvolume,),
    )


WAITING = "rename 'a' to 'b': Invalid argument"


@pytest.mark.parametrize(
    ("new_path", "later_s", "in_progress", "error", "is_excused"),
    [
        ("/new", 5, [{WAITING}, {WAITING}], WAITING, True),
        ("/old", 5, [{WAITING}, {WAITING}], WAITING, False),
        ("/new", 90, [{WAITING}, {WAITING}], WAITING, False),
        ("/new", 5, [set()], WAITING, False),
        ("/new", 5, [{WAITING}, set()], WAITING, False),
        ("/new", 5, [{WAITING}, {WAITING}], "rename 'c' to 'd': Invalid argument", False),
    ],
)
def test_only_a_rename_that_waits_when_quota_is_disabled_after_a_change_of_bricks_may_fail(
    monkeypatch: pytest.MonkeyPatch,
    new_path: str,
    later_s: int,
    in_progress: list[set[str]],
    error: str,
    is_excused: bool,
) -> None:
    clock = Mock(wraps=time, sleep=Mock(), monotonic=Mock(return_value=1000.0))
    monkeypatch.setattr(contents, "time", clock)
    judged = contents.Contents(Mock(), volume("/old"), "seed")
    judged.has_writers = True
    judged.workload = Mock(
        errors_of_waiting_rename=Mock(side_effect=in_progress),
        totals=Mock(return_value=Totals(0, 0, [error], [])),
    )
    judged.follow(volume(new_path))
    clock.monotonic.return_value += later_s
    judged.note_disabled_quota()
    if is_excused:
        judged.judge_writers()
        assert judged.limits_met == {failures.QUOTA_RENAME: error}
    else:
        with pytest.raises(WrongBytes):
            judged.judge_writers()
