"""A disk in the wrong place, or one that LVM hides, is never taken for a lost disk."""

import asyncio
import errno
import os
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
from devices_kit import device
from msgspec.structs import replace
from pool_kit import Pool, peer_id
from shapes_kit import report, report_offline

from bench.simulation.memberships import KnownPool
from gd2raft.commands.step_kinds import DropDevice, FindDevice, MakeStorage, SetUpDevice
from gd2raft.core.storage import devices
from gd2raft.devices import lvm_report, lvm_watch, wrong_disks
from gd2raft.devices.loop_device import MARK, Mark, make_nodes, write_mark
from gd2raft.devices.manager import Storage
from gd2raft.devices.run_command import ProvisionFailed, ProvisionRefused, WrongDisk

FIRST, SECOND = device(1).id, device(2).id


def successor(path: object, provisioner: str = "loop") -> Storage:
    """Return the storage of node3, in a pool whose other peers are offline and have a device at `path`."""
    pool = Pool(3)
    for number in (1, 2):
        record = replace(device(number, provisioner=provisioner), path=str(path))
        pool.store(devices.device_key(record.id), record)
        report_offline(pool, number)
    known = KnownPool(peer_id(3), pool)  # type: ignore[arg-type]
    return Storage(membership=known, mounts_directory=Path("/m"), forbidden=(), on_mounted=print)


def forced_search(path: object, provisioner: str = "loop") -> FindDevice:
    return FindDevice(provisioner=provisioner, device=FIRST, path=str(path), may_be_lost=True)


@pytest.mark.fast
def test_force_does_not_give_a_disk_up_if_the_wrong_peer_was_named(tmp_path: Path) -> None:
    storage = successor(tmp_path)
    assert asyncio.run(storage.find(forced_search(tmp_path)))["lost"]
    write_mark(str(tmp_path), Mark(SECOND, peer_id(2)))
    with pytest.raises(ProvisionRefused, match=f"but that of node2:{tmp_path}") as caught:
        asyncio.run(storage.find(forced_search(tmp_path)))
    assert "if you meant to replace node2" in caught.value.hint


@pytest.mark.fast
@pytest.mark.parametrize(
    ("provisioner", "owner", "hint"),
    [
        ("loop", 1, "mount that disk at /disk"),
        ("lvm", 1, ""),
        ("lvm", 2, "if you meant to replace node2"),
        ("loop", 3, ""),
    ],
)
def test_a_successor_may_have_its_own_disks_and_the_lost_peers_under_lvm(
    provisioner: str, owner: int, hint: str
) -> None:
    pool = Pool(3)
    lost = device(1, provisioner=provisioner)
    other = replace(device(owner, provisioner=provisioner), id="f" * 32)
    for record in (lost, other):
        pool.store(devices.device_key(record.id), record)
    report_offline(pool, 2)
    found = ["of another pool", other.id]
    wrong_disks.check_successor(pool.view(), peer_id(3), "removed meanwhile", found)
    if not hint:
        wrong_disks.check_successor(pool.view(), peer_id(3), lost.id, found)
        return
    with pytest.raises(ProvisionRefused) as caught:
        wrong_disks.check_successor(pool.view(), peer_id(3), lost.id, found)
    assert hint in caught.value.hint


@pytest.mark.fast
def test_a_successor_may_see_a_shared_disk_that_its_own_peer_still_has() -> None:
    pool = Pool(3)
    for number in (1, 2):
        record = device(number, provisioner="lvm")
        pool.store(devices.device_key(record.id), record)
    wrong_disks.check_successor(pool.view(), peer_id(3), FIRST, [SECOND])
    report(pool, peer_id(2), "DEVICE_MISSING", "machine")
    with pytest.raises(ProvisionRefused, match="but that of node2"):
        wrong_disks.check_successor(pool.view(), peer_id(3), FIRST, [SECOND])


@pytest.mark.fast
def test_a_mount_says_whose_disk_is_there_or_where_its_own_belongs(tmp_path: Path) -> None:
    storage = successor(tmp_path)
    part = MakeStorage(
        provisioner="loop",
        device=FIRST,
        device_path=str(tmp_path),
        brick="b",
        mount=str(tmp_path / "m"),
        size=1,
        pool=1,
        metadata=0,
    )
    with pytest.raises(ProvisionFailed, match=f"mount the device's disk at {tmp_path}$"):
        asyncio.run(storage._mount(part))
    write_mark(str(tmp_path), Mark(SECOND, peer_id(2)))
    with pytest.raises(WrongDisk, match=f"mount that disk at {tmp_path} on node2"):
        asyncio.run(storage._mount(part))


@pytest.mark.fast
def test_adding_a_used_directory_names_its_owner_or_its_images(tmp_path: Path) -> None:
    storage = successor(tmp_path)
    added = SetUpDevice(provisioner="loop", device="n" * 32, path=str(tmp_path), size=0)
    (tmp_path / "abc.img").touch()
    write_mark(str(tmp_path), Mark(SECOND, peer_id(2)))
    with pytest.raises(ProvisionRefused, match="holds the disk of node2") as caught:
        asyncio.run(storage.set_up(added))
    assert MARK not in caught.value.hint
    write_mark(str(tmp_path), Mark("of a forgotten pool", "its peer"))
    with pytest.raises(ProvisionRefused, match=r"the files of 1 brick: abc\.img") as caught:
        asyncio.run(storage.set_up(added))
    assert f"mount -o loop,ro,nouuid {tmp_path}/abc.img" in caught.value.hint


@pytest.mark.fast
@pytest.mark.parametrize("code", [errno.EIO, errno.EACCES])
def test_only_a_dead_disk_is_dropped_without_removing_its_marker(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, code: int
) -> None:
    def fail(path: Path) -> bytes:
        raise OSError(code, os.strerror(code))

    storage = successor(tmp_path)
    monkeypatch.setattr(Path, "read_bytes", fail)
    drop = storage.drop(DropDevice(provisioner="loop", device=FIRST, path=str(tmp_path)))
    if code == errno.EIO:
        asyncio.run(drop)
    else:
        with pytest.raises(ProvisionFailed, match="can't be read"):
            asyncio.run(drop)


@pytest.fixture
def moved_disk(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[str]:
    """Yield a disk with the first device's volume group, for an LVM that sees no other disk."""
    if os.geteuid() or not shutil.which("lvm") or not Path("/dev/loop-control").exists():
        pytest.skip("this needs root, LVM and loop devices")
    make_nodes()
    image = tmp_path / "disk"
    image.touch()
    os.truncate(image, 64 << 20)
    disk = subprocess.check_output(["losetup", "--find", "--show", image], text=True).strip()
    try:
        (tmp_path / "lvm.conf").write_text(
            f'devices {{ use_devicesfile = 0 global_filter = ["a|^{disk}$|", "r|.*|"] '
            "obtain_device_list_from_udev = 0 }\nglobal { activation = 0 }\n"
        )
        monkeypatch.setenv("LVM_SYSTEM_DIR", str(tmp_path))
        subprocess.run(["lvm", "vgcreate", "-qq", f"vg_{FIRST}", disk], check=True)
        yield disk
    finally:
        subprocess.run(["losetup", "--detach", disk], check=True)


@pytest.mark.system
def test_force_does_not_give_up_a_disk_that_the_devices_file_hides(
    tmp_path: Path, moved_disk: str
) -> None:
    storage, search = successor(moved_disk, "lvm"), forced_search(moved_disk, "lvm")
    with pytest.raises(ProvisionRefused, match="but that of node1"):
        asyncio.run(storage.find(replace(search, device=SECOND)))

    settings = tmp_path / "lvm.conf"
    settings.write_text(settings.read_text().replace("devicesfile = 0", "devicesfile = 1"))
    (tmp_path / "devices").mkdir()
    (tmp_path / "devices/system.devices").write_text("VERSION=1.1.1\n")
    assert not asyncio.run(lvm_report.disks([FIRST]))
    with pytest.raises(ProvisionRefused, match=f"run `vgimportdevices vg_{FIRST}`"):
        asyncio.run(storage.find(search))
    ((code, text),) = asyncio.run(lvm_watch._disk_problems(device(1), []))
    assert code.name == "DEVICE_MISPLACED" and moved_disk in text

    subprocess.run(["lvm", "vgimportdevices", f"vg_{FIRST}"], check=True)
    assert asyncio.run(storage.find(search)) == {"mounts": "/m"}
