"""What playbooks, units and monitors that were written for glusterd do to a gd2raft server."""

import json
import re
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

import built_packages
import pytest
from old_packages import old_package
from package_kit import BRICKS, WAIT_S, run
from systemd_machine import HERE, SystemdMachine, systemd_machine, why_not

from bench.rig.waiting import until
from gd2raft.gluster.glusterd_guard import MARKER

pytestmark = [pytest.mark.real, pytest.mark.timeout(2400)]

GLUSTERFS = "glusterfs-server glusterfs-client"
INSTALL = "apt-get install --yes --no-install-recommends"
VOLFILE = "/etc/glusterfs/glusterd.vol"
SITES_DROP_IN = "/etc/systemd/system/glusterd.service.d/override.conf"
SITES_SETTINGS = "[Service]\nRestart=always\nExecStop=/usr/bin/pkill -x glusterfsd\n"
FSTAB = "localhost:/v /srv/v glusterfs _netdev,x-systemd.requires=glusterd.service 0 0"
PROCESSES = f"{BRICKS} && pgrep -f '^/usr/sbin/glusterfs .*/srv/v'"
DAEMON = "systemctl show --property MainPID --value gd2raft"
VERBS = ("enable", "disable", "mask", "unmask", "start", "stop", "restart", "enable --now")
ORIGINS = pytest.mark.parametrize("taken_over", [False, True], ids=["new", "taken over"])


@pytest.fixture
def machine() -> Iterator[SystemdMachine]:
    if why := why_not():
        pytest.skip(why)
    with systemd_machine(1 << 20) as made:
        made.without_gsyncd()
        made.done("rm -f /usr/sbin/policy-rc.d /var/lib/man-db/auto-update")
        yield made


@pytest.fixture(scope="module")
def packages(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A directory with our package as now.deb, and GlusterFS's packages for a reinstallation."""
    directory = tmp_path_factory.mktemp("packages")
    built_packages.debian_package(tmp_path_factory).copy_into(directory)
    installed = ["dpkg-query", "--show", "--showformat=${Package}=${Version} "]
    installed += [*GLUSTERFS.split(), "glusterfs-common"]
    versions = subprocess.check_output(installed, text=True).split()
    run("env", "-C", directory, "apt-get", "download", *versions)
    return directory


def create_volume(machine: SystemdMachine) -> None:
    """Create a volume through whichever daemon runs, and mount it as fstab would at boot."""
    machine.done("gluster volume create v peer1:/root/brick force && gluster volume start v")
    machine.done(f"mkdir /srv/v && echo '{FSTAB}' >> /etc/fstab && systemctl daemon-reload")
    machine.done("systemctl start /srv/v && echo text > /srv/v/file")


def start_glusterd_with_the_sites_settings(machine: SystemdMachine) -> None:
    machine.path(SITES_DROP_IN).parent.mkdir()
    machine.path(SITES_DROP_IN).write_text(SITES_SETTINGS)
    machine.done("systemctl daemon-reload && systemctl enable --now glusterd")
    create_volume(machine)


def set_up(machine: SystemdMachine, packages: Path, name: str, taken_over: bool) -> None:
    for file in packages.glob("*.deb"):
        shutil.copyfile(file, machine.path(HERE) / file.name)
    if taken_over:
        start_glusterd_with_the_sites_settings(machine)
        machine.done(f"{INSTALL} ./{name} && gd2 -y takeover run")
    else:
        machine.done(f"{INSTALL} ./{name}")
        create_volume(machine)


def assert_serves(machine: SystemdMachine, step: str) -> None:
    """Check that gd2raft runs, that glusterd does not, and that a new mount reads the file."""
    assert machine.type("pgrep -x glusterd").out == "", step
    assert machine.type("systemctl is-active gd2raft").out.strip() == "active", step
    until(lambda: " Y " in machine.type("gluster volume status v").out, step, WAIT_S)
    read = "mount -t glusterfs peer1:/v /mnt && cat /mnt/file && umount /mnt"
    assert machine.done(read) == "text", step
    assert len(machine.done(BRICKS).split()) == 1, step


def assert_boots(machine: SystemdMachine, step: str, mounts: bool = True) -> None:
    machine.reboot()
    assert "ordering cycle" not in machine.done("journalctl --boot") + machine.log(), step
    assert_serves(machine, f"the boot after {step}")
    if mounts:
        assert machine.done("cat /srv/v/file") == "text", step


def assert_glusterd_is_refused(machine: SystemdMachine) -> None:
    """Run the program itself, as Pacemaker's agent does, while nothing holds its port."""
    assert machine.type("glusterd -p /run/glusterd.pid --log-file /root/refusal.log").code != 0
    assert Path(MARKER).name in machine.done("cat /root/refusal.log && rm /root/refusal.log")
    until(lambda: machine.type("pgrep -x glusterd").out == "", "glusterd has exited", WAIT_S)


def wait_for_state(machine: SystemdMachine, state: str) -> None:
    shown = "systemctl is-active glusterd"
    until(lambda: machine.type(shown).out.strip() == state, f"glusterd.service is {state}", WAIT_S)


def assert_monitors_are_right(machine: SystemdMachine) -> None:
    """The unit and the pid file follow the daemon, and no brick or mount is stopped with it."""
    processes = machine.done(PROCESSES)
    wait_for_state(machine, "active")
    machine.done("systemctl restart gd2raft")
    wait_for_state(machine, "active")
    assert machine.done("cat /run/glusterd.pid") == machine.done(DAEMON)

    machine.done("systemctl stop gd2raft")
    wait_for_state(machine, "inactive")
    assert not machine.path("/run/glusterd.pid").exists()
    assert_glusterd_is_refused(machine)
    machine.done("systemctl start glusterd")
    assert machine.done("cat /run/glusterd.pid") == machine.done(DAEMON)
    assert machine.done(PROCESSES) == processes
    assert machine.done("cat /srv/v/file") == "text"


def test_a_takeover_names_the_sites_settings_and_returns_to_glusterd_if_it_fails(
    machine: SystemdMachine,
) -> None:
    machine.install_checkout()
    machine.done("ln -s /opt/gd2raft/bin/gd2 /opt/gd2raft/bin/gd2raft /usr/local/bin")
    start_glusterd_with_the_sites_settings(machine)
    brick, volfile = machine.done(BRICKS), machine.done(f"cat {VOLFILE}")
    machine.done("echo 'tmpfs /disk tmpfs x-systemd.before=glusterd.service' >> /etc/fstab")
    machine.done("systemctl daemon-reload && systemctl start /disk")
    notices = json.loads(machine.done("gd2 --json takeover check"))["notices"]
    messages = {notice["code"]: notice["message"] for notice in notices}
    assert f"{SITES_DROP_IN} will not apply to gd2raft: Restart=al" in messages["service-settings"]
    assert messages["service-order"].endswith(": disk.mount")
    assert messages.keys() - {"heal"} == {"service-settings", "service-order", "glusterd-files"}

    machine.done("mv /etc/gd2raft/gd2raft.toml .")  # The service cannot start without it.
    failed = machine.type("gd2 -y takeover run")
    assert failed.code == 1 and "glusterd manages this peer again" in failed.out, failed.out
    assert machine.done("gd2 takeover status").split() == ["peer1", "glusterd"]
    until(lambda: " Y " in machine.type("gluster volume status v").out, "glusterd serves", WAIT_S)

    machine.done("mv gd2raft.toml /etc/gd2raft")
    assert "gd2 cluster export" in machine.done("gd2 -y takeover run")
    assert (machine.done(BRICKS), machine.done(f"cat {VOLFILE}")) == (brick, volfile)
    assert_monitors_are_right(machine)
    # glusterd started this brick, in the control group of glusterd.service.
    for verb in ("restart", "disable --now", "enable --now", "mask --now", "unmask", "start"):
        machine.done(f"systemctl {verb} glusterd")
        assert machine.type(BRICKS).out.strip() == brick, verb
    machine.done("systemctl mask glusterd && systemctl stop gd2raft")
    wait_for_state(machine, "inactive")
    assert machine.done("gd2 takeover status").endswith("gd2raft (not running)")
    assert machine.done(BRICKS) == brick


@pytest.mark.long
@ORIGINS
def test_the_pool_boots_after_every_systemctl_verb(
    machine: SystemdMachine, packages: Path, taken_over: bool
) -> None:
    set_up(machine, packages, "now.deb", taken_over)
    assert_monitors_are_right(machine)
    for verb in VERBS:
        brick = machine.done(BRICKS)
        machine.done(f"systemctl {verb} glusterd")
        assert machine.done(BRICKS) == brick, verb
        assert_serves(machine, verb)
        # As under glusterd, a mount that requires a masked unit does not start.
        assert_boots(machine, verb, mounts=verb != "mask")
    if taken_over:
        assert_returns_to_glusterd(machine)


def assert_returns_to_glusterd(machine: SystemdMachine) -> None:
    brick = machine.done(BRICKS)
    machine.done("gd2 -y takeover undo")
    assert machine.done(BRICKS) == brick
    assert machine.done("systemctl show --property Restart --value glusterd") == "always"
    machine.reboot()
    assert machine.done("pgrep -x glusterd") == machine.done("cat /run/glusterd.pid")
    assert machine.done(DAEMON) == "0"
    until(lambda: " Y " in machine.type("gluster volume status v").out, "glusterd serves", WAIT_S)
    assert machine.done("mount -t glusterfs peer1:/v /mnt && cat /mnt/file") == "text"


@pytest.mark.long
@ORIGINS
def test_neither_a_reinstallation_nor_a_removal_brings_glusterd_back(
    machine: SystemdMachine, packages: Path, taken_over: bool
) -> None:
    set_up(machine, packages, "now.deb", taken_over)
    identity = "gluster volume info v | grep 'Volume ID'"
    before = machine.done(identity)
    for removal in ("remove", "purge"):
        brick = machine.done(BRICKS)
        machine.done(f"apt-get --yes {removal} {GLUSTERFS} && {INSTALL} ./glusterfs-*.deb")
        machine.done("systemctl start glusterd && systemctl enable glusterd")
        assert (machine.done(BRICKS), machine.done(identity)) == (brick, before)
        assert machine.type("gluster volume create v peer1:/root/brick force").code != 0
        assert_serves(machine, removal)
        assert_boots(machine, removal)

    assert "glusterd cannot start on this machine" in machine.done("apt-get --yes remove gd2raft")
    assert machine.type("systemctl start glusterd").code != 0
    machine.reboot()
    assert machine.type(f"pgrep -x glusterd || {BRICKS}").out == ""
    assert_glusterd_is_refused(machine)
    # `systemctl status` would also quote the unit's command, which contains both messages.
    refusal = machine.done("journalctl --boot --unit glusterd --output cat")
    assert "install gd2raft again" in refusal and "enable --now" not in refusal, refusal
    assert "gd2 takeover" not in machine.done(f"cat /var/lib/glusterd/{MARKER}")
    machine.done(f"{INSTALL} ./now.deb")
    assert_serves(machine, "the installation")
    assert_boots(machine, "the installation")

    purged = machine.done("apt-get --yes purge gd2raft")
    assert_glusterd_is_refused(machine)
    (command,) = re.findall(r"stop all bricks and run: (.*)", purged)
    machine.done(f"umount /srv/v; pkill -x glusterfsd; {command.strip()}")
    machine.done("systemctl start glusterd && pgrep -x glusterd")


@pytest.mark.long
def test_the_guard_outlasts_a_purge_of_glusterfs_and_a_new_installation_of_gd2raft(
    machine: SystemdMachine, packages: Path
) -> None:
    set_up(machine, packages, "now.deb", taken_over=False)
    machine.done("mkdir -p /etc/systemd/system/glusterd.service.d")
    before_start = r"[Service]\nExecStartPre=/bin/rm -f /run/glusterd.pid\n"
    machine.done(f"printf '{before_start}' > {SITES_DROP_IN} && systemctl daemon-reload")
    machine.done("systemctl restart glusterd")
    assert machine.done("cat /run/glusterd.pid") == machine.done(DAEMON)

    machine.done(f"apt-get --yes purge {GLUSTERFS} glusterfs-common")
    machine.done(f"{INSTALL} ./glusterfs-*.deb")
    until(
        lambda: machine.type(f"test -f /var/lib/glusterd/{MARKER}").code == 0,
        "the marker is back",
        WAIT_S,
    )

    machine.done(f"apt-get --yes purge gd2raft && {INSTALL} ./now.deb")
    assert "glusterd cannot start on this machine" in machine.done("apt-get --yes remove gd2raft")
    assert machine.type("systemctl start glusterd").code != 0
    assert_glusterd_is_refused(machine)

    # This purge deletes the marker, so the unit's own refusal must show the way.
    machine.done(f"apt-get --yes purge gd2raft {GLUSTERFS} glusterfs-common")
    machine.done(f"{INSTALL} ./glusterfs-*.deb")
    assert machine.type("systemctl start glusterd").code != 0
    refusal = machine.done("journalctl --unit glusterd --output cat")
    command = re.findall(r"stop all bricks and run: (.*)", refusal)[-1]
    machine.done(f"umount /srv/v; pkill -x glusterfsd; {command.strip()}")
    machine.done("systemctl start glusterd && pgrep -x glusterd")


@pytest.mark.long
@ORIGINS
def test_an_upgrade_converts_a_server_of_release_1_2_0_without_stopping_bricks_or_mounts(
    machine: SystemdMachine, packages: Path, taken_over: bool
) -> None:
    shutil.copyfile(old_package("1.2.0"), machine.path(HERE) / "old.deb")
    set_up(machine, packages, "old.deb", taken_over)
    assert "gd2raft-as-glusterd" in machine.done("readlink /etc/systemd/system/glusterd.service")
    processes = machine.done(PROCESSES)
    machine.done("systemctl stop gd2raft && dpkg --install now.deb && systemctl start gd2raft")
    assert machine.done("find /etc -name '*by-gd2raft' -o -lname '*as-glusterd*'") == ""
    machine.done(f"test -f {VOLFILE} && systemctl enable --now glusterd")
    assert machine.done(PROCESSES) == processes
    assert_monitors_are_right(machine)
    assert_boots(machine, "the upgrade")
    if taken_over:
        assert_returns_to_glusterd(machine)
