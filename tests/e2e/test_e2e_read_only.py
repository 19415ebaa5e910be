"""A dispersed volume stays readable when it is made read-only under its writers."""

import errno
import itertools
import os
import struct
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from kit.pool import MakePool, Pool

from bench.rig.waiting import pause, until

pytestmark = [pytest.mark.real, pytest.mark.timeout(300)]

VERSION = "trusted.ec.version"
DATA = bytes(range(256)) * 64
SLOW_TO_APPLY = """
import asyncio
from gd2raft.gluster.reconciler import Reconciler
refresh = Reconciler._refresh
async def late(self, *arguments, **more):
    await asyncio.sleep(0.5)
    return await refresh(self, *arguments, **more)
Reconciler._refresh = late
"""


def dispersed(pool: Pool) -> list[Path]:
    """Create a volume of 4 + 2 bricks, half of them on each of two peers."""
    places = [(peer, f"v{number}") for peer in pool.peers for number in range(3)]
    bricks = [peer.brick(name) for peer, name in places]
    pool[0].gd2_done("volume", "create", "v", "disperse", "6", "redundancy", "2", *bricks, "force")
    pool[0].gd2_done("volume", "start", "v")
    return [peer.brick_directory(name) for peer, name in places]


def create_files(directory: Path) -> int:
    """Return the error number that ends the work."""
    for number in itertools.count():
        try:
            (directory / f"f{number}").write_bytes(DATA)
        except OSError as error:
            return error.errno or 0
    raise AssertionError("the loop has no end")


def append(file: Path) -> int:
    try:
        with file.open("ab", buffering=0) as stream:
            while True:
                stream.write(DATA)
                os.fsync(stream.fileno())
    except OSError as error:
        return error.errno or 0


def test_everything_is_readable_although_one_peer_applies_the_option_late(
    make_pool: MakePool,
) -> None:
    pool = make_pool(2)
    pool[1].altered(SLOW_TO_APPLY, after_imports=True)
    bricks = dispersed(pool.start().form())
    mount = pool.mount("v")
    for name in ("files", "log"):
        (mount.path / name).mkdir()
    with ThreadPoolExecutor(2) as threads:
        writers = [
            threads.submit(create_files, mount.path / "files"),
            threads.submit(append, mount.path / "log/log"),
        ]
        until(lambda: (bricks[0] / "files/f3").exists(), "the writers are at work")
        try:
            ran = pool[0].gd2_done("volume", "set", "v", "features.read-only", "on")
            errors = [writer.result(60) for writer in writers]
            pause(2)  # A client stores a version a second after its last change.
        finally:
            mount.detach()
    assert (errors, ran.err) == ([errno.EROFS] * 2, "")
    assert "disperse.optimistic-change-log" not in pool[0].volumes()["v"]["options"]
    root = pool.mount("v", 1).path
    for file in (*(root / "files").iterdir(), root / "log/log"):
        found = file.read_bytes()
        assert found == DATA * (len(found) // len(DATA)), file


def test_a_check_finds_a_directory_whose_bricks_disagree_on_its_version(
    make_pool: MakePool,
) -> None:
    pool = make_pool(2).start().form()
    bricks = dispersed(pool)
    mount = pool.mount("v")
    (mount.path / "d").mkdir()
    (mount.path / "d/file").write_bytes(DATA)
    pause(2)
    mount.detach()
    assert pool[0].gd2("volume", "check", "v", "--wait").code == 0
    for brick in bricks[:3]:
        data, metadata = struct.unpack(">QQ", os.getxattr(brick / "d", VERSION))
        os.setxattr(brick / "d", VERSION, struct.pack(">QQ", data + 1, metadata + 1))
    found = pool[0].gd2("volume", "check", "v", "--wait")
    assert found.code != 0 and "/d" in found.out and "cannot list it" in found.prose
    pool[0].gd2_done("volume", "repair", "v", "--wait")
    pool[0].gd2_done("volume", "heal", "v", "--wait")
    assert os.listdir(pool.mount("v").path / "d") == ["file"]
