"""The commands that create bricks, and bricks on real loop devices.

The real LVM runs in tests/e2e/lvm_in_guest.py.
"""

import asyncio
import os
import subprocess
from collections.abc import Iterator
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import msgspec
import pytest
from brick_kit import ME, Context

from gd2raft.commands.step_kinds import DropDevice, MakeStorage, MeasureDevice, SetUpDevice
from gd2raft.core.model import BrickClaim
from gd2raft.core.storage.devices import Device
from gd2raft.devices import command_lines, lvm_report
from gd2raft.devices.loop_device import MARK, Loop, Mark, check_mark, make_sparse, write_mark
from gd2raft.devices.lvm import Lvm, check_disk
from gd2raft.devices.run_command import DeviceAway, NotInstalled, ProvisionFailed, run
from gd2raft.mount_table import is_mounted
from gd2raft.steps import storage_steps
from gd2raft.steps.step import StepFailed

DEVICE, BRICK = "d" * 32, "b" * 32
GIB, MIB = 1 << 30, 1 << 20
LVM = MakeStorage(
    provisioner="lvm",
    device=DEVICE,
    device_path="/dev/sdb",
    brick=BRICK,
    mount=f"/m/{BRICK}",
    size=GIB,
    pool=2 * GIB,
    metadata=12 * MIB,
)


def text(*commands: tuple[str, ...]) -> list[str]:
    return [" ".join(words) for words in commands]


@pytest.mark.fast
def test_a_disk_becomes_a_volume_group_as_with_heketi() -> None:
    assert text(*command_lines.lvm_set_up(DEVICE, "/dev/sdb")) == [
        "lvm pvcreate -qq --metadatasize=128M --dataalignment=256K /dev/sdb",
        f"lvm vgcreate -qq --physicalextentsize=4M vg_{DEVICE} /dev/sdb",
    ]


@pytest.mark.fast
def test_a_brick_is_a_thin_volume_with_xfs() -> None:
    assert text(
        *command_lines.lvm_make(LVM), command_lines.lvm_mount(LVM), command_lines.lvm_activate(LVM)
    ) == [
        f"lvm lvcreate -qq --autobackup n --poolmetadatasize 12288K --poolmetadataspare n --chunksize 256K --size 2097152K "
        f"--thin vg_{DEVICE}/tp_{BRICK} --virtualsize 1048576K --name brick_{BRICK}",
        f"mkfs.xfs -q -f -i size=512 -n size=8192 /dev/mapper/vg_{DEVICE}-brick_{BRICK}",
        f"mount -t xfs -o rw,inode64,noatime,nouuid,wsync,nosuid,nodev /dev/mapper/vg_{DEVICE}-brick_{BRICK} /m/{BRICK}",
        f"lvm lvchange -qq --autobackup n -ay vg_{DEVICE}/brick_{BRICK}",
    ]
    arbiter = msgspec.structs.replace(LVM, arbiter=True)
    assert (
        "mkfs.xfs -q -f -i size=512,maxpct=100 -n size=8192"
        in text(*command_lines.lvm_make(arbiter))[1]
    )


@pytest.mark.fast
@pytest.mark.parametrize(
    "report",
    [
        "",
        "{}",
        '{"report": []}',
        '{"report": [{"vg": []}]}',
        '{"report": [{"pv": [{"vg_size": "x", "vg_extent_size": "1"}]}]}',
    ],
)
def test_unparsable_lvm_output_is_a_failure(report: str) -> None:
    with pytest.raises(ProvisionFailed, match="can't be parsed"):
        lvm_report.parse(report, "pv", lvm_report.Disk)


@pytest.mark.fast
def test_a_disk_that_returns_between_two_queries_does_not_count_as_empty(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    async def while_missing(devices: list[str]) -> list[lvm_report.Volume]:
        return []

    async def after_its_return(devices: list[str]) -> list[lvm_report.Disk]:
        return [lvm_report.Disk("/dev/sdb", f"vg_{DEVICE}", 4 * GIB, 4 * MIB, lv_count=2)]

    monkeypatch.setattr(lvm_report, "volumes", while_missing)
    monkeypatch.setattr(lvm_report, "disks", after_its_return)
    with pytest.raises(DeviceAway):
        asyncio.run(Lvm().unmake(LVM))


@pytest.mark.fast
def test_a_disk_must_be_a_block_device(tmp_path: Path) -> None:
    with pytest.raises(ProvisionFailed, match="is a directory, not a block device") as caught:
        check_disk(str(tmp_path))
    assert caught.value.hint == f"to use a directory, specify: {tmp_path} provisioner loop"
    with pytest.raises(ProvisionFailed, match="can't be used"):
        check_disk("/dev/nothing")


@pytest.mark.fast
def test_a_missing_failing_or_hanging_command_is_reported() -> None:
    with pytest.raises(ProvisionFailed, match="failed with exit status 3: ouch"):
        asyncio.run(run(("sh", "-c", "echo ouch >&2; exit 3")))
    with pytest.raises(ProvisionFailed, match="is not installed"):
        asyncio.run(run(("gd2-no-such-program",)))
    with pytest.raises(ProvisionFailed, match=r"did not finish within 0\.1 s"):
        # If either process survived, the call would outlast the test's own timeout.
        asyncio.run(run(("sh", "-c", "sleep 600 & sleep 600"), 0.1))


# loop


@pytest.fixture
def directory(tmp_path: Path) -> Iterator[Path]:
    disk = tmp_path / "disk"
    disk.mkdir()
    yield disk
    for mount in tmp_path.glob("m/*"):
        os.system(f"umount {mount} 2> /dev/null")


def loop(directory: Path, *known: str, own: Path | None = None) -> Loop:
    """Return a loop provisioner. `own` is the daemon's directory, by default next to the device's."""
    return Loop("p1", known, [own or directory.parent / "state"])


def part(directory: Path) -> MakeStorage:
    mount = str(directory.parent / "m" / BRICK)
    return MakeStorage(
        provisioner="loop",
        device=DEVICE,
        device_path=str(directory),
        brick=BRICK,
        mount=mount,
        size=GIB,
        pool=GIB,
    )


def set_up(
    directory: Path, device: str = DEVICE, size: int = 0, *known: str, own: Path | None = None
) -> dict[str, int]:
    return asyncio.run(
        loop(directory, *known, own=own).set_up(
            SetUpDevice(provisioner="loop", device=device, path=str(directory), size=size)
        )
    )


@pytest.mark.fast
def test_a_directory_becomes_a_device_once(directory: Path) -> None:
    assert (
        set_up(directory, size=2 * GIB)
        == set_up(directory, size=2 * GIB)
        == {"size": 2 * GIB, "extent": 4096}
    )
    with pytest.raises(ProvisionFailed, match=f"belongs to device {DEVICE}"):
        set_up(directory, "e" * 32, GIB, DEVICE)
    assert set_up(directory, "e" * 32, GIB)["size"] == GIB, (
        "what an earlier device of this peer left is no hindrance"
    )
    asyncio.run(
        loop(directory).drop(DropDevice(provisioner="loop", device=DEVICE, path=str(directory)))
    )
    assert list(directory.iterdir()), "another device's mark stays"
    asyncio.run(
        loop(directory).drop(DropDevice(provisioner="loop", device="e" * 32, path=str(directory)))
    )
    assert not list(directory.iterdir())


@pytest.mark.fast
def test_a_directory_is_measured_including_our_own_files_and_only_as_its_own_device(
    directory: Path,
) -> None:
    def measured(asked: int = 0) -> int:
        return asyncio.run(
            loop(directory).measure(
                MeasureDevice(provisioner="loop", device=DEVICE, path=str(directory), asked=asked)
            )
        )

    with pytest.raises(ProvisionFailed, match=f"does not belong to device {DEVICE}"):
        measured()
    set_up(directory)
    (directory / f"{BRICK}.img").write_bytes(b"x" * (8 * MIB))
    os.sync()
    found = os.statvfs(directory)
    free = found.f_bavail * found.f_frsize
    assert abs(measured() - (free + 8 * MIB)) < 64 * MIB and measured() % 4096 == 0, (
        "others write to this file system too"
    )
    assert measured(2 * GIB) == 2 * GIB
    assert measured(1 << 50) < 1 << 50, "what was asked for is not there any more"


@pytest.mark.fast
def test_a_directory_that_cannot_be_a_device_is_refused(directory: Path) -> None:
    for size, expected in (
        (1 << 50, "1 PiB is not possible .* only .* are free there"),
        (100 * MIB, "100 MiB is too small: the minimum is 1 GiB"),
        (10, "10 Bytes is too small: the minimum is 1 GiB"),
    ):
        with pytest.raises(ProvisionFailed, match=f"a device of {expected}$") as caught:
            set_up(directory, size=size)
        assert "omit the size" in caught.value.hint
    with pytest.raises(
        ProvisionFailed, match="/proc can't be a device: 0 Bytes are free there"
    ) as caught:
        set_up(Path("/proc"))
    assert "size" not in caught.value.hint, "none was given"
    for own in (directory.parent, directory, directory / "state"):
        with pytest.raises(ProvisionFailed, match="daemon's own directory"):
            set_up(directory, own=own)
    (directory / "file").write_text("")
    for wrong, why in (
        (directory / "file", "not a directory"),
        (directory / "none", "can't be used"),
    ):
        with pytest.raises(ProvisionFailed, match=why):
            set_up(wrong)


@pytest.fixture
def no_programs(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Simulate a machine without lvm2."""
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setattr("gd2raft.devices.run_command.SYSTEM_PATH", str(tmp_path))


@pytest.mark.fast
@pytest.mark.usefixtures("no_programs")
def test_without_lvm_nothing_is_created_and_undos_have_nothing_to_do() -> None:
    wanted = SetUpDevice(provisioner="lvm", device=DEVICE, path="/dev/nothing")
    asyncio.run(Lvm().undo_set_up(wanted))
    asyncio.run(Lvm().undo_make(LVM))
    for words in (
        Lvm().make(LVM),
        Lvm().unmake(LVM),
        Lvm().drop(DropDevice(provisioner="lvm", device=DEVICE, path="/dev/sdb")),
    ):
        with pytest.raises(NotInstalled, match="lvm is not installed"):
            asyncio.run(words)


@pytest.mark.fast
def test_a_directory_that_could_not_become_a_device_is_undone_silently(directory: Path) -> None:
    (directory / "torn").mkdir()
    (directory / "torn" / MARK).write_text("{")
    (directory / "circle").symlink_to(directory / "circle")
    (directory / "file").write_text("")
    for wrong in (
        directory / "torn",
        directory / "circle",
        directory / "circle" / "x",
        directory / "file" / "x",
        directory / "none",
        directory / ("x" * 300),
    ):
        with pytest.raises(ProvisionFailed):
            set_up(wrong, size=GIB)
        asyncio.run(
            loop(directory).undo_set_up(
                SetUpDevice(provisioner="loop", device=DEVICE, path=str(wrong))
            )
        )
    assert (directory / "torn" / MARK).read_text() == "{", "what isn't ours stays"
    set_up(directory, size=GIB)
    asyncio.run(
        loop(directory).undo_set_up(
            SetUpDevice(provisioner="loop", device=DEVICE, path=str(directory))
        )
    )
    assert not (directory / MARK).exists()


@pytest.mark.fast
@pytest.mark.parametrize("device", ["loop", "lvm"])
def test_a_device_that_links_into_another_device_or_a_brick_is_refused(
    directory: Path, device: Any
) -> None:
    (directory / "sub").mkdir()
    for name, where in (
        ("same", directory),
        ("in", directory / "sub"),
        ("around", directory.parent),
    ):
        (directory.parent / name).symlink_to(where)
        path = str(directory.parent / name / ("deeper" if name != "around" else ""))
        context = Context(directory.parent)
        wanted = SetUpDevice(provisioner=device, device=DEVICE, path=path)
        context.known.devices = [
            Device(id="e" * 32, peer_id=ME, path=str(directory), provisioner="loop")
        ]
        with pytest.raises(StepFailed, match=f"device {directory} of this peer.* counted twice"):
            asyncio.run(storage_steps.set_up(context, wanted))  # type: ignore[arg-type]
        # The same device is accepted, because the step may be repeated.
        context.known.devices = [msgspec.structs.replace(context.known.devices[0], id=DEVICE)]
        context.known.claims = {str(directory): BrickClaim(volume="v", brick="b")}
        with pytest.raises(StepFailed, match=f"brick {directory} of this peer"):
            asyncio.run(storage_steps.set_up(context, wanted))  # type: ignore[arg-type]


@pytest.mark.fast
def test_a_new_disk_is_not_refused_for_having_the_former_name_of_another(directory: Path) -> None:
    async def set_up(wanted: SetUpDevice) -> dict[str, int]:
        return {"size": GIB}

    (directory / "sdb").touch()
    (directory / "by-id").symlink_to(directory / "sdb")
    context: Any = Context(directory.parent)
    context.storage = SimpleNamespace(set_up=set_up)
    old = Device(id="e" * 32, peer_id=ME, path=str(directory / "sdb"), provisioner="lvm")
    context.known.devices = [old]
    wanted = SetUpDevice(provisioner="lvm", device=DEVICE, path=str(directory / "by-id"))
    assert asyncio.run(storage_steps.set_up(context, wanted)) == {"size": GIB}


@pytest.mark.real
def test_a_brick_that_failed_on_a_read_only_or_broken_disk_is_undone_now_or_when_the_disk_is_back(
    directory: Path,
) -> None:
    brick, image = part(directory), directory.parent / "image"
    make_sparse(str(image), GIB)
    subprocess.run(command_lines.mkfs(str(image), arbiter=False), check=True)
    subprocess.run(["mount", "-o", "loop", image, directory], check=True)
    try:
        write_mark(str(directory), Mark(DEVICE, "p1"))
        subprocess.run(["mount", "-o", "remount,ro", directory], check=True)
        with pytest.raises(ProvisionFailed, match=r"can't be created: Read-only"):
            asyncio.run(loop(directory).make(brick))
        asyncio.run(loop(directory).undo_make(brick))
        subprocess.run(["mount", "-o", "remount,rw", directory], check=True)
        subprocess.run(["xfs_io", "-x", "-c", "shutdown", directory], check=True)
        for work in (loop(directory).make(brick), loop(directory).undo_make(brick)):
            with pytest.raises(DeviceAway, match="Input/output error"):
                asyncio.run(work)
    finally:
        subprocess.run(["umount", directory], check=True)


@pytest.mark.fast
@pytest.mark.parametrize("found", [None, "e" * 32], ids=["no disk", "another disk"])
def test_nothing_is_created_or_removed_while_the_devices_disk_is_missing_or_replaced(
    directory: Path, found: str | None
) -> None:
    """A new brick would be lost when the right disk is mounted again, and a brick to remove would
    wrongly count as removed.
    """
    brick, others = part(directory), directory / f"{BRICK}.img"
    if found is not None:
        write_mark(str(directory), Mark(found, "p1"))
    others.write_text("of another device")
    for work in (
        loop(directory).make(brick),
        loop(directory).unmake(brick),
        loop(directory).undo_make(brick),
    ):
        with pytest.raises(
            DeviceAway, match=f"directory {directory} does not belong to device {DEVICE}"
        ) as caught:
            asyncio.run(work)
        assert "disk is mounted" in caught.value.hint
    assert (
        others.read_text() == "of another device"
        and not list(directory.glob("*.new"))
        and not Path(brick.mount).exists()
    )


@pytest.mark.real
def test_a_file_backed_brick_is_created_remounted_and_removed(directory: Path) -> None:
    brick = part(directory)
    set_up(directory, size=GIB)

    async def life() -> None:
        work = loop(directory)
        (directory / f"{BRICK}.img.new").write_text("half made by a daemon that died")
        await work.make(brick)
        await work.make(brick)
        assert is_mounted(brick.mount)
        Path(brick.mount, "file").write_text("kept")
        assert os.stat(directory / f"{BRICK}.img").st_blocks * 512 < 200 * MIB, "the file is sparse"
        await run(command_lines.umount(brick.mount))
        await work.mount(brick)
        assert Path(brick.mount, "file").read_text() == "kept"
        with Path(brick.mount, "file").open(), pytest.raises(ProvisionFailed, match="umount"):
            await work.unmake(brick)
        assert is_mounted(brick.mount) and (directory / f"{BRICK}.img").exists(), (
            "what is in use stays whole"
        )
        await work.unmake(brick)
        await work.unmake(brick)
        assert [path.name for path in directory.iterdir()] == [MARK] and not os.path.exists(
            brick.mount
        )
        with pytest.raises(ProvisionFailed, match="does not exist"):
            await work.mount(brick)

    asyncio.run(life())


def test_a_damaged_mark_is_repaired_by_following_its_error(tmp_path: Path) -> None:
    own = Mark("d" * 32, ME)
    (tmp_path / MARK).write_text("{")
    with pytest.raises(DeviceAway) as caught:
        check_mark(str(tmp_path), own)
    (tmp_path / MARK).write_text(caught.value.hint.partition("write into it: ")[2] + "\n")
    check_mark(str(tmp_path), own)
