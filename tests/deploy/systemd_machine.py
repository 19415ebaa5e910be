"""A machine on which systemd is process 1.

It is a host of a rig with its own root, pid namespace and cgroup namespace. The units that would
touch the shared kernel (sysctl, udev, modules, kernel file systems) are masked. /dev is private and
has what GlusterFS needs. There is no outside network.

systemd mounts every cgroup hierarchy that the kernel has, and creates its slices in each. The
machine therefore gets a group of its own in all of them, below the group of the test.
"""

import contextlib
import os
import shutil
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from deploy_machines import DEPLOY, PREPARE_S, make_root

from bench.rig.namespaces import Process, Rig
from bench.rig.waiting import until

INIT = "/lib/systemd/systemd"
BOOT_S = 60.0
COMMAND_S = 300.0
HERE = "/root/here"
"""The directory in which all commands run."""
DEVICES = ("null", "zero", "full", "random", "urandom", "tty", "ptmx", "fuse", "kmsg")

# The arguments are the host's directory, the cgroup version ("1" or "2"), and the names of devices.
_BOOT_SCRIPT = r"""
set -e
root=$1/root version=$2
shift 2
for own in $CGROUPS; do
  mkdir "$own"
  for file in cpuset.cpus cpuset.mems; do [ "$version" = 2 ] || [ ! -e "$own/$file" ] || cat "$own/../$file" > "$own/$file"; done
  echo $$ > "$own/cgroup.procs"
done
exec unshare --mount --cgroup --pid --fork --kill-child=KILL bash -c '
set -e
root=$0 version=$1
shift
mount --make-rprivate /
umount -R -l "$root/proc" "$root/sys" "$root/run" "$root/dev"
if mountpoint -q "$root/bricks"; then umount -l "$root/bricks"; rmdir "$root/bricks"; fi
mount -t proc proc "$root/proc"
mount --bind "$root/proc/sys" "$root/proc/sys"
mount -o remount,bind,ro "$root/proc/sys"
mount -t sysfs -o ro sysfs "$root/sys"
if [ "$version" = 2 ]; then
  mount -t cgroup2 cgroup2 "$root/sys/fs/cgroup"
else
  mount -t tmpfs -o mode=755 tmpfs "$root/sys/fs/cgroup"
  mkdir "$root/sys/fs/cgroup/systemd"
  mount -t cgroup -o none,name=systemd cgroup "$root/sys/fs/cgroup/systemd"
fi
mount -t tmpfs -o mode=755 tmpfs "$root/run"
mount -t tmpfs -o mode=755 tmpfs "$root/dev"
for node in "$@"; do [ ! -e "/dev/$node" ] || cp -a "/dev/$node" "$root/dev/$node"; done
cp -a "$LOOP" "$root/dev/sdb"
mkdir "$root/dev/shm" "$root/dev/pts"
mount -t tmpfs tmpfs "$root/dev/shm"
for unit in systemd-sysctl.service systemd-modules-load.service systemd-random-seed.service systemd-update-utmp.service systemd-tmpfiles-setup.service \
    systemd-tmpfiles-setup-dev.service systemd-udevd.service systemd-udev-trigger.service systemd-udevd-control.socket systemd-udevd-kernel.socket \
    systemd-journald-audit.socket sys-kernel-config.mount sys-kernel-debug.mount sys-kernel-tracing.mount sys-fs-fuse-connections.mount \
    dev-hugepages.mount dev-mqueue.mount proc-sys-fs-binfmt_misc.automount timers.target getty.target swap.target tmp.mount; do
  ln -sf /dev/null "$root/etc/systemd/system/$unit"
done
printf "[Unit]\nDescription=nothing but what is started\nDefaultDependencies=no\n" > "$root/etc/systemd/system/quiet.target"
exec env -i container=rig PATH="$PATH" chroot "$root" /lib/systemd/systemd --system --unit="$TARGET" --log-target=console
' "$root" "$version" "$@"
"""
_LAST_STEP = """[Unit]
DefaultDependencies=no
Requires=shutdown.target umount.target final.target
After=shutdown.target umount.target final.target
[Service]
Type=oneshot
ExecStart=/bin/touch /run/down
"""
"""Replaces the last step of a reboot, which would address the shared kernel."""


class ShellResult(NamedTuple):
    code: int
    out: str


class SystemdMachine:
    def __init__(self, rig: Rig, disk: str) -> None:
        self.rig = rig
        self.host = rig.hosts[0]
        self._disk = disk
        self._groups = own_groups(
            Path("/proc/self/cgroup").read_text(), _cgroup_version(), f"gd2-test-{os.getpid()}"
        )

    def power_on(self, target: str) -> None:
        variables = [
            f"LOOP={self._disk}",
            f"CGROUPS={' '.join(map(str, self._groups))}",
            f"TARGET={target}",
        ]
        arguments = [self.host.directory, _cgroup_version(), *DEVICES]
        words = ["env", *variables, "bash", "-c", _BOOT_SCRIPT, "boot", *arguments]
        self._process: Process = self.host.popen(words, log="systemd.log")

    def power_off(self) -> None:
        self._process.kill()
        self._process.wait(BOOT_S)
        until(lambda: all(map(_emptied, self._groups)), "the groups are empty", BOOT_S)

    def reboot(self) -> None:
        """Shut down in order, and boot with fstab and the enabled units of GlusterFS and gd2raft."""
        self.done(
            "find /etc/systemd/system -path '*.wants/*' ! -name 'gluster*' ! -name 'gd2raft*' -delete"
            " && systemctl enable remote-fs.target"
        )
        self.path("/run/systemd/system/systemd-reboot.service").write_text(_LAST_STEP)
        self.done("systemctl daemon-reload && systemctl start --no-block reboot.target")
        until(self.path("/run/down").exists, "the machine has shut down", COMMAND_S)
        self.power_off()
        self.power_on("multi-user.target")
        until(self.booted, "the machine has booted", COMMAND_S)

    @property
    def pid(self) -> int:
        """Return the pid of systemd as seen from outside."""
        (child,) = (
            Path(f"/proc/{self._process.inner_pid}/task/{self._process.inner_pid}/children")
            .read_text()
            .split()
        )
        return int(child)

    def path(self, inside: str) -> Path:
        return Path(f"/proc/{self.pid}/root/{inside}")

    def type(self, command: str) -> ShellResult:
        """Run a bash command as root on the machine, and return its exit code and output."""
        enter = [
            "nsenter",
            f"--target={self.pid}",
            "--mount",
            "--uts",
            "--net",
            "--pid",
            "--cgroup",
            "--root",
        ]
        words = [
            *enter,
            "env",
            "-i",
            "-C",
            HERE,
            f"PATH={_PATH}",
            "HOME=/root",
            "NO_COLOR=1",
            "bash",
            "-c",
            command,
        ]
        done = subprocess.run(
            words, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=COMMAND_S
        )
        return ShellResult(done.returncode, done.stdout + done.stderr)

    def done(self, command: str) -> str:
        output = self.type(command)
        assert output.code == 0, f"# {command}\n{output.out}"
        return output.out.strip()

    def without_gsyncd(self) -> None:
        """Stub out gsyncd, which glusterd runs dozens of times at each start."""
        if os.environ.get("GD2_WITHOUT_GSYNCD"):
            self.done("rm -f /usr/lib/*/glusterfs/gsyncd")

    def install_checkout(self) -> None:
        """Install this checkout as /opt/gd2raft, with its units and an empty configuration."""
        units = "/usr/local/lib/systemd/system"
        self.done(
            f"ln -s {sys.prefix} /opt/gd2raft && mkdir -p {units} /etc/gd2raft"
            f" && cp {DEPLOY}/package/systemd/*.service {units} && systemctl daemon-reload"
            " && touch /etc/gd2raft/gd2raft.toml"
        )

    def booted(self) -> bool:
        assert self._process.poll() is None, self.log()
        with contextlib.suppress(ValueError):  # not forked yet
            return self.type("systemctl is-system-running").out.strip() in ("running", "degraded")
        return False

    def log(self) -> str:
        return (self.host.directory / "systemd.log").read_text()[-3000:]


_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"


def why_not() -> str:
    """Return why systemd cannot be process 1 of a machine here, or "" if it can."""
    if not os.access(INIT, os.X_OK):
        return "systemd is not installed (Debian: systemd)"
    for group in own_groups(Path("/proc/self/cgroup").read_text(), _cgroup_version(), "new"):
        if not os.access(group.parent, os.W_OK):
            return f"control groups can't be made in {group.parent}"
    return ""


def _cgroup_version() -> str:
    return "2" if Path("/sys/fs/cgroup/cgroup.controllers").exists() else "1"


def own_groups(memberships: str, version: str, name: str) -> list[Path]:
    """Name a group below each one in `memberships`, which is the text of /proc/PID/cgroup."""
    groups = []
    for line in memberships.splitlines():
        _, controllers, path = line.split(":", 2)
        hierarchy = controllers.removeprefix("name=")
        if version == "1" and not hierarchy:
            hierarchy = "unified"
            if not Path("/sys/fs/cgroup/unified").is_dir():
                continue
        groups.append(Path(f"/sys/fs/cgroup/{hierarchy}{path}", name))
    return groups


@contextlib.contextmanager
def systemd_machine(
    disk_bytes: int, system: Path | None = None, neighbours: int = 0
) -> Iterator[SystemdMachine]:
    """Boot a machine with an empty disk of that size as /dev/sdb.

    `system` is the directory with its root, which is not modified. The default is this machine's
    root. `neighbours` is the number of further hosts in its rig, which have no systemd.
    """
    with Rig(1 + neighbours) as rig:
        host = rig.hosts[0]
        make_root(host, system)
        host.run(["mkdir", "-p", f"{host.directory}/root{HERE}"])
        with _loop(host.directory / "disk", disk_bytes) as loop:
            machine = SystemdMachine(rig, loop)
            machine.power_on("quiet.target")
            try:
                until(machine.booted, "systemd is process 1", BOOT_S)
                yield machine
            finally:
                machine.power_off()


@contextlib.contextmanager
def _loop(file: Path, size: int) -> Iterator[str]:
    with file.open("wb") as made:
        made.truncate(size)
    losetup = shutil.which("losetup") or "/usr/sbin/losetup"
    device = subprocess.run(
        [losetup, "--find", "--show", file],
        capture_output=True,
        text=True,
        check=True,
        timeout=PREPARE_S,
    ).stdout.strip()
    try:
        yield device
    finally:
        subprocess.run(
            [losetup, "--detach", device], check=False, capture_output=True, timeout=PREPARE_S
        )


def _emptied(group: Path) -> bool:
    with contextlib.suppress(OSError):
        for directory in sorted((path for path in group.rglob("*") if path.is_dir()), reverse=True):
            directory.rmdir()
        group.rmdir()
    return not group.exists()
