"""Told by the kernel that files have changed: inotify(7) and fanotify(7), which Python's library
lacks.

They only make things faster: where the kernel tells nobody, the owner looks by itself now and then.
Knows folders, not what is in them.
"""

from __future__ import annotations

import asyncio
import contextlib
import ctypes
import os
from collections.abc import Callable, Iterable

_CREATE, _DELETE, _MOVED, _GONE, _ONLY_FOLDERS = 0x100, 0x200, 0xC0, 0x400 | 0x800, 0x01000000
_MASK = _CREATE | _DELETE | _MOVED | _GONE | _ONLY_FOLDERS
_ATTRIBUTES, _WRITTEN, _ONCE = 0x4, 0x8, 0x80000000
_ONCE_MASK = _CREATE | _DELETE | _MOVED | _GONE | _ATTRIBUTES | _WRITTEN | _ONCE
# of fanotify, whose _DELETE is the same
_CLOEXEC, _NONBLOCK, _REPORT_FID = 0x1, 0x2, 0x200
_ADD, _FLUSH, _FILESYSTEM, _IGNORE = 0x1, 0x80, 0x100, 0x440
_MODIFY, _ON_CHILD = 0x2, 0x08000000
_AT_FDCWD = -100
_READ_BYTES = 65536

_libc = ctypes.CDLL(None, use_errno=True)


class _Watch:
    """`on_change` is called on the loop, once for what came together. `fd`: negative when the kernel
    gave none.
    """

    def __init__(self, fd: int, on_change: Callable[[], None]) -> None:
        self._fd = fd
        self._on_change = on_change
        if fd >= 0:
            asyncio.get_running_loop().add_reader(fd, self._readable)

    def close(self) -> None:
        if self._fd >= 0:
            asyncio.get_running_loop().remove_reader(self._fd)
            os.close(self._fd)
            self._fd = -1

    def _readable(self) -> None:
        with contextlib.suppress(BlockingIOError):
            os.read(self._fd, _READ_BYTES)
        self._on_change()


class FolderWatch(_Watch):
    """Something in some folders has changed. Nobody is told when the kernel has no more watches to
    give (128 for each user by default).
    """

    def __init__(self, on_change: Callable[[], None]) -> None:
        super().__init__(_libc.inotify_init1(os.O_NONBLOCK | os.O_CLOEXEC), on_change)

    def watch(self, folders: Iterable[str]) -> bool:
        """Those that are there; one that is watched already stays so.

        Whether the kernel tells of all of them.
        """
        if self._fd < 0:
            return False
        add = _libc.inotify_add_watch
        refused = [folder for folder in folders if add(self._fd, os.fsencode(folder), _MASK) < 0]
        return not refused

    def watch_once(self, path: str) -> None:
        """Only the next change of a folder or file, so that a busy one costs one wake-up. May be
        called in a thread.
        """
        _libc.inotify_add_watch(self._fd, os.fsencode(path), ctypes.c_uint32(_ONCE_MASK))


class WriteWatch(_Watch):
    """Something was written or deleted anywhere on a file system. That ends all watches: a busy
    disk costs one wake-up, and its writers nothing more.

    Without CAP_SYS_ADMIN, before Linux 5.1, or on a file system without file handles, nobody is told.
    """

    def __init__(self, on_write: Callable[[], None]) -> None:
        # Events with file handles hold no file open, so a disk can be unmounted at any time.
        flags = _CLOEXEC | _NONBLOCK | _REPORT_FID
        super().__init__(_libc.fanotify_init(flags, os.O_RDONLY), on_write)

    def watch_once(self, path: str, *, ignored: str) -> None:
        """The file system of `path`; from Linux 6.0 on, without the files that are directly in the
        folder `ignored`. May be called in a thread.
        """
        self._mark(_ADD | _IGNORE, _MODIFY | _DELETE | _ON_CHILD, ignored)
        self._mark(_ADD | _FILESYSTEM, _MODIFY | _DELETE, path)

    def _mark(self, flags: int, events: int, path: str) -> None:
        _libc.fanotify_mark(self._fd, flags, ctypes.c_uint64(events), _AT_FDCWD, os.fsencode(path))

    def _readable(self) -> None:
        self._mark(_FLUSH | _FILESYSTEM, 0, "/")
        super()._readable()
