"""The attributes of `chattr` and `xfs_io`, which `cp` does not copy. All functions block.

The most important one is C (no copy-on-write) on btrfs. It can only be given to an empty file, and
a reflink is possible only between files that agree in it.
"""

import contextlib
import fcntl
import os
import struct
from collections.abc import Iterator
from typing import NamedTuple

GET_FLAGS, SET_FLAGS = 0x80086601, 0x40086602
GET_EXTENDED, SET_EXTENDED = 0x801C581F, 0x401C5820
"""The ioctls of <linux/fs.h>."""
KEPT_FLAGS = 0x4 | 0x8 | 0x40 | 0x80 | 0x400 | 0x10000 | 0x800000
"""The attributes c, S, d, A, m, D and C."""
KEPT_EXTENDED = 0x200 | 0x800 | 0x1000
"""The flags that hand down the project, and that apply or hand down the extent size."""
_EXTENDED = struct.Struct("=IIII12s")


class Attributes(NamedTuple):
    flags: int = 0
    extended: int = 0
    extent_bytes: int = 0
    project: int = 0


def read(file: int) -> Attributes:
    """Return the attributes of an open file. Those that its file system lacks are 0."""
    flags, extended = bytearray(8), bytearray(_EXTENDED.size)
    for request, buffer in ((GET_FLAGS, flags), (GET_EXTENDED, extended)):
        with contextlib.suppress(OSError):
            fcntl.ioctl(file, request, buffer)
    more, extent_bytes, _, project, _ = _EXTENDED.unpack(extended)
    kept = struct.unpack_from("=I", flags)[0] & KEPT_FLAGS
    return Attributes(kept, more & KEPT_EXTENDED, extent_bytes, project)


def write(file: int, wanted: Attributes) -> None:
    """Give the attributes to an open directory or empty file. Raises OSError."""
    current = read(file)
    if current.flags != wanted.flags:
        fcntl.ioctl(file, GET_FLAGS, flags := bytearray(8))
        others = struct.unpack_from("=I", flags)[0] & ~KEPT_FLAGS
        fcntl.ioctl(file, SET_FLAGS, struct.pack("=I4x", others | wanted.flags))
    if current[1:] != wanted[1:]:
        fcntl.ioctl(file, GET_EXTENDED, extended := bytearray(_EXTENDED.size))
        more, _, extents, _, rest = _EXTENDED.unpack(extended)
        more = more & ~KEPT_EXTENDED | wanted.extended
        fields = (more, wanted.extent_bytes, extents, wanted.project, rest)
        fcntl.ioctl(file, SET_EXTENDED, _EXTENDED.pack(*fields))


@contextlib.contextmanager
def opened(path: str, flags: int = os.O_RDONLY) -> Iterator[int]:
    descriptor = os.open(path, flags | os.O_NOFOLLOW | os.O_NOATIME, 0o600)
    try:
        yield descriptor
    finally:
        os.close(descriptor)
