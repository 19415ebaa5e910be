"""A machine on which systemd is process 1.

It is a host of a rig with its own root, pid namespace and cgroup namespace. The units that would
touch the shared kernel (sysctl, udev, modules, kernel file systems) are masked. /dev is private and
has what GlusterFS needs. There is no outside network.
"""

from __future__ import annotations

import contextlib
import os
import shutil
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from deploy_machines import DEPLOY, PREPARE_S, make_root
from kit.waiting import until

from bench.rig.namespaces import Process, Rig

INIT = "/lib/systemd/systemd"
BOOT_S = 60.0
COMMAND_S = 300.0
HERE = "/root/here"
"""The directory in which all commands run."""
DEVICES = ("null", "zero", "full", "random", "urandom", "tty", "ptmx", "fuse", "kmsg")

# The arguments are the host's directory, a new control group, the version of its hierarchy ("1" or
# "2"), and the names of devices.
_BOOT_SCRIPT = r"""
set -e
root=$1/root group=$2 version=$3
shift 3
mkdir "$group"
echo $$ > "$group/cgroup.procs"
for own in $CONTROLLERS; do
  mkdir "$own"
  for file in cpuset.cpus cpuset.mems; do [ ! -e "$own/$file" ] || cat "$own/../$file" > "$own/$file"; done
  echo $$ > "$own/cgroup.procs"
done
exec unshare --mount --cgroup --pid --fork --kill-child=KILL bash -c '
set -e
root=$0 version=$1
shift
mount --make-rprivate /
umount -R -l "$root/proc" "$root/sys" "$root/run" "$root/dev" "$root/bricks"
rmdir "$root/bricks"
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
    dev-hugepages.mount dev-mqueue.mount proc-sys-fs-binfmt_misc.automount timers.target getty.target swap.target; do
  ln -sf /dev/null "$root/etc/systemd/system/$unit"
done
printf "[Unit]\nDescription=nothing but what is started\nDefaultDependencies=no\n" > "$root/etc/systemd/system/quiet.target"
exec env -i container=rig PATH="$PATH" chroot "$root" /lib/systemd/systemd --system --unit=quiet.target --log-target=console
' "$root" "$version" "$@"
"""


class ShellResult(NamedTuple):
    code: int
    out: str


class SystemdMachine:
    def __init__(self, rig: Rig, process: Process) -> None:
        self.rig = rig
        self.host = rig.hosts[0]
        self._process = process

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
    base, _ = _hierarchy()
    if base is None or not os.access(base, os.W_OK) or os.statvfs(base).f_flag & os.ST_RDONLY:
        return "control groups can't be made here"
    return ""


def _hierarchy() -> tuple[Path | None, str]:
    """Return the location and the version of systemd's control groups."""
    top = Path("/sys/fs/cgroup")
    if (top / "cgroup.controllers").exists():
        return top, "2"
    return (top / "systemd", "1") if (top / "systemd").is_dir() else (None, "")


@contextlib.contextmanager
def systemd_machine(
    disk_bytes: int, system: Path = Path("/"), neighbours: int = 0, controllers: bool = False
) -> Iterator[SystemdMachine]:
    """Boot a machine with an empty disk of that size as /dev/sdb.

    `system` is the directory with its root, which is not modified. The default is this machine's
    root. `neighbours` is the number of further hosts in its rig, which have no systemd. With
    `controllers`, it gets its own group in every hierarchy of cgroup v1, as containers require.
    """
    base, version = _hierarchy()
    assert base is not None
    with Rig(1 + neighbours) as rig:
        host, group = rig.hosts[0], base / f"gd2-test-{os.getpid()}"
        others = _controller_groups(group.name) if controllers else []
        make_root(host, system)
        host.run(["mkdir", "-p", f"{host.directory}/root{HERE}"])
        with _loop(host.directory / "disk", disk_bytes) as loop:
            words = ["bash", "-c", _BOOT_SCRIPT, "boot", host.directory, group, version, *DEVICES]
            variables = [f"LOOP={loop}", f"CONTROLLERS={' '.join(map(str, others))}"]
            process = host.popen(["env", *variables, *words], log="systemd.log")
            try:
                machine = SystemdMachine(rig, process)
                until(machine.booted, "systemd is process 1", BOOT_S)
                yield machine
            finally:
                process.kill()
                process.wait(BOOT_S)
                until(lambda: all(map(_emptied, [group, *others])), "the groups are empty", BOOT_S)


def _controller_groups(name: str) -> list[Path]:
    """Name a group below each of this process's own, so that their limits still apply."""
    lines = (line.split(":", 2) for line in Path("/proc/self/cgroup").read_text().splitlines())
    return [
        Path(f"/sys/fs/cgroup/{controllers}{path}", name)
        for _, controllers, path in lines
        if controllers not in ("", "name=systemd")
    ]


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
