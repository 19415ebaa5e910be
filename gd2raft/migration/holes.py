"""Finds the holes of a file by asking every brick that has a copy or a fragment of it.

A hole in one fragment is not a hole in the file. A run of equal bytes can give one fragment only
zeros, which a compressing file system stores as a hole. The file has zeros there only if enough
fragments to rebuild it have.
"""

import contextlib
import os
import statistics
from collections.abc import Callable, Iterator, Sequence
from typing import NamedTuple

from gd2raft.brick import marks
from gd2raft.migration import contents
from gd2raft.migration.connection import BrickSet, VolumeConnection
from gd2raft.sunrpc.brick_files import SEEK_DATA, SEEK_HOLE, BrickFiles

SECTOR_BYTES = 512


class _Segment(NamedTuple):
    """A part of the copies or fragments, in all of which `holes` bricks have a hole."""

    offsets: range
    holes: int


def data_ranges(
    volume: VolumeConnection, brick_set: BrickSet, gfid: str, brick_size: int
) -> Iterator[range]:
    """Yield the parts of a copy or fragment in which the file can have other bytes than zeros."""
    bricks = brick_set.data_bricks
    # A crash can leave a hole in one replica where the others have data.
    holes_needed = volume.config.fragments if brick_set.is_dispersed else len(bricks)
    for segment in _segments(volume, bricks, gfid, brick_size):
        if segment.holes < holes_needed:
            yield segment.offsets


def has_data_in_a_hole(
    volume: VolumeConnection, brick_set: BrickSet, gfid: str, tick: Callable[[], None]
) -> bool:
    """Return whether a dispersed file has data where one of its fragments has a hole.

    GlusterFS's process asks a single fragment for the holes, so it can lose that data.
    """
    pairs = zip(brick_set.bricks, brick_set.statuses(gfid), strict=True)
    present = {brick: status for brick, status in pairs if status}
    if not present:
        return False
    # GlusterFS does not ask a fragment that is outdated or being healed.
    version = statistics.mode(status.number(marks.EC_VERSION) for status in present.values())
    current = [brick for brick in present if present[brick].number(marks.EC_VERSION) == version]
    brick_size = min(present[brick].size for brick in current)
    file_size = min(present[brick].number(marks.EC_SIZE) for brick in current)
    fragments = volume.config.fragments
    with contextlib.ExitStack() as scope:
        reader = None
        for segment in _segments(volume, current, gfid, brick_size):
            tick()
            if not 0 < segment.holes < fragments:
                continue
            # Self-heal fills holes with zeros, so only the data can tell.
            if reader is None:
                file = scope.enter_context(brick_set.graph.file(gfid))
                reader = scope.enter_context(file.opened(os.O_RDONLY))
            for part in contents.chunks([segment.offsets], fragments, file_size):
                tick()
                if reader.read(part.start, len(part)).strip(b"\0"):
                    return True
    return False


def _segments(
    volume: VolumeConnection, bricks: Sequence[BrickFiles], gfid: str, brick_size: int
) -> Iterator[_Segment]:
    start = 0
    while start < brick_size:
        calls = [brick.seek(gfid, start, SEEK_DATA) for brick in bricks]
        calls += [brick.seek(gfid, start, SEEK_HOLE) for brick in bricks]
        offsets = [brick_size if offset is None else offset for offset in volume.gather(calls)]
        holes = sum(next_data > start for next_data in offsets[: len(bricks)])
        # No offset lies ahead only if the file has changed between the calls.
        changes = [offset for offset in offsets if offset > start] or [start + SECTOR_BYTES]
        stop = min(*changes, brick_size)
        yield _Segment(range(start, stop), holes)
        start = stop
