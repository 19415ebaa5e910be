"""Faults in which no data is lost, but a disk, a machine or an export comes back in a wrong place."""

import shutil
import subprocess
from collections.abc import Iterator

from bench.advice import faults
from bench.advice.faults import NONE, UNNOTICED, Fault
from bench.advice.lab import SPARE_DISK, Lab
from bench.integrity.disks import STATE
from bench.rig import machine
from bench.rig.waiting import wait_for

EXPORT = "/var/pool.export"
INVITATION = "recovered-pool.json"


def _copy_disk(lab: Lab, at: int) -> str:
    """Copy the data disk of a server that is off, and return the path of the copy."""
    image = lab.disk(at).image
    lab.run("cp", "--sparse=always", image, f"{image}.copy", at=at)
    return f"{image}.copy"


def disks_swapped(lab: Lab, spare: str) -> Iterator[None]:
    """Boot two servers with each other's data disk."""
    for at in (0, 1):
        lab.power_off(at)
    first, second = (lab.hosts[at].path(lab.disk(at).image) for at in (0, 1))
    for source, target in (
        (first, f"{second}.other"),
        (second, first),
        (f"{second}.other", second),
    ):
        subprocess.run(["mv", source, target], check=True)
    for at in (0, 1):
        lab.insert_old_disk(at, at)
        lab.power_on(at)
    yield


def disk_moves(lab: Lab, spare: str) -> Iterator[None]:
    """Lose a server without a spare one, and mount its disk in another peer."""
    lab.power_off(0)
    target = lab.hosts[1]
    image = f"{lab.disk(1).image}.moved"
    subprocess.run(["mv", lab.hosts[0].path(lab.disk(0).image), target.path(image)], check=True)
    lab.run("mount", "--mkdir", "-o", "loop,nouuid,wsync", image, SPARE_DISK, at=1)
    lab.await_recorded_loss()
    yield


def machine_returns(lab: Lab, spare: str) -> Iterator[str | None]:
    """Replace a server, change the files, and switch the old server on again.

    Without redundancy, the successor gets a copy of the old server's disk.
    """
    lab.power_off(0)
    old_disk = _copy_disk(lab, 0)
    faults.provide_machine(lab, 0, spare, old_disk=not lab.is_redundant)
    yield None
    lab.change_files()
    lab.run("mv", old_disk, lab.disk(0).image, at=0)
    lab.insert_old_disk(0, 0)
    machine.start_sshd(lab.hosts[0])
    lab.start_daemon(0)
    wait_for("the old daemon runs", lambda: lab.daemon_pids(lab.hosts[0]), every=0.3)
    yield UNNOTICED


def disk_returns(lab: Lab, spare: str) -> Iterator[str | None]:
    """Replace a disk, change the files, and boot with the old disk again.

    Without redundancy, the new disk is a copy, and both are connected in each other's place.
    """
    lab.power_off(0)
    old_disk, image = _copy_disk(lab, 0), lab.disk(0).image
    if lab.is_redundant:
        lab.insert_empty_disk(0)
        lab.power_on(0)
        yield None
    else:
        lab.insert_old_disk(0, 0)
        lab.power_on(0)
        lab.await_health()
    lab.change_files()
    lab.power_off(0)
    lab.run("mv", image, f"{image}.new", at=0)
    lab.run("mv", old_disk, image, at=0)
    lab.insert_old_disk(0, 0)
    if not lab.is_redundant:
        lab.run("mount", "--mkdir", "-o", "loop,nouuid,wsync", f"{image}.new", SPARE_DISK, at=0)
    lab.power_on(0)
    yield UNNOTICED


def old_export(lab: Lab, spare: str) -> Iterator[None]:
    """Change the bricks and the files after an export, then reinstall every server from it."""
    last = lab.survivor
    lab.gd2("cluster", "export", EXPORT)
    lab.change_bricks()
    lab.await_health()
    lab.note_full_redundancy()
    lab.change_files()
    for at in range(lab.size):
        lab.power_off(at)
        lab.wipe_system(at)
        lab.insert_old_disk(at, at)
    lab.gd2("cluster", "restore", EXPORT, "as", lab.hosts[last].name)
    lab.power_on(last)
    for at in range(last):
        host = lab.hosts[at]
        shutil.copy(lab.hosts[last].path(f"{STATE}/{INVITATION}"), host.path(f"/var/{INVITATION}"))
        lab.gd2("cluster", "recover", "follow", f"/var/{INVITATION}", "as", host.name, at=at)
        lab.power_on(at)
    lab.until_connected()
    yield


FAULTS: dict[str, Fault] = {
    "disks-swapped": disks_swapped,
    "disk-moves": disk_moves,
    "machine-returns": machine_returns,
    "disk-returns": disk_returns,
    "old-export": old_export,
}
SPARES = dict.fromkeys(FAULTS, NONE) | {"machine-returns": faults.RENAMED}
