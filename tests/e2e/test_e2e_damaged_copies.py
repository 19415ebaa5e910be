"""No command takes away a brick that is needed because a check has found another one damaged."""

import json
import os
import random
import shutil
from collections.abc import Iterator
from typing import Any

import pytest
from kit import damage
from kit.checks import make, run, settle, through_fresh_mount
from kit.damage import Brick, Vandal
from kit.old_releases import unpacked, upgrade_all
from kit.pool import MakePool, Pool
from releases import RELEASES

from bench.rig.damage import edits
from bench.rig.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.timeout(300)]


@pytest.fixture(autouse=True)
def _restored(pool: Pool) -> Iterator[None]:
    yield
    pool.restore()


def filled(pool: Pool, layout: str, name: str, files: int = 3) -> tuple[Vandal, dict[str, Any]]:
    vandal, mount = make(pool, layout, name), pool.mount(name)
    for number in range(files):
        (mount.path / f"f{number}").write_bytes(random.Random(number).randbytes(50_000))
    original = damage.contents_of(mount.path)
    settle(vandal, mount)
    return vandal, original


def rot(brick: Brick, path: str) -> None:
    """Damage a copy in a way that a check can attribute even if there is only one other copy."""
    if "trusted.ec.size" in os.listxattr(brick / path):
        os.truncate(brick / path, 0)  # Without signatures, wrong bytes would put all in doubt.
    else:
        damage.flip(brick / path, 100)
    os.setxattr(brick / path, "trusted.bit-rot.bad-file", b"1\0")


def volume(pool: Pool, line: str) -> str:
    ran = pool[0].gd2("-y", "volume", *line.split())
    assert ran.code == 0, ran
    return ran.out + ran.err


def refused(pool: Pool, line: str, damaged: Brick, code: int = 1) -> str:
    ran = pool[0].gd2("-y", "volume", *line.split())
    assert ran.code == code and damaged.name in ran.err and "damaged" in ran.err, ran
    return ran.err


def replace(name: str, brick: Brick) -> str:
    return f"replace-brick {name} {brick.name} {brick.name}-new commit force"


def healed(pool: Pool, name: str) -> None:
    pool.online(name)
    volume(pool, f"heal {name} --wait")


def ok_to_stop(pool: Pool, number: int, *more: str) -> dict[str, Any]:
    ran = pool[0].gd2("--json", "peer", "ok-to-stop", pool[number].address, *more)
    verdict: dict[str, Any] = json.loads(ran.out)
    return verdict


@pytest.mark.parametrize("layout", ["replica2", "arbiter", "disperse21"])
def test_the_good_brick_stays_until_the_damaged_one_is_repaired(pool: Pool, layout: str) -> None:
    vandal, original = filled(pool, layout, name := f"kept-{layout}")
    a, b, *rest = vandal.sets[0]
    rot(b, "f0")
    assert run(pool, "check", name, "--deep")["result"] == "inconsistent"

    assert f"gd2 volume repair {name}" in refused(pool, replace(name, a), b)
    refused(pool, f"reset-brick {name} {a.name} start", b)
    refused(pool, f"reset-brick {name} {a.name} refill", b)
    remove = f"remove-brick {name} replica 1 {a.name} {' '.join(c.name for c in rest)} force"
    if layout != "disperse21":
        refused(pool, remove, b)
    until(lambda: not ok_to_stop(pool, 0)["waiting-helps"], "only the damage is left")
    (obstacle,) = ok_to_stop(pool, 0)["obstacles"]
    assert obstacle["reason"] == "damaged" and b.name in obstacle["what"]
    assert ok_to_stop(pool, 0, "accept", name)["ok"]
    assert any(b.name in warning["what"] for warning in ok_to_stop(pool, 1)["warnings"])

    assert run(pool, "repair", name)["result"] == "consistent"
    volume(pool, f"reset-brick {name} {a.name} start")
    volume(pool, f"reset-brick {name} {a.name} refill")
    healed(pool, name)
    volume(pool, replace(name, a))
    healed(pool, name)
    if layout != "disperse21":
        volume(pool, remove.replace(a.name, f"{a.name}-new"))
    assert through_fresh_mount(pool, name) == original


@pytest.mark.parametrize("how", ["replace", "refill", "new-disk"])
def test_emptying_the_damaged_brick_clears_its_fault(pool: Pool, how: str) -> None:
    vandal, original = filled(pool, "replica2", name := f"cleared-{how}")
    a, b = vandal.sets[0]
    rot(b, "f0")
    run(pool, "check", name, "--deep")

    if how == "replace":
        volume(pool, replace(name, b))
    elif how == "refill":
        volume(pool, f"reset-brick {name} {b.name} refill")
    else:
        volume(pool, f"reset-brick {name} {b.name} start")
        volume(pool, f"reset-brick {name} {b.name} {b.name} commit force")
        healed(pool, name)
        refused(pool, replace(name, a), b)  # The brick came back with its old files.
        volume(pool, f"reset-brick {name} {b.name} start")
        shutil.rmtree(b.root)
        volume(pool, f"reset-brick {name} {b.name} {b.name} commit force")
    healed(pool, name)
    assert "VOLUME_DAMAGED" not in pool[0].gd2("health").out
    volume(pool, f"remove-brick {name} replica 1 {a.name} force")
    assert through_fresh_mount(pool, name) == original


def test_damage_outlasts_later_checks_and_restarts_and_concerns_only_its_set(pool: Pool) -> None:
    pool.made("sets", peers=(0, 1, 2, 0), replica=2)
    pool.online("sets")
    vandal, mount = Vandal("sets", damage.sets_of(pool, "sets"), 1, 1), pool.mount("sets")
    for number in range(12):
        (mount.path / f"f{number}").write_bytes(random.Random(number).randbytes(1 << 20))
    original = damage.contents_of(mount.path)
    settle(vandal, mount)
    (a, b), (c, _) = vandal.sets
    first, second, sound, *_ = sorted(file.name for file in a.root.glob("f*"))
    rot(b, first)
    run(pool, "check", "sets", "--deep")

    run(pool, "check", "sets", f"/{sound}")
    refused(pool, replace("sets", a), b)
    volume(pool, "check sets --deep --rate-limit 1MiB")
    refused(pool, replace("sets", a), b)
    volume(pool, "check sets stop")
    until(lambda: pool[0].get("/v1/volumes/sets/check")["result"] != "running", "it has stopped")
    refused(pool, replace("sets", a), b)
    for peer in pool.peers:
        peer.kill()
    pool.start().whole()
    refused(pool, replace("sets", a), b)
    refused(pool, f"remove-brick sets {a.name} {b.name} start", b)
    volume(pool, replace("sets", c))
    healed(pool, "sets")

    rot(a, second)
    run(pool, "check", "sets", "--deep")
    refused(pool, replace("sets", b), a)
    assert run(pool, "repair", "sets")["result"] == "consistent"
    volume(pool, replace("sets", b))
    healed(pool, "sets")
    assert through_fresh_mount(pool, "sets") == original


def test_self_heal_gets_no_chance_to_copy_wrong_data_to_a_new_brick(pool: Pool) -> None:
    """The wrong data would then be on two of three bricks, and a repair would trust it."""
    vandal, original = filled(pool, "replica3", "spread")
    a, b, _ = vandal.sets[0]
    damage.flip(b / "f0", 100)
    run(pool, "check", "spread", "--deep")

    assert "accept-loss" in refused(pool, replace("spread", a), b, code=5)
    volume(pool, replace("spread", b))
    healed(pool, "spread")
    volume(pool, replace("spread", a))
    healed(pool, "spread")
    assert run(pool, "check", "spread", "--deep")["result"] == "consistent"
    assert through_fresh_mount(pool, "spread") == original


def test_a_dead_brick_can_be_replaced_but_its_successor_does_not_count_yet(pool: Pool) -> None:
    vandal, original = filled(pool, "replica3", "dead")
    a, b, c = vandal.sets[0]
    damage.flip(b / "f0", 100)
    run(pool, "check", "dead", "--deep")
    volume(pool, f"reset-brick dead {a.name} start accept-loss")
    shutil.rmtree(a.root)

    assert "may copy its wrong data" in refused(pool, replace("dead", a), b, code=5)
    volume(pool, f"{replace('dead', a)} accept-loss")
    healed(pool, "dead")
    refused(pool, f"remove-brick dead replica 1 {b.name} {c.name} force", a)
    volume(pool, f"remove-brick dead replica 1 {a.name}-new {b.name} force")
    assert through_fresh_mount(pool, "dead") == original


def test_the_gluster_command_is_refused_too_and_only_gd2_can_accept_the_loss(pool: Pool) -> None:
    vandal, original = filled(pool, "replica2", "stock")
    a, b = vandal.sets[0]
    edits.remove(b, "f0")
    run(pool, "check", "stock")

    ran = pool[0].gluster("volume", *replace("stock", a).split())
    assert ran.code == 1 and "damaged or missing" in ran.out + ran.err, ran
    volume(pool, f"remove-brick stock replica 1 {a.name} force accept-loss")
    del original["f0"]
    assert through_fresh_mount(pool, "stock") == original


def test_damage_that_release_0_9_0_has_found_counts_after_the_upgrade(
    make_pool: MakePool, tmp_path_factory: pytest.TempPathFactory
) -> None:
    pool = make_pool(3)
    (release,) = (each for each in RELEASES if str(each) == "0.9.0")
    for peer in pool.peers:
        peer.program = [*unpacked(tmp_path_factory, release), *peer.program]
    vandal, _ = filled(pool.start().form(), "replica2", "old")
    a, b = vandal.sets[0]
    rot(a, "f0")
    run(pool, "check", "old", "--deep")
    upgrade_all(pool)
    pool.online("old")
    refused(pool, replace("old", b), a)
