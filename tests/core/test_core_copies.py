"""The rules by which copies are judged, for the cases that are hard to cause on real bricks."""

from __future__ import annotations

import os
import stat
from typing import Any

import pytest
from msgspec.structs import replace

from gd2raft.core.copies import distribution
from gd2raft.core.copies.contents import Contents
from gd2raft.core.copies.entries import Entry, Look, SetShape
from gd2raft.core.copies.verdicts import judge
from gd2raft.gluster.scan import tree

pytestmark = pytest.mark.fast

REPLICA = SetShape(kind="replicate", clients=("c0", "c1", "c2"))
ARBITER = replace(REPLICA, arbiter=2)
FILE = Entry("/f", stat.S_IFREG | 0o644, "g", 5)
ABSENT = Look(parent="p")


def copy(marks: dict[str, tuple[int, int, int]] | None = None, **changes: Any) -> Look:
    return Look(entry=replace(FILE, **changes), parent="p", marks=marks or {}, indexed=bool(marks))


def outcome(shape: SetShape, *looks: Look, contents: Contents | None = None) -> Any:
    found = judge(shape, dict(enumerate(looks)), contents)
    return "healing" if found.healing else [(v.kind, v.bad, v.remedy) for v in found.verdicts]


def test_a_marked_majority_does_not_outvote_the_copy_that_has_the_newest_write() -> None:
    newest = copy({"c1": (1, 0, 0), "c2": (1, 0, 0)}, size=9)
    assert outcome(REPLICA, newest, copy(), copy()) == "healing"
    unlisted = replace(newest, indexed=False)
    assert outcome(REPLICA, unlisted, copy(), copy()) == [("unhealed", (1, 2), "index")]


def test_the_last_copy_of_a_file_is_not_removed_by_the_bricks_that_lack_it() -> None:
    assert outcome(REPLICA, copy(), ABSENT, ABSENT) == [("missing", (1, 2), "")]


def test_a_missing_copy_is_not_rebuilt_from_copies_that_disagree() -> None:
    differing = Contents(undecided=True, digests={0: "5:a", 1: "5:b"})
    found = outcome(REPLICA, copy(), copy(), ABSENT, contents=differing)
    assert found == [("missing", (2,), ""), ("contents", (0, 1), "")]


def test_an_arbiter_votes_on_attributes_but_not_on_data() -> None:
    assert outcome(ARBITER, copy(size=0), copy(), copy(size=0)) == [("size", (0, 1), "")]
    found = outcome(ARBITER, copy(attributes="x"), copy(), copy(size=0))
    assert found == [("metadata", (0,), "metadata")]


def test_a_corrupted_copy_stays_if_the_only_other_one_is_stale() -> None:
    corrupted = copy({"c1": (1, 0, 0)}, fault="bad-file")
    assert outcome(ARBITER, corrupted, copy(), copy(size=0)) == [("bad-file", (0,), "")]


def test_files_that_were_on_the_bricks_before_the_volume_are_never_moved() -> None:
    assert outcome(REPLICA, *[copy(gfid="")] * 3) == [("foreign", (0, 1, 2), "")]
    filling = replace(copy(gfid=""), parent_marks={"c1": (1, 1, 1), "c2": (1, 1, 1)})
    assert outcome(REPLICA, filling, ABSENT, ABSENT) == "healing"


def test_a_directory_that_a_new_subvolume_does_not_have_yet_is_no_problem() -> None:
    whole = Entry("/d", stat.S_IFDIR, "g", placement="00000000ffffffff")
    assert distribution.judge(["old", "new"], {0: whole}) is None
    half = distribution.judge(["old", "new"], {0: replace(whole, placement="000000007fffffff")})
    assert half is not None and (half.kind, half.bad) == ("directory", (1,))


def test_a_directory_that_does_not_fit_in_memory_is_listed_in_order(tmp_path, monkeypatch) -> None:
    monkeypatch.setattr(tree, "NAMES_IN_MEMORY", 8)
    names = sorted(f"{number}" for number in range(100))
    for name in names:
        (tmp_path / name).touch()
    with tree.opened(root := os.open(tmp_path, os.O_RDONLY), b".") as directory:
        assert directory is not None
        assert [name for name, _, _ in tree.sorted_names(directory, names[9])] == names[10:]
    os.close(root)
