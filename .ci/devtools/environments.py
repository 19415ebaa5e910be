"""Creates virtual environments, and runs pip in them."""

from __future__ import annotations

import hashlib
import subprocess
from pathlib import Path

from devtools.base import ROOT, Stop, run, say


def digest(*parts: bytes) -> str:
    return hashlib.sha256(b"\0".join(parts)).hexdigest()


def succeeds(python: Path, code: str) -> bool:
    """Return whether the interpreter exists, and runs this code without an error."""
    return (
        python.exists() and not subprocess.run([python, "-c", code], capture_output=True).returncode
    )


def make_venv(directory: Path, python: Path) -> None:
    say(f"creating {directory.relative_to(ROOT)} with {python}")
    if run(python, "-m", "venv", "--clear", directory):
        raise Stop(f"{python} -m venv failed. See the error above.")


def pip(venv: Path, command: str, *words: str | Path) -> None:
    quiet = ("--quiet", "--disable-pip-version-check", "--no-input", "--no-deps")
    as_root = ("--root-user-action=ignore",) if command == "install" else ()
    if run(venv / "bin" / "python", "-m", "pip", command, *quiet, *as_root, *words):
        raise Stop(
            "pip could not install the locked packages. See the error above. If PyPI is unreachable, set PIP_INDEX_URL or HTTPS_PROXY."
        )


def ensure_locked_venv(venv: Path, lock: Path, python: Path) -> None:
    """Create an environment with the packages of a lock file, unless it is up to date."""
    stamp = venv / "stamp"
    wanted = digest(str(ROOT).encode(), lock.read_bytes(), str(python).encode())
    if stamp.exists() and stamp.read_text() == wanted:
        return
    say(f"installing {lock.relative_to(ROOT)} into {venv.relative_to(ROOT)} (once)")
    make_venv(venv, python)
    pip(venv, "install", "--require-hashes", "-r", lock)
    stamp.write_text(wanted)
