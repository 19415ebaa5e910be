"""Lays out the tree that the Debian package, the RPM and the bundle install.

The tree contains Python, the locked libraries and their bytecode, so it installs offline and needs no
further step. Its home is /usr/lib/gd2raft in the packages, and /opt/gd2raft in the bundle.

    bin/                            python3, pip, and gd2raft's commands
    lib/                            the interpreter's shared libraries, such as OpenSSL
    lib/python3.N/site-packages/    gd2raft, its libraries, and any extensions
    share/licenses/                 the licences of the interpreter and its shared libraries
    share/gd2raft/root/             the units, the manual and the other files for /usr and /etc

Everything but gd2raft itself is built once for each version of the lock files, and kept in .dev/trees.
"""

import gzip
import hashlib
import io
import os
import platform
import shutil
import subprocess
import tempfile
import zipfile
from pathlib import Path

import bill_of_materials
import carried_python
import documents
import wheels
from carried_python import SITE_PACKAGES
from wheels import ROOT

PACKAGE_HOME, BUNDLE_HOME = Path("/usr/lib/gd2raft"), Path("/opt/gd2raft")
SYSTEM_FILES = "share/gd2raft/root"
BILL_OF_MATERIALS = f"{SYSTEM_FILES}/{documents.INSTALLED}/libraries.cdx.json"
COMMANDS = {
    "gd2": "gd2cli.main",
    "gd2raft": "gd2raft.main",
    "gd2raft-glusterd": "gd2raft.as_glusterd",
}
LAUNCHER = """#!/usr/bin/env -S -u PYTHONHOME {home}/bin/python3
import os
import sys

try:
    with open("/proc/self/comm", "w") as name:
        name.write(os.path.basename(sys.argv[0]))
except OSError:
    pass

from {module} import main

sys.exit(main())
"""
"""A PYTHONHOME names another interpreter's library. Python's option -E would ignore PYTHONPATH too,
and would leave PYTHONHOME to the daemon's workers. After env, the process would be named python3,
so it takes the command's name again, for ps and pgrep."""
CACHE = ROOT / ".dev" / "trees"
CACHED_TIME = 1_767_225_600
"""The time of the cached files, 2026-01-01. Bytecode is valid only while its source keeps its time."""


def lay_out(tree: Path, home: Path, machine: str) -> None:
    """Create the directory `tree`, which is to be installed as `home`."""
    with tempfile.TemporaryDirectory(prefix="gd2-wheel-") as directory:
        own = wheels.own_wheel(Path(directory, "wheel"))
        _unpack(own, tree / SITE_PACKAGES)
    (data,) = (tree / SITE_PACKAGES).glob("gd2raft-*.data")
    (data / "data/share").rename(tree / "share")
    shutil.rmtree(data)
    for name, module in COMMANDS.items():
        _write_command(tree / "bin" / name, home, module)
    time = int(committed("%ct"))
    _finish(tree, time)
    cached = foundation(home, machine)
    subprocess.run(["cp", "--archive", "--link", f"{cached}/.", tree], check=True)
    for subdirectory, _, _ in tree.walk():
        os.utime(subdirectory, (time, time))  # It would show when the cache was filled.


def foundation(home: Path, machine: str) -> Path:
    """Return the cached part of the tree. Its files are hard-linked, so never change them in place."""
    here = Path(__file__).parent
    inputs = [here / "python.lock", Path(__file__), Path(carried_python.__file__)]
    inputs += [Path(wheels.__file__), Path(bill_of_materials.__file__), ROOT / "pyproject.toml"]
    digest = hashlib.sha256(wheels.bundled_requirements().encode())
    for file in inputs:
        digest.update(file.read_bytes())
    directory = CACHE / f"{machine}{str(home).replace('/', '-')}"
    tree = directory / digest.hexdigest()[:16]
    if tree.exists():
        return tree
    print(f"package: preparing Python and the libraries for {home} on {machine} (once)")
    shutil.rmtree(directory, ignore_errors=True)
    new = directory / "new"
    carried_python.copy(machine, home, new)
    libraries = [*wheels.dependencies(machine, directory / "wheels"), carried_python.pip_wheel(new)]
    for wheel in libraries:
        _unpack(wheel, new / SITE_PACKAGES)
    _write_command(new / "bin/pip", home, "pip._internal.cli.main")
    listing = bill_of_materials.document(libraries, carried_python.packages(machine, home))
    write(new / BILL_OF_MATERIALS, listing)
    _strip(new, machine)
    _finish(new, CACHED_TIME)
    shutil.rmtree(directory / "wheels")
    return new.rename(tree)


def _unpack(wheel: Path, target: Path) -> None:
    """Unpack a wheel, without translations and pip's launchers for Windows."""
    with zipfile.ZipFile(wheel) as archive:
        names = [name for name in archive.namelist() if not name.endswith((".mo", ".exe"))]
        archive.extractall(target, names)


def _write_command(file: Path, home: Path, module: str) -> None:
    text = LAUNCHER.format(home=home, module=module)
    write(file, text.encode())
    file.chmod(0o755)


def _strip(tree: Path, machine: str) -> None:
    strip = "strip" if machine == platform.machine() else f"{machine}-linux-gnu-strip"
    libraries = [path for path in tree.rglob("*.so*") if path.is_file() and not path.is_symlink()]
    words: list[str | Path] = [strip, "--strip-unneeded", tree / carried_python.PROGRAM, *libraries]
    subprocess.run(words, check=True)


def _finish(tree: Path, time: int) -> None:
    """Give all files fixed modes and that time, and compile them with the locked interpreter."""
    for path in tree.rglob("*"):
        if path.is_file() and not path.is_symlink():
            path.chmod(0o755 if path.parent == tree / "bin" else 0o644)
        os.utime(path, (time, time), follow_symlinks=False)
    python = carried_python.installed(platform.machine()) / carried_python.PROGRAM
    # The programs of geo-replication run in the system's Python, which cannot use this bytecode.
    words: list[str | Path] = [python, "-m", "compileall", "-q"]
    words += ["-x", "/georep/programs/", "-s", tree, tree / "lib"]
    subprocess.run(words, check=True, env={"PYTHONHASHSEED": "0", "PYTHONNOUSERSITE": "1"})
    for path in tree.rglob("*.pyc"):
        os.utime(path, (time, time))


def lay_out_package(root: Path, machine: str) -> None:
    """Lay out a package, in which the units and the manual are in their final places."""
    tree = root / PACKAGE_HOME.relative_to("/")
    lay_out(tree, PACKAGE_HOME, machine)
    for file in (tree / SYSTEM_FILES).rglob("*"):
        if file.is_dir():
            continue
        path = str(file.relative_to(tree / SYSTEM_FILES)).replace("usr/local/", "usr/")
        data = file.read_bytes()
        if not path.startswith(documents.INSTALLED):
            data = data.replace(f"{BUNDLE_HOME}/bin/".encode(), f"{PACKAGE_HOME}/bin/".encode())
        if path.startswith("usr/share/man/"):
            path, data = f"{path}.gz", packed(data)
        write(root / path, data)
    shutil.rmtree((tree / SYSTEM_FILES).parent)
    (root / "usr/bin").mkdir()
    for name in COMMANDS:
        (root / "usr/bin" / name).symlink_to(f"../lib/gd2raft/bin/{name}")


def packed(data: bytes) -> bytes:
    """Compress with a header that names neither a time nor a system."""
    result = io.BytesIO()
    with gzip.GzipFile(fileobj=result, mode="wb", mtime=0) as file:
        file.write(data)
    return result.getvalue()


def write(path: Path, data: bytes) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(data)


def committed(form: str) -> str:
    """Return the last commit's time. The packers give it to every file that is newer."""
    words = ["git", "log", "-1", f"--format={form}"]
    return subprocess.run(
        words, cwd=ROOT, check=True, capture_output=True, text=True
    ).stdout.strip()
