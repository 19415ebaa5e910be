"""Lists a brick's files in the order of their gfids. The functions block and raise OSError.

Gfids are random, so the first files are a fair sample, and the bricks of a set yield the same one.
"""

import contextlib
import math
import os
import re
import stat
import time
import uuid
from collections.abc import Iterator
from typing import NamedTuple

_BRANCH = re.compile(r"[0-9a-f]{2}")
_HANDLE = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}")


class Sample(NamedTuple):
    """`files` has the status by gfid. The brick has about `scale` files for each of these."""

    files: dict[str, os.stat_result]
    scale: float = 1.0


def first_files(brick: str, files_max: int, limit_s: float = math.inf) -> Sample:
    """Return the regular files with the lowest gfids, without those that have no name."""
    files, deadline = dict[str, os.stat_result](), time.monotonic() + limit_s
    for branch in (branch for top in _tops(brick) for branch in branches_in(top)):
        for gfid, status in _files_in(branch):
            if len(files) == files_max:
                return Sample(files, 2**128 / uuid.UUID(gfid).int)
            files[gfid] = status
        if time.monotonic() > deadline:
            return Sample(files, 2**16 / (1 + int(branch[-5:].replace("/", ""), 16)))
    return Sample(files)


def branch_count(brick: str) -> int:
    """Return the number of directories for handles, which remain after their files are deleted."""
    return sum(os.stat(top).st_nlink - 1 for top in _tops(brick))


def branches_in(directory: str) -> list[str]:
    """Return the sorted directories for handles in .glusterfs or in one of those directories."""
    return _listed(directory, _BRANCH)


def handles_in(branch: str) -> list[str]:
    return _listed(branch, _HANDLE)


def _tops(brick: str) -> list[str]:
    return branches_in(f"{brick}/.glusterfs")


def _files_in(branch: str) -> Iterator[tuple[str, os.stat_result]]:
    for handle in handles_in(branch):
        with contextlib.suppress(FileNotFoundError):
            status = os.lstat(handle)
            if stat.S_ISREG(status.st_mode) and status.st_nlink > 1:
                yield os.path.basename(handle), status


def _listed(directory: str, pattern: re.Pattern[str]) -> list[str]:
    return sorted(f"{directory}/{n}" for n in os.listdir(directory) if pattern.fullmatch(n))
