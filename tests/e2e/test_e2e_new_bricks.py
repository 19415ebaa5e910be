"""A new brick gets every file, and counts as full only when it has been compared with its set."""

import os
from pathlib import Path

import pytest
from kit.backups import findings
from kit.new_bricks import (
    IMAGE,
    SHAPES,
    SHARDS,
    lose_race,
    make_directories,
    make_sharded,
    shards_on,
)
from kit.pool import MakePool, Pool
from kit.traffic import writing
from shapes_kit import shaped

from bench.rig.waiting import until
from gd2raft.brick.marks import EC_VERSION
from gd2raft.core.volumes.brick_layout import handle_of
from gd2raft.healing import new_replicas

pytestmark = [pytest.mark.real, pytest.mark.timeout(400)]

WITHOUT_MARKS = """
from gd2raft.healing import shard_directories
async def forget(*arguments): pass
shard_directories.accuse = forget
"""
WITHOUT_COMPARISON = """
from gd2raft.features.check import new_brick_comparison
from gd2raft.steps import brick_redundant
async def never(*arguments): return set()
new_brick_comparison.Comparer._ready_bricks = never
brick_redundant.COMPARISON_S = 1.0
"""
LATE_COMPARISON = """
import os
from gd2raft.features.check.new_brick_comparison import Comparer
ready = Comparer._ready_bricks
async def when_allowed(*arguments):
    return await ready(*arguments) if os.path.exists({allowed!r}) else set()
Comparer._ready_bricks = when_allowed
"""
COMPARISON_HELPED = "that the new brick had not received"


def started(make_pool: MakePool, alteration: str = "") -> Pool:
    pool = make_pool(3)
    for peer in pool.peers if alteration else ():
        peer.altered(alteration, after_imports=True)
    return pool.start().form()


def replace(pool: Pool, name: str, peer: int, old: str, new: str) -> None:
    bricks = pool[peer].brick(old), pool[peer].brick(new)
    pool[0].gd2_done("volume", "replace-brick", name, *bricks, "commit", "force")


def reset(pool: Pool, name: str) -> None:
    brick = pool[1].brick(name)
    pool[0].gd2_done("volume", "reset-brick", name, brick, "start")
    directory = pool[1].brick_directory(name)
    directory.rename(directory.with_name(f"{name}-old"))
    pool[0].gd2_done("volume", "reset-brick", name, brick, brick, "commit", "force")


def heal(pool: Pool, name: str) -> None:
    done = pool[0].gd2("volume", "heal", name, "--wait", timeout_s=200)
    assert done.code == 0, done.prose


def assistance(pool: Pool) -> str:
    return pool[0].gd2_done("events", "last", "500").out


def read_without_first_brick(pool: Pool, name: str, path: str) -> bytes:
    """Read through a new mount that cannot hide an incomplete copy behind the first brick."""
    brick = pool[0].brick(name)
    pool[0].gd2_done("volume", "reset-brick", name, brick, "start")
    return (pool.mount(name, 2).path / path).read_bytes()


def erase(brick: Path, path: str) -> None:
    gfid = os.getxattr(brick / path, "trusted.gfid").hex()
    handle = f"{gfid[:8]}-{gfid[8:12]}-{gfid[12:16]}-{gfid[16:20]}-{gfid[20:]}"
    (brick / handle_of(handle)).unlink()
    (brick / path).unlink()


@pytest.mark.parametrize(
    ("shape", "command"),
    [
        ("replica2", "replace-brick"),
        ("disperse", "reset-brick"),
        pytest.param("replica2", "add-brick", marks=pytest.mark.long),
        pytest.param("replica3", "replace-brick", marks=pytest.mark.long),
        pytest.param("arbiter", "reset-brick", marks=pytest.mark.long),
        pytest.param("disperse", "replace-brick", marks=pytest.mark.long),
    ],
)
def test_self_heal_copies_the_shards_although_a_client_writes_first(
    make_pool: MakePool, shape: str, command: str
) -> None:
    pool = started(make_pool)
    root = make_sharded(pool, "v", shape)
    new, run = {
        "replace-brick": (
            pool[1].brick_directory("new"),
            lambda: replace(pool, "v", 1, "v", "new"),
        ),
        "reset-brick": (pool[1].brick_directory("v"), lambda: reset(pool, "v")),
        "add-brick": (
            pool[2].brick_directory("v"),
            lambda: pool[0].gd2_done(
                *["volume", "add-brick", "v", "replica", "3", "force"], pool[2].brick("v")
            ),
        ),
    }[command]
    lose_race(pool, "v", root, new, run)
    heal(pool, "v")
    assert shards_on(new) == SHARDS
    assert COMPARISON_HELPED not in assistance(pool)
    assert read_without_first_brick(pool, "v", "image") == IMAGE


@pytest.mark.parametrize(
    "shape", ["replica2", "disperse", pytest.param("arbiter", marks=pytest.mark.long)]
)
def test_the_comparison_has_self_heal_copy_what_no_mark_names(
    make_pool: MakePool, shape: str
) -> None:
    pool = started(make_pool, WITHOUT_MARKS)
    root = make_sharded(pool, "v", shape)
    new = pool[1].brick_directory("new")
    lose_race(pool, "v", root, new, lambda: replace(pool, "v", 1, "v", "new"))
    (root / "busy").mkdir()
    with writing(root / "busy", every_s=0.05):
        heal(pool, "v")
        assert shards_on(new) == SHARDS
    assert "VOLUME_DAMAGED" not in findings(pool[0])
    assert pool[0].get("/v1/volumes/v/check")["result"] == "never-checked"
    assert read_without_first_brick(pool, "v", "image") == IMAGE


def test_a_script_replaces_all_bricks_of_a_sharded_volume_in_turn(make_pool: MakePool) -> None:
    pool = started(make_pool, WITHOUT_MARKS)
    root = make_sharded(pool, "v", "replica2")
    new = pool[1].brick_directory("new")
    lose_race(pool, "v", root, new, lambda: replace(pool, "v", 1, "v", "new"))
    bricks = pool[0].brick("v"), pool[0].brick("new")
    done = pool[0].gluster("volume", "replace-brick", "v", *bricks, "commit", "force")
    assert done.code == 0, done.prose
    assert (pool.mount("v", 2).path / "image").read_bytes() == IMAGE


def test_a_missing_comparison_holds_up_only_the_loss_of_a_working_brick(
    make_pool: MakePool,
) -> None:
    pool = started(make_pool, WITHOUT_COMPARISON)
    pool.made("v", **SHAPES["replica2"])
    pool.online("v")
    (pool.mount("v").path / "file").write_text("data")
    replace(pool, "v", 1, "v", "new")
    until(lambda: pool[0].gd2("peer", "ok-to-stop", pool[0].address).code == 0, "a reboot is safe")
    assert [each["uncompared"] for each in pool[0].get("/v1/volumes/v/heal-count")] == [False, True]
    until(lambda: "comparing the new brick" in pool[0].gd2("status").prose, "the status says so")

    bricks = pool[0].brick("v"), pool[0].brick("new")
    command = ("volume", "replace-brick", "v", *bricks, "commit", "force")
    refused = pool[0].gluster(*command)
    assert refused.code == 1 and "has not been compared" in refused.prose, refused.prose
    assert "gluster volume set v user.await-comparison off" in refused.prose
    assert pool[0].gluster("volume", "set", "v", "user.await-comparison", "off").code == 0
    assert pool[0].gluster(*command).code == 0
    assert (pool.mount("v", 2).path / "file").read_text() == "data"


def test_old_damage_ends_the_comparison_with_a_finding(make_pool: MakePool) -> None:
    pool = make_pool(3)
    usual = pool[1].program
    pool[1].altered(WITHOUT_COMPARISON, after_imports=True)
    pool.start().form()
    pool.made("v", **SHAPES["replica3"])
    pool.online("v")
    mount = pool.mount("v")
    (mount.path / "file").write_text("data")
    mount.detach()
    replace(pool, "v", 1, "v", "new")
    until(lambda: pool[0].gd2("peer", "ok-to-stop", pool[0].address).code == 0, "it is healed")
    pool[1].kill()
    erase(pool[2].brick_directory("v"), "file")
    pool[1].program = usual
    pool[1].start().ready()
    heal(pool, "v")
    assert "/file" in findings(pool[0])["VOLUME_DAMAGED"]["what"]


def test_two_compared_bricks_outvote_a_copy_that_is_damaged_later(make_pool: MakePool) -> None:
    pool = started(make_pool)
    pool.made("v", **SHAPES["replica3"])
    pool.online("v")
    mount = pool.mount("v")
    (mount.path / "file").write_text("data")
    mount.detach()
    for peer in (1, 2):
        replace(pool, "v", peer, "v", "new")
        heal(pool, "v")
    damaged = pool[0].brick_directory("v") / "file"
    damaged.write_text("date")
    assert pool[0].gd2("volume", "check", "v", "--deep", "--wait", timeout_s=200).code == 1
    repair = pool[0].gd2("volume", "repair", "v", "--wait", timeout_s=200)
    assert repair.code == 0, repair.prose
    assert damaged.read_text() == (pool.mount("v").path / "file").read_text() == "data"


def test_the_mount_that_heals_names_is_harmless_if_it_reaches_only_the_empty_brick(
    make_pool: MakePool,
) -> None:
    pool = make_pool(3, "namespaces").start().form()
    peer = pool[0]
    pool.made("v", peers=[0, 1, 2, 0, 1, 2], replica=3)
    pool.online("v")
    mount = pool.mount("v")
    (mount.path / "d").mkdir()
    names = {f"file{number}" for number in range(12)}
    for name in names:
        (mount.path / "d" / name).write_text(name)
    own = min(os.listdir(pool[1].brick_directory("v") / "d"))
    mount.detach()
    peer.gd2_done("volume", "heal", "v", "disable")
    peer.gd2_done("volume", "reset-brick", "v", peer.brick("v"), "refill", "accept-loss")
    pool.online("v")
    graph = new_replicas.graph_of_set(shaped(), next(shaped().bricks()))
    options = (f"--volfile-id={graph}", new_replicas.HEALS_NAMES)

    def look_up(*more: str) -> None:
        script = f'glusterfs -s {peer.address} "$@" $0 && stat $0/d/{own}; umount $0'
        peer.machine.run(["sh", "-c", script, mount.target, *options, *more])

    look_up(*(f"--xlator-option=v-client-{index}.remote-port=1" for index in (1, 2)))
    assert not (peer.brick_directory("v") / "d").exists()
    look_up()
    assert (peer.brick_directory("v") / "d" / own).exists()
    peer.gd2_done("volume", "heal", "v", "enable")
    peer.gd2_done("volume", "heal", "v", "--wait")
    assert set(os.listdir(pool.mount("v").path / "d")) == names


def test_the_comparison_finds_a_dispersed_directory_that_has_no_version(
    make_pool: MakePool, tmp_path: Path
) -> None:
    """An interrupted heal can leave that. The directory then seems empty without another brick."""
    allowed = tmp_path / "allowed"
    pool = started(make_pool, LATE_COMPARISON.format(allowed=str(allowed)))
    make_directories(pool, "v", "disperse")
    old, new = pool[0].brick_directory("v") / "d0", pool[1].brick_directory("new") / "d0"
    until(lambda: any(os.getxattr(old, EC_VERSION)), "the client has recorded the version")
    replace(pool, "v", 1, "v", "new")

    def is_healed() -> bool:
        is_idle = pool[0].gd2_done("volume", "heal", "v", "info").out.count("entries: 0") == 3
        return is_idle and (new / "file").exists()

    until(is_healed, "self-heal has finished", 100, every=1.0)
    os.removexattr(new, EC_VERSION)
    allowed.touch()
    heal(pool, "v")
    assert os.getxattr(new, EC_VERSION) == os.getxattr(old, EC_VERSION)
    assert read_without_first_brick(pool, "v", "d0/file") == b"d0"
