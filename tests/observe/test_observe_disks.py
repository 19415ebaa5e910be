"""What a peer observes on its bricks' disks."""

import os
import struct
import time
from pathlib import Path
from types import SimpleNamespace

import pytest

from gd2raft.brick import interrupted_writes
from gd2raft.core.volumes.brick_layout import DIRTY_INDEX, handle_of
from gd2raft.observe.bricks import brick_disk
from gd2raft.observe.bricks.brick_disk import INDEX, Disk, WatchedBrick, look_at
from gd2raft.observe.bricks.hang_watch import RECORDED, Stall

MEMBERS = frozenset({"v-client-0", "v-client-1"})


@pytest.mark.parametrize(("lists_writes", "heals"), [(False, "01110"), (True, "00100")])
def test_a_file_needs_healing_when_no_active_write_explains_its_marks(
    tmp_path: Path, lists_writes: bool, heals: str
) -> None:
    brick, index = (
        WatchedBrick(str(tmp_path), "v", {}, True, lists_writes, MEMBERS),
        tmp_path / INDEX,
    )
    index.mkdir(parents=True)
    results, seen = "", Disk()
    for now, name in ((0, "a"), (0.3, "a"), (20, "a"), (21, "b"), (22, "xattrop-base")):
        (index / name).touch()
        seen = look_at(brick, seen, now)
        results += str(int(seen.heals))
        (index / name).unlink()
    assert results == heals


@pytest.mark.root
@pytest.mark.parametrize(
    ("directory", "dirty", "heals"), [(False, 1, False), (False, 2, True), (True, 1, True)]
)
def test_a_fragment_needs_healing_at_once_unless_its_marks_come_from_a_write(
    tmp_path: Path, directory: bool, dirty: int, heals: bool
) -> None:
    brick, handle = (
        WatchedBrick(str(tmp_path), "v", {}, True, True, MEMBERS),
        tmp_path / ".glusterfs/ab/cd/abcd",
    )
    (tmp_path / INDEX / "abcd").mkdir(parents=True)
    (handle if directory else handle.parent).mkdir(parents=True)
    handle.touch()
    os.setxattr(handle, "trusted.ec.dirty", struct.pack(">qq", dirty, 1))
    first = look_at(brick, Disk(), 0.0)
    assert first.heals == look_at(brick, first, 3600.0).heals == heals, "however long the write is"


@pytest.mark.root
@pytest.mark.parametrize(
    ("members", "marked", "heals"),
    [
        (MEMBERS, ["v-client-2"], False),
        (MEMBERS, ["v-client-2", "v-client-1"], True),
        (MEMBERS, ["v-client-2", "dirty"], True),
        (frozenset(), ["v-client-1", "dirty"], False),
    ],
)
def test_marks_against_removed_bricks_are_ignored(
    tmp_path: Path, members: frozenset[str], marked: list[str], heals: bool
) -> None:
    brick = WatchedBrick(str(tmp_path), "v", {}, True, False, members, frozenset({"abcd"}))
    handle = tmp_path / ".glusterfs/ab/cd/abcd"
    (tmp_path / INDEX / "abcd").mkdir(parents=True)
    handle.mkdir(parents=True)
    os.setxattr(handle, "trusted.afr.v-client-0", bytes(12))
    for name in marked:
        os.setxattr(handle, f"trusted.afr.{name}", struct.pack(">III", 1, 0, 0))
    disk = look_at(brick, look_at(brick, Disk(), 0.0), 1.0)
    assert (disk.heals, disk.split) == (heals, heals)


@pytest.mark.parametrize("inodes", [False, True])
def test_a_disk_is_nearly_full_from_90_percent_until_it_has_space_again(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, inodes: bool
) -> None:
    def used(share: float) -> None:
        free = round(1000 * (1 - share))
        blocks, files = (1000, free) if inodes else (free, 1000)
        disk = SimpleNamespace(
            f_blocks=1000, f_bfree=blocks, f_bavail=blocks, f_files=1000, f_favail=files
        )
        monkeypatch.setattr(
            brick_disk, "os", SimpleNamespace(statvfs=lambda _: disk, scandir=os.scandir)
        )

    results, seen, brick = [], Disk(), WatchedBrick(str(tmp_path), "v", {}, True, False, MEMBERS)
    for share in (0.5, 0.89, 0.9, 0.89, 0.87, 0.89):
        used(share)
        seen = look_at(brick, seen, 0.0)
        results.append(seen.percent > 0)
    assert results == [False, False, True, True, False, False]


@pytest.mark.parametrize(
    ("stall", "calls", "hangs"),
    [
        (Stall(), "aaaaaa.", "0000110"),
        (Stall(), "aaaabbbbcccc", "000000000000"),  # The disk is slow, but calls return.
        (Stall(), "aaaaab", "000010"),
        (RECORDED, "aa.", "110"),
        (RECORDED, ".a", "00"),
    ],
)
def test_a_brick_hangs_while_five_looks_in_a_row_find_the_same_blocked_call(
    stall: Stall, calls: str, hangs: str
) -> None:
    results, obstacles = "", {name: object() for name in "abc"}
    for call in calls:
        stall = stall.after(obstacles.get(call))
        results += str(int(bool(stall.why)))
    assert results == hangs


@pytest.mark.root
@pytest.mark.parametrize(
    ("idle_s", "dirty", "heals"), [(-60, 1, False), (60, 1, True), (-60, 2, True)]
)
def test_a_heal_ends_only_when_the_index_lists_nothing_but_writes_in_progress(
    tmp_path: Path, idle_s: int, dirty: int, heals: bool
) -> None:
    """A fragment that self-heal has just created elsewhere has the count of a write, but is idle."""
    brick = WatchedBrick(str(tmp_path), "v", {}, True, True, MEMBERS)
    handle = tmp_path / ".glusterfs/ab/cd/abcd"
    (tmp_path / INDEX / "abcd").mkdir(parents=True)
    handle.parent.mkdir(parents=True)
    handle.touch()
    os.setxattr(handle, "trusted.ec.dirty", struct.pack(">qq", dirty, 1))
    os.utime(handle, (0, time.time() - idle_s))
    for earlier in ("abcd", "its directory"):
        seen = look_at(brick, Disk(heals=True, due={earlier: brick_disk.HEALING}), 0.0)
        assert seen.heals or (earlier != "abcd" and not heals)
        assert look_at(brick, seen, brick_disk.BUSY_S + 1).heals == heals


@pytest.mark.root
@pytest.mark.parametrize("crash", ["brick is down", "brick has restarted", "client has died"])
def test_a_dirty_file_counts_only_after_a_crash(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, crash: str
) -> None:
    handle = tmp_path / handle_of("abcd")
    for path in (tmp_path / DIRTY_INDEX / "abcd", handle):
        path.parent.mkdir(parents=True)
        path.touch()
    os.setxattr(handle, "trusted.afr.dirty", struct.pack(">III", 1, 0, 0))
    brick = WatchedBrick(str(tmp_path), "v", {}, True, False, MEMBERS)
    assert look_at(brick, Disk(), 0.0) == Disk()

    if crash == "brick is down":
        brick = brick._replace(running=False)
    elif crash == "brick has restarted":
        interrupted_writes.note_start(brick.path)
    else:
        monkeypatch.setattr(interrupted_writes, "ABANDONED_S", -1.0)
    assert look_at(brick, Disk(), 0.0) == Disk(interrupted=True)

    os.setxattr(handle, "trusted.afr.dirty", bytes(12))
    assert look_at(brick, Disk(), 0.0) == Disk()


def test_an_index_that_cannot_be_read_does_not_end_a_heal(tmp_path: Path) -> None:
    (tmp_path / INDEX).parent.mkdir(parents=True)
    (tmp_path / INDEX).symlink_to(tmp_path / INDEX)
    brick = WatchedBrick(str(tmp_path), "v", {}, True, False, MEMBERS)
    assert look_at(brick, Disk(heals=True), 0.0).heals
