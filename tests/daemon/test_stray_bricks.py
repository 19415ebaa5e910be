"""A peer offers a directory on its disks for adoption only if it is a missing brick's current one."""

import asyncio
from pathlib import Path

import pytest
from devices_kit import device
from msgspec.structs import replace
from pool_kit import peer_id
from shapes_kit import report_brick, report_offline
from stamps_kit import Machine

from gd2raft import mount_table
from gd2raft.core import model
from gd2raft.core.monitoring import conditions
from gd2raft.core.monitoring.conditions import Reason
from gd2raft.core.restored_bricks import misplaced, restored_copies
from gd2raft.core.restored_bricks.misplaced import Stray, Strays
from gd2raft.core.storage import devices
from gd2raft.daemon.controllers.restored_bricks import stray_bricks
from gd2raft.devices.loop_device import Mark, write_mark

pytestmark = pytest.mark.root


@pytest.fixture
def machine(tmp_path, monkeypatch) -> Machine:
    made = Machine(tmp_path, monkeypatch)
    claim = model.BrickClaim(volume="v", brick="b2")
    made.pool.store(model.brick_key(peer_id(2), "/b2"), claim)
    return made


def published(machine: Machine) -> Strays:
    asyncio.run(stray_bricks.reconcile(machine))
    return misplaced.stored(machine.view(), machine.peer_id)


def loop_device(machine: Machine, number: int, path: Path) -> str:
    record = replace(device(number), path=str(path))
    machine.pool.store(devices.device_key(record.id), record)
    return record.id


def test_a_directory_is_published_only_while_its_brick_is_missing(machine):
    found = Strays(bricks={"b2": Stray(volume="v", path=machine.put("b2", "b2"))})
    report_brick(machine.pool, 2, "BRICK_OFFLINE", reason=Reason.STOPPED)
    assert asyncio.run(stray_bricks.reconcile(machine)) is None
    assert published(machine) == Strays()
    report_brick(machine.pool, 2, "BRICK_OFFLINE", reason=Reason.NO_DISK)
    assert published(machine) == found
    assert asyncio.run(stray_bricks.reconcile(machine)) == stray_bricks.LOOK_S
    assert published(machine) == found
    machine.pool.store(conditions.key_of(peer_id(2)), conditions.Conditions())
    published(machine)
    assert machine.pool.get(misplaced.key_of(machine.peer_id)) is None
    suspects = restored_copies.RestoredCopies(
        bricks={"b2": restored_copies.RestoredCopy(volume="v")}
    )
    machine.pool.store(restored_copies.key_of(peer_id(2)), suspects)
    assert published(machine) == found


def test_a_backup_of_a_brick_is_not_published(machine):
    machine.put("b2", "b2")
    report_offline(machine.pool, 2)
    machine.change("b2", epoch=1)
    assert published(machine) == Strays()


def test_the_disks_are_searched_again_when_a_mount_has_changed(machine):
    report_offline(machine.pool, 2)
    assert published(machine) == Strays()
    machine.put("b2", "b2")
    assert published(machine) == Strays()
    machine.mounts.append(mount_table.Mount("7:1", "/", f"{machine.disk}2", "xfs", "/dev/a", ""))
    assert list(published(machine).bricks) == ["b2"]


def test_the_device_of_a_missing_brick_is_found_by_its_own_marker(machine):
    lost = loop_device(machine, 2, Path("/srv/images"))
    machine.change("b2", device=lost)
    report_offline(machine.pool, 2)
    directory = machine.disk / "images"
    directory.mkdir(parents=True)
    write_mark(str(directory), Mark(lost, peer_id(2)))
    write_mark(str(machine.disk), Mark("another device", peer_id(2)))
    assert published(machine) == Strays(devices={lost: str(directory)})


def test_a_disk_in_another_devices_place_is_published_unless_its_own_device_is_in_use(machine):
    machine.disk.mkdir()
    for number, fields in ((1, {"provisioner": "lvm"}), (3, {"lost": True})):
        unwatched = replace(device(number, **fields), peer_id=machine.peer_id)
        machine.pool.store(devices.device_key(unwatched.id), unwatched)
    own = loop_device(machine, 4, machine.disk)
    other = loop_device(machine, 2, Path("/srv/images"))
    assert asyncio.run(stray_bricks.reconcile(machine)) == stray_bricks.LOOK_S
    write_mark(str(machine.disk), Mark(own, peer_id(4)))
    assert asyncio.run(stray_bricks.reconcile(machine)) is None
    write_mark(str(machine.disk), Mark(other, peer_id(2)))
    assert published(machine) == Strays(devices={other: str(machine.disk)})
    machine.change("b2", device=other)
    space = devices.Space(brick="b2", volume="v", path="/b2", size=1, pool=1)
    machine.pool.store(devices.space_key(other, "b2"), space)
    assert published(machine) == Strays()


def test_a_devices_own_directory_is_no_stray_but_another_with_its_marker_is(machine):
    own = loop_device(machine, 4, machine.disk / "images")
    (machine.disk / "images").mkdir(parents=True)
    write_mark(str(machine.disk / "images"), Mark(own, peer_id(4)))
    wanted = [devices.find(machine.view(), own)]

    def found() -> dict[str, str]:
        return asyncio.run(stray_bricks._find_devices(machine.peer_id, machine.mounts, wanted))

    assert found() == {}
    write_mark(str(machine.disk), Mark(own, peer_id(4)))
    assert found() == {own: str(machine.disk)}
