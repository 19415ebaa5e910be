"""Self-heal fills the dispersed bricks that `peer replace ... force` recreates."""

import os
import shutil

import pytest
from kit import stale_copies as copies
from kit.pool import NO_SPINNING, MakePool
from kit.repair import kill_machine

from bench.rig.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.timeout(300)]
VOLUMES = ("started", "stopped")


def test_a_brick_is_filled_although_the_root_of_its_set_has_no_version(make_pool: MakePool) -> None:
    pool = make_pool(2).start().form()
    peer, lost = pool.peers
    for name in VOLUMES:
        copies.filled(pool, name, NO_SPINNING, peers=(1, 0, 0), disperse=3)
        pool.mounts[-1].detach()
        peer.gd2_done("volume", "heal", name, "--wait")
        peer.gd2_done("volume", "stop", name)
    # A client that unmounts within a second of its changes leaves the roots like this.
    for brick in (*peer.bricks.iterdir(), *lost.bricks.iterdir()):
        os.setxattr(brick, "trusted.ec.version", bytes(16))
    peer.gd2_done("volume", "start", "started")
    kill_machine(lost)
    for directory in (lost.state, *lost.bricks.iterdir()):
        shutil.rmtree(directory)
    lost.start().ready()
    until(lambda: not all(p["online"] for p in peer.peers()), "the lost peer is offline")

    peer.gd2_done("peer", "replace", lost.address, lost.address, "force")
    peer.gd2_done("volume", "start", "stopped")

    for name in VOLUMES:
        fragments = [lost.brick_directory(name) / path for path in copies.OLD]
        until(lambda f=fragments: all(map(os.path.getsize, f)), f"the brick of {name} is filled")
