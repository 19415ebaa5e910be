"""Keeps every block of a sharded file readable on a secondary. It works in gsyncd's mount.

A client creates a missing shard when it reads it, which fails on a read-only volume, so each hole
gets an empty shard. A client also remembers a shard's gfid, so a shard is never replaced while its
file exists. The worker therefore names shards by their paths, and their gfids may differ.
"""

from __future__ import annotations

import contextlib
import errno
import itertools
import os
from collections.abc import Mapping

from .attributes import FILE_SIZE, OF_SHARDS, SHARD_SIZE
from .brick_files import BY_GFID

DIRECTORY = ".shard"
ABSENT = (errno.ENOENT, errno.ENODATA, errno.ESTALE)


def last_shard(attributes: Mapping[str, bytes]) -> int:
    """Return the number of a file's last shard, or 0 if the file has only its first block."""
    block = int.from_bytes(attributes.get(SHARD_SIZE, b""), "big")
    size = int.from_bytes(attributes.get(FILE_SIZE, b"")[:8], "big")
    return max(0, size - 1) // block if block else 0


def last_shard_at(path: str) -> int:
    try:
        return last_shard({n: os.getxattr(path, n, follow_symlinks=False) for n in OF_SHARDS})
    except OSError as error:
        if error.errno in ABSENT:
            return 0
        raise


def shard_path(gfid: str, number: int) -> str:
    return f"{DIRECTORY}/{gfid}.{number}"


def exists(gfid: str) -> bool:
    """Ask the bricks, because the kernel may still remember a file that was just deleted."""
    try:
        os.listxattr(BY_GFID + gfid, follow_symlinks=False)
    except OSError as error:
        return error.errno not in ABSENT
    return True


def fill(gfid: str, first: int, last: int) -> None:
    """Create the shards in a range that do not exist."""
    for number in range(first, last + 1):
        with contextlib.suppress(FileExistsError):
            os.close(os.open(shard_path(gfid, number), os.O_CREAT | os.O_EXCL, 0o666))


def drop(name: str) -> None:
    """Empty a shard that the primary does not have, or delete it if its file is gone too."""
    path = f"{DIRECTORY}/{name}"
    with contextlib.suppress(FileNotFoundError):
        if exists(name.partition(".")[0]):
            os.close(os.open(path, os.O_CREAT | os.O_TRUNC | os.O_WRONLY, 0o666))
        else:
            os.unlink(path)


def remove_empty(gfid: str, last: int) -> None:
    """Delete the empty shards of a deleted file. The primary reports the deletion of the others."""
    for number in itertools.count(1):
        try:
            if not os.lstat(shard_path(gfid, number)).st_size:
                os.unlink(shard_path(gfid, number))
        except FileNotFoundError:
            if number > last:
                return
