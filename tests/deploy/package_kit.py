"""Scenarios that both the Debian package and the RPM must pass."""

import contextlib
import runpy
import shutil
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

from built_packages import INSTALL_S
from deploy_machines import ROOT
from systemd_machine import SystemdMachine, systemd_machine

from bench.rig.waiting import until

DISK_BYTES, WAIT_S = 1 << 30, 60.0
PEERS = ("127.0.0.11", "127.0.0.12", "127.0.0.13")
BRICKS = "pgrep -x glusterfsd"
LINKS = "find /var/lib/glusterd /var/log/glusterfs /run/gluster -lname '*gd2raft*'"


def run(*words: str | Path) -> None:
    done = subprocess.run(words, capture_output=True, text=True, timeout=INSTALL_S)
    assert done.returncode == 0, done.stdout + done.stderr


def extension_wheel(directory: Path) -> Path:
    """Build the example extension of the porting guide."""
    build = ("-m", "pip", "wheel", "--quiet", "--no-deps", "--no-build-isolation")
    run(sys.executable, *build, "-w", directory, ROOT / "tests/porting/example_package")
    return next(directory.glob("gd2_label-*.whl"))


def install_tools() -> None:
    """Install what `./dev test --long` does, for a long test that was named without that option."""
    dev = runpy.run_path(str(ROOT / "dev"))
    dev["set_up"](dev["LONG_TOOLS"], required=True)


@contextlib.contextmanager
def machine_with(package: Path, system: Path | None = None) -> Iterator[SystemdMachine]:
    """Boot a machine that has the Debian package as now.deb, and a disk at /bricks."""
    with systemd_machine(DISK_BYTES, system) as made:
        shutil.copyfile(package, made.path("/root/here/now.deb"))
        made.done("rm -f /usr/sbin/policy-rc.d")  # In containers, it forbids starting services.
        made.done("rm -f /var/lib/man-db/auto-update")  # It would index all pages three times.
        made.done("rm -f /etc/apt/apt.conf.d/70debconf")  # It would unpack each package again.
        made.done("mkfs.xfs -q /dev/sdb && mkdir /bricks && mount -o wsync /dev/sdb /bricks")
        yield made


def start_peer(machine: SystemdMachine, host: str, *options: str) -> None:
    """Start another daemon at that address, in a unit whose name begins with `peer-`."""
    machine.done(
        f"systemd-run --unit=peer-{host}-$RANDOM --service-type=notify --property=KillMode=process "
        f"{' '.join(options)} $(command -v gd2raft) --logfile - "
        f"--peeraddress {host}:24008 --clientaddress {host}:24007 "
        f"--localstatedir /var/lib/{host} --rundir /run/{host} --logdir /var/log/{host}"
    )


def main_job(machine: SystemdMachine, install: str) -> None:
    """The package's own unit runs the first peer. Two more peers use its programs."""
    machine.done("mkdir -m 750 /etc/gd2raft")
    machine.path("/etc/gd2raft/gd2raft.toml").write_text(
        f'peeraddress = "{PEERS[0]}:24008"\nclientaddress = "{PEERS[0]}:24007"\n'
    )
    machine.done(install)
    gd2 = f"gd2 --endpoints {PEERS[0]} --mode=script"
    for host in PEERS[1:]:
        start_peer(machine, host)
    bricks = ", ".join(f"{host}:/bricks/{host}" for host in PEERS)
    machine.path("/root/here/pool.yaml").write_text(
        f"peers: [{', '.join(PEERS)}]\n"
        f"volumes:\n  v: {{replica: 3, bricks: [{bricks}], force: true, state: started}}\n"
    )
    machine.done(f"{gd2} apply -f pool.yaml")
    machine.done(f"mkdir /srv/v && mount -t glusterfs {PEERS[0]}:/v /srv/v")
    machine.done("echo one > /srv/v/file")
    assert machine.done("cat /bricks/*/file").split() == ["one"] * 3

    pids = machine.done(BRICKS)
    machine.done("systemctl kill --kill-who=main --signal=KILL gd2raft")
    machine.done("echo two > /srv/v/file && systemctl restart gd2raft")
    assert machine.done("cat /bricks/*/file").split() == ["two"] * 3
    until(lambda: machine.type(f"{gd2} health").code == 0, "the pool is healthy again", WAIT_S)
    assert machine.done(BRICKS) == pids, "the bricks were restarted with the daemon"

    machine.done(f"{gd2} volume quota v enable")  # The features are found in the installed tree.
    machine.done(f"{gd2} --dry-run alert add json://127.0.0.1")  # So is Apprise. Nothing is sent.
    machine.done("umount /srv/v")
    machine.done(f"{gd2} volume stop v && {gd2} volume delete v")
    assert machine.type(BRICKS).out == ""


def without_a_daemon(machine: SystemdMachine, install: str, upgrade: str, remove: str) -> None:
    """Use the package as a Kubernetes node that is not a peer does."""
    machine.done(install)
    machine.done(upgrade)
    assert machine.type("systemctl is-active gd2raft gd2raft-csi").out.split() == ["inactive"] * 2
    assert machine.done("find /etc/systemd/system -lname '*gd2raft*'") == ""
    machine.done("/usr/lib/gd2raft/bin/python3 -c 'import grpclib.server, google.protobuf.any_pb2'")

    machine.path("/etc/gd2raft/csi.env").write_text(f"GD2_ENDPOINTS={PEERS[0]}\n")
    machine.done("mkdir -p /var/lib/kubelet/{plugins,plugins_registry}")
    machine.done("systemctl enable --now gd2raft-csi")
    sockets = "find /var/lib/kubelet -type s"
    until(lambda: machine.done(sockets), "the driver listens", WAIT_S)
    driver = "systemctl show --property MainPID --value gd2raft-csi"
    before = machine.done(driver)
    machine.done(upgrade)
    assert machine.done(driver) not in ("0", before)
    machine.done(remove)
    assert machine.done(driver) == "0"
    assert machine.done("find /etc/systemd/system -lname '*gd2raft*'") == ""
