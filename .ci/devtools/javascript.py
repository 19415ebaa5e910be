"""Installs the locked tools that lint and type-check the dashboard's JavaScript, and runs them."""

from __future__ import annotations

import shutil

from devtools.base import ROOT, TOOLS, run, say
from devtools.environments import digest

SETTINGS = ROOT / ".ci" / "javascript"
INSTALLED = TOOLS / "javascript"
SCRIPTS = "gd2raft/rest/ui/static"
PACKAGE_FILES = ("package.json", "package-lock.json")


def check_javascript() -> int:
    """Lint and type-check the dashboard. Return 0 if both pass."""
    if not ensure_tools():
        return 1
    programs = INSTALLED / "node_modules" / ".bin"
    lint = run(programs / "oxlint", "--config", SETTINGS / "oxlint.json", SCRIPTS)
    return run(programs / "tsc", "--project", SETTINGS) or lint


def ensure_tools() -> bool:
    """Install the tools unless they are up to date. Return whether they can run."""
    if shutil.which("npm") is None:
        say("the dashboard's JavaScript cannot be checked without npm. Install Node.js 26.")
        return False
    stamp = INSTALLED / "stamp"
    wanted = digest(*((SETTINGS / name).read_bytes() for name in PACKAGE_FILES))
    if stamp.exists() and stamp.read_text() == wanted:
        return True
    say(f"installing the JavaScript tools into {INSTALLED.relative_to(ROOT)} (once)")
    INSTALLED.mkdir(parents=True, exist_ok=True)
    for name in PACKAGE_FILES:
        shutil.copy(SETTINGS / name, INSTALLED)
    options = ("--engine-strict", "--ignore-scripts", "--no-audit", "--no-fund")
    if run("npm", "ci", "--prefix", INSTALLED, *options):
        say("npm could not install the locked tools, which need Node.js 26. See the error above.")
        return False
    stamp.write_text(wanted)
    return True
