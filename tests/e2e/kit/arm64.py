"""Runs the Python of the arm64 package under QEMU's emulation of user programs.

Debian's packages are only unpacked, and nothing is registered with the machine's kernel.
"""

import hashlib
import subprocess
import tempfile
from collections.abc import Sequence
from pathlib import Path

from bench import debian

RUN_S = 600
CPU = "cortex-a72"
"""QEMU's default processor authenticates pointers, which is slow to emulate."""
PACKAGES = ("python3", "libstdc++6", "libgfapi0")
"""The package takes SQLite from the system, where it comes with python3."""


def root(release: int) -> Path:
    """Return a directory with that release's programs for arm64. All checkouts share it."""
    return _unpacked(release, "arm64", PACKAGES)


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


def python_output(home: Path, release: int, *arguments: str | Path) -> str:
    """Run the Python in `home` with the libraries of that Debian release, and return its output."""
    words = [*_qemu(), "-L", root(release), home / "bin/python3", "-I", *arguments]
    return subprocess.check_output(words, text=True, timeout=RUN_S)
