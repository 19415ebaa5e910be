"""Builds dist/gd2raft-VERSION.tar, which contains the wheel of this checkout, the wheels of its
locked dependencies (including those of the Kubernetes driver), and the install script.

    .venv/bin/python docs/deploy/package/bundle.py [FILE]

The build is reproducible, so a checksum shows whether anything has changed. The wheels match this
machine's Python version and processor. The dependency wheels are built once per lock file from the
downloads of `./dev setup`, and are cached in .dev/wheels.
"""

from __future__ import annotations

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


def normal(name: str) -> str:
    """Normalize a package name as PyPI does.

    >>> normal("Typing_Extensions")
    'typing-extensions'
    """
    return re.sub(r"[-_.]+", "-", name).lower()


def needed(name: str, found: set[str], extra: str = "") -> set[str]:
    """Collect the dependencies of `name` from the metadata in this environment."""
    for line in distribution(name).requires or []:
        wanted = Requirement(line)
        if (wanted.marker is None or wanted.marker.evaluate({"extra": extra})) and normal(
            wanted.name
        ) not in found:
            found.add(normal(wanted.name))
            needed(wanted.name, found)
    return found


def locked(names: set[str]) -> str:
    """Return the lock file's entries for `names`, with their indented hash lines."""
    entries = re.findall(r"^\S.*\n(?:[ ].*\n)*", LOCK.read_text(), re.M)
    return "".join(
        entry for entry in entries if normal(re.split(r"[=\[ ;]", entry, maxsplit=1)[0]) in names
    )


def bundled_requirements() -> str:
    """Return the lock file's entries for everything that the bundle and the packages contain."""
    return locked(needed("gd2raft", set(), "csi"))


def dependencies() -> list[Path]:
    requirements = bundled_requirements()
    directory = (
        KEPT / hashlib.sha256(f"{sys.version_info[:2]} {requirements}".encode()).hexdigest()[:16]
    )
    if not directory.exists():
        shutil.rmtree(KEPT, ignore_errors=True)
        KEPT.mkdir(parents=True)
        (KEPT / "requirements.txt").write_text(requirements)
        new = KEPT / "new"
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
