"""File change notifications with inotify(7) and fanotify(7), which Python's library lacks.

The kernel may not provide notifications, so callers must also poll, or accept that they miss
changes. This module does not depend on what the watched directories contain.
"""

import asyncio
import contextlib
import ctypes
import os
import select
import struct
from collections.abc import Callable, Iterable
from pathlib import Path

_CREATE, _DELETE, _MOVED, _GONE, _ONLY_DIRECTORIES = 0x100, 0x200, 0xC0, 0x400 | 0x800, 0x01000000
_MASK = _CREATE | _DELETE | _MOVED | _GONE | _ONLY_DIRECTORIES
_ATTRIBUTES, _WRITTEN, _ONCE = 0x4, 0x8, 0x80000000
_ONCE_MASK = _CREATE | _DELETE | _MOVED | _GONE | _ATTRIBUTES | _WRITTEN | _ONCE
_MOVED_HERE, _NO_LINKS, _IS_DIRECTORY = 0x80, 0x02000000, 0x40000000
_REMOVED = 0x8000
_CLOSED = 0x8 | 0x10
_EVENT = struct.Struct("iIII")
_MAX_WATCHES = Path("/proc/sys/fs/inotify/max_user_watches")
# The fanotify constants. Its _DELETE has the same value.
_CLOEXEC, _NONBLOCK, _REPORT_FID = 0x1, 0x2, 0x200
_ADD, _FLUSH, _FILESYSTEM, _IGNORE = 0x1, 0x80, 0x100, 0x440
_IGNORE_ALWAYS = 0x20 | 0x40  # Unlike _IGNORE, this works before Linux 6.0, but only for one file.
_MODIFY, _ON_CHILD = 0x2, 0x08000000
_OVERFLOW = 0x4000
_ANY_CHANGE = _MODIFY | _ATTRIBUTES | _CREATE | _DELETE | _MOVED | _IS_DIRECTORY
_FANOTIFY_EVENT = struct.Struct("I4xQ4xi")
"""An event's length, mask and pid."""
_READS_MAX = 32
_AT_FDCWD = -100
_READ_BYTES = 65536

_libc = ctypes.CDLL(None, use_errno=True)


class _Watch:
    """Calls `on_change` on the event loop once per batch. `fd` is negative if setup failed."""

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


class DirectoryWatch(_Watch):
    """Reports changes in directories.

    Nothing is reported if the kernel's inotify limit is reached (128 per user by default).
    """

    def __init__(self, on_change: Callable[[], None]) -> None:
        super().__init__(_libc.inotify_init1(os.O_NONBLOCK | os.O_CLOEXEC), on_change)

    def watch(self, directories: Iterable[str]) -> bool:
        """Add watches for these directories, and return whether all of them are watched."""
        if self._fd < 0:
            return False
        add = _libc.inotify_add_watch
        refused = [
            directory
            for directory in directories
            if add(self._fd, os.fsencode(directory), _MASK) < 0
        ]
        return not refused


class NextChange(_Watch):
    """Reports only the next change of each watched path, so that a busy path costs one wakeup.

    `on_change` receives the key that was given with the path, or None if any path may have changed.
    """

    def __init__(self, on_change: Callable[[str | None], None]) -> None:
        super().__init__(_libc.inotify_init1(os.O_NONBLOCK | os.O_CLOEXEC), lambda: on_change(None))
        self._on_key = on_change
        self._keys: dict[int, str] = {}

    def watch(self, path: str, key: str) -> None:
        """This is thread-safe, and blocks if the disk hangs."""
        mask = ctypes.c_uint32(_ONCE_MASK)
        if (watch := _libc.inotify_add_watch(self._fd, os.fsencode(path), mask)) >= 0:
            self._keys[watch] = key

    def _readable(self) -> None:
        with contextlib.suppress(BlockingIOError):
            events, at = os.read(self._fd, _READ_BYTES), 0
            while at < len(events):
                watch, mask, _, length = _EVENT.unpack_from(events, at)
                at += _EVENT.size + length
                # The event can arrive before `watch` has stored its key.
                if (key := self._keys.pop(watch, None)) is not None or mask != _REMOVED:
                    self._on_key(key)


class CloseWatch(_Watch):
    """Reports that any process has closed a descriptor of a watched file."""

    def __init__(self, on_close: Callable[[], None]) -> None:
        super().__init__(_libc.inotify_init1(os.O_NONBLOCK | os.O_CLOEXEC), on_close)

    def watch(self, files: Iterable[str]) -> None:
        for file in files:
            _libc.inotify_add_watch(self._fd, os.fsencode(file), _CLOSED)


class NewDirectories:
    """Names the directories that appear in watched ones. It is used from one thread at a time.

    It takes at most half of the user's inotify watches, so that other programs keep working.
    """

    def __init__(self) -> None:
        self._fd = _libc.inotify_init1(os.O_NONBLOCK | os.O_CLOEXEC)
        self._paths: dict[int, str] = {}
        self._limit = 0
        with contextlib.suppress(OSError):
            self._limit = int(_MAX_WATCHES.read_text()) // 2

    def watch(self, path: str) -> None:
        """Watch a directory, or record the new path of a watched one."""
        mask = _CREATE | _MOVED_HERE | _ONLY_DIRECTORIES | _NO_LINKS
        if len(self._paths) < self._limit:
            self._paths[_libc.inotify_add_watch(self._fd, os.fsencode(path), mask)] = path

    def read(self, timeout_s: float = 0.0) -> list[str]:
        """Return the directories that were created or renamed, after waiting for an event."""
        poller = select.poll()
        if self._fd >= 0:
            poller.register(self._fd, select.POLLIN)
        events = os.read(self._fd, _READ_BYTES) if poller.poll(timeout_s * 1000) else b""
        found, at = [], 0
        while at < len(events):
            watch, mask, _, length = _EVENT.unpack_from(events, at)
            at += _EVENT.size + length
            if mask & _IS_DIRECTORY and length:
                name = os.fsdecode(events[at - length : at].rstrip(b"\0"))
                found.append(os.path.join(self._paths[watch], name))
        return found

    def close(self) -> None:
        if self._fd >= 0:
            os.close(self._fd)
            self._fd = -1


class Removals:
    """Tells whether a directory has lost a name, also by a rename. It needs no event loop.

    Without inotify, it takes every change of the directory's names for a removal.
    """

    def __init__(self, directory: int) -> None:
        self._directory, self._changed_ns = directory, os.fstat(directory).st_mtime_ns
        self._fd = _libc.inotify_init1(os.O_NONBLOCK | os.O_CLOEXEC)
        path = f"/proc/self/fd/{directory}".encode()
        if self._fd >= 0 and _libc.inotify_add_watch(self._fd, path, _DELETE | _MOVED) < 0:
            self.close()

    def seen(self) -> bool:
        """Return whether a name has been removed since the last call."""
        if self._fd < 0:
            before_ns, self._changed_ns = self._changed_ns, os.fstat(self._directory).st_mtime_ns
            return before_ns != self._changed_ns
        found = False
        with contextlib.suppress(BlockingIOError):
            while os.read(self._fd, _READ_BYTES):
                found = True
        return found

    def close(self) -> None:
        if self._fd >= 0:
            os.close(self._fd)
            self._fd = -1


class WriteWatch(_Watch):
    """Reports a write or deletion anywhere on a file system.

    The first event removes all watches, so a busy disk costs one wakeup and does not slow its
    writers. Nothing is reported without CAP_SYS_ADMIN, before Linux 5.1, or on a file system
    without file handles.
    """

    def __init__(self, on_write: Callable[[], None]) -> None:
        # Events with file handles hold no file open, so a disk can be unmounted at any time.
        flags = _CLOEXEC | _NONBLOCK | _REPORT_FID
        super().__init__(_libc.fanotify_init(flags, os.O_RDONLY), on_write)

    def watch_once(self, path: str, *, ignored: str) -> None:
        """Watch the file system that contains `path`. Thread-safe.

        From Linux 6.0, files directly inside the directory `ignored` are excluded.
        """
        self._mark(_ADD | _IGNORE, _MODIFY | _DELETE | _ON_CHILD, ignored)
        self._mark(_ADD | _FILESYSTEM, _MODIFY | _DELETE, path)

    def _mark(self, flags: int, events: int, path: str) -> None:
        _libc.fanotify_mark(self._fd, flags, ctypes.c_uint64(events), _AT_FDCWD, os.fsencode(path))

    def _readable(self) -> None:
        self._mark(_FLUSH | _FILESYSTEM, 0, "/")
        super()._readable()


class Writers:
    """Names the processes that change data, names or attributes on watched file systems.

    `on_change` is called once, and not again before `take`. The kernel merges the events meanwhile.
    It reports no writes through Linux AIO or mmap, and in older versions none through io_uring.
    """

    def __init__(self, on_change: Callable[[], None]) -> None:
        self._fd = _libc.fanotify_init(_CLOEXEC | _NONBLOCK | _REPORT_FID, os.O_RDONLY)
        self._on_change = on_change
        self._listens = False

    def watch(self, path: str) -> bool:
        """Watch the file system that contains `path`, and return whether that works. Thread-safe.

        It fails where `WriteWatch` reports nothing. A watch ends when the file system is unmounted.
        """
        events, name = ctypes.c_uint64(_ANY_CHANGE), os.fsencode(path)
        return bool(_libc.fanotify_mark(self._fd, _ADD | _FILESYSTEM, events, _AT_FDCWD, name) == 0)

    def ignore(self, path: str) -> None:
        """Stop reporting the changes of one existing file. Thread-safe."""
        events = ctypes.c_uint64(_MODIFY | _ATTRIBUTES)
        _libc.fanotify_mark(self._fd, _ADD | _IGNORE_ALWAYS, events, _AT_FDCWD, os.fsencode(path))

    def take(self) -> set[int] | None:
        """Return the pids that have changed something since the last call, or None if unknown."""
        if self._fd < 0:
            return None
        if not self._listens:
            self._listens = True
            asyncio.get_running_loop().add_reader(self._fd, self._readable)
        pids, masks = set[int](), 0
        for _ in range(_READS_MAX):
            try:
                events, at = os.read(self._fd, _READ_BYTES), 0
            except BlockingIOError:
                return None if masks & _OVERFLOW else pids
            while at < len(events):
                length, mask, pid = _FANOTIFY_EVENT.unpack_from(events, at)
                at, masks = at + length, masks | mask
                pids.add(pid)
        return None

    def forget(self) -> None:
        """Stop watching all file systems."""
        for marks in (_FLUSH | _FILESYSTEM, _FLUSH):  # The second has the ignored files.
            _libc.fanotify_mark(self._fd, marks, ctypes.c_uint64(0), _AT_FDCWD, b"/")

    def close(self) -> None:
        if self._fd >= 0:
            asyncio.get_running_loop().remove_reader(self._fd)
            os.close(self._fd)
            self._fd = -1

    def _readable(self) -> None:
        self._listens = False
        asyncio.get_running_loop().remove_reader(self._fd)
        self._on_change()
