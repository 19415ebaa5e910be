"""Checks and repairs while a pool is upgraded from release 0.9.0."""

import random
from typing import Any

import pytest
from kit import damage
from kit.checks import listed, make, run, settle, through_fresh_mount
from kit.damage import MIB, Vandal
from kit.old_releases import unpacked, upgrade_all
from kit.pool import MakePool, Pool
from releases import RELEASES

pytestmark = [pytest.mark.real, pytest.mark.timeout(600)]

FILES = {"empty": 0, "small": 5, "d/flipped": 2 * MIB + 5, "d/sound": MIB + 1}


def filled(pool: Pool, layout: str) -> tuple[Vandal, dict[str, Any]]:
    vandal, mount = make(pool, layout), pool.mount(layout)
    (mount.path / "d").mkdir()
    for name, size in FILES.items():
        (mount.path / name).write_bytes(random.Random(name).randbytes(size))
    (mount.path / "link").symlink_to("small")
    (mount.path / "d/second-name").hardlink_to(mount.path / "small")
    original = damage.contents_of(mount.path)
    settle(vandal, mount)
    return vandal, original


@pytest.fixture
def old_pool(make_pool: MakePool, tmp_path_factory: pytest.TempPathFactory) -> Pool:
    (release,) = (each for each in RELEASES if str(each) == "0.9.0")
    pool = make_pool(3)
    for peer in pool.peers:
        peer.program = [*unpacked(tmp_path_factory, release), *peer.program]
    return pool.start().form()


def test_damage_that_release_0_9_0_found_is_repaired_after_the_upgrade(old_pool: Pool) -> None:
    pool = old_pool
    volumes = {layout: filled(pool, layout) for layout in ("replica3", "disperse42")}
    found = {}
    for name, (vandal, _) in volumes.items():
        victim = vandal.sets[0][1]
        damage.flip(victim / "d/flipped", 100)
        kind = "contents" if name == "replica3" else "fragment"
        found[name] = [(kind, "/d/flipped", [victim.name], True)]
        assert listed(run(pool, "check", name, "--deep")) == found[name]

    upgrade_all(pool)
    for name, (vandal, original) in volumes.items():
        pool.online(name)
        assert listed(pool[1].get(f"/v1/volumes/{name}/check")) == found[name]
        assert listed(run(pool, "check", name, "--deep")) == found[name]
        repaired = pool[0].gd2("-y", "volume", "repair", name, "--wait")
        assert repaired.code == 0, repaired
        assert run(pool, "check", name, "--deep")["result"] == "consistent"
        damage.assert_bricks_agree(vandal.sets, dispersed=name != "replica3")
        assert through_fresh_mount(pool, name) == original
