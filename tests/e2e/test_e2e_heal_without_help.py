"""A volume heals without a command and without a client, where GlusterFS alone would not."""

from __future__ import annotations

import os
import struct

import pytest
from kit import damage
from kit.checks import make, settle
from kit.pool import MakePool
from kit.waiting import until

from gd2raft.brick import heal_index
from gd2raft.core.volumes.brick_layout import handle_of

pytestmark = pytest.mark.real

SOONER = """
from gd2raft.healing import controller
controller.INTERVAL_S = 1.0
"""


def test_a_directory_heals_although_no_record_says_which_names_are_missing(
    make_pool: MakePool,
) -> None:
    pool = make_pool(3)
    for peer in pool.peers:
        peer.altered(SOONER, after_imports=True)
    vandal, mount = make(pool.start().form(), "replica3", "v"), pool.mount("v")
    (mount.path / "d").mkdir()
    (mount.path / "d/file").write_bytes(data := os.urandom(5000))
    settle(vandal, mount)
    mount.detach()
    *sources, stale = vandal.sets[0]
    (stale / handle_of(damage.gfid_of(stale / "d/file"))).unlink()
    (stale / "d/file").unlink()
    for source in sources:
        os.setxattr(source / "d", "trusted.afr.v-client-2", struct.pack(">III", 0, 0, 1))
        heal_index.add(str(source.root), damage.gfid_of(source / "d"))
    until(lambda: (stale / "d/file").read_bytes() == data, "the file is copied", 90)
    until(lambda: not pool[0].get("/v1/health").get("volume-states"), "it is healthy", every=0.5)
    damage.assert_bricks_agree(vandal.sets, dispersed=False)
