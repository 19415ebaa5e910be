"""The first process of a test's sandbox. It builds a disposable machine and runs the test there.

The machine has its own namespaces, an overlay of the root file system in memory, no real disks, no
route to other machines and no means to change the kernel. Only the bricks and logs reach the real disk.
This guards against the habits of the tests, not against malice, because they run as root.

This file runs as a script and imports only the standard library.
"""

import os
import re
import resource
import stat
import subprocess
import sys
import sysconfig
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
LIBDIR = f"/usr/lib/{sysconfig.get_config_var('MULTIARCH')}"
HOST_NAME, HOST_ADDRESS = "tester", "192.0.2.1"
CAPABILITIES_DROPPED = "-sys_time,-sys_module,-sys_boot,-sys_rawio"
DEVICES = ("null", "zero", "full", "random", "urandom", "tty", "fuse")
PACKAGES = [str(ROOT), str(ROOT / "cli"), str(ROOT / "volgen")]
ENTRY_POINT = f"""#!{sys.executable}
import sys

sys.path[:0] = {PACKAGES!r}
from bench.upstream.as_glusterd import main

sys.exit(main())
"""
"""It replaces `glusterd`, and always runs the code of this checkout."""
TICKS = "cut -d ' ' -f 16,17 /proc/1/stat > /var/log/ticks"
"""Records the CPU time of all processes that have ended."""
IMAGE, IMAGE_SIZE = "btrfs.img", "8G"
SUBVOLUMES_FOR_LVM = """
function _setup_lvm() {
    local i l
    for i in $(seq $LVM_COUNT); do l=L$i; rmdir ${!l}; btrfs subvolume create ${!l} >&2; done
}
function cleanup_lvm() { :; }
"""
"""Replaces two functions of tests/snapshot.rc, because LVM would change the real machine."""


def enter(source: Path, directory: Path, test: str, daemon: str) -> None:
    if os.getpid() != 1:
        sys.exit("this script is started by `./dev bench upstream`, in new namespaces")
    script = (source / test).read_text(errors="replace")
    root = make_root(source, directory)
    disks = [make_btrfs(root, directory / IMAGE)] if needs_snapshots(script) else []
    make_kernel_directories(root, disks)
    os.chdir(root)
    call("pivot_root", ".", "mnt")
    call("umount", "--lazy", "/mnt")
    os.chdir("/src")
    make_network()
    configure()
    if needs_geo_replication(script):
        start_sshd()
    else:  # With geo-replication's package installed, glusterd takes seconds longer to start.
        Path(LIBDIR, "glusterfs/gsyncd").unlink(missing_ok=True)
    if daemon == "gd2raft":
        glusterd = Path("/usr/sbin/glusterd")
        glusterd.unlink()
        glusterd.write_text(ENTRY_POINT)
        glusterd.chmod(0o755)
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    dropped = (f"--bounding-set={CAPABILITIES_DROPPED}", f"--inh-caps={CAPABILITIES_DROPPED}")
    # A shell remains the first process. It reaps the daemons, whose exit the tests wait for.
    os.execvp("setpriv", ["setpriv", *dropped, "bash", "-c", f'bash "$0"; {TICKS}', f"./{test}"])


def make_root(source: Path, directory: Path) -> Path:
    layers = directory / "layers"
    mount(layers, "-t", "tmpfs", "-o", "size=1g", "layers")
    root = layers / "root"
    overlay(Path("/"), root, layers / "of-root")
    overlay(source, root / "src", layers / "of-source")
    for own, place in (("disk", "d"), ("log", "var/log")):
        (directory / own).mkdir()
        mount(root / place, "--bind", "-o", "nodev", directory / own)
    (root / "var/log/glusterfs").mkdir()
    mount(root / "run", "-t", "tmpfs", "-o", "nodev,mode=755", "run")
    (root / "run/gluster").mkdir()
    for needed in (ROOT, Path(sys.base_prefix), Path(sys.prefix)):
        if needed.stat().st_dev != Path("/").stat().st_dev:  # An overlay shows one file system.
            mount(root / needed.relative_to("/"), "--bind", "-o", "ro", needed)
    return root


def make_btrfs(root: Path, image: Path) -> str:
    """Put the bricks on btrfs, and return the name of its loop device.

    The kernel releases the device when the sandbox ends.
    """
    call("truncate", "--size", IMAGE_SIZE, image)
    call("mkfs.btrfs", "--quiet", image)
    mount(root / "d", "-o", "loop,nodev", image)
    with open(root / "src/tests/snapshot.rc", "a") as helpers:
        helpers.write(SUBVOLUMES_FOR_LVM)
    device = call("losetup", "--noheadings", "--output=NAME", "--associated", image)
    return Path(device.strip()).name


def make_kernel_directories(root: Path, disks: list[str]) -> None:
    mount(root / "sys", "-t", "sysfs", "-o", "ro", "sysfs")
    mount(root / "proc", "-t", "proc", "proc")
    for name in ("sys", "sysrq-trigger", "irq", "bus"):
        if (path := root / "proc" / name).exists():
            call("mount", "--bind", "-o", "ro", path, path)
    dev = root / "dev"
    mount(dev, "-t", "tmpfs", "-o", "mode=755", "dev")
    for name in (*DEVICES, *disks):
        real = Path("/dev", name).stat()
        os.mknod(dev / name, stat.S_IFMT(real.st_mode), real.st_rdev)
        (dev / name).chmod(0o600 if name in disks else 0o666)
    for name, target in (("fd", ""), ("stdin", "0"), ("stdout", "1"), ("stderr", "2")):
        (dev / name).symlink_to(f"/proc/self/fd/{target}")
    mount(dev / "shm", "-t", "tmpfs", "-o", "nodev,size=256m", "shm")
    call("mount", "-o", "remount,bind,ro", dev)


def make_network() -> None:
    """Give the machine an address other than loopback, on a link that leads nowhere."""
    call("ip", "link", "add", "eth0", "type", "veth", "peer", "name", "nowhere")
    call("ip", "address", "add", f"{HOST_ADDRESS}/24", "dev", "eth0")
    for link in ("lo", "eth0", "nowhere"):
        call("ip", "link", "set", link, "up")
    call("hostname", HOST_NAME)
    hosts = f"127.0.0.1 localhost\n::1 localhost\n{HOST_ADDRESS} {HOST_NAME}\n"
    for name, text in (("hosts", hosts), ("resolv.conf", "")):
        Path("/etc", name).unlink(missing_ok=True)
        Path("/etc", name).write_text(text)


def configure() -> None:
    """Return the overlay to the state of a new GlusterFS installation."""
    kept = ("hooks", "groups")
    used = [path for path in Path("/var/lib/glusterd").iterdir() if path.name not in kept]
    call("rm", "-rf", "/etc/gd2raft", "/var/lib/gd2raft", *used)
    fill_in(Path("extras/glusterd.vol.in"), Path("/etc/glusterfs/glusterd.vol"))
    fill_in(Path("tests/env.rc.in"), Path("tests/env.rc"))


def needs_geo_replication(script: str) -> bool:
    return bool(re.search(r"^[^#\n]*(geo-rep\.rc|volume geo-rep)", script, re.MULTILINE))


def needs_snapshots(script: str) -> bool:
    return bool(re.search(r"^[^#\n]*setup_lvm", script, re.MULTILINE))


def start_sshd() -> None:
    """Let root log in to the sandbox itself, with keys that exist only there."""
    for private in ("/root/.ssh", "/etc/ssh"):
        mount(Path(private), "-t", "tmpfs", "-o", "mode=755", "keys")
    for directory in ("/run/sshd", "/var/lib/glusterd/geo-replication"):
        Path(directory).mkdir(exist_ok=True)
    for directory in ("geo-replication", "geo-replication-secondaries"):
        Path("/var/log/glusterfs", directory).mkdir()
    for kind, key in (("ed25519", "/etc/ssh/ssh_host_ed25519_key"), ("rsa", "/root/.ssh/id_rsa")):
        call("ssh-keygen", "-q", "-t", kind, "-N", "", "-f", key)
    with open("/etc/login.defs", "a") as settings:  # The tests expect Red Hat's default.
        settings.write("CREATE_HOME yes\n")
    Path("/root/.ssh/authorized_keys").write_text(Path("/root/.ssh/id_rsa.pub").read_text())
    Path("/etc/ssh/ssh_config").write_text("StrictHostKeyChecking no\n")
    call("cp", "/usr/share/openssh/sshd_config", "/etc/ssh/")
    call("/usr/sbin/sshd", "-E", "/var/log/sshd.log")


def fill_in(template: Path, target: Path) -> None:
    """Fill in a template as GlusterFS's build would, with Debian's directories."""
    values = {
        "prefix": "/usr",
        "exec_prefix": "/usr",
        "bindir": "/usr/bin",
        "sbindir": "/usr/sbin",
        "libdir": LIBDIR,
        "includedir": "/usr/include",
        "localstatedir": "/var",
        "pkgconfigdir": f"{LIBDIR}/pkgconfig",
        "BUILD_GNFS": "no",
        "BUILD_PYTHON_SITE_PACKAGES": "/nonexistent",  # Python finds Debian's packages itself.
        "GLUSTERD_WORKDIR": "/var/lib/glusterd",
        "GLUSTERFS_LIBEXECDIR": f"{LIBDIR}/glusterfs",
        "PACKAGE_VERSION": call("gluster", "--version").split()[1],
        "PYTHON": "/usr/bin/python3",
        "SSL_CERT_PATH": "/usr/lib/ssl",
    }
    target.write_text(re.sub(r"@(\w+)@", lambda name: values[name[1]], template.read_text()))


def overlay(lower: Path, target: Path, layer: Path) -> None:
    for name in ("upper", "work"):
        (layer / name).mkdir(parents=True)
    options = f"nodev,lowerdir={lower},upperdir={layer}/upper,workdir={layer}/work"
    mount(target, "-t", "overlay", "-o", options, "overlay")


def mount(target: Path, *arguments: str | Path) -> None:
    target.mkdir(parents=True, exist_ok=True)
    call("mount", *arguments, target)


def call(*command: str | Path) -> str:
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout


if __name__ == "__main__":
    enter(Path(sys.argv[1]), Path(sys.argv[2]), sys.argv[3], sys.argv[4])
