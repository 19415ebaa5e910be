"""Builds dist/gd2raft-VERSION.tar, which contains the wheel of this checkout, the wheels of its
locked dependencies (including those of the Kubernetes driver), and the install script.

    .venv/bin/python docs/deploy/package/bundle.py [FILE]

The build is reproducible, so a checksum shows whether anything has changed. The wheels match this
machine's Python version and processor. The dependency wheels are built once per lock file from the
downloads of `./dev setup`, and are cached in .dev/wheels.
"""

import fcntl
import hashlib
import io
import re
import shutil
import subprocess
import sys
import sysconfig
import tarfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from importlib.metadata import distribution, version
from pathlib import Path

from packaging.requirements import Requirement

ROOT = Path(__file__).resolve().parents[3]
LOCK = ROOT / "requirements.lock"
INSTALL = ROOT / "docs/deploy/package/install"
KEPT = ROOT / ".dev" / "wheels"
DOWNLOADS = ROOT / ".dev" / "downloads"
LOCKED = ROOT / ".dev" / "bundle.lock"
PIP = [
    sys.executable,
    "-m",
    "pip",
    "wheel",
    "--quiet",
    "--disable-pip-version-check",
    "--no-deps",
    "--no-build-isolation",
    "--use-pep517",
]
BUILD_S = 900.0
POLL_S = 0.1
Python = tuple[int, int]
PYTHONS = ((3, 11), (3, 12), (3, 13), (3, 14), (3, 15))
"""The versions of Debian 12, Ubuntu 24.04, Debian 13 and later ones. RHEL 9 offers the first two."""


def normal(name: str) -> str:
    """Normalize a package name as PyPI does.

    >>> normal("Typing_Extensions")
    'typing-extensions'
    """
    return re.sub(r"[-_.]+", "-", name).lower()


def markers_of(python: Python) -> list[dict[str, str]]:
    """Return the values of environment markers for an early and a late release of that Python."""
    minor = f"{python[0]}.{python[1]}"
    return [
        {"python_version": minor, "python_full_version": full, "implementation_version": full}
        for full in (f"{minor}.0", f"{minor}.99")
    ]


def needed(python: Python, extra: str = "csi") -> set[str]:
    """Return what gd2raft depends on with that Python, which need not be installed.

    The metadata comes from this environment, which has every locked package. Raises SystemExit if
    the lock file lacks a dependency.
    """
    versions = dict(re.findall(r"^([\w.-]+)==(\S+)", LOCK.read_text(), re.M))
    waiting, seen = [("gd2raft", extra)], set()
    while waiting:
        name, wanted_extra = waiting.pop()
        seen.add((name, wanted_extra))
        environments = [{**markers, "extra": wanted_extra} for markers in markers_of(python)]
        for wanted in map(Requirement, distribution(name).requires or []):
            if wanted.marker and not any(map(wanted.marker.evaluate, environments)):
                continue
            other = normal(wanted.name)
            if other not in versions or versions[other] not in wanted.specifier:
                raise SystemExit(
                    f"bundle: with Python {python[0]}.{python[1]}, {name} needs {wanted}, which "
                    f"{LOCK.name} lacks. Add it to pyproject.toml, and run ./dev lock"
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
    return locked({name for python in PYTHONS for name in needed(python)})


def dependencies() -> list[Path]:
    requirements = bundled_requirements()
    of_lock = KEPT / hashlib.sha256(requirements.encode()).hexdigest()[:16]
    directory = of_lock / f"built-with-{sysconfig.get_python_version()}"
    if not of_lock.exists():
        shutil.rmtree(KEPT, ignore_errors=True)
        of_lock.mkdir(parents=True)
    if not directory.exists():
        (KEPT / "requirements.txt").write_text(requirements)
        new = KEPT / "new"
        shutil.rmtree(new, ignore_errors=True)
        words = [*PIP, "--require-hashes", f"--wheel-dir={new}", f"-r{KEPT}/requirements.txt"]
        if not from_downloads(words):
            print("bundle: fetching the locked wheels (once)", file=sys.stderr)
            run(words)
        new.rename(directory)
    return sorted(directory.glob("*.whl"))


def from_downloads(words: list[str]) -> bool:
    """Return whether pip succeeds without the index, which is much faster."""
    offline = [*words, "--no-index", f"--find-links={DOWNLOADS}"]
    return not subprocess.run(offline, capture_output=True, timeout=BUILD_S).returncode


def own_wheel(directory: Path) -> Path:
    shutil.rmtree(directory, ignore_errors=True)
    run([*PIP, "--wheel-dir", str(directory), str(ROOT)])
    return next(directory.glob("gd2raft-*.whl"))


def run(words: list[str]) -> None:
    if subprocess.run(words, cwd=ROOT, timeout=BUILD_S).returncode:
        raise SystemExit(
            "bundle: pip could not make the wheels: see above (no network? then set PIP_INDEX_URL or HTTPS_PROXY)"
        )


@contextmanager
def alone(path: Path = LOCKED, wait_s: float = BUILD_S) -> Iterator[None]:
    """Take the build lock, because all builds share the directories of wheels."""
    path.parent.mkdir(parents=True, exist_ok=True)
    end = time.monotonic() + wait_s
    with path.open("a") as file:
        while True:
            try:
                fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
                break
            except BlockingIOError:
                if time.monotonic() > end:
                    raise SystemExit(
                        f"bundle: another one has held {path} for {wait_s:.0f} s: is it stuck?"
                    ) from None
                time.sleep(POLL_S)
        yield


def pack(wheels: list[Path], target: Path) -> None:
    """Write the file, and replace the target atomically when it is complete."""
    target.parent.mkdir(parents=True, exist_ok=True)
    names = "".join(f"{wheel.name}\n" for wheel in wheels).encode()
    files = {"install": (INSTALL.read_bytes(), 0o755), "wheels.txt": (names, 0o644)} | {
        w.name: (w.read_bytes(), 0o644) for w in wheels
    }
    files["python-version.txt"] = (f"{sysconfig.get_python_version()}\n".encode(), 0o644)
    new = target.with_suffix(".new")
    with tarfile.open(new, "w") as tar:
        for name, (data, mode) in files.items():
            member = tarfile.TarInfo(f"gd2raft-{version('gd2raft')}/{name}")
            member.size, member.mode = len(data), mode
            tar.addfile(member, io.BytesIO(data))
    new.replace(target)


def main(words: list[str]) -> None:
    if len(words) > 1 or words[:1] == ["--help"]:
        raise SystemExit("usage: ./dev bundle [FILE]")
    target = Path(words[0]) if words else ROOT / "dist" / f"gd2raft-{version('gd2raft')}.tar"
    with alone():
        wheels = [*dependencies(), own_wheel(ROOT / ".dev" / "wheel")]
        pack(wheels, target)
    print(
        f"bundle: {target}: {len(wheels)} wheels for Python {sys.version_info.major}.{sys.version_info.minor}"
    )


if __name__ == "__main__":
    main(sys.argv[1:])
