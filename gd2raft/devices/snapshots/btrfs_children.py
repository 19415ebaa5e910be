"""Lists the subvolumes inside a btrfs subvolume, without reading its directories."""

import fcntl
import os
import struct
from collections.abc import Iterator
from pathlib import Path

TREE_SEARCH, INODE_LOOKUP = 0xD0009411, 0xD0009412
"""The ioctls of <linux/btrfs.h>."""
BUFFER_BYTES = 4096
ROOT_TREE, ROOT_REFERENCE, ROOT_INODE = 1, 156, 256
LAST = (1 << 64) - 1
_KEY = struct.Struct("=7Q3I36x")
_HEADER, _REFERENCE = struct.Struct("=3Q2I"), struct.Struct("=QQH")


def of(subvolume: Path) -> list[str]:
    """Return the paths of the direct children, relative to the subvolume. This blocks."""
    descriptor = os.open(subvolume, os.O_RDONLY | os.O_DIRECTORY)
    try:
        tree, _ = _look_up(descriptor, 0, ROOT_INODE)
        children = _references(descriptor, tree)
        return [_look_up(descriptor, tree, inode)[1] + name for inode, name in children]
    finally:
        os.close(descriptor)


def _look_up(descriptor: int, tree: int, inode: int) -> tuple[int, str]:
    """Return a subvolume's id and the path of a directory in it. Tree 0 is that of `descriptor`."""
    buffer = bytearray(struct.pack("=QQ", tree, inode).ljust(BUFFER_BYTES, b"\0"))
    fcntl.ioctl(descriptor, INODE_LOOKUP, buffer)
    path = bytes(buffer[16:]).partition(b"\0")[0]
    return struct.unpack_from("=Q", buffer)[0], os.fsdecode(path)


def _references(descriptor: int, tree: int) -> Iterator[tuple[int, str]]:
    """Yield the directory's inode number and the name of each child."""
    child = -1
    while True:
        bounds = (tree, tree, child + 1, LAST, 0, LAST, ROOT_REFERENCE, ROOT_REFERENCE)
        buffer = bytearray(_KEY.pack(ROOT_TREE, *bounds, 1).ljust(BUFFER_BYTES, b"\0"))
        fcntl.ioctl(descriptor, TREE_SEARCH, buffer)
        if not _KEY.unpack_from(buffer)[-1]:
            return
        child = _HEADER.unpack_from(buffer, _KEY.size)[2]
        item = bytes(buffer[_KEY.size + _HEADER.size :])
        inode, _, length = _REFERENCE.unpack_from(item)
        yield inode, os.fsdecode(item[_REFERENCE.size :][:length])
