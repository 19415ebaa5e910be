"""Copies a file's data and attributes into its link file, which stays a link file meanwhile."""

import os
from collections.abc import Callable, Iterable, Iterator

from gd2raft.brick.marks import LINK_TO
from gd2raft.migration import gfapi
from gd2raft.migration.copies import Copies
from gd2raft.sunrpc.brick_files import TIMES, Status

CHUNK_BYTES = 1 << 20
SYNC_BYTES = 64 << 20
"""No sync has more than this to write, so that none takes long."""
_BRICK_ATTRIBUTES = (
    LINK_TO,
    "trusted.SGI_",
    "trusted.pgfid.",
    "trusted.glusterfs.quota.",
    TIMES,
    "trusted.bit-rot.",
)
"""Each brick keeps these for itself."""


def chunks(brick_ranges: Iterable[range], fragments: int, size: int) -> Iterator[range]:
    """Turn ranges of a brick's copy or fragment into ranges of the file that one call can copy."""
    for brick_range in brick_ranges:
        stop = min(brick_range.stop * fragments, size)
        for offset in range(brick_range.start * fragments, stop, CHUNK_BYTES):
            yield range(offset, min(offset + CHUNK_BYTES, stop))


def copy_data(
    reader: gfapi.OpenFile,
    target: Copies,
    parts: Iterable[range],
    size: int,
    before_each_part: Callable[[], None],
    after_each_part: Callable[[int], None],
) -> None:
    """Copy the parts, and leave holes between them. The callbacks can raise to end the copy."""
    end = 0
    unsynced_bytes = 0
    if size > CHUNK_BYTES:
        # XFS sets aside up to twice the space for a file that grows, so the set would look full.
        target.file.truncate(size)
        end = size
    with target.file.opened(os.O_RDWR) as writer:
        for part in parts:
            before_each_part()
            writer.write(part.start, reader.read(part.start, len(part)))
            after_each_part(len(part))
            end = max(end, part.stop)
            unsynced_bytes += len(part)
            if unsynced_bytes >= SYNC_BYTES:
                target.set.sync(target.gfid)
                unsynced_bytes = 0
    if end < size:
        target.file.truncate(size)


def copy_attributes(source: Copies, target: Copies, status: Status) -> None:
    """Copy all but the mode and the ACL, which a brick ignores for a link file.

    The owner comes first, because chown removes capabilities.
    """
    target.file.set_status(status, gfapi.SET_OWNER | gfapi.SET_TIMES)
    keys = _attribute_names(source)
    remove_attributes(target, keep=keys)
    if TIMES in status.values:
        keys.add(TIMES)
    values = {key: status.values.get(key) or source.file.attribute(key) for key in keys}
    if values:
        target.set.set_attributes(target.gfid, values)


def remove_attributes(copies: Copies, keep: set[str]) -> None:
    for key in _attribute_names(copies) - keep:
        if not key.startswith("security."):  # A brick with SELinux labels every file itself.
            copies.file.remove_attribute(key)


def _attribute_names(copies: Copies) -> set[str]:
    return {key for key in copies.file.attribute_names() if not key.startswith(_BRICK_ATTRIBUTES)}
