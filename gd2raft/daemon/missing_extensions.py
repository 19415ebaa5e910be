"""Finds extensions that an upgrade has left behind in the directory of the previous Python.

A daemon without them would accept what their rules forbid, and could not undo their steps. It
therefore does not start. The installers run `gd2raft check-extensions` before they restart it.

The old copies stay for a rollback. An extension that has been reinstalled is recorded, so that its
old copy does not prevent a start after `pip uninstall`.
"""

import argparse
import contextlib
import re
import sys
import sysconfig
from collections.abc import Iterable
from importlib.metadata import Distribution, distributions
from pathlib import Path

DESCRIPTION = "Name the extensions that were installed only for the Python of an earlier release."
REINSTALLED = ".reinstalled-extensions"
"""A directory in site-packages with an empty file for each reinstalled extension."""


def refusal() -> str:
    """Return which extensions this Python lacks and what to do, or "" if it has all of them."""
    current = Path(sysconfig.get_path("purelib")).resolve()
    missing = left_behind(Path(sys.prefix), current)
    if not missing:
        return ""
    return (
        "these extensions are installed only for the previous Python, and the daemon does not start "
        f"without them: {', '.join(sorted(missing))}. Reinstall each with `{sys.executable} -m pip "
        "install --no-deps PACKAGE`, and then run `systemctl restart gd2raft`. To give up an "
        f"extension instead, delete its .dist-info directory in {', '.join(sorted(set(missing.values())))}"
    )


def left_behind(prefix: Path, current: Path) -> dict[str, str]:
    """Map each extension below `prefix` that `current` never had to the directory that has it.

    Record the extensions that `current` has now.
    """
    found: dict[str, str] = {}
    for directory in prefix.glob("lib*/python3.*/site-packages"):
        if directory.resolve() != current:
            found |= dict.fromkeys(
                _extensions(distributions(path=[str(directory)])), str(directory)
            )
    record = current / REINSTALLED
    missing = {name: where for name, where in found.items() if not (record / name).exists()}
    if missing:
        for name in missing.keys() & _extensions(distributions(path=[str(current)])):
            del missing[name]
            with contextlib.suppress(OSError):  # A read-only installation must still start.
                record.mkdir(exist_ok=True)
                (record / name).touch()
    return missing


def _extensions(packages: Iterable[Distribution]) -> list[str]:
    """Return the normalized names of the packages that extend the daemon."""
    return [
        re.sub(r"[-_.]+", "-", package.name).lower()
        for package in packages
        if any(group.startswith("gd2raft.") for group in package.entry_points.groups)
    ]


def main(arguments: list[str]) -> int:
    """Return 0 if no extension is missing, and 1 otherwise."""
    argparse.ArgumentParser("gd2raft check-extensions", description=DESCRIPTION).parse_args(
        arguments
    )
    if why := refusal():
        print(f"gd2raft: {why}", file=sys.stderr)
        return 1
    return 0
