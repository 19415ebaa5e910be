"""Removes the entries of deleted changelogs from a running brick's index. Every function here blocks.

A brick appends to one index for as long as changelogs stay enabled, and a new index would leave a
gap in the history. glusterfind's library searches the file by halving it. It takes zeros for the
end, so it fails on a punched hole, but it accepts fewer entries than the brick has counted. The
start of the file is therefore cut off in one step, which XFS and ext4 can do while the brick writes.
"""

import contextlib
import ctypes
import fcntl
import math
import os
import re
from collections.abc import Iterator
from pathlib import Path

import structlog

from gd2raft.features.georep.programs.changelog_files import Index, index_paths
from gd2raft.process.pidfd import pidfd_getfd, pidfd_open

FALLOC_FL_COLLAPSE_RANGE = 8
ENTRY = re.compile(rb"(/[^\0]*/)changelog(\.\d+\0)", re.IGNORECASE)

log = structlog.get_logger("georep")


def expire(brick: str, before: int) -> list[str]:
    """Remove what the indexes list before this time, and return what was removed."""
    paths, removed = index_paths(brick), []
    for path in paths:
        try:
            index = Index(path)
            if path != paths[-1] and max(index.created, index.latest()) < before:
                path.unlink()
                removed.append(str(path))
            elif path == paths[-1] and (count := _shorten(index, before)):
                removed.append(f"the first {count} entries of {path}")
        except OSError as error:
            log.info("cannot shorten the changelog index", path=str(path), error=str(error))
    return removed


def _shorten(index: Index, before: int) -> int:
    """Cut off whole entries that fill whole blocks, and return their number."""
    block_bytes = os.fstatvfs(index.descriptor).f_bsize
    step = block_bytes // math.gcd(block_bytes, index.width)
    count = (index.count_before(before) - 1) // step * step
    cut_bytes = count * index.width
    if count <= 0 or not (
        first := ENTRY.fullmatch(os.pread(index.descriptor, index.width, cut_bytes))
    ):
        return 0  # A power cut can damage an entry, and readers measure the first one.
    if not _only_appended_to(index):
        return 0
    fcntl.flock(index.descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
    with index.path.open("r+b", buffering=0) as file:
        # The library begins an older history at the first entry. It must fail there, as it does
        # on any deleted changelog, and must not pass over that entry as an empty one.
        os.pwrite(file.fileno(), first.expand(rb"\1CHANGELOG\2"), cut_bytes)
        os.fsync(file.fileno())
        span = (ctypes.c_int64(0), ctypes.c_int64(cut_bytes))
        libc = ctypes.CDLL(None, use_errno=True)
        if libc.fallocate64(file.fileno(), FALLOC_FL_COLLAPSE_RANGE, *span):
            raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return count


def _only_appended_to(index: Index) -> bool:
    """Make the brick append to the index. Return whether it does, and nobody else has it open.

    A brick that has created the index writes at its own offset until it restarts, and a reader
    such as glusterfind remembers offsets too.
    """
    found = False
    for pid, number in _descriptors(index.path):
        with contextlib.ExitStack() as opened:
            opened.callback(os.close, pidfd := pidfd_open(pid))
            opened.callback(os.close, descriptor := pidfd_getfd(pidfd, number))
            if os.path.sameopenfile(descriptor, index.descriptor):
                flags, found = fcntl.fcntl(descriptor, fcntl.F_GETFL), True
                if flags & os.O_ACCMODE == os.O_RDONLY:
                    return False
                fcntl.fcntl(descriptor, fcntl.F_SETFL, flags | os.O_APPEND)
    return found  # If the brick cannot be seen, it may still be writing.


def _descriptors(path: Path) -> Iterator[tuple[int, int]]:
    """Yield the pid and the number of each descriptor with which others have opened this path."""
    wanted = os.path.realpath(path)
    for pid in {int(name) for name in os.listdir("/proc") if name.isdigit()} - {os.getpid()}:
        with contextlib.suppress(FileNotFoundError, ProcessLookupError, PermissionError):
            for link in Path(f"/proc/{pid}/fd").iterdir():
                with contextlib.suppress(FileNotFoundError):
                    if os.readlink(link) == wanted:
                        yield pid, int(link.name)
