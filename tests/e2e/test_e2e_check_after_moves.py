"""A check finds the files that clients misread after a race in GlusterFS's rebalance."""

import os
import stat

import pytest
from kit import damage
from kit.checks import listed, make, run, settle, through_fresh_mount
from kit.damage import MIB
from kit.pool import MakePool

pytestmark = [pytest.mark.real, pytest.mark.timeout(300)]


@pytest.mark.parametrize(
    "layout", ["distribute", "distributed-disperse", "sharded-arbiter", "sharded-2x3"]
)
def test_a_file_with_the_mode_of_a_link_file_is_reported_until_the_advice_is_followed(
    make_pool: MakePool, layout: str
) -> None:
    """A file that was moved twice has this mode on all bricks, as `bench moves` shows."""
    pool = make_pool(3).start().form()
    vandal, mount = make(pool, layout, "v"), pool.mount("v")
    (mount.path / "file").write_bytes(os.urandom(5 * MIB))
    (mount.path / "file").chmod(0o644)
    original = damage.contents_of(mount.path)
    settle(vandal, mount)
    bricks = [brick for each in vandal.sets for brick in each]
    shards = [shard for brick in bricks for shard in (brick / ".shard").glob("*.1")]
    for copy in (*shards, *(brick / "file" for brick in bricks if (brick / "file").exists())):
        copy.chmod(stat.S_ISVTX)

    for command in ("check", "repair"):
        problems = run(pool, command, "v")["problems"]
        found = [(each["kind"], each["path"], each["repairable"]) for each in problems]
        assert found == [("metadata", "/file", False)] * (2 if shards else 1)
    advice = " ".join(each["plan"] for each in problems)
    assert "`chmod` through a mount" in advice

    (pool.mount("v").path / "file").chmod(0o644)
    for shard in shards:
        assert f"/.shard/{shard.name} in each of these bricks" in advice
        shard.chmod(0o644)
    assert through_fresh_mount(pool, "v") == original
    assert listed(run(pool, "check", "v")) == []


def test_a_link_file_that_lacks_its_target_on_one_replica_is_repaired(make_pool: MakePool) -> None:
    """This happens if a client renames the directory while a brick creates the link file."""
    pool = make_pool(3).start().form()
    vandal, mount = make(pool, "sharded-2x3", "v"), pool.mount("v")
    for number in range(12):
        (mount.path / f"old{number}").write_text("data")
        (mount.path / f"old{number}").rename(mount.path / f"new{number}")
    original = damage.contents_of(mount.path)
    settle(vandal, mount)
    copies = (bricks[2] / name for bricks in vandal.sets for name in original)
    link = next(copy for copy in copies if copy.exists() and not copy.stat().st_size)
    os.removexattr(link, "trusted.glusterfs.dht.linkto")

    assert [each[:2] for each in listed(run(pool, "check", "v"))] == [("metadata", f"/{link.name}")]
    assert listed(run(pool, "repair", "v")) == []
    assert through_fresh_mount(pool, "v") == original
