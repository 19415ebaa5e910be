"""Checks and repairs while a pool is upgraded from release 0.9.0."""

import random
import signal
from typing import Any

import pytest
from kit import damage
from kit.checks import listed, make, run, settle, through_fresh_mount
from kit.damage import MIB, Vandal
from kit.old_releases import unpacked
from kit.peer import Peer
from kit.pool import MakePool, Pool
from kit.waiting import until
from releases import RELEASES

pytestmark = [pytest.mark.real, pytest.mark.timeout(600)]

REFUSED = (1, True, 400, True)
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
        peer.program = [*unpacked(tmp_path_factory.getbasetemp(), release), *peer.program]
    return pool.start().form()


def upgrade(pool: Pool, peer: Peer) -> None:
    peer.kill(signal.SIGTERM)
    peer.program = peer.program[-1:]
    peer.start().ready()
    pool.whole()


def repair_outcomes(peer: Peer, volume: str) -> tuple[int, bool, int, bool]:
    """Request a repair with gd2 and over REST. A refusal must name the upgrade as its cause."""
    ran = peer.gd2("-y", "volume", "repair", volume, "--wait")
    answer = peer.call("POST", f"/v1/volumes/{volume}/repair", {})
    return (
        ran.code,
        "requires gd2raft 1.0.0" in ran.prose,
        answer.status,
        "old-peer" in str(answer.body),
    )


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

    # The first peer carries out the checks, so they run on 0.9.0 first and then on this release.
    for peer in (pool[1], pool[0]):
        upgrade(pool, peer)
        for name in volumes:
            pool.online(name)
            assert listed(peer.get(f"/v1/volumes/{name}/check")) == found[name]
            assert listed(run(pool, "check", name, "--deep")) == found[name]

    def upgraded_peer_leads() -> bool:
        if pool.leader() is pool[2]:
            pool[2].restart()
        return pool.leader() is not pool[2]

    until(upgraded_peer_leads, "an upgraded peer leads")
    pool.whole()
    for name in volumes:
        assert repair_outcomes(pool[1], name) == REFUSED

    upgrade(pool, pool[2])
    for name, (vandal, original) in volumes.items():
        pool.online(name)
        repaired = pool[0].gd2("-y", "volume", "repair", name, "--wait")
        assert repaired.code == 0, repaired
        assert run(pool, "check", name, "--deep")["result"] == "consistent"
        damage.assert_bricks_agree(vandal.sets, dispersed=name != "replica3")
        assert through_fresh_mount(pool, name) == original


def test_an_upgraded_peer_refuses_a_repair_while_release_0_9_0_leads(old_pool: Pool) -> None:
    pool = old_pool
    vandal, _ = filled(pool, "replica3")
    damage.flip(vandal.sets[0][1] / "d/flipped", 100)
    assert run(pool, "check", "replica3", "--deep")["repairable-count"] == 1
    upgrade(pool, pool[1])
    assert pool.leader() is not pool[1]
    assert repair_outcomes(pool[1], "replica3") == REFUSED
