"""Copies a file's data and attributes into its link file, which stays a link file meanwhile."""

from __future__ import annotations

import os
from collections.abc import Callable, Iterator

from gd2raft.brick.marks import LINK_TO
from gd2raft.brick.tree import hole_end
from gd2raft.migration import gfapi
from gd2raft.migration.copies import Copies
from gd2raft.sunrpc.brick_files import TIMES, Status

CHUNK_BYTES, SYNC_BYTES = 1 << 20, 64 << 20
_OF_THE_BRICK = (
    LINK_TO,
    "trusted.SGI_",
    "trusted.pgfid.",
    "trusted.glusterfs.quota.",
    TIMES,
    "trusted.bit-rot.",
)


def chunks(local_copy: bytes, fragments: int, size: int) -> Iterator[tuple[int, int]]:
    """Yield the offset and size of each part to copy. Holes stay holes, and reserved space stays."""
    file = os.open(local_copy, os.O_RDONLY | os.O_NOATIME)
    try:
        status, end = os.fstat(file), 0
        is_sparse = status.st_blocks * 512 < status.st_size
        while (start := hole_end(file, end) if is_sparse else end) < status.st_size:
            end = os.lseek(file, start, os.SEEK_HOLE) if is_sparse else status.st_size
            stop = min(end * fragments, size)
            for offset in range(start * fragments, stop, CHUNK_BYTES):
                yield offset, min(CHUNK_BYTES, stop - offset)
    finally:
        os.close(file)


def copy_data(
    reader: int,
    target: Copies,
    parts: Iterator[tuple[int, int]],
    size: int,
    check: Callable[[], None],
) -> None:
    """`check` can end the copy with an exception. No sync has so much to write that it takes long."""
    end = unsynced = 0
    with target.file.opened(os.O_RDWR) as writer:
        for offset, count in parts:
            check()
            gfapi.copy(reader, writer, offset, count)
            end, unsynced = offset + count, unsynced + count
            if unsynced >= SYNC_BYTES:
                target.set.sync(target.gfid)
                unsynced = 0
    if end < size:
        target.file.truncate(size)


def copy_attributes(source: Copies, target: Copies, status: Status) -> None:
    """Copy all but the mode and the ACL, which a brick ignores for a link file.

    The owner comes first, because chown removes capabilities.
    """
    target.file.set_status(status, gfapi.SET_OWNER | gfapi.SET_TIMES)
    wanted, present = (
        {key for key in each.file.attribute_names() if not key.startswith(_OF_THE_BRICK)}
        for each in (source, target)
    )
    for key in present - wanted:
        if not key.startswith("security."):  # A brick with SELinux labels every file itself.
            target.file.remove_attribute(key)
    keys = wanted | (status.values.keys() & {TIMES})
    if values := {key: status.values.get(key) or source.file.attribute(key) for key in keys}:
        target.set.set_attributes(target.gfid, values)
