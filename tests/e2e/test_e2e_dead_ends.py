"""Neither removed bricks nor a program that never pauses keeps a check or a heal from ending."""

import os

import pytest
from kit import damage
from kit.busy import repeating
from kit.checks import listed, make, run, settle, through_fresh_mount
from kit.pool import MakePool, Pool

from bench.rig.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.timeout(300)]

SOONER = """
from gd2raft.healing import controller
controller.INTERVAL_S, controller.JITTER_S = 1.0, 0.3
"""


def hurried(make_pool: MakePool) -> Pool:
    pool = make_pool(3)
    for peer in pool.peers:
        peer.altered(SOONER, after_imports=True)
    return pool.start().form()


def test_checks_and_repairs_end_after_bricks_with_known_damage_are_removed(pool: Pool) -> None:
    pool.made("v", peers=(0, 1, 2, 0, 1, 2), replica=3)
    pool.online("v")
    vandal, mount = damage.Vandal("v", damage.sets_of(pool, "v"), 1, 1), pool.mount("v")
    for number in range(12):
        (mount.path / f"f{number}").write_bytes(os.urandom(5000))
    original = damage.contents_of(mount.path)
    settle(vandal, mount)
    first, second = vandal.sets
    name = next(name for name in original if (second[0] / name).exists())
    damage.flip(second[2] / name, 5)
    found = listed(run(pool, "check", "v", "--deep"))
    assert found == [("contents", f"/{name}", [second[2].name], True)]

    removed = first[2].name, second[2].name
    pool[0].gd2_done("volume", "remove-brick", "v", "replica", "2", *removed, "force")
    pool.online("v")
    assert listed(run(pool, "check", "v")) == []
    assert listed(run(pool, "repair", "v")) == []
    assert through_fresh_mount(pool, "v") == original
    pool.restore()


@pytest.mark.long
def test_a_busy_dispersed_volume_finishes_three_replacements(make_pool: MakePool) -> None:
    pool = hurried(make_pool)
    vandal, mount = make(pool, "disperse21", "v"), pool.mount("v")
    for name in ("site/uploads", "site/cache", "release0/files"):
        (mount.path / name).mkdir(parents=True)
    for number in range(60):
        (mount.path / f"site/cache/{number}").write_bytes(bytes(2000))

    def work(number: int) -> None:
        for directory in ("site/uploads", "site/cache", f"release{number}/files"):
            (mount.path / f"{directory}/{number}").write_bytes(bytes(2000))
            (mount.path / f"{directory}/{number - 10}").unlink(missing_ok=True)
        (mount.path / f"release{number}").rename(mount.path / f"release{number + 1}")

    with repeating(work, 0.05):
        for peer, brick in zip(pool.peers, vandal.sets[0], strict=True):
            peer.gd2_done("volume", "replace-brick", "v", brick.name, peer.brick("new"), "commit")
            pool.online("v")
            peer.gd2_done("volume", "heal", "v", "--wait")
    assert through_fresh_mount(pool, "v") == damage.contents_of(mount.path)


@pytest.mark.long
def test_a_growing_sharded_file_is_named_and_a_pause_ends_its_heal(make_pool: MakePool) -> None:
    pool = hurried(make_pool)
    peer = pool[0]
    pool.made("v", replica=3)
    peer.gd2_done("volume", "set", "v", "features.shard", "on", "features.shard-block-size", "4MB")
    pool.online("v")
    mount = pool.mount("v")

    def replacement(number: int) -> tuple[str, ...]:
        old, new = pool[number].brick("v"), pool[number].brick("new")
        return "volume", "replace-brick", "v", old, new, "commit"

    with (mount.path / "image").open("wb", buffering=0) as image:
        image.write(bytes(10 << 20))
        with repeating(lambda _: image.write(os.urandom(4096)), 0.02):
            peer.gd2_done(*replacement(0))
            until(lambda: "HEAL_STUCK" in peer.gd2("health").out, "health reports it", 60, every=1)
            for words in (("health",), ("volume", "heal", "v", "--wait"), replacement(1)):
                ran = peer.gd2(*words)
                assert "changing /image" in ran.prose and "Pause that program" in ran.prose
                assert ran.code or words == ("health",)
        until(lambda: "HEAL_STUCK" not in peer.gd2("health").out, "the finding ends", every=1)
        peer.gd2_done("volume", "heal", "v", "--wait")
    peer.gd2_done(*replacement(1))
