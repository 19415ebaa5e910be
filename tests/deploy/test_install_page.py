"""docs/install-bundle.md, typed word for word on a machine with systemd as process 1; and what the page
says that systemd does.
"""

import re
import sys
from collections.abc import Iterator
from pathlib import Path

import built_packages
import pytest
from deploy_machines import ROOT
from playbook_kit import NEWER, STATE, newer
from systemd_machine import SystemdMachine, systemd_machine, why_not

from bench.rig.waiting import until
from gd2raft import __version__

sys.path.insert(0, str(ROOT / "tests" / "docs"))

from docs_console import blocks

PAGE = ROOT / "docs" / "install-bundle.md"
UPGRADE, REMOVAL = "<!-- upgrade", "<!-- removal"
DISK_BYTES = 1 << 30
WAIT_S = 90.0
NOT_TYPED = {
    "./dev bundle": "the fixture does it, with the name of a file",
    "apt-get update": "the machine has no way to Debian; the packages that the next command names are there",
}
GLUSTERFS = "/usr/lib/x86_64-linux-gnu/glusterfs/"
ELSEWHERE = (
    "/root/here/",
    "/var/log/journal/",
    "/var/log/glusterfs/",
    "/var/lib/dpkg/lock",
    "/var/cache/apt/",
    "/etc/.pwd.lock",
    "/etc/.updated",
    "/var/.updated",
    "/etc/ld.so.cache",
    "/var/cache/ldconfig/",
    "/var/lib/systemd/catalog/",
    "/var/lib/glusterd/geo-replication/",
    GLUSTERFS,
)
"""These files are written by systemd at a system's first boot, by apt, and by glusterd at its first
start. GlusterFS also compiles its scripts when a test first uses them."""
HEALTHY = "healthy: 1 peer, 0 volumes (0 started)"


@pytest.fixture(scope="module")
def bundle(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return built_packages.bundle(tmp_path_factory)


@pytest.fixture
def machine(bundle: Path) -> Iterator[SystemdMachine]:
    if why := why_not():
        pytest.skip(why)
    with systemd_machine(DISK_BYTES) as made:
        home = made.path("/root/here")
        (home / bundle.name).write_bytes(bundle.read_bytes())
        newer(bundle, home / f"gd2raft-{NEWER}.tar")
        yield made


def typed(machine: SystemdMachine, after: str, before: str, release: str = NEWER) -> list[str]:
    """Run all commands in that part of the page with that release, and return their output."""
    steps = [step for block in blocks(PAGE, after, before) for step in block.steps]
    return [
        machine.done(step.command.replace(__version__, release))
        for step in steps
        if step.command not in NOT_TYPED
    ]


def bricks(machine: SystemdMachine) -> str:
    return machine.type("pgrep -x glusterfsd").out


@pytest.mark.real
@pytest.mark.timeout(600)
def test_the_pages_commands_install_upgrade_and_remove_and_systemd_behaves_as_documented(
    machine: SystemdMachine,
) -> None:
    before = written(machine)
    output = typed(machine, "", UPGRADE, __version__)
    assert f"gd2 {__version__}" in output and HEALTHY in PAGE.read_text()
    assert any(each.startswith(HEALTHY) for each in output), output
    assert any("Active: active (running)" in each for each in output), output
    assert "/dev/sdb on /bricks type xfs" in machine.done("mount")

    machine.done("gd2 volume create v1 $(hostname):/bricks/v1 && gd2 volume start v1")
    until(lambda: bricks(machine), "the brick runs", WAIT_S)
    brick = bricks(machine)
    what_systemd_does(machine, brick)

    output = typed(machine, UPGRADE, REMOVAL)
    assert output[-1].startswith("healthy: 1 peer, 1 volume (1 started)"), output[-1]
    assert machine.done("gd2 --version") == f"gd2 {NEWER}" and bricks(machine) == brick

    assert machine.done("ls -d /opt/gd2raft/lib/*/*/gd2raft-*").endswith(f"-{NEWER}.dist-info")
    assert machine.done("find /opt/gd2raft -name 'gd2raft-*-info' | wc -l") == "1"

    machine.done("gd2 -y volume stop v1 && gd2 -y volume delete v1")
    typed(machine, REMOVAL, "")
    left = {path for path in written(machine) - before if not path.startswith((*STATE, *ELSEWHERE))}
    assert left == set(), "but configuration, state, logs and files on bricks nothing is left"


@pytest.mark.real
@pytest.mark.long
def test_the_installer_changes_nothing_if_the_bundle_cannot_work(machine: SystemdMachine) -> None:
    machine.done(f"tar -xf gd2raft-{__version__}.tar --strip-components=1")
    other = machine.type("setarch linux32 ./install")
    assert other.code == 1 and "this bundle is for" in other.out
    damaged = machine.type("truncate --size=-1M tree.tar.gz && ./install")
    assert damaged.code == 1 and "is damaged" in damaged.out
    assert not machine.path("/opt/gd2raft").exists()


def written(machine: SystemdMachine) -> set[str]:
    """List the files that the machine has written or deleted."""
    found = machine.host.run(
        ["find", machine.host.directory / "layer" / "upper", "!", "-type", "d", "-printf", "/%P\\n"]
    )
    return set(found.stdout.splitlines())


def what_systemd_does(machine: SystemdMachine, brick: str) -> None:
    """Check the rows of the table in docs/install.md, except those on boot and lack of memory."""
    machine.done("systemctl stop gd2raft")
    assert bricks(machine) == brick, "the brick runs on"
    assert machine.done("systemctl is-active gd2raft-shutdown") == "active"
    machine.done("systemctl start gd2raft")
    assert bricks(machine) == brick, "it is adopted"

    def began_again(command: str) -> None:
        before = int(machine.done("systemctl show -p NRestarts --value gd2raft"))
        machine.done(command)
        until(
            lambda: int(machine.done("systemctl show -p NRestarts --value gd2raft")) > before,
            "the daemon is restarted",
            WAIT_S,
        )
        until(
            lambda: machine.type("systemctl is-active gd2raft").code == 0,
            "the daemon is ready",
            WAIT_S,
        )
        assert bricks(machine) == brick

    main = "$(systemctl show -p MainPID --value gd2raft)"
    began_again(f"kill -KILL {main}")
    machine.done("mkdir -p /etc/systemd/system/gd2raft.service.d")
    # as systemctl edit does
    machine.done(
        "printf '[Service]\\nWatchdogSec=3\\n' > /etc/systemd/system/gd2raft.service.d/override.conf"
    )
    machine.done("systemctl daemon-reload && systemctl restart gd2raft")
    began_again(f"kill -STOP {main}")
    machine.done("rm -r /etc/systemd/system/gd2raft.service.d && systemctl daemon-reload")

    machine.done(
        "cp /etc/gd2raft/gd2raft.toml good && echo 'clientaddress = 5' >> /etc/gd2raft/gd2raft.toml"
    )
    assert machine.type("systemctl restart gd2raft").code != 0
    assert "failed" in machine.type("systemctl is-active gd2raft").out
    last = machine.done("journalctl -u gd2raft -o cat")
    assert re.search(r"clientaddress", last), "the journal has a line that says why"
    machine.done("cp good /etc/gd2raft/gd2raft.toml && systemctl restart gd2raft")
    assert bricks(machine) == brick
