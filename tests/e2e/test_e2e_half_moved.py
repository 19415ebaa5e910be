"""A file whose migration was cut off gets its mode back."""

import os

import pytest
from kit.pool import MakePool
from kit.rebalance import GLUSTERFS_MOVES

pytestmark = pytest.mark.real

FIRST_MOUNT_FAILS = """
from gd2raft.gluster.rebalance import half_moved
def fail_once(*_, module=half_moved, real=half_moved.through_mount, **__):
    module.through_mount = real
    raise module.QueryFailed("the mount took too long")
half_moved.through_mount = fail_once
"""


def test_the_mode_is_restored_although_the_first_mount_fails(make_pool: MakePool) -> None:
    pool = make_pool(1)
    pool[0].altered(f"exec({FIRST_MOUNT_FAILS!r})", after_imports=True)
    pool.start().made("v", peers=[0, 0], options=GLUSTERFS_MOVES)
    peer, mount = pool[0], pool.mount("v")
    for number in range(20):
        (mount.path / f"f{number}").write_text("data")
    mount.detach()
    peer.gd2_done("volume", "rebalance", "v", "start", "--wait")
    file = next(f for f in peer.brick_directory("v-1").glob("f*") if f.stat().st_size)
    file.chmod(0o3640)  # An interrupted migration leaves these flags and this attribute.
    os.setxattr(file, "trusted.glusterfs.dht.linkto", b"v-client-0\0")
    peer.gd2_done("volume", "remove-brick", "v", peer.brick("v-1"), "start", "--wait")
    assert (peer.brick_directory("v") / file.name).stat().st_mode & 0o7777 == 0o640
    assert (pool.mount("v").path / file.name).read_text() == "data"
