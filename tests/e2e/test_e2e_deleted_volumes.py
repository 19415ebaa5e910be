"""A deleted volume leaves nothing behind on a peer, even if its brick shared a process."""

import pytest
from kit import disks
from kit.network import health_says
from kit.pool import MakePool

from bench.rig.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.timeout(300)]


def test_a_brick_with_bitrot_detection_frees_its_disk_or_health_says_how(
    make_pool: MakePool,
) -> None:
    pool = make_pool(1, "namespaces").start().form()
    peer, names = pool[0], ("a", "b", "c")
    disk = disks.mount_new_disk(peer, "mkfs.xfs")
    peer.gd2_done("device", "add", peer.address, disk, "provisioner", "loop", "size", "6GB")
    peer.gd2_done("volume", "set", "all", "cluster.brick-multiplex", "on")
    for name in names:
        peer.gd2_done("volume", "create", name, "size", "1GB")
        peer.gd2_done("volume", "start", name)
        peer.gd2_done("volume", "bitrot", name, "enable")
        peer.gd2_done("volume", "stop", name)
    for name in names:
        peer.gd2_done("volume", "start", name)
    (pid,) = {pid for name in names for pid in pool.online(name).values()}

    def signer_is_connected() -> bool:
        """Each brick's changelog accepts one connection from the signer."""
        sockets = disks.shell(peer, "cat /proc/net/unix").splitlines()
        return sum(" 03 " in line and "/changelog-" in line for line in sockets) >= len(names)

    until(signer_is_connected, "the signer reads all changelogs")
    peer.gd2_done("volume", "stop", "b")
    # GlusterFS releases the brick only if it wins a race with each earlier exit of the signer.
    if (deleted := peer.gd2("volume", "delete", "b")).code:
        assert f"kill -KILL {pid}" in deleted.err
        health_says(peer, "SPACE_NOT_FREED", f"kill -KILL {pid}")
        disks.shell(peer, f"kill -KILL {pid}")
    until(lambda: len(list(peer.machine.seen(disk).glob("*.img"))) == 2, "the space is freed")
    assert pool.online("a") and pool.online("c")


def test_the_note_of_a_job_goes_with_its_volume(make_pool: MakePool) -> None:
    pool = make_pool(1).start().form()
    notes = pool[0].state / "jobs"
    for name in ("gone", "kept"):
        pool.made(name, peers=(0, 0))
        pool[0].gd2_done("volume", "rebalance", name, "start", "--wait")
    assert (notes / "gone.json").exists()
    pool.remove("gone")
    until(lambda: not (notes / "gone.json").exists(), "the note is removed")
    assert (notes / "kept.json").exists()
