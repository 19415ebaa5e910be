"""Builds the package for arm64 and runs its programs, under QEMU's emulation of user programs.

Debian's packages are only unpacked, and nothing is registered with the machine's kernel. An emulated
daemon starts the machine's own bricks and clients, but its workers load ARM's GlusterFS libraries.
"""

import hashlib
import os
import shutil
import ssl
import stat
import subprocess
import sys
import tempfile
from collections.abc import Sequence
from pathlib import Path

from bench import debian

from .machine import run_well
from .peer import Peer

BUILD_S = 2400
CPU = "cortex-a72"
"""QEMU's default processor authenticates pointers, which is slow to emulate."""
PACKAGES = {
    12: ("dash", "coreutils", "dpkg", "git", "binutils", "python3-venv", "glusterfs-common"),
    13: ("python3", "libglusterfs0"),
}
"""Debian 12 builds and runs the package. Debian 13 only supplies a newer libglusterfs."""
HOME = Path("/usr/lib/gd2raft")
# The arguments are the ARM root, QEMU's root and the checkout. From Linux 6.7 on, a user namespace
# has its own binfmt_misc.
_BUILD = r"""
set -e
mount -t binfmt_misc none /proc/sys/fs/binfmt_misc
printf '%s:%s:F' "$(cut -d: -f1-6 "$2/usr/lib/binfmt.d/qemu-aarch64.conf")" \
  "$2/usr/bin/qemu-aarch64-static" > /proc/sys/fs/binfmt_misc/register
mount --rbind /dev "$1/dev"
mount -t proc proc "$1/proc"
mount -t tmpfs tmpfs "$1/tmp"
mount --bind "$3" "$1/srv"
exec chroot "$1" sh -c "cd /srv && ./dev package dist/arm64.deb"
"""


def root(release: int) -> Path:
    """Return a directory with that release's programs for arm64. All checkouts share it."""
    return _unpacked(release, "arm64", PACKAGES[release])


def _qemu_root() -> Path:
    return _unpacked(12, "amd64", ("qemu-user-static",))


def _qemu() -> list[str]:
    return [f"{_qemu_root()}/usr/bin/qemu-aarch64-static", "-cpu", CPU]


def _unpacked(release: int, architecture: str, packages: Sequence[str]) -> Path:
    digest = hashlib.sha256(" ".join(packages).encode()).hexdigest()[:8]
    directory = debian.CACHE / f"debian{release}-{architecture}-{digest}"

    def make() -> None:
        for name in ("usr/bin", "usr/sbin", "usr/lib", "dev", "etc", "proc", "srv", "tmp"):
            (directory / name).mkdir(parents=True)
        for name in ("bin", "sbin", "lib"):
            (directory / name).symlink_to(f"usr/{name}")
        with tempfile.TemporaryDirectory() as downloads:
            for file in _download(release, architecture, packages, Path(downloads)):
                unpack = 'dpkg-deb --fsys-tarfile "$1" | tar -x --keep-directory-symlink -C "$2"'
                subprocess.run(["sh", "-c", unpack, "sh", file, directory], check=True)
        for library in directory.glob("usr/lib/python3.*"):
            _compile(library)

    return debian.once(directory, make)


def _download(release: int, architecture: str, packages: Sequence[str], to: Path) -> list[Path]:
    """Fetch packages and their dependencies from this machine's mirror, with private apt lists."""
    for name in ("lists/partial", "archives/partial"):
        (to / name).mkdir(parents=True)
    (to / "status").touch()
    (to / "sources.list").write_text(f"deb {debian.mirror()} {debian.CODENAMES[release]} main\n")
    settings = {
        "APT::Architecture": architecture,
        "APT::Architectures": architecture,
        "Dir::Cache": to,
        "Dir::Etc::SourceList": to / "sources.list",
        "Dir::Etc::SourceParts": "-",
        "Dir::State": to,
        "Dir::State::status": to / "status",
    }
    apt = ["apt-get", "-qqy", *(f"--option={key}={value}" for key, value in settings.items())]
    subprocess.run([*apt, "update"], check=True)
    install = ["install", "--download-only", "--no-install-recommends", *packages]
    subprocess.run([*apt, *install], check=True)
    return sorted(to.glob("archives/*.deb"))


def _compile(directory: Path) -> None:
    """Write bytecode natively, which spares an emulated Python of the same version that work."""
    subprocess.run([sys.executable, "-m", "compileall", "-qq", directory])


def python_output(release: int, script: str) -> str:
    """Run a script in that release's Python for arm64, and return what it prints."""
    system = root(release)
    words = [*_qemu(), "-L", system, system / "usr/bin/python3", "-I", "-c", script]
    return subprocess.run(words, check=True, stdout=subprocess.PIPE, text=True).stdout


def package() -> Path:
    """Return the package of the last commit, which is built once."""
    head = ["git", "-C", debian.CHECKOUT, "rev-parse", "--short", "HEAD"]
    commit = subprocess.check_output(head, text=True).strip()
    directory = debian.CHECKOUT / ".dev" / f"arm64-{commit}"
    debian.once(directory, lambda: _build().rename(directory))
    return directory / "arm64.deb"


def _build() -> Path:
    """Run `./dev package` in a clone, and return its dist/. The clone keeps what it downloads."""
    system = root(12)
    checkout = debian.CHECKOUT / ".dev" / "arm64"
    subprocess.run(["git", "init", "-q", checkout], check=True)
    for words in (("fetch", debian.CHECKOUT, "HEAD"), ("reset", "--hard", "FETCH_HEAD")):
        subprocess.run(["git", "-C", checkout, *words, "-q"], check=True)
    for name in ("gd2raft", "cli", "volgen"):
        _compile(checkout / name)
    for name in ("resolv.conf", "hosts"):
        shutil.copyfile(f"/etc/{name}", system / "etc" / name)
    # This machine may reach PyPI through a proxy that has its own certificate authority.
    shutil.copyfile(ssl.get_default_verify_paths().cafile, system / "etc/host.crt")
    variables = debian.network_variables()
    variables |= {"PATH": "/usr/sbin:/usr/bin", "HOME": "/tmp", "PIP_CERT": "/etc/host.crt"}
    variables |= {"QEMU_CPU": CPU, "DPKG_DEB_COMPRESSOR_TYPE": "none"}
    private = ["unshare", "--user", "--map-root-user", "--mount", "--pid", "--fork", "--kill-child"]
    command = [*private, "sh", "-c", _BUILD, "sh", system, _qemu_root(), checkout]
    subprocess.run(command, env=variables, stdin=subprocess.DEVNULL, check=True, timeout=BUILD_S)
    return checkout / "dist"


def install(file: Path, peer: Peer) -> None:
    """Give a peer in its own namespaces the package's programs, and the libraries for arm64."""
    system = root(12)
    tree = peer.directory / "package"
    subprocess.run(["dpkg-deb", "--extract", file, tree], check=True)
    home = tree / HOME.relative_to("/")
    _compile(home / "shared")
    _compile(home / "lib/python3.11")
    (home / "pyvenv.cfg").write_text(f"home = {system}/usr/bin\n")
    python = home / "bin/python3"
    python.unlink()
    python.write_text(
        f'#!/bin/sh\nexec {" ".join(_qemu())} -0 "$0" {system}/usr/bin/python3 "$@"\n'
    )
    python.chmod(0o755)
    # This whiteout makes the daemon use the machine's own helper programs.
    helper = tree / "usr/lib/aarch64-linux-gnu/glusterfs/glfsheal"
    helper.parent.mkdir(parents=True)
    os.mknod(helper, stat.S_IFCHR, 0)
    peer.machine.forks = False
    layers = f"lowerdir={tree}/usr/lib:/usr/lib:{system}/usr/lib"
    run_well(peer.machine, ["mount", "-t", "overlay", "-o", layers, "overlay", "/usr/lib"])
    peer.program = [HOME / "bin/gd2raft"]
