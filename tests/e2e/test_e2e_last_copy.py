"""The only source of a pending heal cannot leave its set, and the refusal's advice works."""

import os
import shutil

import pytest
from kit.backups import findings, power_off
from kit.network import reaches_all
from kit.peer import Peer
from kit.pool import MakePool, Pool
from kit.repair import kill_machine

from bench.rig.waiting import until

pytestmark = pytest.mark.real


def volume(peer: Peer, line: str) -> None:
    peer.gd2_done("volume", *line.split())


def refused(peer: Peer, line: str) -> str:
    ran = peer.gd2("volume", *line.split())
    assert ran.code == 1 and "still needs" in ran.err, ran
    return ran.err


def second_is_behind(pool: Pool, name: str, count: int, **layout: int) -> list[str]:
    """The bricks of a new volume whose file is "old" on the second one, and "new" on the others."""
    peer = pool[0]
    made = pool.made(name, peers=[0] * count, **layout)
    bricks = [f"{b['host']}:{b['path']}" for b in made["subvols"][0]["bricks"]]
    volume(peer, f"heal {name} disable")
    mount = pool.mount(name)
    until(lambda: (mount.path / "file").write_text("old"), "the volume is writable")
    until(
        lambda: (peer.brick_directory(f"{name}-1") / "file").stat().st_size,
        "the second brick has the file",
    )
    volume(peer, f"reset-brick {name} {bricks[1]} start accept-loss")
    (mount.path / "file").write_text("new")
    mount.detach()
    volume(peer, f"reset-brick {name} {bricks[1]} {bricks[1]} commit force")
    return bricks


def test_the_last_complete_copy_stays_until_it_is_copied_or_given_up(make_pool: MakePool) -> None:
    pool = make_pool(1)
    peer = pool[0]
    peer.altered(
        "import gd2raft.steps.brick_redundant as step; step.HEAL_S = 0", after_imports=True
    )
    pool.start()

    good, _ = second_is_behind(pool, "rep", 2, replica=2)
    remove = f"remove-brick rep replica 1 {good} force"
    refused(peer, remove)
    refused(peer, f"reset-brick rep {good} start")
    refused(peer, f"replace-brick rep {good} {good}-new commit force")
    volume(peer, "heal rep enable")

    def removed_after_heal() -> bool:
        volume(peer, "heal rep")
        volume(peer, remove)
        return True

    until(removed_after_heal, "the brick may go", every=0.5)
    assert (peer.brick_directory("rep-1") / "file").read_text() == "new"

    good, _, arbiter = second_is_behind(pool, "arb", 3, replica=2, arbiter=1)
    shutil.move(peer.brick_directory("arb"), peer.brick_directory("dead"))
    assert "remove-brick arb replica 1" in refused(peer, f"reset-brick arb {good} start")
    volume(peer, f"remove-brick arb replica 1 {good} {arbiter} force accept-loss")
    assert (pool.mount("arb").path / "file").read_text() == "old"

    good, behind, _ = second_is_behind(pool, "ec", 3, disperse=3, disperse_redundancy=1)
    refused(peer, f"reset-brick ec {good} start")
    volume(peer, f"reset-brick ec {behind} start")


def test_a_forced_peer_replace_neither_drops_nor_overwrites_the_last_complete_copy(
    make_pool: MakePool,
) -> None:
    pool = make_pool(2)
    peer, lost = pool.peers
    peer.altered(
        "import gd2raft.steps.brick_redundant as step; step.HEAL_S = 0", after_imports=True
    )
    pool.start().form()
    pool.made("v", peers=(1, 0, 0), replica=2, arbiter=1)
    volume(peer, "heal v disable")
    mount, behind = pool.mount("v"), peer.brick_directory("v")
    reaches_all(mount.path, "old", [behind, lost.brick_directory("v")])
    volume(peer, f"reset-brick v {peer.brick('v')} start accept-loss")
    (mount.path / "new").write_text("new")
    mount.detach()
    volume(peer, f"reset-brick v {peer.brick('v')} {peer.brick('v')} commit force")
    kill_machine(lost)
    shutil.rmtree(lost.state)
    disk = lost.brick_directory("v").rename(lost.brick_directory("unmounted"))
    lost.start().ready()
    until(lambda: not all(p["online"] for p in peer.peers()), "the lost peer is offline")

    replace = ("peer", "replace", lost.address, lost.address, "force")
    assert "mount the disk" in peer.gd2(*replace).err
    disk.rename(lost.brick_directory("v"))
    until(lambda: len(lost.peers()) == 1, "the refused daemon is a pool of one again")
    peer.gd2_done(*replace)
    assert "trusted.afr.v-client-0" not in os.listxattr(behind), "each copy blames the other"
    volume(peer, "heal v enable")

    def healed() -> bool:
        peer.call("POST", "/v1/volumes/v/heal")
        return (behind / "new").read_text() == "new"

    until(healed, "the other copy matches the one that was kept", every=0.5)


@pytest.mark.parametrize("maintenance", [True, False])
def test_a_copy_that_is_known_to_have_missed_writes_does_not_silently_become_the_only_one(
    make_pool: MakePool, maintenance: bool
) -> None:
    pool = make_pool(2)
    lost, survivor = pool.peers
    survivor.altered(
        "import gd2raft.steps.brick_redundant as step; step.HEAL_S = 0", after_imports=True
    )
    pool.start().form()
    pool.made("v", replica=2)
    mount = pool.mount("v")
    reaches_all(mount.path, "old", [peer.brick_directory("v") for peer in pool.peers])
    if maintenance:
        lost.gd2_done("peer", "maintenance", survivor.address, "enter", "--wait")
    else:
        volume(lost, "heal v disable")
        power_off(survivor)
    (mount.path / "new").write_text("new")
    mount.detach()
    if not maintenance:
        survivor.start().ready()
        pool.whole()
        until(lambda: "HEAL_PENDING" in findings(survivor), "the survivor knows of the heal")
    power_off(lost)
    survivor.gd2_done("cluster", "recover", "begin")
    if maintenance:
        survivor.gd2_done("peer", "maintenance", survivor.address, "exit")

    remove = f"remove-brick v replica 1 {lost.brick('v')} force"
    refusal = refused(survivor, remove)
    assert ("stopped for maintenance" if maintenance else "waiting for self-heal") in refusal
    assert "add accept-loss" in refusal
    volume(survivor, f"{remove} accept-loss")
