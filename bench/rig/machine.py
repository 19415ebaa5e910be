"""Turns a host of a rig into a server with its own /etc, /var, home directories and sshd.

Every directory that geo-replication writes to is an overlay, so users, keys and configuration
files that a test creates exist only on that host.
"""

from collections.abc import Sequence
from pathlib import Path

from bench import debian
from bench.rig.daemon import JOIN_SECRET
from bench.rig.namespaces import Host
from bench.rig.sides import as_installed
from bench.rig.waiting import wait_for

BRICKS = "/var/bricks"
SSH_PORT = 22
SSHD = "/usr/sbin/sshd"

# The first argument is the host's directory, and the others are the directories to make private.
_OVERLAY = """
layers=$1/layers; shift
mountpoint -q "$layers" || mount --mkdir -t tmpfs tmpfs "$layers"
for lower; do
  layer=$(mktemp -d -p "$layers")
  mkdir "$layer/upper" "$layer/work"
  chmod --reference="$lower" "$layer/upper"
  mount -t overlay -o "lowerdir=$lower,upperdir=$layer/upper,workdir=$layer/work" overlay "$lower"
done
"""
# The arguments are the host's directory, the directory for bricks and the join secret.
_FURNISH = """
mkdir -p "$1/state" "$1/log/gd2raft"
chmod 700 "$1/state"
mount --mkdir --bind "$1/lib" /var/lib/glusterd
mount --mkdir --bind "$1/log" /var/log/glusterfs
mount --mkdir --bind "$1/state" /var/lib/gd2raft
mount --mkdir --bind "$1/log/gd2raft" /var/log/gd2raft
mount --mkdir --bind "$1/bricks" "$2"
mount --bind "$1/hosts" /etc/hosts
mkdir -p /etc/gd2raft
(umask 077 && printf %s "$3" > /etc/gd2raft/join-secret)
mount --mkdir -t tmpfs -o mode=700 tmpfs /root/.ssh
mount -t tmpfs -o mode=755 tmpfs /etc/ssh
mkdir /etc/ssh/sshd_config.d
cp /usr/share/openssh/sshd_config /etc/ssh/
ssh-keygen -q -t ed25519 -N '' -f /etc/ssh/ssh_host_ed25519_key
"""
_RESET_RUN = """
grep -E '^[^ ]+ [^ ]+ fuse.glusterfs ' /proc/mounts | cut -d' ' -f2 | xargs -r -n1 umount -lc || true
mount -t tmpfs -o mode=755 tmpfs /run
mkdir /run/lock /run/gluster
"""


def furnish(host: Host, release: int | None = None) -> None:
    """Prepare the host like a newly installed server, by default of this machine's Debian release."""
    as_installed(host, "groups", "hooks")
    _make_private(host, "/etc", "/var", "/root", "/home")
    release = release or debian.running()
    # Those overlays also hide the mounts with which this process has changed its own release.
    if release != debian.running() or debian.system_root() != Path("/"):
        host.install_debian(release)
        _make_private(host, "/etc/glusterfs")
    # The overlay on GlusterFS's programs also uncovers gsyncd, which the tests usually hide.
    _make_private(host, str(libexec()))
    host.run(["sh", "-ec", _FURNISH, "furnish", host.directory, BRICKS, JOIN_SECRET])


def libexec() -> Path:
    """Return the directory that contains gsyncd and GlusterFS's helper programs."""
    return next(Path("/usr/lib").glob("*/glusterfs/gsyncd")).parent


def start_sshd(host: Host, port: int = SSH_PORT, options: Sequence[str] = ()) -> None:
    host.run(["mkdir", "-p", "/run/sshd"])
    host.run([SSHD, "-p", str(port), "-E", host.directory / "sshd.log", *options])
    wait_for(f"sshd on {host.name} listens", lambda: port in host.listening(), every=0.02)


def stop_sshd(host: Host) -> None:
    """Kill sshd and its open connections."""
    kill(host, [pid for pid, argv in host.processes().items() if argv[0].startswith("sshd")])


def allow_login(source: Host, target: Host, user: str = "root", port: int = SSH_PORT) -> None:
    """Let root on `source` log in to `target` without a password, as `push-pem` requires."""
    key = source.path("/root/.ssh/id_ed25519.pub")
    if not key.exists():
        source.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", "/root/.ssh/id_ed25519"])
    install = f'install -d -m 700 -o {user} ~{user}/.ssh; echo "$0" >> ~{user}/.ssh/authorized_keys'
    owner = f"chown {user} ~{user}/.ssh/authorized_keys"
    target.run(["sh", "-ec", f"{install}; {owner}", key.read_text().strip()])
    names = [n if port == SSH_PORT else f"[{n}]:{port}" for n in (target.name, target.address)]
    host_key = target.path("/etc/ssh/ssh_host_ed25519_key.pub").read_text()
    with source.path("/root/.ssh/known_hosts").open("a") as known:
        known.write(f"{','.join(names)} {host_key}")


def kill(host: Host, pids: list[int]) -> None:
    """Send SIGKILL to processes of the host, by the pids that they have there."""
    if pids:
        host.run(["kill", "-9", *map(str, pids)], check=False)


def power_off(host: Host) -> None:
    """Kill every process of the host, and drop its GlusterFS mounts and the contents of /run."""
    kill_everything(host)
    host.run(["sh", "-ec", _RESET_RUN])


def kill_everything(host: Host) -> None:
    def all_gone() -> bool:
        left = [pid for pid in host.processes() if pid != 1]
        kill(host, left)
        return not left

    wait_for(f"no process is left on {host.name}", all_gone, every=0.05)


def _make_private(host: Host, *directories: str) -> None:
    host.run(["sh", "-ec", _OVERLAY, "overlay", host.directory, *directories])
