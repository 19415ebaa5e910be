"""The restore of a snapshot can be undone or repeated from any point at which it is interrupted.

Directories are exchanged for real. Logical volumes and mounts need root and a kernel with
device-mapper, so a model takes their place.
"""

import asyncio
import itertools
import os
import shutil
from collections.abc import Iterator
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from msgspec.structs import replace

from gd2raft.commands.disk_copies import RestoreBrick
from gd2raft.core.storage.disk_copies import DiskCopy, Location
from gd2raft.devices.run_command import DeviceAway, ProvisionFailed, Words
from gd2raft.devices.snapshots import backends, directories, mounting, restore, room
from gd2raft.devices.snapshots.backend import Room, Site, Unsuitable
from gd2raft.mount_table import Mount
from gd2raft.steps.copy_steps import restore_brick, unrestore_brick
from gd2raft.steps.step import StepRefused

pytestmark = pytest.mark.fast

REPLACED = "a" * 32
COPY = Location(backend="lvm", disk="group", name="copy", subdir="brick")


class Crash(BaseException):
    """The daemon dies. Nothing that it does afterwards has an effect."""


class Disk:
    """A stopped brick that holds "current", and a copy of it that holds "snapshot"."""

    def __init__(self, root: Path) -> None:
        self.root = root
        self.brick = root / "disk/brick"
        self.brick.mkdir(parents=True)
        self.is_online = False
        self._effects_left = -1
        parent = DiskCopy(id="c", peer_id="p", owner="s", volume="v", source="", location=COPY)
        self.wanted = RestoreBrick(path=str(self.brick), parent=parent, replaced=REPLACED)

    def effect(self) -> None:
        if self._effects_left == 0:
            raise Crash
        self._effects_left -= 1

    def run(self, step: Any, crash_after: int = -1) -> bool:
        """Run a step in a new daemon. Return False if it crashed after that many effects."""

        async def brick_online(path: str, timeout_s: float) -> bool:
            return self.is_online

        copies = SimpleNamespace(copies=list, lock=lambda copy_id: asyncio.Lock())
        context = SimpleNamespace(
            peer_id="p",
            transaction="t",
            localstatedir=self.root,
            rundir=self.root / "run",
            brick_online=brick_online,
            storage=SimpleNamespace(copies=copies, mount_lock=lambda path: asyncio.Lock()),
        )
        self._effects_left = crash_after
        try:
            self.facts = asyncio.run(step(context, self.wanted))
        except Crash:
            return False
        return True

    def assert_untouched(self) -> None:
        assert self.contents() == {"brick": "current"} and not list(self.root.glob("undo/*"))

    def assert_restored(self) -> None:
        replaced = os.path.basename(self.facts["location"]["name"])
        assert self.contents() == {"brick": "snapshot", replaced: "current"}

    def contents(self) -> dict[str, str]:
        raise NotImplementedError

    def vanish(self) -> None:
        raise NotImplementedError


class SharedDisk(Disk):
    """The brick is a directory beside others, so its files are copied."""

    def __init__(self, root: Path, patch: pytest.MonkeyPatch) -> None:
        super().__init__(root)
        (self.brick / "file").write_text("current")
        self._is_copy_mounted = False
        self._is_durable = True
        patch.setattr(backends, "detect", self._detect)
        patch.setattr(mounting, "mount", self._mount)
        patch.setattr(mounting, "unmount", self._unmount)
        patch.setattr(directories, "run", self._run)
        patch.setattr(restore, "os", SimpleNamespace(path=os.path, rename=self._rename))
        patch.setattr(restore, "sync_directory", self._sync)

    async def _detect(self, path: str) -> Site:
        raise Unsuitable("it makes no snapshots")

    async def _mount(self, copy: DiskCopy, location: Location) -> None:
        self.effect()
        self._is_copy_mounted = True
        os.makedirs(copy.path)
        Path(copy.path, "file").write_text("snapshot")

    async def _unmount(self, copy: DiskCopy, location: Location, *, detach: bool) -> None:
        self.effect()
        self._is_copy_mounted = False
        shutil.rmtree(copy.mount, ignore_errors=True)

    async def _run(self, words: Words, timeout_s: float) -> None:
        """Do what cp, sync and rm would, because `sync` would flush the machine's own disk."""
        self.effect()
        self._is_durable = words[0] != "cp"
        if words[0] == "cp":
            shutil.copytree(words[-2], words[-1], dirs_exist_ok=True)
        elif words[0] == "rm":
            shutil.rmtree(words[-1], ignore_errors=True)

    def _rename(self, source: str, target: str) -> None:
        self.effect()
        assert self._is_durable, "a power cut could keep this rename and lose the step before it"
        os.rename(source, target)
        self._is_durable = False

    def _sync(self, directory: Path) -> None:
        self._is_durable = directory == self.brick.parent

    def contents(self) -> dict[str, str]:
        assert self._is_durable and not self._is_copy_mounted
        return {each.name: (each / "file").read_text() for each in self.brick.parent.iterdir()}

    def vanish(self) -> None:
        shutil.rmtree(self.brick.parent)


class OwnVolume(Disk):
    """The brick has a logical volume to itself, which was enlarged after the copy was made."""

    def __init__(self, root: Path, patch: pytest.MonkeyPatch) -> None:
        super().__init__(root)
        self.volumes = {
            "brick": SimpleNamespace(data="current", size=2, file_system=2, is_durable=True),
            "copy": SimpleNamespace(data="snapshot", size=1, file_system=1, is_durable=True),
        }
        self._whole = str(self.brick.parent)
        self._bound = str(root / "bound")
        self._mounts = (
            Mount("1:1", "", self._whole, "xfs", "/dev/brick", "rw"),
            Mount("1:1", "brick", self._bound, "xfs", "/dev/brick", "rw"),
        )
        self.mounted = dict.fromkeys((self._whole, self._bound), "brick")
        patch.setitem(backends.BACKENDS, "lvm", self)
        patch.setattr(backends, "THIN", self)
        patch.setattr(backends, "detect", self._detect)
        patch.setattr(restore, "is_mounted", self.mounted.__contains__)
        patch.setattr(restore, "run", self._run)
        patch.setattr(restore.mounts, "mount", self._run)
        patch.setattr(restore, "room_in", self._room_in)

    async def _detect(self, path: str) -> Site:
        return Site(replace(COPY, name=self.mounted[self._whole]), self._mounts, is_alone=True)

    def _room_in(self, what: str, point: str) -> Room:
        return Room(what, self.volumes[self.mounted[point]].file_system, 0)

    async def _run(self, words: Words, _: object) -> None:
        self.effect()
        point = words[-1]
        if words[0] == "umount":
            del self.mounted[point]
        elif words[0] == "xfs_growfs":
            volume = self.volumes[self.mounted[point]]
            volume.file_system = volume.size
        else:
            assert point not in self.mounted, "one mount covers another"
            self.mounted[point] = self.mounted[self._whole] if "--bind" in words else words[1]
            assert self.mounted[point] in self.volumes

    def beside(self, source: Location, name: str) -> Location:
        return replace(source, name=name)

    async def duplicate(self, source: Location, target: Location, mount: str, live: bool) -> None:
        self.effect()
        assert live and target.name not in self.volumes
        copied = vars(self.volumes[source.name]) | {"is_durable": False}
        self.volumes[target.name] = SimpleNamespace(**copied)

    async def settle(self, target: Location) -> None:
        self.effect()
        self.volumes[target.name].is_durable = True

    async def extend(self, target: Location, like: Location) -> None:
        self.effect()
        self.volumes[target.name].size = self.volumes[like.name].size

    async def exists(self, location: Location) -> bool:
        return location.name in self.volumes

    async def rename(self, location: Location, target: Location) -> None:
        self.effect()
        assert not self.mounted and target.name not in self.volumes
        self.volumes[target.name] = self.volumes.pop(location.name)

    async def remove(self, location: Location) -> None:
        self.effect()
        assert location.name not in self.mounted.values()
        self.volumes.pop(location.name, None)

    async def attach(self, location: Location) -> Words:
        return ("mount", location.name)

    def contents(self) -> dict[str, str]:
        assert self.mounted == {self._whole: "brick", self._bound: "brick"}
        assert self.volumes["brick"].file_system == 2 and self.volumes["brick"].is_durable
        assert self.volumes["copy"].data == "snapshot"
        return {name: volume.data for name, volume in self.volumes.items() if name != "copy"}

    def vanish(self) -> None:
        self.volumes.clear()
        self.mounted.clear()


@pytest.fixture(autouse=True)
def without_flushes(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(os, "fsync", lambda descriptor: None)


@pytest.fixture(params=[SharedDisk, OwnVolume])
def disks(
    request: pytest.FixtureRequest, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> Iterator[Disk]:
    """Return an endless supply of new disks of one kind."""
    return (request.param(tmp_path / str(number), monkeypatch) for number in itertools.count())


def interrupted(disks: Iterator[Disk]) -> Iterator[Disk]:
    """Yield a disk for each point of a restore, including its end."""
    for effects, disk in enumerate(disks):
        has_finished = disk.run(restore_brick, crash_after=effects)
        yield disk
        if has_finished:
            assert effects >= 6
            return


def test_a_restore_that_is_repeated_after_a_crash_keeps_the_replaced_data(
    disks: Iterator[Disk],
) -> None:
    for disk in interrupted(disks):
        disk.run(restore_brick)
        disk.assert_restored()


def test_the_undo_brings_the_current_data_back_from_any_point(disks: Iterator[Disk]) -> None:
    for disk in interrupted(disks):
        for _ in range(2):
            disk.run(unrestore_brick)
            disk.assert_untouched()


def test_an_undo_that_is_interrupted_at_any_point_can_be_repeated(disks: Iterator[Disk]) -> None:
    for effects, disk in enumerate(disks):
        disk.run(restore_brick)
        has_finished = disk.run(unrestore_brick, crash_after=effects)
        disk.run(unrestore_brick)
        disk.assert_untouched()
        if has_finished:
            return


def test_an_undo_stays_due_while_the_disk_is_missing(disks: Iterator[Disk]) -> None:
    disk = next(disks)
    disk.run(restore_brick)
    disk.vanish()
    with pytest.raises(DeviceAway):
        disk.run(unrestore_brick)
    assert list(disk.root.glob("undo/*"))


def test_a_running_brick_is_not_restored(disks: Iterator[Disk]) -> None:
    disk = next(disks)
    disk.is_online = True
    with pytest.raises(StepRefused, match="still running"):
        disk.run(restore_brick)
    disk.assert_untouched()


@pytest.mark.parametrize(
    "obstacle", ["must be copied", "does not exist", "is a mount point", "contains a mount"]
)
def test_a_directory_that_cannot_be_exchanged_is_left_alone(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, obstacle: str
) -> None:
    disk = SharedDisk(tmp_path, monkeypatch)
    if obstacle == "must be copied":
        monkeypatch.setattr(room, "room_in", lambda what, directory: Room(what, 1 << 30, 100))
    elif obstacle == "does not exist":
        disk.wanted = replace(disk.wanted, path=f"{disk.brick}2")
    elif obstacle == "is a mount point":
        monkeypatch.setattr(restore, "is_mounted", lambda path: True)
    else:
        inner = Mount("1:1", "", f"{disk.brick}/inner", "xfs", "/dev/other", "rw")
        monkeypatch.setattr(backends.mount_table, "mounts", lambda: [inner])
    with pytest.raises(ProvisionFailed, match=obstacle):
        disk.run(restore_brick)
    disk.run(unrestore_brick)
    disk.assert_untouched()


@pytest.mark.parametrize(
    ("live", "is_alone", "is_exchanged"),
    [
        (replace(COPY, name="brick"), True, True),
        (replace(COPY, name="brick"), False, False),
        (replace(COPY, name="brick", disk="another group"), True, False),
        (replace(COPY, name="brick", subdir="elsewhere"), True, False),
    ],
)
def test_a_whole_file_system_is_exchanged_only_if_it_holds_nothing_but_the_copied_brick(
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    live: Location,
    is_alone: bool,
    is_exchanged: bool,
) -> None:
    async def detect(path: str) -> Site:
        return Site(live, (), is_alone)

    disk = OwnVolume(tmp_path, monkeypatch)
    monkeypatch.setattr(backends, "detect", detect)
    prepare = restore.prepare(disk.wanted.path, disk.wanted.parent, "old", tmp_path, False)
    assert (asyncio.run(prepare).live == live) == is_exchanged
