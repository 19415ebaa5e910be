"""Measures the space that the snapshots of a brick take in addition to the brick's files.

That is everything which the brick and its copies occupy together, less the brick's live data. A
file system keeps the blocks of deleted files until it is trimmed, so the live data is the smaller of
what the brick occupies and what its file system uses. btrfs cannot tell without quota groups, but
its `df` includes the snapshots.
"""

import contextlib
import fcntl
import os
import struct
from collections.abc import Collection, Iterable, Iterator, Sequence
from typing import NamedTuple

from gd2raft.core.storage.disk_copies import Location
from gd2raft.devices.lvm_report import Volume

FS_IOC_FIEMAP = 0xC020660B
HEADER = struct.Struct("=QQIII4x")
"""struct fiemap: start, length, flags, mapped extents and extent count."""
EXTENT = struct.Struct("=QQQ16xI12x")
"""struct fiemap_extent: logical and physical offset, length and flags."""
EXTENT_LAST, EXTENT_UNKNOWN = 0x1, 0x2
FS_IOC_GETFSMAP = 0xC0C0583B
MAP_HEADER = struct.Struct("=8xII48x")
"""struct fsmap_head without its two keys: the capacity for records, and their number."""
MAPPING = struct.Struct("=IIQQQQ24x")
"""struct fsmap: device, flags, physical offset, owner, logical offset and length."""
LAST_MAPPING = (2**32 - 1, 2**32 - 1, 2**64 - 1, 2**64 - 1, 2**64 - 1, 0)
SPECIAL_OWNER, OWNER_FREE = 0x10, 1
EXTENTS_AT_ONCE = 1024
EXTENTS_MAX = 200_000
"""More fragmented images are not measured, because sorting their extents would stall the daemon."""


class Occupied(NamedTuple):
    """The bytes below a brick. `size` is that of its own volume or image, of which it maps `own`."""

    with_copies: int
    own: int = 0
    size: int = 0

    def held(self, free: int) -> int:
        """Return the bytes of the snapshots, given the free bytes of the brick's file system.

        >>> Occupied(500, own=400, size=1000).held(free=600)  # It has been trimmed.
        100
        >>> Occupied(500, own=500, size=1000).held(free=600)
        100
        """
        return max(0, self.with_copies - min(self.own, self.size - free))


def free_bytes(path: str) -> int:
    """Return the bytes of a file system that hold nothing. Blocks, and raises OSError.

    XFS hides a reserve of a few percent from `df`, by which the snapshots would seem smaller. Its
    map of blocks does not. `df` must do for a file system with a very long map, or with none.
    """
    directory = os.open(path, os.O_RDONLY | os.O_DIRECTORY)
    try:
        with contextlib.suppress(OSError):
            if (free := _free_by_map(directory)) is not None:
                return free
        found = os.fstatvfs(directory)
        return found.f_bfree * found.f_frsize
    finally:
        os.close(directory)


def _free_by_map(directory: int) -> int | None:
    first_record, free = MAP_HEADER.size + 2 * MAPPING.size, 0
    buffer = bytearray(first_record + EXTENTS_AT_ONCE * MAPPING.size)
    MAP_HEADER.pack_into(buffer, 0, EXTENTS_AT_ONCE, 0)
    MAPPING.pack_into(buffer, MAP_HEADER.size + MAPPING.size, *LAST_MAPPING)
    for _ in range(EXTENTS_MAX // EXTENTS_AT_ONCE):
        fcntl.ioctl(directory, FS_IOC_GETFSMAP, buffer)
        if not (count := MAP_HEADER.unpack_from(buffer)[1]):
            return free
        records = buffer[first_record : first_record + count * MAPPING.size]
        for _device, flags, _start, owner, _offset, length in MAPPING.iter_unpack(records):
            if flags & SPECIAL_OWNER and owner == OWNER_FREE:
                free += length
        # The next request continues after the last record, which becomes its lower key.
        buffer[MAP_HEADER.size : MAP_HEADER.size + MAPPING.size] = records[-MAPPING.size :]
    return None


def in_thin_pool(
    volumes: Iterable[Volume], copy: Location, copies: Collection[str]
) -> Occupied | None:
    """Return what the pool of a copy holds, or None if other volumes than its brick use the pool.

    `copies` has the names of all copies of that brick.
    """
    group = [
        v for v in volumes if (v.vg_uuid == copy.disk if copy.disk else v.vg_name == copy.group)
    ]
    name = next((each.pool_lv for each in group if each.lv_name == copy.name), "")
    pool = next((each for each in group if each.lv_name == name), None)
    live = [each for each in group if each.pool_lv == name and each.lv_name not in copies]
    if pool is None or not pool.data_percent or len(live) > 1:
        return None
    if not live:
        return Occupied(_mapped(pool))
    return Occupied(_mapped(pool), _mapped(live[0]), live[0].lv_size) if live[0].is_active else None


def _mapped(volume: Volume) -> int:
    return int(volume.lv_size * volume.data_percent / 100)


def in_images(image: str, copies: Sequence[str]) -> Occupied | None:
    """Return what an image and its reflinked copies occupy. `image` is "" if the brick is gone.

    Blocks, and raises OSError.
    """
    extents: set[tuple[int, int]] = set()
    unplaced = own = 0
    for path in filter(None, (image, *copies)):
        for start, length in _extents(path):
            if start is None:
                unplaced += length
            else:
                extents.add((start, length))
            if path == image:
                own += length
            if len(extents) > EXTENTS_MAX:
                return None
    return Occupied(covered(extents) + unplaced, own, os.stat(image).st_size if image else 0)


def covered(extents: Iterable[tuple[int, int]]) -> int:
    """Return the bytes that lie in at least one extent, each given by its start and length.

    >>> covered([(0, 10), (5, 10), (6, 2), (100, 1)])
    16
    """
    total = end = 0
    for start, length in sorted(extents):
        total += max(0, start + length - max(start, end))
        end = max(end, start + length)
    return total


def _extents(path: str) -> Iterator[tuple[int | None, int]]:
    """Yield the place and length of each extent. Data that is still cached has no place yet."""
    offset = 0
    buffer = bytearray(HEADER.size + EXTENTS_AT_ONCE * EXTENT.size)
    with open(path, "rb") as file:
        while True:
            HEADER.pack_into(buffer, 0, offset, (1 << 63) - offset, 0, 0, EXTENTS_AT_ONCE)
            fcntl.ioctl(file, FS_IOC_FIEMAP, buffer)
            if not (count := HEADER.unpack_from(buffer)[3]):
                return
            found = buffer[HEADER.size : HEADER.size + count * EXTENT.size]
            for logical, physical, length, flags in EXTENT.iter_unpack(found):
                yield None if flags & EXTENT_UNKNOWN else physical, length
                if flags & EXTENT_LAST:
                    return
                offset = logical + length
