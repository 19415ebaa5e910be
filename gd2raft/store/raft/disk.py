"""The store's access to the disk: one directory of files that are replaced whole or appended to.

This module does not interpret the files. `Disk` is an interface so that the simulator can
substitute a disk that loses data, tears writes and fills up.

While the disk is fast, `RealDisk` appends directly on the event loop, because two thread switches
cost more than the fsync. While the disk is slow, it appends in a dedicated thread so that the event
loop does not block. All other operations run in a second thread.
"""

from __future__ import annotations

import asyncio
import contextlib
import errno
import fcntl
import functools
import logging
import os
import threading
import time
from collections.abc import Callable, Iterable, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from queue import SimpleQueue
from typing import Protocol, TypeVar

from gd2raft.durable_files import sync_directory
from gd2raft.store.raft.errors import StorageError

T = TypeVar("T")
FULL = (errno.ENOSPC, errno.EDQUOT)
NO_WRITES = (*FULL, errno.EROFS)
"""A read-only disk is treated like a full one. Writes wait, while reads and mounts keep working."""

FAST_S = 0.004
COUNTED_S_MAX = 0.02
REMEMBERED = 16
"""Appends run on the event loop while the last REMEMBERED or so average less than FAST_S.

A single stall counts as at most COUNTED_S_MAX, so it takes several stalls to change the mode.
"""

STALLED_S = 0.5
"""A flush that takes this long is logged. It is half of the silence that starts an election."""

logger = logging.getLogger(__name__)


Appended = Callable[["int | Exception"], None]
"""Receives the outcome of an append: the file's new size, DiskFull or OSError."""


class AppendFile(Protocol):
    """A file that is open for appending. Only one append may run at a time."""

    def append(
        self, data: Sequence[bytes], after_sync: bytes, *, sync: bool, done: Appended
    ) -> None:
        """Write `data`, fdatasync it if `sync` is true, then write `after_sync` without a sync.

        `done` is called on the event loop, possibly before this method returns. After DiskFull the
        file has its previous length, so the call can be repeated.

        This is not a coroutine because every commit waits for it, and an extra task and future
        would add noticeably to the cost.
        """
        ...

    def close(self) -> None: ...


class DiskFull(Exception):
    """The disk has no space left. None of the data was added to the file."""


class Disk(Protocol):
    """The files of one directory."""

    def path(self, name: str) -> str: ...

    def read(self, name: str) -> bytes | None:
        """Return the file's contents, or None if it is missing.

        This blocks, so call it only at startup or from `compute`.
        """
        ...

    async def read_later(self, name: str) -> bytes | None: ...

    async def replace(self, name: str, chunks: Iterable[bytes]) -> None:
        """Replace the file `name` with the chunks, atomically and durably."""
        ...

    async def open_append(self, name: str, size: int) -> AppendFile:
        """Durably truncate the file to `size` bytes and open it for appending."""
        ...

    async def archive(self, names: Iterable[str], directory: str) -> None:
        """Durably hard-link the files into a new subdirectory, skipping any that are missing."""
        ...

    async def remove(self, name: str) -> None:
        """Durably remove the file if it exists."""
        ...

    async def compute(self, work: Callable[[], T]) -> T:
        """Run long `work` outside the event loop. It must not touch the loop's objects."""
        ...

    def close(self) -> None: ...


class RealDisk:
    """Implements `Disk`. It locks the directory, because two daemons would corrupt it."""

    def __init__(self, directory: Path) -> None:
        self._directory = directory
        directory.mkdir(parents=True, exist_ok=True, mode=0o700)
        self._lock = open_lock(directory)
        try:
            fcntl.flock(self._lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except OSError as error:
            os.close(self._lock)
            raise StorageError(
                f"another daemon uses {directory}: stop it, or give this one its own directory"
            ) from error
        for left_over in directory.glob("*.tmp"):
            with contextlib.suppress(OSError):  # The disk may be read-only.
                left_over.unlink()
        for file in filter(Path.is_file, directory.iterdir()):
            with contextlib.suppress(OSError):
                file.chmod(0o600)  # The files hold keys, and earlier releases relied on the umask.
        self._writer = Writer("store-disk")
        self._slow_thread = ThreadPoolExecutor(1, thread_name_prefix="store-snapshot")

    def path(self, name: str) -> str:
        return str(self._directory / name)

    def read(self, name: str) -> bytes | None:
        try:
            return (self._directory / name).read_bytes()
        except FileNotFoundError:
            return None

    async def read_later(self, name: str) -> bytes | None:
        return await self.compute(lambda: self.read(name))

    async def replace(self, name: str, chunks: Iterable[bytes]) -> None:
        await self.compute(lambda: self._replace(name, chunks))

    def _replace(self, name: str, chunks: Iterable[bytes]) -> None:
        temporary = self._directory / f"{name}.tmp"
        try:
            temporary.touch(mode=0o600)
            with temporary.open("wb") as file:
                for chunk in chunks:
                    file.write(chunk)
                file.flush()
                os.fsync(file.fileno())
            temporary.replace(self._directory / name)
        except BaseException as error:
            with contextlib.suppress(OSError):
                temporary.unlink()
            if isinstance(error, OSError) and error.errno in NO_WRITES:
                raise DiskFull(str(error)) from error
            raise
        sync_directory(self._directory)

    async def open_append(self, name: str, size: int) -> AppendFile:
        def opened() -> AppendFile:
            return RealAppendFile(_open_cut(self._directory / name, size), size, self._writer)

        try:
            return await self.compute(opened)
        except OSError as error:
            if error.errno != errno.EROFS:
                raise
            return ReadOnlyFile(opened)

    async def archive(self, names: Iterable[str], directory: str) -> None:
        await self.compute(lambda: self._archive(list(names), self._directory / directory))

    def _archive(self, names: list[str], target: Path) -> None:
        if not any((self._directory / name).exists() for name in names):
            return
        target.mkdir(parents=True, exist_ok=True, mode=0o700)
        for name in names:
            with contextlib.suppress(FileNotFoundError, FileExistsError):
                os.link(self._directory / name, target / name)
        sync_directory(target)
        sync_directory(self._directory)

    async def remove(self, name: str) -> None:
        await self.compute(lambda: self._remove(name))

    def _remove(self, name: str) -> None:
        (self._directory / name).unlink(missing_ok=True)
        sync_directory(self._directory)

    async def compute(self, work: Callable[[], T]) -> T:
        return await asyncio.get_running_loop().run_in_executor(self._slow_thread, work)

    def close(self) -> None:
        self._writer.close()
        self._slow_thread.shutdown(wait=True)
        os.close(self._lock)


class Writer:
    """A thread that runs jobs in order, with as little overhead per job as possible."""

    def __init__(self, name: str) -> None:
        self._wishes: SimpleQueue[
            tuple[Callable[[], int], Callable[[int | Exception], object]] | None
        ] = SimpleQueue()
        self._thread = threading.Thread(target=self._run, name=name, daemon=True)
        self._thread.start()

    def do(self, work: Callable[[], int], done: Appended) -> None:
        """Queue `work`, then call `done` on the event loop with its result or exception."""
        loop = asyncio.get_running_loop()

        def tell(outcome: int | Exception) -> None:
            with contextlib.suppress(RuntimeError):  # The loop is closed, so nobody is waiting.
                loop.call_soon_threadsafe(done, outcome)

        self._wishes.put((work, tell))

    def _run(self) -> None:
        while (wish := self._wishes.get()) is not None:
            work, tell = wish
            tell(_outcome(work))

    def close(self) -> None:
        """Wait for all queued jobs to finish."""
        self._wishes.put(None)
        self._thread.join()


def _outcome(work: Callable[[], int]) -> int | Exception:
    try:
        return work()
    except Exception as error:
        return error


PIECES_MAX = 1024
"""The number of buffers that Linux accepts in one pwritev(2) call (IOV_MAX)."""

AHEAD_BYTES = 256 * 1024
"""Amount of zeros that is preallocated at the end of the log.

An fsync of a growing file waits for the file system's journal, and thus for every other process's
writes (measured on a busy ext4: 6 ms instead of 0.07 ms). Nothing is preallocated when fsyncs are
rare, because the zeros would only double the amount written.
"""


class Pace:
    """Tracks whether the disk is fast enough to be written from the event loop.

    Each append reports its duration. Reports come from any thread, but only one at a time.
    """

    def __init__(self) -> None:
        self._mean_s = 0.0

    @property
    def fast(self) -> bool:
        return self._mean_s < FAST_S

    def note(self, took_s: float) -> None:
        self._mean_s += (min(took_s, COUNTED_S_MAX) - self._mean_s) / REMEMBERED


class RealAppendFile:
    """Implements `AppendFile`."""

    def __init__(self, descriptor: int, size: int, writer: Writer) -> None:
        self._descriptor = descriptor
        self._size = size
        self._writer = writer
        self._allocated = size
        self._paces = {True: Pace(), False: Pace()}  # For appends with and without fsync.
        self._synced_before = False  # Whether the previous append was fsynced.

    def append(
        self, data: Sequence[bytes], after_sync: bytes, *, sync: bool, done: Appended
    ) -> None:
        work = functools.partial(self._append_timed, data, after_sync, sync)
        if self._paces[sync].fast:
            done(_outcome(work))
        else:
            self._writer.do(work, done)

    def _append_timed(self, data: Sequence[bytes], after_sync: bytes, sync: bool) -> int:
        began = time.perf_counter()
        try:
            return self._append(data, after_sync, sync)
        finally:
            took_s = time.perf_counter() - began
            self._paces[sync].note(took_s)
            if sync and took_s > STALLED_S:
                logger.warning(
                    "flushing the Raft log was slow, which delays commands and can cause an "
                    "election; check the load on the state disk",
                    extra={"ms": round(1000 * took_s)},
                )

    def _append(self, data: Sequence[bytes], after_sync: bytes, sync: bool) -> int:
        often, self._synced_before = sync and self._synced_before, sync
        try:
            self._write(data, ahead=often)
        except OSError as error:
            if error.errno not in NO_WRITES:
                raise
            if error.errno in FULL:  # A read-only disk wrote nothing and cannot be truncated.
                self._cut()
            raise DiskFull(str(error)) from error
        if sync:
            os.fdatasync(self._descriptor)
        if after_sync:
            self._append_seal(after_sync)
        return self._size

    def _append_seal(self, seal: bytes) -> None:
        """Append the seal, or omit it if the disk is full.

        The next append detects the full disk before anything is acknowledged.
        """
        try:
            self._write([seal], ahead=False)
        except OSError as error:
            if error.errno not in FULL:
                raise
            self._cut()

    def _write(self, data: Sequence[bytes], *, ahead: bool) -> None:
        end = self._size + sum(map(len, data))
        if ahead and end > self._allocated:
            self._reserve(end + AHEAD_BYTES)
        _write_all(self._descriptor, data, self._size)
        self._size, self._allocated = end, max(end, self._allocated)

    def _reserve(self, end: int) -> None:
        """Preallocate zeros up to `end`. If they do not fit, the file grows with each write."""
        try:
            _write_all(self._descriptor, [bytes(end - self._allocated)], self._allocated)
            self._allocated = end
        except OSError as error:
            if error.errno not in FULL:
                raise
            self._cut()

    def _cut(self) -> None:
        os.ftruncate(self._descriptor, self._size)
        self._allocated = self._size

    def close(self) -> None:
        os.close(self._descriptor)


class ReadOnlyFile:
    """An `AppendFile` on a disk that was read-only at startup. Each append tries to open it."""

    def __init__(self, opened: Callable[[], AppendFile]) -> None:
        self._opened = opened
        self._file: AppendFile | None = None

    def append(
        self, data: Sequence[bytes], after_sync: bytes, *, sync: bool, done: Appended
    ) -> None:
        try:
            self._file = self._file or self._opened()
        except OSError as error:
            done(DiskFull(str(error)) if error.errno == errno.EROFS else error)
        else:
            self._file.append(data, after_sync, sync=sync, done=done)

    def close(self) -> None:
        if self._file is not None:
            self._file.close()


def open_lock(directory: Path) -> int:
    """Open the directory's lock file. On a read-only disk, read access is enough for `flock`."""
    try:
        return os.open(directory / "lock", os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)
    except OSError as error:
        if error.errno != errno.EROFS or not (directory / "lock").exists():
            raise
        return os.open(directory / "lock", os.O_RDONLY | os.O_CLOEXEC)


def _write_all(descriptor: int, pieces: Sequence[bytes], offset: int) -> None:
    for first in range(0, len(pieces), PIECES_MAX):
        some = pieces[first : first + PIECES_MAX]
        size, written = sum(map(len, some)), os.pwritev(descriptor, some, offset)
        while written < size:  # Short writes are rare, so copying is acceptable.
            written += os.pwrite(descriptor, b"".join(some)[written:], offset + written)
        offset += size


def _open_cut(path: Path, size: int) -> int:
    descriptor = os.open(path, os.O_RDWR | os.O_CLOEXEC)
    if os.fstat(descriptor).st_size != size:
        os.ftruncate(descriptor, size)
    # A daemon that was killed may have left its last records only in the page cache.
    os.fsync(descriptor)
    return descriptor
