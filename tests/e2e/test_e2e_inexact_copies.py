"""A brick that was copied while files changed is refused, although its directories are marked."""

import pytest
from kit import stale_copies as copies
from kit.crashes import is_settled
from kit.pool import MakePool
from kit.repair import tree

from bench.rig.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.timeout(300)]


def test_a_mark_on_a_directory_explains_only_what_self_heal_will_copy(make_pool: MakePool) -> None:
    pool = make_pool(3).start().form()
    root, peer = copies.filled(pool, "v", replica=3), pool[2]
    brick, name = peer.brick_directory("v"), peer.brick("v")
    (root / "dir/old/deep").mkdir(parents=True)
    for path in ("dir/old/deep/file", "dir/log"):
        (root / path).write_text("first")
    until(lambda: all(is_settled(p.brick_directory("v")) for p in pool.peers), "no mark is left")
    peer.gd2_done("volume", "reset-brick", "v", name, "start")
    (root / "dir/old").rename(root / "dir/new")
    (root / "dir/new/deep/later").write_text("later")
    (root / "dir/log").rename(root / "dir/log.1")
    (root / "dir/log").write_text("other")
    commit = ("volume", "reset-brick", "v", name, name, "commit", "force")

    for lost, shown in (
        ("dir/changed", "/dir/changed"),
        ("dir/old/deep/file", "/dir/new/deep/file"),
    ):
        aside = (brick / lost).rename(brick.parent / "aside")
        assert f"'{shown}' differs" in peer.gd2(*commit).prose
        aside.rename(brick / lost)
    (brick / "dir/log").write_text("other")
    assert "'/dir/log.1' differs" in peer.gd2(*commit).prose
    (brick / "dir/log").write_text("first")

    peer.gd2_done(*commit)
    peer.gd2_done("volume", "heal", "v", "--wait")
    assert tree(brick / "dir") == tree(root / "dir")
