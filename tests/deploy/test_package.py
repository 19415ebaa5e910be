"""The .deb on a machine with systemd as process 1: the main job, upgrade, removal and takeover."""

import re
import shutil
from collections.abc import Iterator
from pathlib import Path

import built_packages
import pytest
from deploy_machines import ROOT
from package_kit import (
    BRICKS,
    LINKS,
    WAIT_S,
    machine_with,
    main_job,
    run,
    without_a_daemon,
)
from systemd_machine import SystemdMachine, why_not

from bench.rig.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.timeout(600)]

NEWER = "9.0.0"
INSTALL = "apt-get install --yes --no-install-recommends"
"""Without a terminal, so a question would end it."""
MARKER = "/var/lib/glusterd/snaps/gd2raft-manages-this-server-so-glusterd-must-not-start"
GLUSTERD_STATE = f"find /var/lib/glusterd -type f ! -path {MARKER} | sort | xargs sha256sum"
SERVES = "still serves these volumes: v"
AT_SHUTDOWN = "systemctl is-active gd2raft-shutdown"


@pytest.fixture
def package(tmp_path: Path, tmp_path_factory: pytest.TempPathFactory) -> Path:
    return built_packages.debian_package(tmp_path_factory).copy_into(tmp_path)


def add_newer_package(package: Path, machine: SystemdMachine) -> None:
    """Put a copy of the package with a higher version on the machine, as new.deb."""
    tree = package.with_name("tree")
    run("dpkg-deb", "--raw-extract", package, tree)
    control = tree / "DEBIAN/control"
    lines = control.read_text().splitlines()
    lines = [f"Version: {NEWER}" if line.startswith("Version:") else line for line in lines]
    control.write_text("\n".join(lines) + "\n")
    newer = package.with_name("new.deb")
    run("dpkg-deb", "-Znone", "--root-owner-group", "--build", tree, newer)
    shutil.copyfile(newer, machine.path("/root/here") / newer.name)
    shutil.rmtree(tree)


@pytest.fixture
def machine(package: Path) -> Iterator[SystemdMachine]:
    if why := why_not():
        pytest.skip(why)
    with machine_with(package) as made:
        yield made


def test_the_installed_package_serves_a_replicated_volume(machine: SystemdMachine) -> None:
    main_job(machine, "dpkg --install ./now.deb")


@pytest.mark.long
def test_a_kubernetes_node_runs_only_the_driver(machine: SystemdMachine) -> None:
    install = "dpkg --install ./now.deb"
    without_a_daemon(machine, f"systemctl mask gd2raft && {install}", install, "dpkg -r gd2raft")


@pytest.mark.long
def test_the_export_that_a_purge_keeps_brings_the_volume_back(machine: SystemdMachine) -> None:
    install, purge = "dpkg --install ./now.deb", "dpkg --purge gd2raft"
    machine.done(install)
    assert "gd2raft: " not in machine.done(purge), "a pool without volumes needs no export"
    machine.done(f"! test -e /var/lib/gd2raft && ! test -e /var/backups/gd2raft && {install}")
    machine.done("gd2 volume create v peer1:/bricks/v && gd2 volume start v && mkdir /srv/v")
    mount = "mount -t glusterfs peer1:/v /srv/v"
    machine.done(f"{mount} && echo text > /srv/v/file && umount /srv/v")

    machine.done("dpkg --remove gd2raft && touch /var/lib/gd2raft/raft/*/*")
    assert "were not deleted. Delete them" in machine.done(purge), (
        "the log is newer than the export"
    )
    machine.done(f"{install} && gd2 volume info v && {purge} && kill $({BRICKS})")

    machine.done(f"{install} && systemctl stop gd2raft && mv /var/lib/gd2raft /var/lib/unused")
    machine.done("gd2 cluster restore /var/backups/gd2raft/*.export as peer1")
    machine.done("systemctl start gd2raft")
    until(lambda: machine.type(mount).code == 0, "the volume can be mounted", WAIT_S)
    assert machine.done("cat /srv/v/file && umount /srv/v") == "text"


def test_the_package_spares_its_own_volumes_and_those_of_glusterd(
    package: Path, machine: SystemdMachine
) -> None:
    add_newer_package(package, machine)
    upgrade_removal_and_purge(machine)
    beside_glusterd(machine)


def upgrade_removal_and_purge(machine: SystemdMachine) -> None:
    machine.done(f"{INSTALL} ./now.deb")
    assert "healthy: 1 peer" in machine.done("gd2 health")
    assert machine.done(AT_SHUTDOWN) == "active"
    assert "/usr/lib/gd2raft/bin/gd2raft stop-processes" in machine.done(
        "systemctl cat gd2raft-shutdown"
    )
    created = machine.done(
        "gd2 -y volume create r disperse 3 peer1:/bricks/r1 peer1:/bricks/r2 peer1:/bricks/r3 force"
    )
    machine.done("gd2 -y volume delete r")
    machine.done("gd2 volume create v peer1:/bricks/v && gd2 volume start v")
    (page,) = re.findall(r"/\S+\.md", created)
    machine.done(f"cmp {page} {ROOT}/docs/operate/known-issues.md")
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

    until(lambda: "/vols/v\n" in machine.done(LINKS) + "\n", "the volume has its link", WAIT_S)
    assert SERVES in machine.done("apt-get remove --yes gd2raft")
    assert machine.done(LINKS) == ""
    assert machine.type("command -v gd2").code != 0
    assert machine.type("systemctl start glusterd").code != 0, "it would not know the volume"
    goes_on()

    # A link that is left over must not pass for a volume of glusterd.
    machine.done("ln -s /run/gd2raft/glusterd-vols/v /var/lib/glusterd/vols/v")
    machine.done(f"{INSTALL} ./new.deb")
    assert "1 volume (1 started)" in machine.done("gd2 health")
    goes_on()

    purged = machine.done("apt-get purge --yes gd2raft")
    export = machine.done("ls /var/backups/gd2raft/*")
    assert SERVES in purged and f"kept in {export}." in purged
    assert machine.done(f"stat -c %a {export}") == "600"
    assert machine.done(LINKS) == ""
    goes_on()
    left = "ls -d /usr/lib/gd2raft /var/lib/gd2raft /var/log/gd2raft /etc/gd2raft 2> /dev/null"
    assert machine.type(left).out == ""
    (allow_glusterd,) = re.findall(r"stop all bricks and run: (.*)", purged)
    machine.done(f"umount /srv/v && kill $({BRICKS}) && {allow_glusterd.strip()}")


def beside_glusterd(machine: SystemdMachine) -> None:
    machine.done("systemctl start glusterd && gluster volume create w peer1:/bricks/w")
    machine.done("gluster volume start w")
    before = machine.done("pgrep gluster")
    output = machine.done(f"{INSTALL} ./now.deb")
    assert "gd2 takeover check" in output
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
    assert machine.done(AT_SHUTDOWN) == "active"

    state = machine.done(GLUSTERD_STATE)
    assert "/vols/w/info" in state
    machine.done("apt-get remove --yes gd2raft")
    assert machine.done("find /etc/systemd/system -lname '*gd2raft*'") == ""
    machine.done("apt-get purge --yes gd2raft")
    assert (machine.done(GLUSTERD_STATE), machine.done(LINKS)) == (state, "")
    assert "gd2raft was removed" in machine.done(f"cat {MARKER}")
