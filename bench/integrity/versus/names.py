"""Watches the names on bricks, to know when they rest and what a power cut has undone."""

import contextlib
import os
from collections.abc import Sequence
from pathlib import Path

from bench.integrity.pacing import DEADLINE_S
from bench.rig.waiting import wait_for

REST_S = 3.0
"""Clients store their marks and versions about a second after their last change."""


def _statuses(bricks: Sequence[Path]) -> dict[Path, os.stat_result]:
    found = {}
    for brick in bricks:
        for top, directories, files in os.walk(brick):
            if ".glusterfs" in directories:
                directories.remove(".glusterfs")
            for name in (*directories, *files):
                with contextlib.suppress(FileNotFoundError):
                    found[Path(top, name)] = os.lstat(f"{top}/{name}")
    return found


def on(bricks: Sequence[Path]) -> set[tuple[Path, int]]:
    """Return each name with its inode, so that a file that replaces another one is new."""
    return {(path, status.st_ino) for path, status in _statuses(bricks).items()}


def until_at_rest(bricks: Sequence[Path]) -> None:
    """Wait until the clients have finished their delayed changes and their own heals."""
    earlier = None

    def is_unchanged() -> bool:
        nonlocal earlier
        times = {path: status.st_ctime_ns for path, status in _statuses(bricks).items()}
        unchanged = times == earlier
        earlier = times
        return unchanged

    wait_for("the bricks are at rest", is_unchanged, DEADLINE_S, every=REST_S)
