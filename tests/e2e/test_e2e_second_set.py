"""A volume that gets its second set lists every name at every moment, and uses the new set."""

import contextlib
import itertools
import os
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from kit.backups import findings
from kit.new_bricks import (
    IMAGE,
    SHARDS,
    TOP_DIRECTORIES,
    listed_directories,
    lose_race,
    make_directories,
    make_sharded,
    second_set,
    shards_on,
)
from kit.old_releases import unpacked, upgrade_all
from kit.pool import MakePool, Pool
from releases import RELEASES

from bench.rig.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.timeout(400)]

NEVER_SPREADS = """
from gd2raft.features.check import top_directories
top_directories.CLIENTS_LEARN_S = 1000.0
top_directories.COMMAND_WAIT_S = 0.5
"""


@contextlib.contextmanager
def repeating(action: Callable[[], object]) -> Iterator[None]:
    stop = threading.Event()

    def repeat() -> None:
        while not stop.wait(0.1):
            action()

    with ThreadPoolExecutor(1) as thread:
        running = thread.submit(repeat)
        try:
            yield
        finally:
            stop.set()
        running.result()


def grow(pool: Pool, name: str, shape: str) -> str:
    return (
        pool[1].gd2_done("volume", "add-brick", name, *second_set(pool, name, shape), "force").prose
    )


def new_files_by_set(pool: Pool, root: Path, *bricks: str) -> list[int]:
    names = [f"new-{number}" for number in range(30)]
    for name in names:
        (root / name).write_text(name)
    copies = [[pool[0].brick_directory(brick) / name for name in names] for brick in bricks]
    return [sum(copy.exists() and copy.stat().st_size > 0 for copy in each) for each in copies]


def until_spread(pool: Pool) -> None:
    def has_usual_options() -> bool:
        shown = pool[0].gd2_done("volume", "get", "v", "cluster.readdir-optimize").out
        return " off" in shown

    until(has_usual_options, "clients list directories in the usual way again", 90, every=0.5)


@pytest.mark.parametrize(
    "shape",
    [
        "replica3",
        "distribute",
        pytest.param("disperse", marks=pytest.mark.long),
        pytest.param("arbiter", marks=pytest.mark.long),
    ],
)
def test_every_directory_stays_listed_and_new_files_reach_both_sets(
    make_pool: MakePool, shape: str
) -> None:
    pool = make_pool(3).start().form()
    root = make_directories(pool, "v", shape)
    other = pool.mount("v", 2, acl=True).path  # Such a mount never notices a new layout at the top.
    os.chown(root, 1000, 1000)
    expected = set(TOP_DIRECTORIES)
    numbers = itertools.count(len(expected))

    def work() -> None:
        assert listed_directories(root) == expected
        name = f"d{next(numbers)}"
        (root / name).mkdir()
        expected.add(name)
        (other / "new").write_text(name)
        (other / "new").rename(other / "saved")
        assert (other / "saved").read_text() == name

    with repeating(work):
        grow(pool, "v", shape)
        until_spread(pool)
    fresh = pool.mount("v", 1).path
    assert sorted(os.listdir(fresh)) == sorted([*expected, "saved"])
    assert (fresh.stat().st_uid, fresh.stat().st_mode & 0o777) == (1000, 0o755)
    assert (fresh / "saved").read_text() == f"d{len(expected) - 1}"
    assert all(new_files_by_set(pool, root, "v", "v-second"))


def test_a_restarted_daemon_finishes_the_new_set(make_pool: MakePool) -> None:
    pool = make_pool(3)
    usual = pool[0].program
    for peer in pool.peers:
        peer.altered(NEVER_SPREADS, after_imports=True)
    pool.start().form()
    root = make_directories(pool, "v", "replica2")
    grow(pool, "v", "replica2")
    assert listed_directories(pool.mount("v", 2).path) == set(TOP_DIRECTORIES)
    assert all(new_files_by_set(pool, root, "v", "v-second"))
    assert not listed_directories(pool[0].brick_directory("v-second"))
    pool[0].kill()
    pool[0].program = usual
    pool[0].start().ready()
    until_spread(pool)
    assert listed_directories(pool.mount("v", 2).path) == set(TOP_DIRECTORIES)


def test_a_volume_that_grows_while_it_is_stopped_lists_everything(make_pool: MakePool) -> None:
    pool = make_pool(2).start().form()
    make_directories(pool, "v", "distribute")
    pool.mounts[0].detach()
    pool[0].gd2_done("volume", "stop", "v")
    grow(pool, "v", "distribute")
    pool[0].gd2_done("volume", "start", "v")
    root = pool.mount("v").path
    assert listed_directories(root) == set(TOP_DIRECTORIES)
    until_spread(pool)
    assert listed_directories(pool.mount("v").path) == set(TOP_DIRECTORIES)


def test_an_unused_volume_that_grows_brick_by_brick_uses_all_bricks(make_pool: MakePool) -> None:
    pool = make_pool(1).start()
    pool.made("v")
    for brick in ("second", "third"):
        pool[0].gd2_done("volume", "add-brick", "v", pool[0].brick(brick), "force")
    assert all(new_files_by_set(pool, pool.mount("v").path, "v", "second", "third"))


@pytest.mark.long
def test_the_commands_that_health_prints_repair_what_release_1_3_0_has_harmed(
    make_pool: MakePool, tmp_path_factory: pytest.TempPathFactory
) -> None:
    (release,) = (each for each in RELEASES if str(each) == "1.3.0")
    pool = make_pool(3)
    for peer in pool.peers:
        peer.program = [*unpacked(tmp_path_factory, release), *peer.program]
    pool.start().form()
    make_directories(pool, "grown", "replica3")
    grow(pool, "grown", "replica3")
    assert listed_directories(pool.mount("grown").path) < set(TOP_DIRECTORIES)
    root = make_sharded(pool, "images", "replica3")
    emptied = [pool[number].brick_directory("new") for number in (1, 2)]
    for number, new in zip((1, 2), emptied, strict=True):
        bricks = pool[number].brick("images"), pool[number].brick("new")
        words = ("volume", "replace-brick", "images", *bricks, "commit", "force")
        lose_race(pool, "images", root, new, lambda words=words: pool[0].gd2_done(*words))
        pool[0].gd2_done("volume", "heal", "images", "--wait")
    assert [shards_on(brick) for brick in emptied] == [0, 0]
    for mount in pool.mounts:
        mount.detach()
    filling = "features/check/filling/images"
    until(
        lambda: filling not in pool[0].gd2_done("cluster", "export", "-").out,
        "they count as full",
        150,
        every=2,
    )

    upgrade_all(pool)

    def advised() -> list[str] | None:
        found = pool[0].get("/v1/health")["findings"]
        commands = [each["command"] for each in found if each["code"] == "VOLUME_DAMAGED"]
        return commands if len(commands) == 2 else None

    for command in until(advised, "health reports both volumes", 90, every=1):
        pool[0].gd2_done(*command.split()[1:])
    assert "VOLUME_DAMAGED" not in findings(pool[0])
    assert listed_directories(pool.mount("grown").path) == set(TOP_DIRECTORIES)
    assert [shards_on(brick) for brick in emptied] == [SHARDS, SHARDS]
    pool[0].gd2_done("volume", "reset-brick", "images", pool[0].brick("images"), "start")
    assert (pool.mount("images", 2).path / "image").read_bytes() == IMAGE
