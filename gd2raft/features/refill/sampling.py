"""Compares a new brick with a source, at a cost that does not grow with the number of files.

Gfids are random, so the files with the lowest ones are a fair sample, and stay the same sample.
The heal index is no measure, because it lists a file only once its directory has been healed. Nor is
the used space of a file system, which can hold other bricks, or the files that were set aside.
"""

from __future__ import annotations

import contextlib
import itertools
import os
import re
import stat
import uuid
from collections.abc import Callable, Iterator
from typing import TypeVar

import msgspec

from gd2raft.core.volumes.brick_layout import INDEX, handle_of
from gd2raft.core.volumes.volume_paths import Gfid
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster.diagnostics.query import PeerQuery, QueryFailed
from gd2raft.process.disk_calls import Budget

FILES_MAX = 1000
DISK_S = 30.0
READS = Budget("progress of refills", 2)
_BRANCH = re.compile(r"[0-9a-f]{2}")
_HANDLE = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}")

T = TypeVar("T")


class File(msgspec.Struct, frozen=True, array_like=True):
    """`used` is the length without holes. A `pending` file is in the source's heal index."""

    gfid: Gfid
    length: int
    used: int
    pending: bool


class Sample(msgspec.Struct, frozen=True):
    """The source has about `scale` files for each of these."""

    files: list[File] = []
    scale: float = 1.0


class Tally(msgspec.Struct):
    """What the new brick has of a sample. Files are `outdated` if they are whole, but not healed."""

    files: int = 0
    files_created: int = 0
    files_done: int = 0
    size: int = 0
    size_done: int = 0
    size_outdated: int = 0


class Wanted(msgspec.Struct, frozen=True):
    """`brick` is a path, because the peer's state may not have the new brick yet."""

    brick: str
    files: list[File] = []


def sample(brick: str) -> Sample:
    files = list(itertools.islice(_files(brick), FILES_MAX + 1))
    if len(files) <= FILES_MAX:
        return Sample(files)
    return Sample(files[:-1], 2**128 / uuid.UUID(files[-1].gfid).int)


def tally(brick: str, files: list[File]) -> Tally:
    found = Tally(files=len(files))
    for file in files:
        used = file.used
        found.size += used
        with contextlib.suppress(FileNotFoundError):
            status = os.lstat(f"{brick}/{handle_of(file.gfid)}")
            is_done = not file.pending and status.st_size == file.length
            found.files_created += 1
            found.files_done += is_done
            found.size_done += used if is_done else min(used, _used(status))
            found.size_outdated += used if not is_done and _used(status) >= used else 0
    return found


def _files(brick: str) -> Iterator[File]:
    """Yield the regular files that have a name, in the order of their gfids."""
    branches = (b for top in _listed(f"{brick}/.glusterfs", _BRANCH) for b in _listed(top, _BRANCH))
    for handle in (handle for branch in branches for handle in _listed(branch, _HANDLE)):
        with contextlib.suppress(FileNotFoundError):
            status, gfid = os.lstat(handle), os.path.basename(handle)
            if stat.S_ISREG(status.st_mode) and status.st_nlink > 1:
                pending = os.path.lexists(f"{brick}/{INDEX}/{gfid}")
                yield File(gfid, status.st_size, _used(status), pending)


def _listed(directory: str, pattern: re.Pattern[str]) -> list[str]:
    return sorted(f"{directory}/{n}" for n in os.listdir(directory) if pattern.fullmatch(n))


def _used(status: os.stat_result) -> int:
    return min(status.st_size, status.st_blocks * 512)


async def _read(context: FeatureContext, brick: str, read: Callable[[], T]) -> T:
    try:
        return await context.disks.run(brick, read, timeout_s=DISK_S, budget=READS)
    except OSError as error:
        raise QueryFailed(f"cannot read brick {brick}; check its disk") from error


async def _sample(context: FeatureContext, wanted: Wanted) -> Sample:
    return await _read(context, wanted.brick, lambda: sample(wanted.brick))


async def _tally(context: FeatureContext, wanted: Wanted) -> Tally:
    return await _read(context, wanted.brick, lambda: tally(wanted.brick, wanted.files))


SAMPLE = PeerQuery("refill-sample", _sample, Wanted)
TALLY = PeerQuery("refill-tally", _tally, Wanted)
