"""The .deb on a machine with systemd as process 1: installed, upgraded, removed and purged, with a
volume that is mounted all the while; then beside a glusterd that is in use.

It takes minutes, so it runs when what only the package has was changed, or with GD2_LONG=1. In every
run test_manual.py looks into the wheel, and test_takeover_systemd.py takes over with the unit.
"""

from __future__ import annotations

import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
from deploy_machines import ROOT
from kit.waiting import until
from searches import when_changed
from systemd_machine import SystemdMachine, systemd_machine, why_not
from test_playbook import INSTALL_S

PARTS = ("debian.py", "debian/*", "bundle.py", "systemd/*")
pytestmark = [
    pytest.mark.real,
    pytest.mark.timeout(600),
    when_changed(
        "e4d5a9b1ede7a1b5", "requirements.lock", *(f"docs/deploy/package/{part}" for part in PARTS)
    ),
]

DISK_BYTES, WAIT_S = 1 << 30, 60.0
NEWER = "9.0.0"
INSTALL = "apt-get install --yes --no-install-recommends"
"""Without a terminal, so a question would end it."""
BRICKS = "pgrep -x glusterfsd"


@pytest.fixture
def packages(tmp_path: Path) -> Path:
    """A folder with this version and a newer one."""
    folder = tmp_path
    run("env", "DPKG_DEB_COMPRESSOR_TYPE=none", ROOT / "dev", "package", folder / "now.deb")
    run("dpkg-deb", "--raw-extract", folder / "now.deb", folder / "tree")
    control = folder / "tree/DEBIAN/control"
    lines = control.read_text().splitlines()
    lines = [f"Version: {NEWER}" if line.startswith("Version:") else line for line in lines]
    control.write_text("\n".join(lines) + "\n")
    run("dpkg-deb", "-Znone", "--root-owner-group", "--build", folder / "tree", folder / "new.deb")
    shutil.rmtree(folder / "tree")
    return folder


def run(*words: str | Path) -> None:
    done = subprocess.run(words, capture_output=True, text=True, timeout=INSTALL_S)
    assert done.returncode == 0, done.stdout + done.stderr


@pytest.fixture
def machine(packages: Path) -> Iterator[SystemdMachine]:
    if why := why_not():
        pytest.skip(why)
    with systemd_machine(DISK_BYTES) as made:
        for file in packages.iterdir():
            shutil.copyfile(file, made.path("/root/here") / file.name)
        made.done("rm -f /usr/sbin/policy-rc.d")  # in containers it forbids to start services
        made.done("rm -f /var/lib/man-db/auto-update")  # an index of all pages, three times
        made.done("rm -f /etc/apt/apt.conf.d/70debconf")  # unpacks each package once more
        made.done("mkfs.xfs -q /dev/sdb && mkdir /bricks && mount /dev/sdb /bricks")
        yield made


def test_the_package_spares_its_own_volumes_and_those_of_glusterd(machine: SystemdMachine) -> None:
    upgrade_removal_and_purge(machine)
    machine.done("umount /srv/v && kill $(pgrep -x glusterfsd)")
    beside_glusterd(machine)


def upgrade_removal_and_purge(machine: SystemdMachine) -> None:
    machine.done(f"{INSTALL} ./now.deb")
    assert "healthy: 1 peer" in machine.done("gd2 health")
    machine.done("gd2 volume create v peer1:/bricks/v && gd2 volume start v")
    line = "localhost:/v /srv/v glusterfs _netdev,x-systemd.requires=glusterd.service 0 0"
    machine.done(f"mkdir /srv/v && echo '{line}' >> /etc/fstab && systemctl daemon-reload")
    machine.done("systemctl start srv-v.mount && echo text > /srv/v/file")
    client = machine.done("pgrep -x glusterfs")
    brick = machine.done(BRICKS)

    def goes_on() -> None:
        assert (machine.done(BRICKS), machine.done("pgrep -x glusterfs")) == (brick, client)
        assert machine.done("cat /srv/v/file") == "text"

    machine.done(f"{INSTALL} ./new.deb")
    assert "1 volume (1 started)" in machine.done("gd2 health")
    goes_on()

    machine.done("apt-get remove --yes gd2raft")
    assert machine.type("command -v gd2").code != 0
    assert "gd2raft" not in machine.type("systemctl cat glusterd").out, "it has its name again"
    goes_on()

    machine.done(f"{INSTALL} ./new.deb")
    assert "1 volume (1 started)" in machine.done("gd2 health")
    goes_on()

    machine.done("apt-get purge --yes gd2raft")
    goes_on()
    left = "ls -d /usr/lib/gd2raft /var/lib/gd2raft /var/log/gd2raft /etc/gd2raft 2> /dev/null"
    assert machine.type(left).out == ""


def beside_glusterd(machine: SystemdMachine) -> None:
    machine.done("systemctl start glusterd && gluster volume create w peer1:/bricks/w")
    machine.done("gluster volume start w")
    before = machine.done("pgrep gluster")
    said = machine.done(f"{INSTALL} ./now.deb")
    assert "gd2 takeover check" in said
    assert machine.type("systemctl is-active gd2raft").out.strip() == "inactive"
    assert machine.type("systemctl enable --now gd2raft").code != 0
    assert "glusterd has volumes" in machine.done("journalctl -u gd2raft -o cat")
    machine.done("systemctl disable --now gd2raft")
    assert "can be taken over" in machine.done("gd2 takeover check")
    assert machine.done("pgrep gluster") == before

    machine.done("gd2 --mode=script takeover run")
    brick = machine.done(BRICKS)
    assert brick in before.splitlines()
    until(lambda: brick in machine.done("gd2 volume status w"), "adopted", WAIT_S)

    machine.done("apt-get remove --yes gd2raft")
    assert machine.done("find /etc/systemd/system -lname '*gd2raft*'") == ""
