"""Debian machines with systemd, Samba and this checkout, which can reboot and lose power.

Each is a host of a rig with an overlay of one shared root. Its kernel is this machine's, so a loss
of power keeps the page cache.
"""

import contextlib
import os
import shutil
import subprocess
import sys
from pathlib import Path

from bench import debian
from bench.rig import guest, namespaces
from bench.rig.namespaces import PREFIX_BITS, Host, Process, Rig
from bench.rig.waiting import NotDone, wait_for

PACKAGES = (
    *("systemd", "systemd-sysv", "dbus", "btrfs-progs", "samba", "ctdb", "ethtool"),
    *("smbclient", "samba-testsuite", "python3-samba", "nfs-ganesha", "nfs-ganesha-gluster"),
)
VFS_PACKAGE = {12: "samba-vfs-modules", 13: "samba-vfs-glusterfs"}
BOOT_S, COMMAND_S = 120.0, 180.0
PATH = "/opt/gd2raft/bin:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
OLD_DAEMON = "/etc/systemd/system/gd2raft.service.d/old.conf"
MASKED = (
    # These would touch the shared kernel.
    "systemd-sysctl systemd-modules-load systemd-random-seed systemd-binfmt systemd-pstore "
    "systemd-udevd systemd-udev-trigger systemd-udevd-control.socket systemd-udevd-kernel.socket "
    "systemd-journald-audit.socket sys-kernel-config.mount sys-kernel-debug.mount "
    "sys-kernel-tracing.mount sys-fs-fuse-connections.mount dev-hugepages.mount dev-mqueue.mount "
    "proc-sys-fs-binfmt_misc.automount swap.target modprobe@ "
    # These are of no use here.
    "tmp.mount timers.target getty.target nfs-client.target ssh e2scrub_reap systemd-logind"
)

# The arguments are the host's directory, the shared root, the checkout, the cache, the Python
# installation, and the environment that was made from it.
_ROOT_SCRIPT = """
set -e
directory=$1 base=$2 checkout=$3 cache=$4 python=$5 prefix=$6
shift 6
cd "$directory"
mkdir layer root
mount -t tmpfs -o mode=755 tmpfs layer
mkdir layer/upper layer/work
mount -t overlay overlay -o lowerdir="$base",upperdir=layer/upper,workdir=layer/work root
for shared in "$checkout" "$cache" "$python" "$prefix"; do
  mount --mkdir --bind -o ro "$shared" "root$shared"
done
mount --mkdir --bind "$directory/bricks" root/exchange
truncate -s 4G layer/disk
mkfs.btrfs -q layer/disk
mount --mkdir -o loop layer/disk root/bricks
cp hosts root/etc/hosts
uname -n > root/etc/hostname
tr -d - < /proc/sys/kernel/random/uuid > root/etc/machine-id
ln -s "$prefix" root/opt/gd2raft
cp "$checkout"/docs/deploy/package/systemd/*.service root/usr/lib/systemd/system
mkdir root/etc/gd2raft
touch root/etc/gd2raft/gd2raft.toml
echo 'the join secret of the labs' | install -m 600 /dev/stdin root/etc/gd2raft/join-secret
[ ! -d root/etc/samba ] || systemctl --quiet --root=root disable winbind nfs-ganesha rpcbind rpcbind.socket
systemctl --quiet --root=root mask "$@"
"""
# The arguments are the root, a control group, and the address with its prefix length.
_BOOT_SCRIPT = r"""
set -e
ip address flush dev eth0 scope global
case $3 in *:*) at_once=nodad ;; esac
ip address add "$3" dev eth0 $at_once
mkdir -p "$2"
echo $$ > "$2/cgroup.procs"
exec unshare --mount --uts --ipc --cgroup --pid --fork --kill-child=KILL bash -c '
set -e
cd "$0"
mount -t proc proc proc
mount --bind proc/sys proc/sys
mount --bind proc/sys/net proc/sys/net
mount -o remount,bind,ro proc/sys
mount -t sysfs -o ro sysfs sys
mount -t cgroup2 cgroup2 sys/fs/cgroup
mount -t tmpfs -o mode=755 tmpfs run
mount -t tmpfs -o mode=755 tmpfs dev
for node in null zero full random urandom tty fuse; do cp -a "/dev/$node" dev; done
cp -a "$(findmnt --noheadings --output=SOURCE bricks)" dev
mkdir dev/shm dev/pts run/old
pivot_root . run/old
umount -l /run/old
exec env -i container=rig /lib/systemd/systemd --system --unit=multi-user.target
' "$1"
"""


def why_not() -> str | None:
    """Return why such machines cannot run here, or None if they can."""
    if reason := namespaces.why_not():
        return reason
    if missing := guest.missing_packages():
        return f"not installed: {', '.join(missing)}"
    groups = _control_groups()
    return None if groups and os.access(groups, os.W_OK) else "systemd needs cgroup v2"


def _control_groups() -> Path | None:
    places = (Path("/sys/fs/cgroup"), Path("/sys/fs/cgroup/unified"))
    return next((each for each in places if (each / "cgroup.controllers").exists()), None)


def system(release: int) -> Path:
    return debian.root_with(release, (*PACKAGES, VFS_PACKAGE[release]))


def with_prefix(address: str) -> str:
    return f"{address}/{64 if ':' in address else PREFIX_BITS}"


class Machine:
    """`exchange` is a directory that the machine sees as /exchange.

    `root` is a system of that release to use instead of the one with Samba.
    """

    def __init__(self, rig: Rig, host: Host, release: int, root: Path | None = None) -> None:
        self.name, self.address, self.exchange = host.name, host.address, host.directory / "bricks"
        self._rig, self._host = rig, host
        self._root = host.directory / "root"
        self._group = f"{_control_groups()}/{rig.directory.name}-{host.name}"
        self._process: Process | None = None
        places = (
            host.directory,
            root or system(release),
            debian.CHECKOUT,
            debian.CACHE,
            sys.base_prefix,
            sys.prefix,
        )
        host.run(["bash", "-c", _ROOT_SCRIPT, "root", *places, *MASKED.split()])

    @property
    def is_on(self) -> bool:
        return self._process is not None and self._process.poll() is None

    def enable(self, *units: str) -> None:
        self._host.run(["systemctl", f"--root={self._root}", "enable", *units])

    def install(self, commit: str) -> None:
        """Let the machine boot with the daemon of an earlier commit."""
        archive = subprocess.check_output(
            ["git", "archive", commit, "gd2raft", "volgen"], cwd=debian.CHECKOUT
        )
        subprocess.run(["tar", "-xC", self.exchange], input=archive, check=True)
        drop_in = self.exchange / "old.conf"
        drop_in.write_text("[Service]\nEnvironment=PYTHONPATH=/exchange:/exchange/volgen\n")
        self._host.run(["install", "-Dm644", drop_in, f"{self._root}{OLD_DAEMON}"])

    def upgrade(self) -> None:
        self.run(f"rm {OLD_DAEMON} && systemctl daemon-reload && systemctl restart gd2raft")

    def power_on(self) -> None:
        """Start booting. `await_boot` waits until that has finished."""
        address = with_prefix(self.address)
        words = ["bash", "-c", _BOOT_SCRIPT, "boot", str(self._root), self._group, address]
        self._process = self._host.popen(words, log="systemd.log")
        wait_for(f"{self.name} starts", self._has_systemd, BOOT_S)
        self._rig.plug(self._host)

    def _has_systemd(self) -> bool:
        if not self.is_on:
            raise NotDone(f"{self.name}: {(self._host.directory / 'systemd.log').read_text()}")
        with contextlib.suppress(OSError, ValueError):
            return Path(f"/proc/{self._pid()}/root/run/systemd/private").exists()
        return False

    def await_boot(self) -> None:
        self.attempt("systemctl is-system-running --wait")

    def cut_power(self) -> None:
        """Kill everything, without a packet that would tell the others."""
        self._rig.unplug(self._host)
        if self._process:
            self._process.kill()
            self._process.wait(BOOT_S)
        wait_for(f"{self.name} has no processes", self._remove_group, BOOT_S)

    def shut_down(self) -> None:
        assert self._process
        self.attempt("systemctl poweroff")
        self._process.wait(BOOT_S)
        self.cut_power()

    def _remove_group(self) -> bool:
        with contextlib.suppress(OSError):
            for directory, _, _ in os.walk(self._group, topdown=False):
                os.rmdir(directory)
        return not os.path.exists(self._group)

    def _pid(self) -> int:
        assert self._process
        parent = self._process.inner_pid
        return int(Path(f"/proc/{parent}/task/{parent}/children").read_text())

    def command(self, line: str) -> list[str]:
        """Return the command that runs a line of bash as root on the machine."""
        enter = ["nsenter", f"--target={self._pid()}", "--all", "--root", "--wd"]
        variables = [f"PATH={PATH}", "HOME=/root", "LANG=C.UTF-8", "NO_COLOR=1"]
        return [*enter, "env", "-i", *variables, "bash", "-c", line]

    def attempt(self, line: str, timeout_s: float = COMMAND_S) -> subprocess.CompletedProcess[str]:
        """Run a line of bash. Its errors are merged into its output."""
        return subprocess.run(
            self.command(line),
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            errors="replace",
            timeout=timeout_s,
        )

    def run(self, line: str, timeout_s: float = COMMAND_S) -> str:
        """Return the output of a line of bash. Raises NotDone if it fails."""
        if (done := self.attempt(line, timeout_s)).returncode:
            raise NotDone(f"{self.name}# {line}\nexit {done.returncode}: {done.stdout[-3000:]}")
        return done.stdout.strip()

    def save_logs(self, directory: Path) -> None:
        journal = self._host.run(
            ["chroot", self._root, "tar", "-czf", "/exchange/logs.tar.gz", "/var/log"], check=False
        )
        if journal.returncode < 2:  # 1 means that a log grew meanwhile.
            shutil.move(self.exchange / "logs.tar.gz", directory / f"{self.name}.tar.gz")
        if self.is_on:
            text = self.attempt("journalctl --output=short-precise --no-pager").stdout
            (directory / f"{self.name}.journal").write_text(text)
