"""A quota limit that can be neither set nor undone."""

import os

import pytest
from kit.pool import MakePool

from bench.rig.waiting import until

pytestmark = pytest.mark.real


def test_a_limit_that_fails_for_a_missing_brick_leaves_the_volume_unlocked(
    make_pool: MakePool,
) -> None:
    pool = make_pool(1, "namespaces").start()
    peer, limit = pool[0], "/v1/quota/v/limit"
    pool.made("v", peers=[0, 0])
    (pool.mount("v").path / "d").mkdir()
    peer.must("POST", "/v1/quota/v")
    peer.must("POST", limit, {"path": "/d", "size": "1GB"})
    # the brick at which DHT changes the attributes of this directory first
    (first,) = (
        name
        for name in ("v", "v-1")
        if "trusted.glusterfs.dht.mds" in os.listxattr(peer.brick_directory(name) / "d")
    )
    peer.gd2_done("volume", "reset-brick", "v", peer.brick(first), "start")
    assert (
        "enough bricks are online"
        in peer.call("POST", limit, {"path": "/d", "size": "2GB"}).message
    )
    peer.gd2_done("volume", "reset-brick", "v", peer.brick(first), "commit", "force")
    until(lambda: peer.must("POST", limit, {"path": "/d", "size": "2GB"}), "the limit is set")
