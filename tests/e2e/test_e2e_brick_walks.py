"""Commands that walk a brick show progress, survive restarts and leave the volume unlocked.

The daemons take every brick for a large one, and the tests hold each walk part of the way.
"""

import contextlib
import os
import shutil
import time
from collections.abc import Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest
from kit.peer import Ran
from kit.pool import NO_SPINNING, MakePool, Pool
from kit.repair import kill_machine
from kit.stale_copies import NEW, OLD, change, files, filled

from bench.rig.waiting import until
from gd2raft.steps.directories_claim import MARK

pytestmark = [pytest.mark.real, pytest.mark.timeout(300)]

SMALL_PIECES = """
import asyncio, os
from gd2raft.brick import remaining_files
from gd2raft.core.transactions import walks
from gd2raft.features.quota import crawl
from gd2raft.gluster.evidence import brick_listing
from gd2raft.steps import directories_claim, walking
walking.LOCKED_S = walks.SAVE_S = remaining_files.PIECE_S = crawl.PIECE_S = crawl.SETTLED_S = 0
brick_listing.PAGE_ENTRIES_MAX = directories_claim.BATCH = 1
async def save(pool, walk, create=False, real=walking.save):
    saved = await real(pool, walk, create=create)
    while walk.entries >= 2 and not (create and walk.step) and os.path.exists(walk.path + ".hold"):
        await asyncio.sleep(0.05)
    return saved
walking.save = save
"""


def start(make_pool: MakePool, size: int) -> Pool:
    pool = make_pool(size)
    for peer in pool.peers:
        peer.altered(f"exec({SMALL_PIECES!r}, {{}})", after_imports=True)
    return pool.start().form()


def findings(pool: Pool, code: str) -> list[dict[str, Any]]:
    return [each for each in pool[0].get("/v1/health")["findings"] if each["code"] == code]


def has_visited(pool: Pool, entries: int) -> bool:
    return any(f" {entries} entries" in each["what"] for each in findings(pool, "BRICK_WALK"))


@contextlib.contextmanager
def held(pool: Pool, brick: Path, line: str) -> Iterator[Future[Ran]]:
    """Run a gd2 command, and hold its walk after two entries until the block ends."""
    (hold := Path(f"{brick}.hold")).touch()
    logged = len(pool[0].log.read_bytes())
    with ThreadPoolExecutor() as threads:
        command = threads.submit(pool[0].gd2, *line.split())
        try:
            until(lambda: has_visited(pool, 2), "the walk has begun")
            until(
                lambda: command.done() or b"status=202" in pool[0].log.read_bytes()[logged:],
                "gd2 has received the progress",
            )
            yield command
        finally:
            hold.unlink()


def restart_all(pool: Pool) -> None:
    for peer in pool.peers:
        peer.kill()
    pool.start()


def gd2(pool: Pool, line: str) -> Ran:
    return pool[0].gd2_done(*line.split())


def failed(command: Future[Ran], text: str) -> None:
    assert (ran := command.result()).code == 1 and text in ran.err, ran


def test_the_comparison_of_a_reset_brick_is_a_job(make_pool: MakePool) -> None:
    pool = start(make_pool, 3)
    root, brick = filled(pool, "v", replica=3), pool[2].brick("v")
    directory = pool[2].brick_directory("v")
    commit = f"volume reset-brick v {brick} {brick} commit force"
    gd2(pool, f"volume reset-brick v {brick} start")

    with held(pool, directory, commit) as command:
        assert " commit" not in str(findings(pool, "BRICK_OFFLINE"))
        assert "has not finished yet" in pool[1].gd2(*commit.split()).err
        assert "Jobs:    volume v: 2 entries" in gd2(pool, "status").out
        (transaction,) = pool[0].get("/v1/transactions")
        assert "2 entries visited" in gd2(pool, f"transaction show {transaction['id']}").out
        gd2(pool, f"transaction abort {transaction['id']}")
        failed(command, "an administrator aborted it")

    with held(pool, directory, commit) as command:
        gd2(pool, "volume stop v")
        failed(command, "not started")
    gd2(pool, "volume start v")

    with held(pool, directory, commit) as command:
        (directory / "kept").write_text("stale")
    failed(command, "'/kept' differs")
    (directory / "kept").write_text(OLD["kept"])

    with held(pool, directory, commit) as command:
        gd2(pool, "volume set v user.note meanwhile")
        until(lambda: files(root) == OLD, "the mount has reconnected")
        change(root)
        restart_all(pool)
    assert command.result().code == 0, command.result()
    assert pool[0].volumes()["v"]["options"]["user.note"] == "meanwhile"
    until(lambda: files(directory) == NEW, "self-heal updates the brick")
    assert files(root) == NEW and not findings(pool, "BRICK_WALK")


def test_a_new_peer_with_the_old_disks_and_reused_bricks_wait_for_their_comparison(
    make_pool: MakePool,
) -> None:
    pool = start(make_pool, 2)
    filled(pool, "v", replica=2)
    pool.mounts[-1].detach()
    kill_machine(lost := pool[1])
    shutil.rmtree(lost.state)
    lost.start().ready()
    until(lambda: not all(peer["online"] for peer in pool[0].peers()), "the old peer is offline")
    replace = f"peer replace {lost.address} {lost.address}"
    with held(pool, lost.brick_directory("v"), replace) as command:
        gd2(pool, "volume set v user.note meanwhile")
        gd2(pool, "volume stop v")
        until(lambda: has_visited(pool, 2), "the comparison has begun again")
        early = pool[0].gd2("volume", "create", "w", f"{lost.id}:{lost.brick_directory('w')}")
        assert "has not finished yet" in early.err, early
        restart_all(pool)
    assert command.result().code == 0, command.result()
    gd2(pool, "volume start v")
    assert len(pool.online("v")) == len(pool[0].peers()) == 2

    pool.remove("v")
    create = f"volume create w replica 2 {pool[0].brick('v')} {lost.brick('v')} force"
    with held(pool, pool[0].brick_directory("v"), f"--timeout 5 {create}") as command:
        assert "is still running" in command.result().err
    until(lambda: "w" in pool[0].volumes(), "the command finishes without gd2")
    gd2(pool, "volume start w")
    assert files(pool.mount("w").path) == OLD


def test_add_brick_remove_brick_and_quota_continue_after_a_restart(make_pool: MakePool) -> None:
    pool = start(make_pool, 1)
    pool.made("v", peers=[0], options=NO_SPINNING)
    root, old = pool.mount("v").path, pool[0].brick_directory("v")
    (root / "a/b/c/d").mkdir(parents=True)
    (root / "a/b/c/d/file").write_text("data")
    add = f"volume add-brick v {pool[0].brick('new')} force"

    with contextlib.ExitStack() as opened, held(pool, old, add) as command:
        gd2(pool, "volume set v user.protect-open-files on")
        opened.enter_context((root / "database").open("wb", buffering=0)).write(b"row")
    failed(command, "open")
    assert not pool[0].brick_directory("new").exists()

    gd2(pool, "volume set v user.protect-open-files off")
    (root / "unclaimed").mkdir()
    time.sleep(0.5)  # Give the daemon the time to set a wrong mark.
    assert MARK not in os.listxattr(old / "unclaimed")

    with held(pool, old, add) as command:
        (root / "meanwhile").mkdir()
        restart_all(pool)
    assert command.result().code == 0, command.result()
    assert all(MARK in os.listxattr(old / name) for name in ("meanwhile", "a/b/c/d"))

    remove = f"volume remove-brick v {pool[0].brick('v')}"
    gd2(pool, f"{remove} start --wait")
    with held(pool, old, f"{remove} commit") as command:
        restart_all(pool)
        until(lambda: has_visited(pool, 3), "the search continues")
    assert command.result().code == 0, command.result()
    assert (pool.mount("v").path / "a/b/c/d/file").read_text() == "data"

    with held(pool, pool[0].brick_directory("new"), "volume quota v enable") as command:
        assert command.result().code == 0
        restart_all(pool)
        until(lambda: has_visited(pool, 3), "the crawl continues")
    until(lambda: not findings(pool, "BRICK_WALK"), "the crawl ends")
