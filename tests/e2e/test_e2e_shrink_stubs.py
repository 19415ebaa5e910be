"""An empty file without a mode blocks the removal of its brick only if clients use it."""

from __future__ import annotations

import os

import pytest
from kit.pool import MakePool

pytestmark = pytest.mark.real


def test_the_stub_of_a_moved_file_is_ignored_but_a_users_file_is_not(make_pool: MakePool) -> None:
    pool = make_pool(2).start().form()
    bricks = [peer.brick("v") for peer in pool.peers]
    staying, leaving = (peer.brick_directory("v") for peer in pool.peers)
    pool[0].gd2_done("volume", "create", "v", *bricks, "force")
    pool[0].gd2_done("volume", "start", "v")
    pool.online("v")
    (pool.mount("v").path / "moved").write_text("contents")
    removal = ("volume", "remove-brick", "v", bricks[1])
    pool[0].gd2_done(*removal, "start", "--wait")

    gfids = {"moved": os.getxattr(staying / "moved", "trusted.gfid"), "lock": os.urandom(16)}
    for name, gfid in gfids.items():
        (leaving / name).unlink(missing_ok=True)
        (leaving / name).touch(mode=0)
        os.setxattr(leaving / name, "trusted.gfid", gfid)
    refused = pool[0].gd2("-y", *removal, "commit")
    assert refused.code and "for example lock" in refused.prose, refused.prose

    (pool.mount("v").path / "lock").unlink()
    assert (leaving / "moved").exists()
    pool[0].gd2_done("-y", *removal, "commit")
    assert (pool.mount("v").path / "moved").read_text() == "contents"
