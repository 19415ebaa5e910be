"""Told by the kernel that something was written or deleted anywhere on a file system: fanotify(7),
which Python's library lacks.

It only makes things faster. Without CAP_SYS_ADMIN, before Linux 5.1, or on a file system without
file handles, nobody is told.
"""

from __future__ import annotations

import asyncio
import contextlib
import ctypes
import os
from collections.abc import Callable

_CLOEXEC, _NONBLOCK, _REPORT_FID = 0x1, 0x2, 0x200
_ADD, _FLUSH, _FILESYSTEM, _IGNORE = 0x1, 0x80, 0x100, 0x440
_MODIFY, _DELETE, _ON_CHILD = 0x2, 0x200, 0x08000000
_AT_FDCWD = -100
_READ_BYTES = 65536


class WriteWatch:
    """`on_write` is called on the loop, and that ends all watches: a busy disk costs one wake-up,
    and its writers nothing more.
    """

    def __init__(self, on_write: Callable[[], None]) -> None:
        self._on_write = on_write
        self._libc = ctypes.CDLL(None, use_errno=True)
        # Events with file handles hold no file open, so a disk can be unmounted at any time.
        self._fd = self._libc.fanotify_init(_CLOEXEC | _NONBLOCK | _REPORT_FID, os.O_RDONLY)
        if self._fd >= 0:
            asyncio.get_running_loop().add_reader(self._fd, self._readable)

    def watch_once(self, path: str, *, ignored: str) -> None:
        """The file system of `path`; from Linux 6.0 on, without the files that are directly in the
        folder `ignored`. May be called in a thread.
        """
        self._mark(_ADD | _IGNORE, _MODIFY | _DELETE | _ON_CHILD, ignored)
        self._mark(_ADD | _FILESYSTEM, _MODIFY | _DELETE, path)

    def close(self) -> None:
        if self._fd >= 0:
            asyncio.get_running_loop().remove_reader(self._fd)
            os.close(self._fd)
            self._fd = -1

    def _mark(self, flags: int, events: int, path: str) -> None:
        mask = ctypes.c_uint64(events)
        self._libc.fanotify_mark(self._fd, flags, mask, _AT_FDCWD, os.fsencode(path))

    def _readable(self) -> None:
        self._mark(_FLUSH | _FILESYSTEM, 0, "/")
        with contextlib.suppress(BlockingIOError):
            os.read(self._fd, _READ_BYTES)
        self._on_write()
