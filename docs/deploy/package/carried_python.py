"""Copies the parts of conda-forge's Python that the packages carry.

The interpreter finds its standard library and its shared libraries relative to its own path. OpenSSL
and zoneinfo use absolute paths below the directory for which it was installed. Symbolic links there
lead to the distribution's CAs and time zones, so no environment variable is needed.
"""

import shutil
import sys
from fnmatch import fnmatch
from pathlib import Path

import msgspec
from wheels import ROOT

sys.path.insert(0, str(ROOT / ".ci"))

from devtools.base import Stop
from devtools.interpreter import VERSION, ensure_locked_python

PROGRAM = f"bin/python{VERSION}"
STANDARD_LIBRARY = f"lib/python{VERSION}"
SITE_PACKAGES = f"{STANDARD_LIBRARY}/site-packages"
LIBRARIES = {"bzip2", "libexpat", "libffi", "liblzma", "libmpdec", "libzlib", "openssl", "zstd"}
PACKAGES = {
    "x86_64": {"python", "libsqlite", *LIBRARIES},
    # conda-forge's SQLite for arm64 needs ICU and GCC's libstdc++, so the system's SQLite is used.
    "aarch64": {"python", *LIBRARIES},
}
"""The conda packages that are carried. libgcc_s, which is under the GPL, comes from the system."""
LEFT_OUT = (
    *("__pycache__", "site-packages", "config-*", "*.orig", "_sysconfigdata_*conda*"),
    *("test", "_test*", "_ctypes_test.*", "_xxtestfuzz.*", "xx*"),
    *("tkinter", "_tkinter.*", "idlelib", "turtle*"),
    # These would bring ncurses, libedit and libuuid. The module uuid works without _uuid.
    *("curses", "_curses*", "readline.*", "_uuid.*"),
)
LINKS = {
    "bin/python": f"python{VERSION}",
    "bin/python3": f"python{VERSION}",
    # OpenSSL uses both stores and ignores a missing one. The first is Debian's, the second RHEL's.
    "ssl/certs": "/etc/ssl/certs",
    "ssl/cert.pem": "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
    "share/zoneinfo": "/usr/share/zoneinfo",
}
"""There is no link to the system's openssl.cnf. It is written for the system's OpenSSL, and can name
providers and settings that the carried one lacks."""


class Package(msgspec.Struct, frozen=True):
    """What rattler records about an installed conda package."""

    name: str
    version: str
    build: str
    subdir: str
    sha256: str
    license: str
    files: list[str]
    extracted_package_dir: str


def installed(machine: str, home: Path | None = None) -> Path:
    """Return the whole locked installation. With `home`, it is prepared to run in that directory."""
    try:
        return ensure_locked_python(machine, home)
    except Stop as error:
        raise SystemExit(f"package: {error}") from None


def packages(machine: str, home: Path | None = None) -> list[Package]:
    records = sorted(installed(machine, home).glob("conda-meta/*.json"))
    every = [msgspec.json.decode(file.read_bytes(), type=Package) for file in records]
    return [package for package in every if package.name in PACKAGES[machine]]


def copy(machine: str, home: Path, target: Path) -> None:
    """Put an interpreter into `target` that works once that directory is installed as `home`."""
    source = installed(machine, home)
    ignore = shutil.ignore_patterns(*LEFT_OUT)
    shutil.copytree(source / STANDARD_LIBRARY, target / STANDARD_LIBRARY, ignore=ignore)
    (target / "bin").mkdir()
    shutil.copy(source / PROGRAM, target / PROGRAM)
    for package in packages(machine, home):
        for name in package.files:
            if fnmatch(name, "lib/lib*.so.*"):
                shutil.copy(source / name, target / name, follow_symlinks=False)
        licences = Path(package.extracted_package_dir, "info/licenses")
        if package.license != "blessing":  # SQLite is in the public domain, and has no such file.
            shutil.copytree(licences, target / "share/licenses" / package.name)
    for name, destination in LINKS.items():
        (target / name).parent.mkdir(exist_ok=True)
        (target / name).symlink_to(destination)
    # This file keeps the packages in a user's ~/.local from overriding the locked ones.
    (target / "pyvenv.cfg").write_text("include-system-site-packages = false\n")


def pip_wheel(target: Path) -> Path:
    """Return the wheel of pip that belongs to the interpreter in `target`."""
    (wheel,) = (target / STANDARD_LIBRARY).glob("ensurepip/_bundled/pip-*.whl")
    return wheel
