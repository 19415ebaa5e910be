"""Runs smart_in_guest.py in a QEMU guest whose emulated disks answer the real smartctl."""

import os
import runpy
import sys
from pathlib import Path

import pytest

from bench import debian
from bench.rig import qemu

GUEST_S = 1500
DISK_BYTES = 256 << 20
DISKS = (
    "nvme,serial=FAILING1,smart_critical_warning=4",
    "nvme,serial=MEMBER2,smart_critical_warning=1",
    "nvme,serial=HEALTHY3",
    "ide-hd,serial=ATA4",
    "virtio-blk",
)

pytestmark = [
    pytest.mark.real,
    pytest.mark.busy,
    pytest.mark.long,
    pytest.mark.timeout(GUEST_S + 900),
]


def test_a_failing_nvme_disk_gives_a_finding_that_names_its_brick(tmp_path: Path) -> None:
    dev = runpy.run_path(str(debian.CHECKOUT / "dev"))
    programs = {**qemu.PROGRAMS, "smartctl": "smartmontools", "lvm": "lvm2", "mdadm": "mdadm"}
    dev["set_up"](dev["Needs"](programs), required=True)
    devices = []
    for number, disk in enumerate(DISKS):
        (image := tmp_path / f"disk{number}").touch()
        os.truncate(image, DISK_BYTES)
        devices += ["-drive", f"file={image},format=raw,if=none,cache=unsafe,id=d{number}"]
        devices += ["-device", f"{disk},drive=d{number}"]
    script = Path(__file__).with_name("smart_in_guest.py")
    done = qemu.run_in_qemu(tmp_path, [sys.executable, "-u", script], devices, GUEST_S)
    print(done.stdout)
    assert done.returncode == 0, "the test failed in the guest: see the captured output"
