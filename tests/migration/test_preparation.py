"""Which layouts the preparation writes on sets in memory, and how long it holds their locks."""

from __future__ import annotations

from types import SimpleNamespace

import pytest
from memory_volume_kit import FILE_MODE, Inode, MemoryVolume, SilentReporter

from gd2raft.brick.name_hash import hash_of
from gd2raft.migration import layout_writer, layouts
from gd2raft.migration.copies import Name
from gd2raft.migration.layouts import HASHES, NONE
from gd2raft.migration.preparation import Preparation
from gd2raft.sunrpc.brick_access import Lock

pytestmark = pytest.mark.fast

ALL_ON_FIRST = [range(HASHES), NONE]
HALVES = [range(HASHES // 2 - 1), range(HASHES // 2 - 1, HASHES)]


class Clock:
    """Time passes only while the worker sleeps."""

    def __init__(self) -> None:
        self.now = 0.0

    def sleep(self, seconds: float) -> None:
        self.now += seconds


@pytest.fixture
def clock(monkeypatch) -> Clock:
    clock = Clock()
    fake = SimpleNamespace(monotonic=lambda: clock.now, sleep=clock.sleep)
    monkeypatch.setattr(layout_writer, "time", fake)
    return clock


@pytest.fixture
def volume(tmp_path, monkeypatch, clock) -> MemoryVolume:
    return MemoryVolume(tmp_path, monkeypatch)


def prepare(volume, options=None, **job) -> SilentReporter:
    reporter = SilentReporter()
    Preparation(volume.connect(options, **job), reporter).run()
    assert not reporter.counts["failures"]
    assert not any(brick.held for brick in volume.bricks)
    return reporter


def name_in(hashes: range) -> bytes:
    return next(name for number in range(99) if hash_of(name := b"f%d" % number) in hashes)


def test_a_new_set_gets_its_share_and_a_leaving_one_none(volume):
    directory = volume.add_directory(b"d", ALL_ON_FIRST)
    prepare(volume)
    assert sorted(map(len, volume.layout(directory))) == sorted(map(len, HALVES))
    prepare(volume, leaving=0)
    assert volume.layout(directory) == [NONE, range(HASHES)]


def test_a_layout_that_was_set_by_hand_stays(volume):
    directory = volume.add_directory(b"d", ALL_ON_FIRST)
    for inode in volume.source.inodes(directory):
        stored = inode.values[layouts.ATTRIBUTE]
        inode.values[layouts.ATTRIBUTE] = stored[:7] + b"\1" + stored[8:]
    prepare(volume)
    assert volume.layout(directory) == ALL_ON_FIRST


def test_a_changed_layout_stays_locked_until_the_kernels_have_forgotten_it(volume, clock):
    lock = Lock("dht.layout.heal", volume.add_directory(b"d", ALL_ON_FIRST))
    released_at = []
    volume.after_unlock = lambda _, locks: lock in locks and released_at.append(clock.now)
    prepare(volume)
    assert released_at == [layout_writer.HOLD_S] * len(volume.bricks)


def test_misplaced_files_are_looked_up_and_link_files_of_the_old_layout_go(volume):
    directory = volume.add_directory(b"d", HALVES)
    placed = Name(directory, name_in(HALVES[0]))
    misplaced = Name(directory, name_in(HALVES[1]))
    for name in (placed, misplaced):
        volume.add_file(Inode(FILE_MODE, b"data"), name)
    prepare(volume)
    assert volume.looked_up == [b"d", misplaced.name]
    assert volume.target.get(placed) is None
    assert volume.target.get(misplaced) and volume.source.get(placed)
