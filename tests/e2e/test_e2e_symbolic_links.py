"""Symbolic links that are created and changed during an outage reach the returning replica."""

import os
from pathlib import Path
from typing import Any

import pytest
from kit.pool import MakePool

pytestmark = pytest.mark.real


def links(top: Path) -> dict[str, tuple[str, int]]:
    found = (path for path in top.rglob("*") if path.is_symlink())
    return {str(path.relative_to(top)): (os.readlink(path), path.lstat().st_uid) for path in found}


@pytest.mark.parametrize(
    ("shape", "granular"), [({"replica": 2}, "off"), ({"replica": 3, "arbiter": 1}, "on")]
)
def test_links_with_a_new_owner_are_healed(
    make_pool: MakePool, shape: dict[str, Any], granular: str
) -> None:
    pool = make_pool(shape["replica"]).start().form()
    pool.made("v", options={"cluster.granular-entry-heal": granular}, **shape)
    pool.online("v")
    top, brick = pool.mount("v").path / "top", pool[1].brick("v")
    top.mkdir()
    for name in ("old", "moved"):
        (top / name).symlink_to(name.upper())
    pool[0].gd2_done("volume", "reset-brick", "v", brick, "start")
    (top / "new/deep").mkdir(parents=True)
    (top / "moved").rename(top / "new/moved")
    for name in ("link", "new/link", "new/deep/caf\udce9"):
        (top / name).symlink_to("target")
    os.link(top / "link", top / "new/second", follow_symlinks=False)
    for owner, name in enumerate(links(top), 1000):
        os.lchown(top / name, owner, owner)
    wanted = links(top)
    pool[0].gd2_done("volume", "reset-brick", "v", brick, brick, "commit", "force")

    pool[0].gd2_done("volume", "heal", "v", "--wait")
    assert len(wanted) == 6
    assert all(links(peer.brick_directory("v") / "top") == wanted for peer in pool.peers)
    assert "that blocked the heal of symbolic links" in pool[0].gd2_done("events", "v").prose
