"""Installs and runs zcbor, which generates C codecs from CDDL.

zcbor needs an older cbor2 than the daemon, so it is installed in its own directory and shares no
packages with the daemon. zcbor.lock pins the versions and hashes. The generated codecs need zcbor's
C library, which is in the same directory. This module does not depend on the messages.
"""

import fcntl
import hashlib
import os
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Sequence
from pathlib import Path

LOCK = Path(__file__).with_name("zcbor.lock")
INSTALL_S, RUN_S = 300.0, 120.0
UNBOUNDED_MAX = 64
"""The value for zcbor's --default-max-qty. Each of our lists has its own limit."""
_RUN = "import sys; sys.path.insert(0, sys.argv.pop(1)); from zcbor import main; sys.exit(main())"


class ZcborError(Exception):
    """zcbor cannot be installed, or it rejected its input."""


def version() -> str:
    """Return zcbor's locked version, which determines its output."""
    return next(
        line.split()[0] for line in LOCK.read_text().splitlines() if line.startswith("zcbor==")
    )


def place(tools: Path) -> Path:
    return (
        tools
        / f"zcbor-{hashlib.sha256(LOCK.read_bytes()).hexdigest()[:12]}-py{sys.version_info.major}{sys.version_info.minor}"
    )


def installed(tools: Path) -> Path:
    """Return zcbor's directory, first installing it with pip if necessary. Raises ZcborError."""
    directory = place(tools)
    if directory.exists():
        return directory
    tools.mkdir(parents=True, exist_ok=True)
    with (tools / "zcbor.wait").open("w") as waiting:
        fcntl.flock(waiting, fcntl.LOCK_EX)  # Tests run in parallel.
        if not directory.exists():
            _install(tools, directory)
    return directory


def _install(tools: Path, directory: Path) -> None:
    with tempfile.TemporaryDirectory(dir=tools) as scratch:
        made = Path(scratch) / "made"
        words = [
            "--quiet",
            "--no-input",
            "--disable-pip-version-check",
            "--root-user-action=ignore",
            "--no-deps",
            "--require-hashes",
        ]
        done = _run(
            [
                sys.executable,
                "-m",
                "pip",
                "install",
                *words,
                "--target",
                str(made),
                "-r",
                str(LOCK),
            ],
            INSTALL_S,
        )
        if done.returncode:
            raise ZcborError(
                f"{version()} can't be installed into {directory}: {done.stderr.strip()[-600:]}"
            )
        os.rename(made, directory)


def library(directory: Path) -> Path:
    """Return the directory that holds zcbor's include/ and src/."""
    return directory / "zcbor"


def generate(directory: Path, cddl: str, rules: Sequence[str], stem: str) -> dict[str, str]:
    """Generate encoders and decoders for the rules, by file name. Raises ZcborError."""
    with tempfile.TemporaryDirectory() as scratch:
        source = Path(scratch) / f"{stem}.cddl"
        source.write_text(cddl)
        out = ["--oc", f"{stem}.c", "--oh", f"{stem}.h", "--oht", f"{stem}_types.h"]
        words = [
            "code",
            "-c",
            source.name,
            "-d",
            "-e",
            "-b",
            "64",
            "-s",
            "--dq",
            str(UNBOUNDED_MAX),
            *out,
            "-t",
            *rules,
        ]
        done = _run(
            [sys.executable, "-I", "-S", "-c", _RUN, str(directory.resolve()), *words],
            RUN_S,
            scratch,
        )
        if done.returncode:
            raise ZcborError(f"zcbor refuses the messages: {done.stderr.strip()[-1000:]}")
        return {
            path.name: path.read_text() for path in sorted(Path(scratch).glob(f"{stem}_*.[ch]"))
        }


def _run(
    words: Sequence[str], timeout_s: float, directory: str | None = None
) -> subprocess.CompletedProcess[str]:
    try:
        return subprocess.run(
            words, cwd=directory, capture_output=True, text=True, timeout=timeout_s
        )
    except subprocess.TimeoutExpired as error:
        raise ZcborError(f"{shutil.which(words[0])} took longer than {timeout_s:g} s") from error


if __name__ == "__main__":
    try:
        installed(Path(sys.argv[1]))
    except ZcborError as error:
        sys.exit(str(error))
