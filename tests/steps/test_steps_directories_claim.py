"""add-brick marks the directories of a volume that gets its second set."""

import asyncio
import os
import time
from pathlib import Path
from unittest.mock import Mock

import pytest

from gd2raft.commands.step_kinds import ClaimDirectories
from gd2raft.core import model
from gd2raft.steps.brick_paths import VOLUME_ID
from gd2raft.steps.directories_claim import ALL_HASHES, BATCH, LAYOUT, MARK, do

pytestmark = pytest.mark.real  # Only root can set trusted attributes.
RUNNING = {model.TRANSACTIONS + "t": Mock(modified=1)}
CONTEXT = Mock(peer_id="p", transaction="t", view=lambda: model.View(RUNNING))


def test_every_directory_of_the_volume_is_marked_and_nothing_else(tmp_path: Path) -> None:
    brick = tmp_path / "brick"
    wanted = {"a", "a/.glusterfs", "new\nline", ".shard", "marked", *map(str, range(BATCH))}
    for name in (*wanted, ".glusterfs/00", "../outside"):
        (brick / name).mkdir(parents=True, exist_ok=True)
    (brick / "a/file").touch()
    (brick / "a/link").symlink_to(tmp_path / "outside")
    os.setxattr(brick / "marked", MARK, b"\xff" * 4)

    def marked() -> set[str]:
        paths = tmp_path.rglob("*")
        return {os.path.relpath(path, brick) for path in paths if MARK in os.listxattr(path)}

    asyncio.run(do(CONTEXT, ClaimDirectories(volume="v", path=str(brick))))
    assert marked() == {"marked"}, "a directory that is not a brick is left alone"
    os.setxattr(brick, VOLUME_ID, bytes(16))
    asyncio.run(do(CONTEXT, ClaimDirectories(volume="v", path=str(brick))))
    assert marked() == wanted
    assert os.getxattr(brick / "marked", MARK) == b"\xff" * 4


def test_later_directories_are_marked_only_if_a_client_with_one_set_made_them(tmp_path):
    (tmp_path / "a").mkdir()
    os.setxattr(tmp_path, VOLUME_ID, bytes(16))
    asyncio.run(do(CONTEXT, ClaimDirectories(volume="v", path=str(tmp_path))))
    (tmp_path / "a").rename(tmp_path / "b")
    half = bytes(4) + b"\x7f\xff\xff\xff"
    for name, hashes in {"two sets": half, "b/one": ALL_HASHES, "b/one/set": ALL_HASHES}.items():
        (tmp_path / name).mkdir()
        os.setxattr(tmp_path / name, LAYOUT, bytes(8) + hashes)
    deadline = time.monotonic() + 30
    while not all(MARK in os.listxattr(tmp_path / name) for name in ("b/one", "b/one/set")):
        assert time.monotonic() < deadline
        time.sleep(0.01)
    assert MARK not in os.listxattr(tmp_path / "two sets")
