"""The walker of bricks, and the names that each of its callers skips."""

import errno
import os
import stat
import uuid
from pathlib import Path

import pytest

from gd2raft.brick import own_space, remaining_files, tree, walker
from gd2raft.brick.marks import LINK_TO
from gd2raft.core.copies.entries import MOVING
from gd2raft.core.unknown import Incomplete
from gd2raft.features.check.scan.reader import Reader
from gd2raft.features.check.scan.requests import ListPage, Setup
from gd2raft.gluster.evidence import brick_listing
from gd2raft.gluster.rebalance import half_moved
from gd2raft.migration import brick_walk

pytestmark = pytest.mark.fast

HEALS = ".glusterfs-anonymous-inode-1"
TOPS = {".glusterfs", HEALS, ".shard", ".trashcan", "lost+found", "users"}
PATHS = ["/a", "/a/b", "/a/b/c", "/a/z", "/a b", "/link", "/\xff"]


def by_path(root: Path, after: str = "") -> list:
    return [getattr(each, "path", each) for each in walker.by_path(bytes(root), after)]


def by_descriptor(root: Path, after: str = "") -> list:
    found = []
    for each in walker.by_descriptor(None, bytes(root), lambda _: True, after=after):
        if not isinstance(each, Incomplete):
            status = os.lstat(each.name.encode("latin-1"), dir_fd=each.directory.descriptor)
            each.is_directory = stat.S_ISDIR(status.st_mode)
        found.append(getattr(each, "path", each))
    return found


@pytest.fixture
def root(tmp_path):
    (tmp_path / "a/b").mkdir(parents=True)
    for name in ("a/b/c", "a/z", "a b", os.fsdecode(b"\xff")):
        (tmp_path / name).touch()
    (tmp_path / "link").symlink_to("a")
    return tmp_path


def fail_listing(monkeypatch, directory: Path) -> None:
    scandir = os.scandir

    def failing(place):
        if os.path.samestat(os.stat(place), directory.stat()):
            raise OSError(errno.EIO, os.strerror(errno.EIO))
        return scandir(place)

    monkeypatch.setattr(os, "scandir", failing)


@pytest.mark.parametrize("walk", [by_path, by_descriptor])
def test_a_walk_continues_after_any_path(root, walk):
    assert walk(root) == PATHS
    for number, path in enumerate(PATHS):
        assert walk(root, path) == PATHS[number + 1 :]
    assert walk(root, "/a/gone/too") == PATHS[3:]


@pytest.mark.parametrize("walk", [by_path, by_descriptor])
def test_an_unreadable_directory_is_incomplete_and_the_walk_continues(root, walk, monkeypatch):
    fail_listing(monkeypatch, root / "a/b")
    found = walk(root)
    assert found.pop(2).why == "/a/b cannot be read: Input/output error"
    assert found == [path for path in PATHS if path != "/a/b/c"]


def test_a_paused_walk_by_path_and_a_closed_walk_by_descriptor_keep_nothing_open(root):
    before = set(os.listdir("/proc/self/fd"))
    paused = walker.by_path(bytes(root), "/a/b")
    closed = walker.by_descriptor(None, bytes(root), lambda _: True, after="/a/b")
    assert next(paused).path == next(closed).path == "/a/b/c"
    closed.close()
    assert set(os.listdir("/proc/self/fd")) == before


def test_a_vanished_directory_is_passed_over_but_leaves_the_own_space_unknown(root, monkeypatch):
    scandir = os.scandir
    monkeypatch.setattr(os, "scandir", lambda path: scandir(path.replace(b"/a/b", b"/gone")))
    assert len(list(walker.paths(bytes(root)))) == len(PATHS) - 1
    assert own_space.measure(str(root), 60) is None


def test_the_deadline_ends_the_reading_of_a_directory(root):
    (gap,) = walker.by_path(bytes(root), deadline=0)
    assert gap.why == "/ cannot be read: the time is up"


@pytest.fixture
def brick(tmp_path, monkeypatch):
    """Each top directory has a file that is being moved, and so has a namesake below /users."""
    monkeypatch.chdir(tmp_path)  # The check's reader changes the working directory.
    for top in TOPS:
        for directory in (tmp_path / top, tmp_path / "users" / top):
            directory.mkdir(parents=True, exist_ok=True)
            (directory / "file").write_text("data")
            (directory / "file").chmod(0o644 | MOVING)
            os.setxattr(directory / "file", LINK_TO, b"v-client-1\0")
    for path in (tmp_path, *tmp_path.rglob("*")):
        os.setxattr(path, tree.GFID, uuid.uuid4().bytes)
    return tmp_path


def moved(brick: Path) -> list[str]:
    return [found.path.decode() for found, _ in brick_walk.walk(str(brick)) if found]


def check_page(brick: Path):
    opened = tree.Tree(str(brick))
    try:
        return Reader(opened, Setup(path=str(brick))).page(ListPage())
    finally:
        opened.close()


def checked(brick: Path) -> list[str]:
    return [entry.path for entry in check_page(brick).entries]


def compared(brick: Path) -> list[str]:
    return list(brick_listing._page({}, brick_listing.ListingQuery(brick=str(brick))).entries)


def flagged(brick: Path) -> list[str]:
    return [file.path.decode() for piece in half_moved._flagged(str(brick)) for file in piece]


def remaining(brick: Path) -> list[str]:
    pieces = remaining_files.search(str(brick), remaining_files.Position())
    return [f"/{path}" for piece in pieces for path in piece.debris]


@pytest.mark.root
@pytest.mark.parametrize(
    ("caller", "skipped"),
    [
        (moved, {".glusterfs", ".trashcan", HEALS}),
        (checked, {".glusterfs", ".trashcan", HEALS}),
        (compared, {".glusterfs", ".trashcan", HEALS, "lost+found"}),
        (flagged, {".glusterfs", ".shard"}),
        (remaining, {".glusterfs", ".trashcan"}),
    ],
)
def test_each_caller_skips_its_own_names_and_only_in_the_root(brick, caller, skipped):
    expected = {f"/{top}/file" for top in TOPS - skipped} | {f"/users/{top}/file" for top in TOPS}
    assert {path for path in caller(brick) if path.endswith("/file")} == expected


@pytest.mark.root
def test_the_own_space_counts_everything_but_the_metadata(brick):
    directories = 2 * len(TOPS) - 1
    names = 2 * directories
    assert own_space.measure(str(brick), 60).inodes == names + (directories + 1) + 2 * names


@pytest.mark.root
@pytest.mark.parametrize("caller", [moved, checked])
def test_a_lost_and_found_without_a_gfid_belongs_to_the_file_system(brick, caller):
    os.removexattr(brick / "lost+found", tree.GFID)
    assert [path for path in caller(brick) if path.startswith("/lost+found")] == []


@pytest.mark.root
def test_a_users_file_that_is_named_like_the_shards_can_be_half_moved(brick):
    (brick / ".shard/file").rename(brick / "file")
    (brick / ".shard").rmdir()
    (brick / "file").rename(brick / ".shard")
    assert "/.shard" in flagged(brick)


@pytest.mark.root
@pytest.mark.parametrize(
    "caller", [moved, compared, remaining, lambda brick: own_space.measure(str(brick), 60)]
)
def test_an_unreadable_directory_fails_a_search_that_must_see_everything(
    brick, caller, monkeypatch
):
    fail_listing(monkeypatch, brick / ".shard")
    with pytest.raises(OSError, match="Input/output error"):
        caller(brick)


@pytest.mark.root
def test_a_check_reports_an_unreadable_directory_and_continues(brick, monkeypatch):
    fail_listing(monkeypatch, brick / ".shard")
    page = check_page(brick)
    assert page.errors == ["/.shard: Input/output error"]
    assert page.entries[-1].path == "/users/users/file"


@pytest.mark.root
def test_the_search_for_half_moved_files_warns_of_an_unreadable_directory(brick, monkeypatch):
    causes = []
    monkeypatch.setattr(
        half_moved.log, "warning", lambda _, **fields: causes.append(fields["cause"])
    )
    fail_listing(monkeypatch, brick / "lost+found")
    assert "/users/file" in flagged(brick)
    assert causes == ["/lost+found cannot be read: Input/output error"]
