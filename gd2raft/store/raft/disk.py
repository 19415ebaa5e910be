"""The store's access to the disk: one directory of files that are replaced whole or appended to.

This module does not interpret the files. `Disk` is an interface so that the simulator can
substitute a disk that loses data, tears writes and fills up.

`RealDisk` never touches the disk from the event loop once it is open. Appends and the commit hint
are written by one thread (writer.py), and all other operations run in a second thread.
"""

import asyncio
import contextlib
import errno
import fcntl
import functools
import itertools
import logging
import os
import time
from collections.abc import Callable, Iterable, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Protocol

from gd2raft.durable_files import sync_directory
from gd2raft.store.raft.commit_index_file import HINT, CommitHint
from gd2raft.store.raft.errors import StorageError
from gd2raft.store.raft.writer import BRIEF_S, Writer

FULL = (errno.ENOSPC, errno.EDQUOT)
NO_WRITES = (*FULL, errno.EROFS)
"""A read-only disk is treated like a full one. Writes wait, while reads and mounts keep working."""

STALLED_S = 0.5
"""A flush that takes this long is logged."""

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

        This blocks, so call it only without a daemon or from `compute`.
        """
        ...

    async def read_later(self, name: str) -> bytes | None: ...

    async def replace(self, name: str, chunks: Iterable[bytes]) -> None:
        """Replace the file `name` with the chunks, atomically and durably."""
        ...

    async def open_append(self, name: str, size: int) -> AppendFile:
        """Open a file of `size` bytes that `replace` has just written. Raises DiskFull."""
        ...

    async def archive(self, names: Iterable[str], directory: str) -> None:
        """Durably hard-link the files into a new subdirectory, skipping any that are missing."""
        ...

    async def remove(self, name: str) -> None:
        """Durably remove the file if it exists."""
        ...

    async def compute[T](self, work: Callable[[], T]) -> T:
        """Run long `work` outside the event loop. It must not touch the loop's objects."""
        ...

    async def drain(self) -> None:
        """Wait for all operations that have begun, so that `close` does not block."""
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
        self.commit_hint = CommitHint(directory / HINT, self._writer)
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
        try:
            descriptor = await self.compute(
                lambda: os.open(self._directory / name, os.O_RDWR | os.O_CLOEXEC)
            )
        except OSError as error:
            if error.errno in NO_WRITES:
                raise DiskFull(str(error)) from error
            raise
        return RealAppendFile(descriptor, size, self._writer)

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

    async def compute[T](self, work: Callable[[], T]) -> T:
        return await asyncio.get_running_loop().run_in_executor(self._slow_thread, work)

    async def drain(self) -> None:
        self.commit_hint.close()
        await self._writer.drain()
        await self.compute(lambda: None)

    def close(self) -> None:
        self.commit_hint.close()
        self._writer.close()
        self._slow_thread.shutdown(wait=True)
        os.close(self._lock)


PIECES_MAX = 1024
"""The number of buffers that Linux accepts in one pwritev(2) call (IOV_MAX)."""

AHEAD_BYTES = 256 * 1024
"""Amount of zeros that is preallocated at the end of the log.

An fsync of a growing file waits for the file system's journal, and thus for every other process's
writes (measured on a busy ext4: 6 ms instead of 0.07 ms). Nothing is preallocated when fsyncs are
rare, because the zeros would only double the amount written.
"""


class RealAppendFile:
    """Implements `AppendFile`."""

    def __init__(self, descriptor: int, size: int, writer: Writer) -> None:
        self._descriptor = descriptor
        self._size = size
        self._writer = writer
        self._allocated = size
        self._was_brief = True  # Whether the previous append took less than BRIEF_S.
        self._synced_before = False  # Whether the previous append was fsynced.

    def append(
        self, data: Sequence[bytes], after_sync: bytes, *, sync: bool, done: Appended
    ) -> None:
        work = functools.partial(self._append_timed, data, after_sync, sync)
        self._writer.do(work, done, brief=self._was_brief)

    def _append_timed(self, data: Sequence[bytes], after_sync: bytes, sync: bool) -> int:
        began = time.perf_counter()
        try:
            return self._append(data, after_sync, sync)
        finally:
            took_s = time.perf_counter() - began
            self._was_brief = took_s < BRIEF_S
            if sync and took_s > STALLED_S:
                logger.warning(
                    "flushing the Raft log was slow, which delays commands; check the load on the "
                    "state disk",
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
        """Close the file after a running append, which must not meet a reused descriptor."""
        self._writer.queue(self._close)

    def _close(self) -> None:
        with contextlib.suppress(OSError):  # Everything that was promised has been synced.
            os.close(self._descriptor)


def open_lock(directory: Path) -> int:
    """Open the directory's lock file. On a read-only disk, read access is enough for `flock`."""
    try:
        return os.open(directory / "lock", os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)
    except OSError as error:
        if error.errno != errno.EROFS or not (directory / "lock").exists():
            raise
        return os.open(directory / "lock", os.O_RDONLY | os.O_CLOEXEC)


def _write_all(descriptor: int, pieces: Sequence[bytes], offset: int) -> None:
    for some in itertools.batched(pieces, PIECES_MAX, strict=False):
        size, written = sum(map(len, some)), os.pwritev(descriptor, some, offset)
        while written < size:  # Short writes are rare, so copying is acceptable.
            written += os.pwrite(descriptor, b"".join(some)[written:], offset + written)
        offset += size
