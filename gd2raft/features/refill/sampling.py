"""Compares a new brick with a source, at a cost that does not grow with the number of files.

Gfids are random, so the files with the lowest ones are a fair sample, and stay the same sample.
The heal index is no measure, because it lists a file only once its directory has been healed. Nor is
the used space of a file system, which can hold other bricks, or the files that were set aside.
"""

import contextlib
import os
from collections.abc import Callable

import msgspec

from gd2raft.brick.sample import first_files
from gd2raft.core.volumes.brick_layout import INDEX, handle_of
from gd2raft.core.volumes.volume_paths import Gfid
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster.diagnostics.query import PeerQuery, QueryFailed
from gd2raft.process.disk_calls import Budget

FILES_MAX = 1000
DISK_S = 30.0
READS = Budget("progress of refills", 2)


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


class SampleQuery(msgspec.Struct, frozen=True):
    """`brick` is a path, because the peer's state may not have the new brick yet."""

    brick: str
    files: list[File] = []


def sample(brick: str) -> Sample:
    found = first_files(brick, FILES_MAX)
    files = [
        File(gfid, status.st_size, _used(status), os.path.lexists(f"{brick}/{INDEX}/{gfid}"))
        for gfid, status in found.files.items()
    ]
    return Sample(files, found.scale)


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


def _used(status: os.stat_result) -> int:
    return min(status.st_size, status.st_blocks * 512)


async def _read[T](context: FeatureContext, brick: str, read: Callable[[], T]) -> T:
    try:
        return await context.disks.run(brick, read, timeout_s=DISK_S, budget=READS)
    except OSError as error:
        raise QueryFailed(f"cannot read brick {brick}; check its disk") from error


async def _sample(context: FeatureContext, wanted: SampleQuery) -> Sample:
    return await _read(context, wanted.brick, lambda: sample(wanted.brick))


async def _tally(context: FeatureContext, wanted: SampleQuery) -> Tally:
    return await _read(context, wanted.brick, lambda: tally(wanted.brick, wanted.files))


SAMPLE = PeerQuery("refill-sample", _sample, SampleQuery)
TALLY = PeerQuery("refill-tally", _tally, SampleQuery)
