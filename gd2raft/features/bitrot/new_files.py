"""Finds a brick's new files that wait for a signature. The functions block and raise OSError.

Each new file gets a hard link in one of the 65,536 directories .glusterfs/XX/YY, which changes that
directory's time. One look examines a bounded number of them, and the next one continues from there.
"""

import contextlib
import os
import stat
from collections.abc import Iterable, Iterator
from typing import NamedTuple

from gd2raft.brick import bitrot, sample
from gd2raft.brick.tree import attribute
from gd2raft.process import procfs

DIRECTORIES_PER_LOOK = 512
FILES_PER_LOOK = 512


class NewFile(NamedTuple):
    """`changed_at` is the inode's change time on the brick, which no client can set."""

    inode: int
    changed_at: float
    is_signed: bool


def examine(handles: Iterable[str]) -> dict[str, NewFile]:
    """Return those of the files that GlusterFS signs, by the path of their handle."""
    found = {}
    for handle in handles:
        with contextlib.suppress(FileNotFoundError):
            status = os.lstat(handle)
            # Empty files, such as an arbiter's, and the link files of distribution are not signed.
            has_data = stat.S_ISREG(status.st_mode) and status.st_size > 0 and status.st_nlink > 1
            if not has_data or status.st_mode & stat.S_ISVTX:
                continue
            if attribute(handle, bitrot.VERSION) and not attribute(handle, bitrot.BAD_FILE):
                is_signed = bitrot.signature(handle) is not None
                found[handle] = NewFile(status.st_ino, status.st_ctime, is_signed)
    return found


def search(brick: str, after: str, since: float) -> tuple[list[str], str]:
    """Return the handles in directories that have changed since a time, and where to continue."""
    handles: list[str] = []
    for count, directory in enumerate(_directories(brick, after), 1):
        if os.stat(directory).st_mtime >= since:
            handles += sample.handles_in(directory)
        if count == DIRECTORIES_PER_LOOK or len(handles) >= FILES_PER_LOOK:
            return handles, directory
    return handles, ""


def _directories(brick: str, after: str) -> Iterator[str]:
    for top in sample.branches_in(f"{brick}/.glusterfs"):
        if top >= os.path.dirname(after):
            yield from (each for each in sample.branches_in(top) if each > after)


def open_inodes(pid: int, brick: str) -> set[int]:
    """Return the inodes that a process has open on a brick. A file is signed only once closed."""
    below = f"{os.path.realpath(brick)}/"
    found = set()
    for number, path in procfs.open_files(pid).items():
        if path.startswith(below):
            with contextlib.suppress(FileNotFoundError):
                found.add(os.stat(f"/proc/{pid}/fd/{number}").st_ino)
    return found
