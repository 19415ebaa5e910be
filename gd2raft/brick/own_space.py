"""Adds up what a copy of a brick needs, for a brick that shares its disk with other files."""

import contextlib
import os
import time
from typing import NamedTuple

ENTRY_BYTES = 4096
"""An allowance for an inode with its attributes, or for a directory of handles."""
HANDLE_DIRECTORIES = 256 + 256 * 256


class Space(NamedTuple):
    """Both figures are upper bounds."""

    size: int
    inodes: int


def measure(brick: str, limit_s: float) -> Space | None:
    """Visit every file, or return None if that takes too long. This blocks and raises OSError.

    Nothing in `.glusterfs` is copied, but the new brick gets its own handles there. A file with
    several names counts once for each.
    """
    deadline = time.monotonic() + limit_s
    size = 0
    names = 0
    directories = 0
    pending = [brick]
    while pending:
        directories += 1
        directory = pending.pop()
        try:
            entries = os.scandir(directory)
        except FileNotFoundError, NotADirectoryError:
            return None  # A client may have renamed it to a place that has already been visited.
        with entries:
            for entry in entries:
                if time.monotonic() > deadline:
                    return None
                if directory == brick and entry.name == ".glusterfs":
                    continue
                names += 1
                if entry.is_dir(follow_symlinks=False):
                    pending.append(entry.path)
                with contextlib.suppress(FileNotFoundError):
                    size += entry.stat(follow_symlinks=False).st_blocks * 512
    # A directory's handle is a symbolic link, and each handle can need two new directories.
    inodes = names + directories + min(2 * names, HANDLE_DIRECTORIES)
    return Space(size + inodes * ENTRY_BYTES, inodes)
