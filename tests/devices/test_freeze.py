"""Freezing the file system of a brick on a real loop device."""

import asyncio
import os
import signal
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from bench.rig.waiting import until
from gd2raft.commands.step_kinds import MakeStorage, SetUpDevice
from gd2raft.devices import freeze
from gd2raft.devices.freeze import Hold
from gd2raft.devices.loop_device import Loop
from gd2raft.devices.run_command import ProvisionFailed

DEVICE, SOURCE = "d" * 32, "a" * 32
GIB = 1 << 30


@pytest.fixture
def directory(tmp_path: Path) -> Iterator[Path]:
    disk = tmp_path / "disk"
    disk.mkdir()
    yield disk
    for mount in tmp_path.glob("m/*"):
        os.system(f"fsfreeze -u {mount} 2> /dev/null; umount {mount} 2> /dev/null")


@pytest.fixture
def storage(directory: Path) -> None:
    """Make the directory a device, with a brick on it."""
    work = Loop("p1", (), [])
    asyncio.run(
        work.set_up(
            SetUpDevice(provisioner="loop", device=DEVICE, path=str(directory), size=3 * GIB)
        )
    )
    asyncio.run(work.make(part(directory, SOURCE)))


def part(directory: Path, brick: str) -> MakeStorage:
    mount = str(directory.parent / "m" / brick)
    return MakeStorage(
        provisioner="loop",
        device=DEVICE,
        device_path=str(directory),
        brick=brick,
        mount=mount,
        size=GIB,
        pool=GIB,
    )


def is_frozen(mount: str) -> bool:
    """Return whether the file system is frozen, by trying to freeze it again."""
    done = subprocess.run(["fsfreeze", "-f", mount], capture_output=True, text=True, check=False)
    if done.returncode == 0:
        subprocess.run(["fsfreeze", "-u", mount], check=True)
    return done.returncode != 0


@pytest.mark.real
@pytest.mark.usefixtures("storage")
def test_a_freeze_expires_automatically(directory: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(freeze, "HOLD_S", 2)
    mount = part(directory, SOURCE).mount

    async def late() -> None:
        hold = await freeze.freeze(mount)
        await asyncio.to_thread(until, lambda: not is_frozen(mount), "it is thawed")
        with pytest.raises(ProvisionFailed, match="can stay frozen for only 2 s"):
            hold.left_s()
        await hold.release()

    asyncio.run(late())


@pytest.mark.real
@pytest.mark.usefixtures("storage")
def test_a_daemon_that_is_killed_leaves_nothing_frozen(directory: Path) -> None:
    mount = part(directory, SOURCE).mount
    code = (
        "import asyncio, sys\n"
        "from gd2raft.devices.freeze import freeze\n"
        "async def main():\n"
        "    hold = await freeze(sys.argv[1])\n"
        "    print('frozen', flush=True)\n"
        "    await asyncio.sleep(60)\n"
        "asyncio.run(main())\n"
    )
    with subprocess.Popen(
        [sys.executable, "-c", code, mount], stdout=subprocess.PIPE, text=True
    ) as daemon:
        assert daemon.stdout is not None and daemon.stdout.readline() == "frozen\n"
        assert is_frozen(mount)
        daemon.send_signal(signal.SIGKILL)
    until(lambda: not is_frozen(mount), "the file system is thawed")


@pytest.mark.real
def test_nothing_is_frozen_where_no_brick_is_mounted(directory: Path, storage: None) -> None:
    """The file system that contains the directory is not ours to freeze."""
    asyncio.run(Loop("p1", (), []).unmake(part(directory, SOURCE)))
    with pytest.raises(ProvisionFailed, match="can't be opened"):
        asyncio.run(freeze.freeze(part(directory, SOURCE).mount))
    Path(part(directory, SOURCE).mount).mkdir()
    with pytest.raises(ProvisionFailed, match="nothing is mounted at"):
        asyncio.run(freeze.freeze(part(directory, SOURCE).mount))


@pytest.mark.real
@pytest.mark.usefixtures("storage")
def test_a_file_system_frozen_by_another_program_is_reported(directory: Path) -> None:
    mount = part(directory, SOURCE).mount
    subprocess.run(["fsfreeze", "-f", mount], check=True)

    async def tried() -> Hold:
        return await freeze.freeze(mount)

    try:
        with pytest.raises(ProvisionFailed, match=r"can't be frozen: .*busy"):
            asyncio.run(tried())
        assert is_frozen(mount), "it is left to them"
    finally:
        subprocess.run(["fsfreeze", "-u", mount], check=True)
