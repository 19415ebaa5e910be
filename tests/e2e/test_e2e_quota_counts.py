"""Quota's counts on real bricks: wrong ones are found and corrected, and right ones are left alone."""

import contextlib
import errno
import itertools
import os
import shutil
import threading
import uuid
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from kit.damage import gfid_of
from kit.pool import MakePool
from kit.quota_counts import MIB, SIZE, Counted, add_to_total

from bench.rig.waiting import until
from gd2raft.brick.tree import directory_link
from gd2raft.core.volumes.brick_layout import handle_of
from gd2raft.core.volumes.volume_paths import ROOT_GFID
from gd2raft.features.check.scan.usage_counts import Counts, Miscount

pytestmark = pytest.mark.real

LAYOUTS = ["replica3", "sharded-arbiter", "disperse21", "distribute"]
IN_ROOT = f"trusted.glusterfs.quota.{ROOT_GFID}.contri.1"


def counted(make_pool: MakePool, layout: str, *, enable: bool = True) -> Counted:
    return Counted(make_pool(1, "namespaces").start().form(), layout, enable=enable)


def write(file: Path, size: int, offset: int = 0) -> None:
    file.parent.mkdir(parents=True, exist_ok=True)
    with open(os.open(file, os.O_WRONLY | os.O_CREAT, 0o644), "wb") as opened:
        opened.seek(offset)
        opened.write(b"x" * size)
        opened.flush()
        os.fsync(opened.fileno())


def fill(top: Path) -> None:
    """Make one file of each kind that the brick counts in its own way."""
    for number, size in enumerate((0, 1, 5000, MIB, 9 * MIB)):
        write(top / f"a/b/file{number}", size)
        (top / f"a/b/file{number}").rename(top / f"a/b/renamed{number}")  # This leaves link files.
    write(top / "a/sparse", 100, 3 * MIB)
    write(top / "a/linked", 3000)
    os.link(top / "a/linked", top / "a/linked-here")
    os.link(top / "a/linked", top / "a/b/linked-there")
    write(top / "a/linked", 70_000)
    (top / "a/short").symlink_to("linked")
    (top / "a/long").symlink_to("x" * 900)
    os.mkfifo(top / "a/fifo")
    write(top / "a/moved/below/file", 2000)
    (top / "a/moved").rename(top / "moved")
    os.truncate(top / "a/b/renamed3", 777)


@pytest.mark.parametrize("layout", LAYOUTS)
def test_only_wrong_counts_are_found_and_a_recount_corrects_them(
    make_pool: MakePool, layout: str
) -> None:
    volume = counted(make_pool, layout)
    fill(volume / "")
    until(lambda: not volume.miscounts(), "a healthy volume has no miscount", 10)
    # The brick may leave a renamed directory uncounted until it is looked up.
    volume.remount()
    (volume / "moved").stat()

    def is_counted() -> bool:
        """The brick counts it after the lookup has returned, and the root's total changes last."""
        for moved in (brick / "moved" for brick in volume.bricks):
            assert os.getxattr(moved, IN_ROOT) == os.getxattr(moved, SIZE)
        return not volume.miscounts()

    until(is_counted, "the renamed directory is counted")
    for brick in volume.bricks:
        add_to_total(brick / "a/b", 15 * MIB, 3)
    found = volume.miscounts()
    assert {path for _, path in found} == {"/a/b", "/a"}
    assert found[0, "/a/b"].recorded - found[0, "/a/b"].right == Counts(15 * MIB, 3)
    for number, path in sorted(found):
        volume.recount(number, path)
    volume.wait_until_right()
    (volume / "a/linked-here").unlink()
    for name in ("a", "moved"):
        shutil.rmtree(volume / name)
    volume.wait_until_right()


def test_files_that_the_crawl_has_not_reached_are_no_miscount(make_pool: MakePool) -> None:
    volume = counted(make_pool, "replica2", enable=False)
    fill(volume / "")
    assert volume.miscounts() == {}
    volume.quota("enable")
    until(lambda: volume.used("/a") > 9 * MIB and not volume.miscounts(), "the crawl has counted")
    for brick in volume.bricks:
        plant(brick, "a/unseen", MIB)
    until(lambda: not volume.miscounts(), "a file without counts is no miscount", 3)


def test_files_deleted_on_the_bricks_no_longer_use_up_the_limit(make_pool: MakePool) -> None:
    volume = counted(make_pool, "replica3")
    write(volume / "p/d/file", 15 * MIB)
    for words in (("soft-timeout", "0"), ("hard-timeout", "0"), ("limit-usage", "/p", "14MB")):
        volume.quota(*words)
    volume.wait_until_right()
    for brick in volume.bricks:
        set_aside(brick, "p/d/file")
    with pytest.raises(OSError, match=os.strerror(errno.EDQUOT)):
        write(volume / "p/d/new", 10 * MIB)
    wrong = Miscount(recorded=Counts(15 * MIB, 1, 1), right=Counts(0, 0, 1))
    assert volume.miscounts() == {(number, "/p/d"): wrong for number in range(3)}
    for number in range(3):
        volume.recount(number, "/p/d")
    assert volume.used("/p") == 0
    write(volume / "p/d/new", 10 * MIB)
    until(lambda: volume.used("/p") == 10 * MIB, "the new file is counted")


# The changes that a repair makes on a brick. Each returns the directories to recount.


def set_aside(brick: Path, path: str) -> None:
    (brick / handle_of(gfid_of(brick / path))).unlink()
    (brick / path).rename(brick / ".glusterfs" / f"kept-{uuid.uuid4()}")


def give_gfid(brick: Path, path: str) -> None:
    file, gfid = brick / path, uuid.uuid5(uuid.NAMESPACE_URL, path)
    os.setxattr(file, "trusted.gfid", gfid.bytes)
    link_handle(brick, path)


def link_handle(brick: Path, path: str) -> None:
    file = brick / path
    handle = brick / handle_of(gfid_of(file))
    handle.parent.mkdir(parents=True, exist_ok=True)
    handle.unlink(missing_ok=True)
    if file.is_dir():
        os.symlink(directory_link(gfid_of(file.parent), file.name.encode()), handle)
    else:
        os.link(file, handle)


def plant(brick: Path, path: str, size: int) -> None:
    write(brick / path, size)
    give_gfid(brick, path)


def file_set_aside(brick: Path, top: str) -> list[str]:
    set_aside(brick, f"{top}/d/one")
    return ["d"]


def directory_set_aside(brick: Path, top: str) -> list[str]:
    set_aside(brick, f"{top}/d/empty")
    return ["d"]


def directory_created(brick: Path, top: str) -> list[str]:
    old, new = brick / top / "d/empty", brick / top / "d/created"
    new.mkdir()
    for key in os.listxattr(old):
        if "quota" not in key:
            os.setxattr(new, key, os.getxattr(old, key))
    give_gfid(brick, f"{top}/d/created")
    return ["d"]


def file_adopted(brick: Path, top: str) -> list[str]:
    plant(brick, f"{top}/d/adopted", 3 * MIB)
    return ["d"]


def name_linked(brick: Path, top: str) -> list[str]:
    os.link(brick / top / "d/one", brick / top / "e/linked")
    return ["e"]


def file_shortened(brick: Path, top: str) -> list[str]:
    os.truncate(brick / top / "d/one", 4096)
    return ["d"]


def directory_moved(brick: Path, top: str) -> list[str]:
    (brick / top / "d/full").rename(brick / top / "e/full")
    link_handle(brick, f"{top}/e/full")
    return ["d", "e"]


def directory_relabelled(brick: Path, top: str) -> list[str]:
    (brick / handle_of(gfid_of(brick / top / "d/full"))).unlink()
    give_gfid(brick, f"{top}/d/full")
    link_handle(brick, f"{top}/d/full/inner")
    return ["d"]


CHANGES: list[Callable[[Path, str], list[str]]] = [
    file_set_aside,
    directory_set_aside,
    directory_created,
    file_adopted,
    name_linked,
    file_shortened,
    directory_moved,
    directory_relabelled,
]


@pytest.mark.parametrize("change", CHANGES)
def test_counts_stay_right_after_a_direct_change_of_the_bricks(
    make_pool: MakePool, change: Callable[[Path, str], list[str]]
) -> None:
    volume, top = counted(make_pool, "replica2"), "top"
    for name in ("d/one", "d/two", "d/full/file", "d/full/inner/file", "e/file"):
        write(volume / top / name, MIB)
    (volume / top / "d/empty").mkdir()
    volume.wait_until_right()
    for number, brick in enumerate(volume.bricks):
        for directory in change(brick, top):
            volume.recount(number, f"/{top}/{directory}")
    volume.wait_until_right()
    volume.remount()
    for name in ("d/full/file", "d/full/inner/file", "e/full/file", "d/created/new", "d/adopted"):
        if (volume.bricks[0] / top / name).parent.exists():
            write(volume / top / name, 2 * MIB)
            volume.wait_until_right()
    if (volume.bricks[0] / top / "e/full").exists():
        (volume / top / "e/full").rename(volume / top / "d/full")
        # The brick may leave a renamed directory uncounted until it is looked up.
        volume.remount()
        (volume / top / "d/full").stat()
        volume.wait_until_right()
    for name in ("d", "e"):
        shutil.rmtree(volume / top / name)
        volume.wait_until_right()


def test_a_deletion_subtracts_the_corrected_size_and_not_the_cached_one(
    make_pool: MakePool,
) -> None:
    volume = counted(make_pool, "replica2")
    for option in ("performance.stat-prefetch", "performance.readdir-ahead"):
        volume.set(option, "off")
    write(volume / "d/file", 4 * MIB)
    volume.wait_until_right()
    for number, brick in enumerate(volume.bricks):
        os.truncate(brick / "d/file", MIB)
        assert volume.miscounts()[number, "/d"].right == Counts(MIB, 1, 1)
        volume.recount(number, "/d")
    (volume / "d/file").unlink()
    volume.wait_until_right()


@contextlib.contextmanager
def clients(top: Path, *, deleting: bool) -> Iterator[None]:
    """Write files, and delete each one some rounds later.

    A brick miscounts by itself if a file is deleted before the brick has finished counting it.
    """
    stop, lag = threading.Event(), 20

    def work(directory: Path, name: str) -> None:
        for number in itertools.takewhile(lambda _: not stop.is_set(), itertools.count()):
            write(directory / f"{name}-growing", 3000, number * 3000)
            write(directory / f"{name}-{number + lag}", 20_000)
            if deleting:
                (directory / f"{name}-{number}").unlink()

    places = [(top, "one"), (top, "two"), (top / "below", "three"), (top.parent, "four")]
    for number, (directory, name) in itertools.product(range(lag), places):
        write(directory / f"{name}-{number}", 20_000)
    with ThreadPoolExecutor() as threads:
        running = [threads.submit(work, *place) for place in places]
        try:
            yield
        finally:
            stop.set()
    for each in running:
        each.result()


@pytest.mark.parametrize("layout", LAYOUTS)
def test_a_recount_is_exact_while_clients_write(make_pool: MakePool, layout: str) -> None:
    volume = counted(make_pool, layout)
    write(volume / "a/b/below/file", 1)
    for number in range(9):
        write(volume / f"a/b/lost{number}", 10_000)
    volume.wait_until_right()
    # Without replicas or fragments, no lock keeps clients from deleting files.
    with clients(volume / "a/b", deleting=layout != "distribute"):
        for number, brick in enumerate(volume.bricks):
            for file in brick.glob("a/b/lost*"):
                set_aside(brick, f"a/b/{file.name}")
                volume.recount(number, "/a/b")
    volume.wait_until_right()
