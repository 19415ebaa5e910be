"""Runs the role as a new user does: with systemd, a disk for bricks and a minimal Debian.

The machine has none of gd2raft's dependencies. It is the only peer, and also the client.
"""

import json
import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest
from deploy_machines import Machines
from playbook_kit import bundle, changes, tools
from systemd_machine import SystemdMachine, systemd_machine, why_not

from bench import debian
from bench.rig.waiting import until

__all__ = ["bundle", "tools"]  # pytest finds these by name.

pytestmark = [pytest.mark.real, pytest.mark.timeout(2400)]

DOWNLOADS = ("glusterfs-server", "xfsprogs", "e2fsprogs", "logrotate")
RETRY = "mount-mnt-data.service"
READER = """[Unit]
RequiresMountsFor=/mnt/data
[Service]
Type=oneshot
ExecStart=cp /mnt/data/file /root/read
"""
SWAP_DISKS = "mv /dev/sdb /dev/sdc && truncate -s 1G /dev/sdb"
WAIT_S = 180.0


@pytest.fixture
def machine() -> Iterator[SystemdMachine]:
    if why := why_not():
        pytest.skip(why)
    with systemd_machine(1 << 30, debian.fresh_server(debian.running(), DOWNLOADS)) as made:
        yield made


@pytest.fixture
def ansible(tools: None, bundle: Path, machine: SystemdMachine) -> Machines:
    made = Machines(machine.rig)
    made.prepare_controller()
    shutil.copytree(made.files, machine.path(str(made.files)))
    machine.done(f"mkdir -p /run/sshd && /usr/sbin/sshd -f {made.files}/sshd_config")
    variables = {
        "ansible_user": "root",
        "gd2raft_bundle": str(bundle),
        "gd2raft_packages_age": 10**9,  # The machine cannot reach a mirror.
        "gd2raft_brick_disk": "/dev/sdb",
        "gd2raft_volumes": [{"name": "data"}],
        "gd2raft_mounts": [{"volume": "data", "path": "/mnt/data", "services": ["reader"]}],
    }
    group = {"hosts": {machine.host.name: None}}
    inventory = {"all": {"vars": variables}, "gd2raft_peers": group, "gd2raft_clients": group}
    (made.files / "inventory.yml").write_text(json.dumps(inventory))
    return made


def run_tasks(ansible: Machines, name: str, code: int = 0, **variables: object) -> str:
    """Run one file of the role, which is much faster than a whole playbook."""
    task = {"import_role": {"name": "gd2raft", "tasks_from": name}}
    (playbook := ansible.files / "part.yml").write_text(
        json.dumps([{"hosts": "all", "tasks": [task]}])
    )
    return ansible.play(str(playbook), "-e", json.dumps(variables), code=code)


def refuses_to_destroy_or_hide_data(ansible: Machines, machine: SystemdMachine) -> None:
    machine.done("truncate -s 1M /root/used && mkswap /root/used")
    assert "is not empty (swap)" in run_tasks(ansible, "bricks", 2, gd2raft_brick_disk="/root/used")
    assert "would hide" in run_tasks(ansible, "bricks", 2, gd2raft_brick_folder="/root")
    assert "cannot be used" in run_tasks(ansible, "bricks", 2, gd2raft_brick_folder="/my bricks")
    assert machine.type("blkid --probe /dev/sdb").code == 2


def refuses_a_mount_point_that_would_fail_the_boot(
    ansible: Machines, machine: SystemdMachine
) -> None:
    fstab = machine.done("cat /etc/fstab")
    mounts = [{"volume": "data", "path": path} for path in ("/mnt/first", "/mnt/my data")]
    assert "'/mnt/my data' cannot be used" in run_tasks(ansible, "client", 2, gd2raft_mounts=mounts)
    assert machine.done("cat /etc/fstab") == fstab


def is_installed(ansible: Machines, machine: SystemdMachine) -> None:
    assert machine.type("command -v mkfs.xfs glusterfs logrotate").out == ""
    ansible.play("site.yml")
    assert machine.done("gd2 health --check").startswith("healthy: 1 peer, 1 volume (1 started)")
    assert machine.done(f"systemctl is-enabled gd2raft {RETRY}").split() == ["enabled"] * 2
    source, options = machine.done("findmnt --noheadings --output SOURCE,OPTIONS /bricks").split()
    assert source == "/dev/sdb" and "wsync" in options.split(",")
    assert machine.done("echo text > /mnt/data/file && cat /bricks/data/file") == "text"


def is_unchanged_after_the_disks_swap_names(ansible: Machines, machine: SystemdMachine) -> None:
    machine.done(SWAP_DISKS)
    output = ansible.play("site.yml")
    assert changes(output, 1) == {machine.host.name: (0, 0)}, output
    assert machine.type("blkid --probe /dev/sdb").code == 2


def protects_a_mount_that_is_in_use(ansible: Machines, machine: SystemdMachine) -> None:
    """Start from the writable mount point that the role of release 1.1.0 left."""
    machine.done("umount /mnt/data && chattr -i /mnt/data && mount /mnt/data")
    run_tasks(ansible, "client")
    assert machine.done("cat /mnt/data/file") == "text"
    machine.done("umount /mnt/data")
    assert "not permitted" in machine.type("echo lost > /mnt/data/file").out


def mounts_once_the_peer_is_up(machine: SystemdMachine) -> None:
    machine.path("/etc/systemd/system/reader.service").write_text(READER)
    machine.done(f"systemctl stop gd2raft && gd2raft stop-processes && systemctl start {RETRY}")
    state = f"systemctl show -p SubState --value {RETRY}"
    until(lambda: machine.done(state) == "auto-restart", "the first attempt fails", WAIT_S)
    machine.done("systemctl start gd2raft")
    until(lambda: machine.done(state) == "dead", "an attempt succeeds", WAIT_S)
    assert machine.done("cat /root/read") == "text"


def is_removed(ansible: Machines, machine: SystemdMachine) -> None:
    ansible.play("remove.yml")
    units = "-name '*gd2raft*' -o -name 'glusterd*' -o -name 'mount-*'"
    assert machine.done(f"find /etc/systemd/system {units}") == ""
    assert machine.type("pidof gd2raft glusterfs glusterfsd").out == ""
    assert machine.done("rmdir /mnt/data && cat /bricks/data/file") == "text"


def test_the_role_sets_up_a_fresh_server_with_a_disk_and_a_mount(
    ansible: Machines, machine: SystemdMachine
) -> None:
    refuses_a_mount_point_that_would_fail_the_boot(ansible, machine)
    is_installed(ansible, machine)
    machine.done(SWAP_DISKS)
    assert changes(run_tasks(ansible, "bricks"), 1) == {machine.host.name: (0, 0)}
    assert "not permitted" in machine.type("umount /mnt/data && echo lost > /mnt/data/file").out


@pytest.mark.long
def test_the_role_guards_the_data_from_installation_to_removal(
    ansible: Machines, machine: SystemdMachine
) -> None:
    """All parts share one installation, because it takes most of the time."""
    refuses_to_destroy_or_hide_data(ansible, machine)
    is_installed(ansible, machine)
    is_unchanged_after_the_disks_swap_names(ansible, machine)
    protects_a_mount_that_is_in_use(ansible, machine)
    mounts_once_the_peer_is_up(machine)
    is_removed(ansible, machine)


@pytest.mark.long
def test_glusterds_unit_is_taken_over_while_its_brick_keeps_running(
    ansible: Machines, machine: SystemdMachine
) -> None:
    machine.done("apt-get install --yes --no-install-recommends glusterfs-server")
    machine.without_gsyncd()
    machine.done(
        "systemctl enable --now glusterd"
        " && gluster volume create data $(hostname):/run/brick force && gluster volume start data"
        " && mount -t glusterfs $(hostname):/data /mnt && echo before > /mnt/file"
    )
    brick = machine.done("pidof glusterfsd")
    ansible.play("takeover.yml")
    assert machine.done("pidof glusterfsd") == brick
    assert machine.done("echo after >> /mnt/file && cat /mnt/file").split() == ["before", "after"]
    assert machine.done("systemctl is-enabled gd2raft") == "enabled"
    assert machine.done("gd2 health --check").startswith("healthy: 1 peer, 1 volume (1 started)")

    machine.done("umount /mnt")
    ansible.play("remove.yml")
    assert machine.type("pidof gd2raft glusterfs glusterfsd").out == ""
    assert machine.done("cat /run/brick/file").split() == ["before", "after"]
