"""The paths of the checkout, and how `./dev` reports and starts programs."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
VENV = ROOT / ".venv"
PYTHON = VENV / "bin" / "python"
TOOLS = ROOT / ".dev"
SYSTEM_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"


class Stop(Exception):
    """A fatal error. Its message is one line that tells the user what to do."""


def say(line: str) -> None:
    print(f"dev: {line}", file=sys.stderr, flush=True)


def run(*words: str | Path, env: dict[str, str] | None = None) -> int:
    return subprocess.run([str(w) for w in words], cwd=ROOT, env=env).returncode


def become(*words: str | Path) -> int:
    """Replace this process, so that signals and the exit code are the program's own."""
    sys.stdout.flush()
    os.chdir(ROOT)
    os.execve(str(words[0]), [str(w) for w in words], environment())


def environment() -> dict[str, str]:
    """Return the environment with the system directories added to PATH.

    Debian keeps glusterfsd and mount.glusterfs there, and not every user's PATH includes them.
    """
    return {**os.environ, "PATH": f"{os.environ.get('PATH', '')}:{SYSTEM_PATH}"}
