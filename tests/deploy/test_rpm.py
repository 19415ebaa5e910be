"""The RPM, installed by the real rpm and dnf on a Debian machine with systemd as process 1."""

import json
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

import built_packages
import pytest
from deploy_machines import DEPLOY, ROOT
from old_packages import old_package
from package_kit import (
    BRICKS,
    DISK_BYTES,
    LINKS,
    WAIT_S,
    install_tools,
    main_job,
    run,
    without_a_daemon,
)
from systemd_machine import HERE, SystemdMachine, systemd_machine, why_not

from bench.rig.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.long, pytest.mark.timeout(900)]

INSTALL = "dnf --assumeyes install ./now.rpm"
START = f"{INSTALL} && systemctl enable --now gd2raft"
UPGRADE = "rpm --reinstall now.rpm"
"""This runs the scripts of the new and the old package in the same way as an upgrade."""
REMOVE = "dnf --assumeyes remove gd2raft"
DAEMON = "systemctl show --property MainPID --value gd2raft"


@pytest.fixture(scope="module")
def package(tmp_path_factory: pytest.TempPathFactory) -> Path:
    install_tools()
    file = tmp_path_factory.mktemp("rpm") / "now.rpm"
    run(ROOT / "dev", "package", file)
    run(ROOT / "dev", "ansible", "ansible-playbook", "--version")  # This installs Ansible.
    return file


@pytest.fixture
def machine(package: Path) -> Iterator[SystemdMachine]:
    if why := why_not():
        pytest.skip(why)
    with systemd_machine(DISK_BYTES) as made:
        for file in (package, Path(__file__).with_name("debian_provides.spec")):
            shutil.copyfile(file, made.path(HERE) / file.name)
        made.done("rpmbuild -bb debian_provides.spec && rpm --install ~/rpmbuild/RPMS/*/*.rpm")
        made.done("mkfs.xfs -q /dev/sdb && mkdir /bricks && mount -o wsync /dev/sdb /bricks")
        made.without_gsyncd()
        yield made


def test_rpmlint_reports_only_what_its_configuration_explains(package: Path) -> None:
    run("rpmlint", "--strict", "--config", DEPLOY / "package/rpm/rpmlint.toml", package)


def test_the_rpm_has_the_files_of_the_debian_package(
    package: Path, tmp_path: Path, tmp_path_factory: pytest.TempPathFactory
) -> None:
    root = tmp_path / "root"
    run("dpkg-deb", "--extract", built_packages.debian_package(tmp_path_factory), root)
    files = (path for path in root.rglob("*") if not path.is_dir(follow_symlinks=False))
    in_deb = {f"/{path.relative_to(root)}" for path in files}
    listing = ["rpm", "-qp", "--queryformat", "[%{FILEMODES:perms} %{FILENAMES}\n]", str(package)]
    lines = subprocess.check_output(listing, text=True).splitlines()
    in_rpm = {line.partition(" ")[2] for line in lines if not line.startswith("d")}
    different = {str(Path(*Path(name).parts[:4])) for name in in_deb ^ in_rpm}
    assert different == {f"/usr/share/{name}" for name in ("doc", "licenses", "lintian", "zsh")}


def test_the_installed_rpm_serves_a_replicated_volume(machine: SystemdMachine) -> None:
    # The daemon does not use the system's Python.
    machine.done("ln -sf /bin/false /usr/bin/python3")
    main_job(machine, "rpm --install now.rpm && systemctl enable --now gd2raft")
    assert machine.done("rpm --verify gd2raft") == ""


def test_a_kubernetes_node_runs_only_the_driver(machine: SystemdMachine) -> None:
    without_a_daemon(machine, INSTALL, UPGRADE, REMOVE)


def mount_volume(machine: SystemdMachine) -> str:
    """Create and mount a volume through whichever daemon runs, and return its brick's pid."""
    machine.done("gluster volume create v peer1:/bricks/v && gluster volume start v")
    machine.done("mkdir /srv/v && mount -t glusterfs peer1:/v /srv/v")
    return machine.done(BRICKS)


def assert_serving(machine: SystemdMachine, brick: str) -> None:
    status = "gluster volume status v && gd2 volume status v"
    until(lambda: machine.type(status).out.split().count(brick) == 2, "both commands work", WAIT_S)
    machine.done("date +%N > /srv/v/file && cmp /srv/v/file /bricks/v/file")


def test_an_upgrade_and_the_removal_leave_bricks_running(machine: SystemdMachine) -> None:
    machine.done("mkdir -p /opt/gd2raft/share/gd2raft/root")
    refused = machine.type("rpm --install now.rpm")
    assert refused.code and "install --remove" in refused.out
    machine.done(f"rm -r /opt/gd2raft && {START}")
    brick, daemon = mount_volume(machine), machine.done(DAEMON)
    machine.done(UPGRADE)
    assert machine.done(DAEMON) not in ("0", daemon)
    assert_serving(machine, brick)

    assert "still serves these volumes: v\n" in machine.done(REMOVE)
    assert (machine.done(DAEMON), machine.done(LINKS)) == ("0", "")
    assert machine.done("find /etc/systemd/system -lname '*gd2raft*'") == ""
    assert not machine.path("/usr/lib/gd2raft").exists()
    machine.done(START)
    assert_serving(machine, brick)


def test_the_rpm_of_1_4_is_upgraded_and_brought_back(machine: SystemdMachine) -> None:
    shutil.copyfile(old_package("1.4.0", "rpm"), machine.path(HERE) / "old.rpm")
    machine.done("rpm --install --nodeps old.rpm && systemctl enable --now gd2raft")
    brick = mount_volume(machine)
    interpreter = f"readlink /proc/$({DAEMON})/exe"
    machine.done("rpm --upgrade --force now.rpm")
    assert machine.done(interpreter) == "/usr/lib/gd2raft/bin/python3.15"
    assert "missing" not in machine.type("rpm --verify gd2raft").out.split()
    assert_serving(machine, brick)
    machine.done("rpm --upgrade --force --nodeps old.rpm")
    assert machine.done(interpreter).startswith("/usr/bin/python3")
    assert_serving(machine, brick)


def upgrade_glusterfs(machine: SystemdMachine) -> None:
    """Take the steps of `%post server` and `%preun server` in GlusterFS's spec file."""
    machine.done("cp --no-clobber glusterd.vol /etc/glusterfs/")  # rpm restores a missing file.
    machine.done(r"find /var/lib/glusterd/vols -name '*.vol' -exec cp {} {}.rpmsave \;")
    was_running = machine.type("pidof -c -x glusterd").code == 0
    assert machine.type("pgrep -x glusterd").out == "", "the script would kill this process"
    regenerated = machine.type(f"timeout {WAIT_S} glusterd -N --xlator-option '*.upgrade=on'")
    assert regenerated.code != 124, "the upgrade would hang"
    machine.path("/run/glusterd.socket").unlink(missing_ok=True)
    if was_running:
        machine.done("systemctl start glusterd")
    machine.done("systemctl try-restart glusterd")


@pytest.mark.parametrize("taken_over", [False, True], ids=["new", "taken over"])
def test_an_upgrade_of_glusterfs_does_not_disturb_the_peer(
    machine: SystemdMachine, taken_over: bool
) -> None:
    machine.done("cp /etc/glusterfs/glusterd.vol .")
    machine.done("systemctl start glusterd" if taken_over else START)
    brick = mount_volume(machine)
    if taken_over:
        machine.done(f"{INSTALL} && gd2 --mode=script takeover run")
    assert_serving(machine, brick)
    identity = f"{DAEMON} && cat /var/lib/glusterd/glusterd.info"
    before = machine.done(identity)
    upgrade_glusterfs(machine)
    assert_serving(machine, brick)
    assert machine.done(identity) == before

    machine.done("systemctl stop gd2raft")
    upgrade_glusterfs(machine)
    machine.done("systemctl start gd2raft")
    assert_serving(machine, brick)


def test_the_ansible_role_uses_dnf_and_its_package_names_on_rhel(machine: SystemdMachine) -> None:
    machine.done("rm /etc/os-release /usr/lib/os-release /etc/debian_version")
    machine.path("/etc/redhat-release").write_text("Rocky Linux release 9.4\n")
    machine.path("/etc/os-release").write_text('NAME="Rocky Linux"\nID=rocky\nVERSION_ID=9.4\n')
    task = {
        "import_role": {"name": str(DEPLOY / "roles/gd2raft"), "tasks_from": "packages"},
        "vars": {"gd2raft_wanted_packages": f"{{{{ gd2raft_packages + ['{HERE}/now.rpm'] }}}}"},
        "module_defaults": {"ansible.builtin.dnf": {"disable_gpg_check": True}},
    }
    play = {"hosts": "localhost", "gather_facts": False, "tasks": [task]}
    machine.path(f"{HERE}/play.yml").write_text(json.dumps([play]))
    machine.done(f"LC_ALL=C.UTF-8 {ROOT}/.dev/ansible/bin/ansible-playbook play.yml")
    machine.done("rpm --query gd2raft")
