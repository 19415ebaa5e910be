"""Reads and clears the flags of `chattr` that forbid changes. GlusterFS never sets them."""

import array
import contextlib
import fcntl
import os
import stat
import struct
from collections.abc import Iterator

PROTECTING = {"i": 0x10, "a": 0x20}
GET_FLAGS = 0x80006601 | struct.calcsize("l") << 16
SET_FLAGS = 0x40006602 | struct.calcsize("l") << 16


def protecting(name: bytes) -> str:
    """Return the letters of a file's protecting flags, or "" if it cannot have any."""
    with contextlib.suppress(OSError), _opened(name) as file:
        flags = _flags(file)[0]
        return "".join(letter for letter, bit in PROTECTING.items() if flags & bit)
    return ""


def unprotect(name: bytes) -> None:
    with _opened(name) as file:
        flags = _flags(file)
        flags[0] &= ~sum(PROTECTING.values())
        fcntl.ioctl(file, SET_FLAGS, flags)


def _flags(file: int) -> array.array[int]:
    flags = array.array("I", [0, 0])
    fcntl.ioctl(file, GET_FLAGS, flags)
    return flags


@contextlib.contextmanager
def _opened(name: bytes) -> Iterator[int]:
    """Open a regular file or a directory. Opening a device could have effects."""
    with contextlib.ExitStack() as stack:
        stack.callback(os.close, place := os.open(name, os.O_PATH | os.O_NOFOLLOW))
        if stat.S_IFMT(os.fstat(place).st_mode) not in (stat.S_IFREG, stat.S_IFDIR):
            raise OSError("it is neither a regular file nor a directory")
        stack.callback(os.close, file := os.open(f"/proc/self/fd/{place}", os.O_RDONLY))
        yield file
