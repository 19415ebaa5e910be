"""Builds the wheel of this checkout, and fetches the wheels of its locked dependencies."""

import re
import shutil
import subprocess
import sys
import tempfile
from importlib.metadata import distribution
from pathlib import Path

from packaging.requirements import Requirement

ROOT = Path(__file__).resolve().parents[3]
LOCK = ROOT / "requirements.lock"
DOWNLOADS = ROOT / ".dev" / "downloads"
PIP = (sys.executable, "-m", "pip", "--quiet", "--disable-pip-version-check")
BUILD = (*PIP, "wheel", "--no-deps", "--no-build-isolation", "--use-pep517")
BUILD_S = 900.0
GLIBC_MINOR = 34
"""RHEL 9 has glibc 2.34, the oldest among the supported systems. No wheel may need a later one."""


def normal(name: str) -> str:
    """Normalize a package name as PyPI does.

    >>> normal("Typing_Extensions")
    'typing-extensions'
    """
    return re.sub(r"[-_.]+", "-", name).lower()


def needed(extra: str = "csi") -> set[str]:
    """Return what gd2raft depends on, according to the metadata in this environment.

    Raises SystemExit if the lock file lacks a dependency.
    """
    versions = dict(re.findall(r"^([\w.-]+)==(\S+)", LOCK.read_text(), re.M))
    waiting, seen = [("gd2raft", extra)], set()
    while waiting:
        name, wanted_extra = waiting.pop()
        seen.add((name, wanted_extra))
        for wanted in map(Requirement, distribution(name).requires or []):
            if wanted.marker and not wanted.marker.evaluate({"extra": wanted_extra}):
                continue
            other = normal(wanted.name)
            if other not in versions or versions[other] not in wanted.specifier:
                raise SystemExit(
                    f"package: {name} needs {wanted}, which {LOCK.name} lacks. Add it to "
                    "pyproject.toml, and run ./dev lock"
                )
            waiting += {(other, each) for each in ("", *wanted.extras)} - seen
    return {name for name, _ in seen} - {"gd2raft"}


def locked(names: set[str]) -> str:
    """Return the lock file's entries for `names`, with their indented hash lines."""
    entries = re.findall(r"^\S.*\n(?:[ ].*\n)*", LOCK.read_text(), re.M)
    return "".join(
        entry for entry in entries if normal(re.split(r"[=\[ ;]", entry, maxsplit=1)[0]) in names
    )


def bundled_requirements() -> str:
    """Return the lock file's entries for everything that the bundle and the packages contain."""
    return locked(needed())


def is_universal(name: str) -> bool:
    """Return whether a locked package has no files but its source and one wheel for every system."""
    return locked({name}).count("--hash=") <= 2


def dependencies(machine: str, directory: Path) -> list[Path]:
    """Put the wheels for that processor into `directory`. This machine's glibc has no influence."""
    names = needed()
    universal = set(filter(is_universal, names))
    _fetch([*BUILD, f"--wheel-dir={directory}"], universal)

    platforms = [f"manylinux_2_{minor}" for minor in range(GLIBC_MINOR, 4, -1)]
    platforms += ["manylinux2014", "manylinux2010", "manylinux1"]
    download = [*PIP, "download", "--no-deps", "--only-binary=:all:", f"--dest={directory}"]
    download += [f"--platform={each}_{machine}" for each in platforms]
    _fetch(download, names - universal)
    return sorted(directory.glob("*.whl"))


def _fetch(words: list[str], names: set[str]) -> None:
    """Run pip for these packages. The downloads of `./dev setup` are much faster than the index."""
    with tempfile.NamedTemporaryFile("w", suffix=".txt") as file:
        file.write(locked(names))
        file.flush()
        words = [*words, "--require-hashes", "-r", file.name]
        offline = [*words, "--no-index", f"--find-links={DOWNLOADS}"]
        if subprocess.run(offline, capture_output=True, timeout=BUILD_S).returncode:
            _run(words)


def own_wheel(directory: Path) -> Path:
    shutil.rmtree(directory, ignore_errors=True)
    _run([*BUILD, "--wheel-dir", str(directory), str(ROOT)])
    return next(directory.glob("gd2raft-*.whl"))


def _run(words: list[str]) -> None:
    if subprocess.run(words, cwd=ROOT, timeout=BUILD_S).returncode:
        raise SystemExit(
            "package: pip could not make the wheels. See the error above. If PyPI is unreachable, set PIP_INDEX_URL or HTTPS_PROXY."
        )
