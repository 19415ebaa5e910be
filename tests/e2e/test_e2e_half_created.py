"""A brick that dies while it creates a file does not make that name unusable."""

import os

import pytest
from kit.pool import MakePool

from bench.rig.waiting import until

pytestmark = pytest.mark.real


def test_files_without_a_gfid_are_removed_only_if_they_are_empty_and_were_deleted(
    make_pool: MakePool,
) -> None:
    pool = make_pool(3).start().form()
    pool.made("v", replica=3)
    pool.online("v")
    root, brick, copy = pool.mount("v").path, pool[1].brick("v"), pool[1].brick_directory("v")
    names = ["journal", "directory", "link", os.fsdecode(b"caf\xe9")]
    (root / "a").mkdir()
    (root / "b").mkdir()
    pool[0].gd2_done("volume", "reset-brick", "v", brick, "start")
    for file in (*(root / "a" / name for name in names), root / "b/data"):
        file.touch()
        file.unlink()
    for name in (names[0], names[3], "unrelated"):
        (copy / "a" / name).touch()
    (copy / "a/directory").mkdir()
    (copy / "a/link").symlink_to("target")
    (copy / "b/data").write_text("written by an administrator")
    pool[0].gd2_done("volume", "reset-brick", "v", brick, brick, "commit", "force")

    until(lambda: os.listdir(copy / "a") == ["unrelated"], "the half-created files have gone")
    for name in names:
        (root / "a" / name).write_text("new")
        assert (pool[0].brick_directory("v") / "a" / name).exists()
    assert (copy / "b/data").read_text() == "written by an administrator"
