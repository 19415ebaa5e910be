"""Snapshots and clones of real bricks on btrfs and on loop devices. LVM is in lvm_in_guest.py."""

import os
from collections.abc import Iterator

import pytest
from kit.disks import LoopDevices, Subvolumes, shell
from kit.pool import MakePool, Pool, open_pool
from kit.snapshots import Scenario, checksums, fill
from kit.traps import WITH_TRAPS, Points, arm, disarm, everywhere, midway, on_disks
from searches import long_only

from bench.rig.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.timeout(400)]

BACKENDS = {"btrfs": Subvolumes, "loop": LoopDevices}


@pytest.fixture(scope="module", params=BACKENDS)
def scenario(
    request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[Scenario]:
    with open_pool(2, tmp_path_factory.mktemp("p"), "namespaces") as pool:
        for peer in pool.peers:
            peer.altered(WITH_TRAPS, after_imports=True)
        yield Scenario(BACKENDS[request.param](pool.start().form().peers), "v")


def test_snapshots_are_one_instant_and_can_be_cloned_and_restored_after_a_reboot(
    scenario: Scenario,
) -> None:
    scenario.snapshot_clone_reboot_and_restore()


def test_a_command_whose_disk_operation_fails_leaves_nothing_behind(scenario: Scenario) -> None:
    scenario.interrupt_each_command(on_disks("fail"))


def test_a_daemon_that_dies_in_a_command_leaves_nothing_behind(scenario: Scenario) -> None:
    scenario.interrupt_each_command(midway("die"))


@long_only
@pytest.mark.timeout(1200)
@pytest.mark.parametrize(("how", "peer"), [("die", 0), ("fail", 0), ("die", 1)])
def test_an_interruption_at_any_point_leaves_nothing_behind(
    scenario: Scenario, how: str, peer: int
) -> None:
    scenario.interrupt_each_command(everywhere(how, peer))


def test_a_clone_of_a_volume_can_be_snapshotted_and_restored_itself(scenario: Scenario) -> None:
    scenario.post("volumes/v/clone", name="copy")
    scenario.post("volumes/copy/start")
    scenario.post("snapshots", volname="copy", snapname="s")
    with scenario.mounted("copy") as root:
        assert checksums(root) == scenario.brick_checksums()
        fill(root)
    scenario.post("volumes/copy/stop")
    scenario.post("snapshots/s/restore")
    assert scenario.brick_checksums("copy") == scenario.brick_checksums()
    scenario.peer.must("DELETE", "/v1/snapshots/s")
    scenario.peer.must("DELETE", "/v1/volumes/copy")
    scenario.wait_for_contents(scenario.bare)


def test_unsuitable_disks_are_named_and_copies_without_a_record_are_reported(
    make_pool: MakePool,
) -> None:
    pool: Pool = make_pool(1, "namespaces")
    (peer,) = pool.peers
    peer.altered("import gd2raft.devices.snapshots.watch as w; w.SETTLE_S = 0", after_imports=True)
    pool.start()
    Subvolumes([peer]).create("good")
    peer.must("POST", "/v1/volumes/good/start")
    disk = peer.directory / "disk"

    whole = os.statvfs(peer.machine.seen(disk))
    size = peer.get("/v1/volumes/good/status")["size"]["capacity"]
    assert size == whole.f_blocks * whole.f_frsize, "two subvolumes of one disk count once"

    def refusal(volume: str) -> str:
        return peer.call("POST", "/v1/snapshots", {"volname": volume, "snapname": "s"}).message

    shell(peer, f"mount -t tmpfs none {peer.bricks}")
    pool.made("memory")
    output = refusal("memory")
    assert peer.brick("memory") in output and "(tmpfs on none) cannot make snapshots" in output
    output = peer.gd2_done("snapshot", "schedule", "memory", "--daily", "1").err
    assert peer.brick("memory") in output and "will fail" in output and "(tmpfs on none)" in output
    output = peer.gd2_done("volume", "add-brick", "memory", peer.brick("more"), "force").err
    assert peer.brick("more") in output and "will fail" in output
    peer.gd2_done("snapshot", "schedule", "memory", "off")

    shell(peer, f"fallocate -l 7000M {disk}/big; sync -f {disk}")
    assert "% full" in refusal("good")
    shell(peer, f"rm {disk}/big; sync -f {disk}")

    stray = f".gd2-copies/gd2_{peer.id[:8]}_{32 * 'a'}"
    shell(peer, f"mkdir {disk}/.gd2-copies; btrfs subvolume create {disk}/{stray}")
    peer.must("POST", "/v1/snapshots", {"volname": "good", "snapname": "s"})
    (found,) = until(
        lambda: [f for f in peer.get("/v1/health")["findings"] if f["code"] == "SPACE_NOT_FREED"],
        "health reports the stray subvolume",
    )
    assert stray in found["what"]


SLOW_MOUNTS = """
import asyncio
from gd2raft.devices.snapshots import keeper, mounting
mount, unmount = mounting.mount, mounting.unmount

async def slow_mount(copy, location):
    await mount(copy, location)
    if not copy.mounted:
        await asyncio.sleep(keeper.GATHER_S)

async def logged_unmount(copy, location, **named):
    if mounting.is_mounted(copy.mount):
        keeper.log.info("a mounted copy is unmounted")
    await unmount(copy, location, **named)

mounting.mount, mounting.unmount = slow_mount, logged_unmount
"""
"""Makes the first upkeep of a new copy begin while an activation is mounting that copy."""


def test_a_new_snapshot_stays_mounted_while_it_is_being_activated(make_pool: MakePool) -> None:
    pool: Pool = make_pool(1, "namespaces")
    (peer,) = pool.peers
    peer.altered(SLOW_MOUNTS, after_imports=True)
    pool.start()
    Subvolumes([peer]).create("v")
    peer.must("POST", "/v1/volumes/v/start")
    peer.must("POST", "/v1/snapshots", {"volname": "v", "snapname": "s"})
    peer.must("POST", "/v1/snapshots/s/activate")
    assert "a mounted copy is unmounted" not in peer.log.read_text()
    peer.must("POST", "/v1/snapshots/s/deactivate")
    assert "a mounted copy is unmounted" in peer.log.read_text()


SLOW_UNDO = """
import asyncio
undo = restore.undo

async def slow_undo(exchange):
    await asyncio.sleep(2)
    await undo(exchange)
    keeper.log.info("the restore is undone")

restore.undo = slow_undo
"""


@long_only
def test_a_peer_that_died_in_a_restore_undoes_it_before_its_brick_starts(
    make_pool: MakePool,
) -> None:
    pool: Pool = make_pool(2, "namespaces")
    first, second = pool.peers
    second.altered(WITH_TRAPS + SLOW_UNDO, after_imports=True)
    scenario = Scenario(Subvolumes(pool.start().form().peers), "v")
    scenario.post("snapshots", volname="v", snapname="s")
    with scenario.mounted("v") as root:
        current = fill(root, 20)
    scenario.post("volumes/v/stop")
    arm(second, Points("die", "rename 2"), ())
    assert first.call("POST", "/v1/snapshots/s/restore").status >= 400
    assert disarm(second) and second.ended() == 9
    scenario.post("volumes/v/start")

    earlier = len(second.log.read_text())
    second.start().ready()
    pool.online("v")
    before_the_brick = second.log.read_text()[earlier:].partition("process online")[0]
    assert "the restore is undone" in before_the_brick
    assert scenario.brick_checksums() == current
