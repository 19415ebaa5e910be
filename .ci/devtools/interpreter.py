"""Finds the Python that the project needs, or installs it from conda-forge."""

from __future__ import annotations

import importlib.util
import platform
import shutil
import subprocess
import sys
from pathlib import Path

from devtools.base import ROOT, TOOLS, Stop, run, say
from devtools.debian_packages import apt_install, may_install
from devtools.environments import digest, ensure_locked_venv

VERSION = (ROOT / ".python-version").read_text().strip()
PYTHON_LOCK = ROOT / "docs" / "deploy" / "package" / "python.lock"
RATTLER_LOCK = ROOT / ".ci" / "rattler.lock"
CONDA_PLATFORMS = {"x86_64": "linux-64", "aarch64": "linux-aarch64"}
# Wrappers such as pyenv's shims exist also for versions that do not work, and hide the real path.
PRINT_REAL_PATH = "import ctypes, ensurepip, os, ssl, sys; print(os.path.realpath(sys.executable))"


def find_python() -> Path:
    """Return an installed interpreter of the project's version, or else install one."""
    if found := shutil.which(f"python{VERSION}"):
        answer = subprocess.run(
            [found, "-c", PRINT_REAL_PATH], cwd=ROOT, capture_output=True, text=True
        )
        if answer.returncode == 0:
            return Path(answer.stdout.strip())
    return ensure_locked_python(platform.machine()) / "bin" / f"python{VERSION}"


def ensure_locked_python(machine: str, home: Path | None = None) -> Path:
    """Install the Python of python.lock for this kind of processor, and return its directory.

    With `home`, the absolute paths inside its files lead there, for a package to install it there.
    """
    if machine not in CONDA_PLATFORMS:
        raise Stop(
            f"there is no locked Python {VERSION} for {machine}. Install python{VERSION} in a directory of PATH."
        )
    directory = TOOLS / f"python-{machine}{str(home or '').replace('/', '-')}"
    stamp = directory / "stamp"
    wanted = digest(str(ROOT).encode(), PYTHON_LOCK.read_bytes())
    if stamp.exists() and stamp.read_text() == wanted:
        return directory
    say(f"installing Python {VERSION} from conda-forge into {directory.relative_to(ROOT)} (once)")
    shutil.rmtree(directory, ignore_errors=True)
    if run_conda("install", CONDA_PLATFORMS[machine], directory, home or directory):
        raise Stop(
            f"Python {VERSION} could not be installed. See the error above. If conda-forge is unreachable, set HTTPS_PROXY."
        )
    stamp.write_text(wanted)
    return directory


def run_conda(*words: str | Path) -> int:
    """Run conda.py, in an environment that the Python of this process creates."""
    venv = TOOLS / "rattler"
    ensure_venv_module()
    ensure_locked_venv(venv, RATTLER_LOCK, Path(sys.executable).resolve())
    return run(venv / "bin" / "python", "-P", Path(__file__).with_name("conda.py"), *words)


def ensure_venv_module() -> None:
    """Install python3-venv if needed, because Debian's python3 does not include ensurepip."""
    if importlib.util.find_spec("ensurepip") is not None:
        return
    package = f"python{sys.version_info.major}.{sys.version_info.minor}-venv"
    if not may_install():
        raise Stop(f"this python3 cannot create an environment: as root, apt-get install {package}")
    apt_install([package])
    importlib.invalidate_caches()
    if importlib.util.find_spec("ensurepip") is None:
        raise Stop(
            f"{sys.executable} has no ensurepip, even with {package} installed. Run ./dev with Debian's /usr/bin/python3."
        )
