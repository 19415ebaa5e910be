"""Mounts of subdirectories survive new and emptied bricks, and reach them."""

from __future__ import annotations

import os
import shutil

import pytest
from kit import stale_copies as copies
from kit.pool import NO_SPINNING, MakePool, Mount, Pool
from kit.waiting import until

from gd2raft.brick import marks

pytestmark = [pytest.mark.real, pytest.mark.timeout(400)]

DEEP = "stacks/caf\u00e9 blog/data"
NO_LOOKUPS = "import gd2raft.features.subdirectories.lookups as m; m.CREATE_S = 0"


def connected(mount: Mount) -> int:
    states = mount.path.glob(".meta/graphs/active/v-client-*/private")
    return sum("connected = 1" in state.read_text() for state in states)


def mounted(pool: Pool, **shape: int) -> Mount:
    """Self-heal is off, so that it cannot win the race for the directories."""
    root = copies.filled(pool.start().form(), "v", NO_SPINNING, **shape)
    (root / DEEP).mkdir(parents=True, mode=0o750)
    (root / DEEP / "old").write_text("old")
    if (
        "disperse" in shape
    ):  # A client stores it late, and an empty directory has the version 0 too.
        directory = str(pool[0].brick_directory("v") / DEEP)
        until(lambda: marks.fragment_version(directory)[0], "the directory has a version")
    pool.mounts[0].detach()
    pool[0].gd2_done("volume", "heal", "v", "disable")
    mount = pool.mount(f"v/{DEEP}")
    until(lambda: connected(mount) == 3, "the mount reaches all bricks")
    return mount


def change(pool: Pool, command: str) -> str:
    old, new = pool[1].brick("v"), pool[1].brick("new")
    if command == "reset-brick":
        pool[0].gd2_done("volume", command, "v", old, "start")
        shutil.rmtree(pool[1].brick_directory("v"))
    arguments = {
        "add-brick": [peer.brick("new") for peer in pool.peers],
        "replace-brick": [old, new, "commit"],
        "reset-brick": [old, old, "commit"],
    }
    return pool[0].gd2_done("volume", command, "v", *arguments[command], "force").prose


@pytest.mark.parametrize("command", ["add-brick", "replace-brick"])
@pytest.mark.parametrize("kind", ["replica", "disperse"])
def test_a_new_brick_has_the_mounted_directories_when_the_command_ends(
    make_pool: MakePool, kind: str, command: str
) -> None:
    mount = mounted(pool := make_pool(3), **{kind: 3})
    assert "may not reach" not in change(pool, command)
    assert (pool[1].brick_directory("new") / DEEP).is_dir()
    until(lambda: connected(mount) == len(pool.brick_status("v")), "the mount reaches all bricks")
    (mount.path / "new").write_text("new")
    fresh = pool.mount(f"v/{DEEP}").path
    assert copies.files(fresh) == {"old": "old", "new": "new"}
    assert fresh.stat().st_mode & 0o777 == 0o750


@pytest.mark.parametrize("command", ["replace-brick", "reset-brick"])
def test_a_mount_outlasts_a_brick_that_lacks_its_directory(
    make_pool: MakePool, command: str
) -> None:
    pool = make_pool(3)
    for peer in pool.peers:
        peer.altered(NO_LOOKUPS, after_imports=True)
    mount = mounted(pool, replica=3)
    assert "blog/data of volume v may not reach" in change(pool, command)
    until(lambda: b"is not found" in mount.log.read_bytes(), "the brick has refused the mount")
    pool[0].gd2_done("volume", "heal", "v", "enable")
    until(lambda: connected(mount) == 3, "the mount reaches all bricks", 90)
    assert (mount.path / "old").read_text() == "old"


def test_a_repair_leaves_the_shards_alone_after_the_mount_of_a_subdirectory(
    make_pool: MakePool,
) -> None:
    pool, image = make_pool(2).start().form(), os.urandom(5 << 20)
    sharded = {"features.shard": "on", "features.shard-block-size": "4MB"}
    (copies.filled(pool, "v", sharded, replica=2) / "image").write_bytes(image)
    (pool.mount("v/dir").path / "other").write_bytes(image)
    for mount in pool.mounts:
        mount.detach()
    repair = pool[0].gd2("volume", "repair", "v", "--wait")
    assert repair.code and "mounted a subdirectory" in repair.prose, repair.prose
    for command in ("stop", "start"):
        pool[0].gd2_done("volume", command, "v")
    is_whole = (pool.mount("v").path / "image").read_bytes() == image
    assert is_whole
