"""A heal index that cannot be read never counts as an empty one."""

import contextlib
import errno
import itertools
import os
from pathlib import Path

import pytest
from marked_set_kit import disperse_set, replica_set

from gd2raft.brick import heal_index, interrupted_writes, marks
from gd2raft.core.copies.availability import Copy
from gd2raft.core.volumes.brick_layout import DIRTY_INDEX, INDEX, handle_of
from gd2raft.gluster.restored_bricks import stamp_file
from gd2raft.observe.bricks.brick_disk import Disk, WatchedBrick, look_at
from gd2raft.takeover import look

pytestmark = pytest.mark.root
either_index = pytest.mark.parametrize("index", [INDEX, DIRTY_INDEX])


def fail(*_: object, **__: object) -> None:
    raise OSError(errno.EIO, os.strerror(errno.EIO))


@pytest.fixture
def damage(monkeypatch: pytest.MonkeyPatch):
    """Return a function that makes a directory fail with EIO after some of its entries."""
    real = os.scandir

    def damage(directory: Path, after: int = 0) -> None:
        def scandir(path):
            if path != str(directory):
                return real(path)
            first = list(real(path))[:after] if after else fail()
            return contextlib.nullcontext(itertools.chain(first, iter(fail, 0)))

        monkeypatch.setattr(os, "scandir", scandir)

    return damage


@either_index
@pytest.mark.parametrize(("make", "names"), [(replica_set, "ab"), (disperse_set, "abc")])
def test_the_brick_is_not_complete_and_can_be_replaced(tmp_path, damage, make, names, index):
    peer = make(tmp_path, names)
    assert (peer.copies(), peer.behind_without("b")) == ({}, "")
    damage(tmp_path / "a" / index)
    assert peer.copies()["a"] is Copy.OFFLINE
    assert peer.behind_without("b") == "a"
    assert peer.behind_without("a") == ""


def test_readable_fragments_do_not_excuse_an_index_that_fails_halfway(tmp_path, damage):
    peer = disperse_set(tmp_path)
    peer.backlog("abc", 3)
    damage(tmp_path / "a" / INDEX, after=2)
    assert peer.behind_without("b") == "a"


def test_a_failing_replica_is_still_needed_for_the_writes_that_it_lists(tmp_path, damage):
    peer = replica_set(tmp_path, "ab")
    peer.accuse("a", *peer.backlog("a", 1), "b")
    damage(tmp_path / "a" / DIRTY_INDEX)
    assert peer.copies() == {"a": Copy.OFFLINE, "b": Copy.STALE}
    assert peer.behind_without("a") == "b"


def test_a_listed_file_counts_as_interrupted_unless_it_is_clean_or_gone(tmp_path, monkeypatch):
    peer = replica_set(tmp_path, "ab")
    clean, deleted = peer.backlog("a", 2, DIRTY_INDEX)
    peer.mark("a", clean, marks.AFR_DIRTY, bytes(12))
    os.unlink(tmp_path / "a" / handle_of(deleted))
    brick = str(tmp_path / "a"), frozenset("a")
    assert list(interrupted_writes.find(*brick, running=False)) == []
    monkeypatch.setattr(os, "listxattr", fail)
    assert list(interrupted_writes.find(*brick, running=False)) == [clean]


@either_index
def test_the_brick_may_start_and_health_reports_its_disk(tmp_path, damage, index):
    replica_set(tmp_path).backlog("a", 1)
    brick = WatchedBrick(str(tmp_path / "a"), "v", {}, True, False, frozenset("a"))
    damage(tmp_path / "a" / index)
    interrupted_writes.note_start(brick.path)
    assert look_at(brick, Disk(heals=True), 0.0) == Disk(heals=True, failure="Input/output error")


@pytest.mark.parametrize("is_pending", [stamp_file.may_have_pending_heals, look._heals])
def test_a_stamp_and_a_takeover_assume_pending_heals(tmp_path, damage, is_pending):
    assert not is_pending(str(tmp_path))
    damage(tmp_path / INDEX)
    assert is_pending(str(tmp_path))


def test_a_missing_index_is_empty_but_a_missing_brick_has_no_count(tmp_path):
    peer = replica_set(tmp_path)
    with pytest.raises(FileNotFoundError):
        heal_index.count(peer.volume, peer.bricks["a"])
    os.mkdir(tmp_path / "a/.glusterfs")
    assert heal_index.count(peer.volume, peer.bricks["a"]) == 0
