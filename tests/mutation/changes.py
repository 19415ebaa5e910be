"""Finds the lines of the product that have changed since a commit."""

import re
import subprocess
from pathlib import Path

SOURCES = ("gd2raft", "cli/gd2cli", "volgen/gd2volgen")
HUNK = re.compile(r"@@ -\S+ \+(\d+)(?:,(\d+))? @@")


def latest_release(root: Path) -> str:
    commits = root.glob("tests/released/*.*/commit")
    newest = max(commits, key=lambda file: [int(part) for part in file.parent.name.split(".")])
    return newest.read_text().strip()


def changed_lines(root: Path, since: str) -> dict[str, set[int]]:
    """Map each changed module to its new and edited lines. Renaming a module changes no line."""
    command = ["git", "diff", "--unified=0", "--find-renames", "--no-prefix", since, "--", *SOURCES]
    diff = subprocess.run(command, cwd=root, check=True, stdout=subprocess.PIPE, text=True).stdout
    changed: dict[str, set[int]] = {}
    path = ""
    for line in diff.splitlines():
        if line.startswith("+++ "):
            path = line.removeprefix("+++ ")
        elif path.endswith(".py") and (hunk := HUNK.match(line)):
            first = int(hunk[1])
            count = int(hunk[2] or 1)
            changed.setdefault(path, set()).update(range(first, first + count))
    return changed
