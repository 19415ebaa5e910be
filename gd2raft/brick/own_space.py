"""Adds up what a copy of a brick needs, for a brick that shares its disk with other files."""

import contextlib
import os
import time
from typing import NamedTuple

from gd2raft.brick import walker
from gd2raft.core.unknown import Incomplete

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
    directories = 1
    root = os.fsencode(brick)
    for found in walker.by_path(root, skip=walker.skip_metadata, deadline=deadline):
        if time.monotonic() > deadline:
            return None
        if isinstance(found, Incomplete):
            if found.so_far.has_vanished:
                return None  # A client may have renamed it to a place that has been visited.
            raise found.so_far.error
        names += 1
        directories += found.is_directory
        with contextlib.suppress(FileNotFoundError):
            size += os.lstat(root + found.path.encode("latin-1")).st_blocks * 512
    # A directory's handle is a symbolic link, and each handle can need two new directories.
    inodes = names + directories + min(2 * names, HANDLE_DIRECTORIES)
    return Space(size + inodes * ENTRY_BYTES, inodes)
