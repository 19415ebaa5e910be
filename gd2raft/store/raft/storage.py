"""Writes the log and its snapshot to disk, one write at a time.

Call `kick()` after every change to the log. `on_synced(number)` reports how far the log is durable.
Changes that are made during an fsync are written together as the next group.

A failure that leaves the disk's contents uncertain is reported once to `on_fatal`, and nothing is
written afterwards. After a failed fsync, Linux can keep the unwritten pages in its cache and mark
them as clean. The next daemon then reads records that are not on the disk, and no fsync writes them.
Nothing that was read at startup therefore counts as durable until it has been written to a new file.

This module does not depend on voting, messages or clients.
"""

import asyncio
import errno
import logging
import zlib
from collections.abc import Callable, Iterable
from typing import NamedTuple

from gd2raft.core.kv import Frozen
from gd2raft.store.raft import snapshot, wal
from gd2raft.store.raft.disk import AppendFile, Disk, DiskFull
from gd2raft.store.raft.errors import SnapshotCorrupt, StorageError, WalCorrupt
from gd2raft.store.raft.log import Log
from gd2raft.store.raft.pace import Pace

WAL, SNAPSHOT = "raft.wal", "raft.snapshot"
FULL_RETRY_S = 1.0
PUT_OFF_BYTES_MAX = 256 * 1024
"""Maximum size of the entries that a learner buffers before it writes them.

Each peer uses its own limit between half of this and all of it. All peers have the same entries and
would otherwise write at the same moment. With a much lower limit, a single change would sometimes
have to wait for a write.
"""
CLOSE_S = 5.0
ENCODED_AT_ONCE_MAX = 5_000
"""Maximum number of items in a state that is encoded directly on the event loop.

That takes a few milliseconds. A thread would alternate with the loop under the GIL, and each switch
is slow when a thousand peers share two processors. A compacting peer then fell seconds behind.
"""

logger = logging.getLogger(__name__)


class Loaded(NamedTuple):
    """The contents of a log directory: identity, log and snapshot (None if there is none)."""

    identity: wal.Identity
    log: Log
    size: int
    meta: snapshot.Meta | None
    frozen: Frozen | None
    image: bytes | None  # The contents of the snapshot's file.
    torn: int  # The number of bytes after the log's last valid record.


def load(disk: Disk, peer: str) -> Loaded | None:
    """Read the directory, or return None if it is empty. Raises WalCorrupt or SnapshotCorrupt."""
    data, image = disk.read(WAL), disk.read(SNAPSHOT)
    if data is None:
        if image is None:
            return None
        raise WalCorrupt(
            disk.path(WAL), 0, "it is missing, although its snapshot exists", "missing"
        )
    log, header, size, torn = wal.recover(disk.path(WAL), data, peer)
    meta, frozen = (
        snapshot.decode(disk.path(SNAPSHOT), image) if image is not None else (None, None)
    )
    identity = wal.Identity(header.pool, header.peer, header.format)
    _fit(disk, identity, log, meta)
    if meta is not None and meta.pool != identity.pool:
        meta = frozen = image = None
    if meta is not None:
        log.inherit(meta.timelines, meta.index)
    return Loaded(identity, log, size, meta, frozen, image, torn)


def _fit(disk: Disk, identity: wal.Identity, log: Log, meta: snapshot.Meta | None) -> None:
    """Check that the log fits the snapshot, and reset the log if it lacks the snapshot's entry."""
    if meta is None:
        if log.base_index:
            raise SnapshotCorrupt(
                disk.path(SNAPSHOT),
                0,
                f"it is missing, and the log begins after entry {log.base_index}",
                "missing",
            )
        return
    if meta.pool != identity.pool and log.base_index == 0:
        # The snapshot belongs to this peer's previous pool. The reset stopped before removing it.
        return
    if meta.pool != identity.pool:
        raise SnapshotCorrupt(
            disk.path(SNAPSHOT),
            0,
            f"it belongs to the pool {meta.pool}, but the log belongs to {identity.pool}",
        )
    if meta.index < log.base_index:
        raise SnapshotCorrupt(
            disk.path(SNAPSHOT),
            0,
            f"it ends at entry {meta.index}, but the log begins after entry {log.base_index}",
        )
    if not log.has(meta.index, meta.term, meta.mark):
        # The peer stopped after it had installed the snapshot, and before it replaced the log.
        log.reset(meta.index, meta.term, meta.config)


class Group(NamedTuple):
    """A group of log changes that is being written to the file."""

    number: int
    last_index: int
    data: list[bytes]  # The encoded records, in pieces.
    seal: bytes
    sync: bool
    end: int


class Storage:
    """Writes one peer's log and log snapshot."""

    def __init__(
        self, disk: Disk, identity: wal.Identity, log: Log, new_nonce: Callable[[], bytes]
    ) -> None:
        self.disk = disk
        self.identity = identity
        self.log = log
        self._new_nonce = new_nonce
        self._nonce = b""
        self._file: AppendFile | None = None
        self._size = self._group_start = 0
        self._rewrite = False
        self._read_snapshot: bytes | None = None  # Read at startup, and not written again yet.
        self._is_starting = False  # The files that were read at startup are being written again.
        self._saving_snapshot = asyncio.Lock()
        self._tried = asyncio.Event()  # A rewrite has finished, failed, or found the disk full.
        self.pace = Pace(asyncio.get_running_loop().time)
        # The next rewritten file begins after this entry, if the log still has it.
        self._begin_after = 0
        self._busy = False  # A write is running. The next one starts when it finishes.
        self._task: asyncio.Task[None] | None = None  # The task that rewrites the whole file.
        self._retry: asyncio.TimerHandle | None = None
        self._idle: asyncio.Future[None] | None = None  # close() waits for this future.
        self._written = log.change_number
        self._synced = log.change_number
        self._waiters: list[tuple[int, asyncio.Future[None]]] = []
        self._write_waiters: list[tuple[int, asyncio.Future[None]]] = []
        self.share = zlib.crc32(identity.peer.encode()) / (1 << 32)
        """A per-peer fraction from 0 to 1 that staggers work which all peers would do at once."""
        self._put_off_bytes = int(PUT_OFF_BYTES_MAX * (1 + self.share) / 2)
        self.lazy_s: float | None = None
        """The interval at which a learner writes, without fsync. It is None on a voter.

        The fsyncs of a thousand learners on one machine would delay those of the voters. Other
        peers have any entries that a learner loses in a power failure.
        """
        self.written_index = log.last_index
        self._lazy_timer: asyncio.TimerHandle | None = None
        self.full = False
        self.failed: StorageError | None = None
        self.on_synced: Callable[[int], None] = lambda _number: None
        self.on_kept: Callable[[], None] = lambda: None  # Called when kept_index has grown.
        self.on_full: Callable[[bool], None] = lambda _full: None
        self.on_fatal: Callable[[StorageError], None] = lambda _error: None

    async def write_again(self, read_snapshot: bytes | None) -> None:
        """Write the log and the snapshot that were read at startup to new files.

        On a full, read-only or failing disk, this returns and keeps trying in the background. No part
        of the log counts as durable meanwhile, so the peer promises nothing. Raises StorageError.
        """
        self._is_starting = True
        self.log.mark_unsynced()
        self.written_index = 0
        self._read_snapshot = read_snapshot
        self.rewrite()
        await self._tried.wait()
        if self.failed is not None:
            raise self.failed

    async def create(self) -> None:
        """Write the log as a new file."""
        self._rewrite = True
        await self.flush()

    def kick(self) -> None:
        """Schedule the pending changes to be written."""
        if self._busy or self.failed is not None:
            return
        if self._rewrite:
            self._busy = True
            self._task = asyncio.get_running_loop().create_task(self._write_whole())
        elif (
            self.log.changes and self._may_put_off and not self._waiters and not self._write_waiters
        ):
            self._write_later()
        elif self.log.changes or (self._synced < self._written and self._must_sync):
            self._begin_group(sync=self._must_sync)

    @property
    def _must_sync(self) -> bool:
        """A learner syncs its log only while a caller of `flush` waits for that."""
        return self.lazy_s is None or bool(self._waiters)

    @property
    def kept_index(self) -> int:
        """Return the index of the last entry in the file.

        On a voter that entry is durable. On a learner it may still be in the page cache.
        """
        return self.log.durable_index if self.lazy_s is None else self.written_index

    @property
    def will_rewrite(self) -> bool:
        """Return whether the file is about to be rewritten from the log in memory."""
        return self._rewrite

    def rewrite(self, after: int = 0) -> None:
        """Rewrite the file with the entries after `after`, following a compaction or reset."""
        self._rewrite = True
        self._begin_after = after
        self.kick()

    def raise_format(self, format: int) -> None:
        """Rewrite the log in `format` if that is newer than its own. This cannot be undone."""
        if format > self.identity.format:
            self.identity = self.identity._replace(format=format)
            self.rewrite(self._begin_after if self._rewrite else 0)

    @property
    def may_apply(self) -> bool:
        """Return whether every change is written or can wait for a learner's next write."""
        return self.failed is None and (
            self._written >= self.log.change_number or self._may_put_off
        )

    @property
    def _may_put_off(self) -> bool:
        return (
            self.lazy_s is not None
            and not self.full
            and self.log.changes_bytes <= self._put_off_bytes
        )

    async def written(self) -> None:
        """Wait until every change so far is in the file, durable or not. Raises StorageError."""
        number = self.log.change_number
        if self.failed is not None:
            raise self.failed
        if self._written < number:
            waiter = asyncio.get_running_loop().create_future()
            self._write_waiters.append((number, waiter))
            self.kick()
            await waiter

    async def flush(self) -> None:
        """Wait until every change so far is durable. Raises StorageError."""
        number = self.log.change_number
        if self.failed is not None:
            raise self.failed
        if self._synced >= number and not self._rewrite:
            return
        waiter = asyncio.get_running_loop().create_future()
        self._waiters.append((number, waiter))
        self.kick()
        await waiter

    async def _write_whole(self) -> None:
        try:
            await self._write_file()
        except (OSError, StorageError) as error:
            self._fail(error)
        finally:
            self._task = None
            self._tried.set()
            self._free()

    def _begin_group(self, *, sync: bool) -> None:
        self._busy = True
        number, changes = self.log.change_number, self.log.take_changes()
        data = wal.encode_group(self._nonce, self._size, self._group_start, changes)
        end = self._size + sum(map(len, data))
        seal = wal.encode_seal(self._nonce, end) if sync else b""
        self._append(Group(number, self.log.last_index, data, seal, sync, end))

    def _append(self, group: Group) -> None:
        assert self._file is not None
        self._retry = None
        self.pace.begin()
        self._file.append(
            group.data,
            group.seal,
            sync=group.sync,
            done=lambda outcome: self._appended(group, outcome),
        )

    def _appended(self, group: Group, outcome: int | Exception) -> None:
        self.pace.end(flushes=1 if group.sync else 0)
        if isinstance(outcome, DiskFull):
            self._set_full(True)  # Nothing signals free space, so poll for it.
            self._retry = asyncio.get_running_loop().call_later(FULL_RETRY_S, self._append, group)
            return
        if isinstance(outcome, Exception):
            self._fail(outcome)
            self._free()
            return
        self._size = outcome
        self._set_full(False)
        self._note_written(group.number, group.last_index)
        if group.sync:
            self._group_start = group.end
            self._done(group.number)
        else:
            self.on_kept()
        self._free()

    def _free(self) -> None:
        """Finish a write, and start the next one if there are new changes."""
        self._busy = False
        self.kick()
        if not self._busy and self._idle is not None and not self._idle.done():
            self._idle.set_result(None)

    def _set_full(self, full: bool) -> None:
        if full != self.full:
            self.full = full
            logger.log(
                logging.ERROR if full else logging.INFO,
                "the disk of the Raft log (localstatedir) is %s",
                "full, read-only or failing; fix that, and this peer resumes automatically"
                if full
                else "usable again",
            )
            self.on_full(full)

    def _write_later(self) -> None:
        if self._lazy_timer is None and self.lazy_s is not None:
            self._lazy_timer = asyncio.get_running_loop().call_later(
                self.lazy_s * (1 + self.share), self._write_lazily
            )

    def _write_lazily(self) -> None:
        self._lazy_timer = None
        if not self._busy and self.failed is None and self.log.changes:
            self._begin_group(sync=self._must_sync)

    async def _write_file(self) -> None:
        self._rewrite = False
        number, index = self.log.change_number, self.log.last_index
        self.log.take_changes()
        self._nonce = self._new_nonce()
        content, seal_at = wal.encode_file(
            self.identity, self._nonce, self.log, min(self._begin_after, index)
        )
        while True:
            try:
                file = await self._replace_files(content)
                break
            except DiskFull:
                pass
            except OSError as error:
                # A daemon that exits at every start serves no mount and counts for no server quorum.
                # Waiting is safe, because each attempt writes a whole new file from memory.
                if not self._is_starting or error.errno != errno.EIO:
                    raise
            self._set_full(True)
            self._tried.set()
            await asyncio.sleep(FULL_RETRY_S)
        self._is_starting = False
        self._set_full(False)
        if self._file is not None:
            self._file.close()
        self._file = file
        self._size = len(content)
        self._group_start = seal_at
        self._note_written(number, index)
        self._done(number)

    async def _replace_files(self, content: bytes) -> AppendFile:
        if self._read_snapshot is not None:
            # The log may begin after the snapshot's entry, so the snapshot must be durable first.
            # The lock keeps this copy from overwriting a newer snapshot.
            async with self._saving_snapshot:
                if self._read_snapshot is not None:
                    await self._replace_timed(SNAPSHOT, self._read_snapshot)
                    self._read_snapshot = None
        await self._replace_timed(WAL, content)
        return await self.disk.open_append(WAL, len(content))

    async def _replace_timed(self, name: str, content: bytes) -> None:
        self.pace.begin()
        try:
            await self.disk.replace(name, [content])
        finally:
            self.pace.end(flushes=2)  # The file and its directory.

    def _note_written(self, number: int, index: int) -> None:
        self._written = number
        self.written_index = index
        self._write_waiters = _release(self._write_waiters, number)

    def _done(self, number: int) -> None:
        self._synced = number
        self.log.synced(number)
        self._waiters = _release(self._waiters, number)
        self.on_synced(number)
        self.on_kept()

    def _fail(self, error: BaseException) -> None:
        self.failed = (
            error
            if isinstance(error, StorageError)
            else StorageError(
                f"writing {self.disk.path(WAL)} failed: {error}. What is on the disk is not known, "
                "so this daemon stops. Repair the disk, then start the daemon again."
            )
        )
        for _, waiter in [*self._waiters, *self._write_waiters]:
            if not waiter.done():
                waiter.set_exception(self.failed)
        self._waiters.clear()
        self._write_waiters.clear()
        self.on_fatal(self.failed)

    async def save_snapshot(self, meta: snapshot.Meta, frozen: Frozen) -> None:
        """Write a new snapshot. On OSError or DiskFull, the old one remains."""
        pieces: Iterable[bytes] = snapshot.encode(meta, frozen)
        if len(frozen.items) + len(frozen.sessions) <= ENCODED_AT_ONCE_MAX:
            pieces = list(pieces)
        await self._replace_snapshot(pieces)

    async def save_snapshot_bytes(self, data: bytes) -> None:
        await self._replace_snapshot([data])

    async def _replace_snapshot(self, pieces: Iterable[bytes]) -> None:
        async with self._saving_snapshot:
            await self.disk.replace(SNAPSHOT, pieces)
            self._read_snapshot = None

    async def close(self) -> None:
        """Write the remaining changes if possible, and close the files."""
        self.lazy_s = None
        if self._lazy_timer is not None:
            self._lazy_timer.cancel()
        self.kick()
        if self._busy:
            self._idle = asyncio.get_running_loop().create_future()
            await asyncio.wait([self._idle], timeout=CLOSE_S)
        self.abandon()
        if self._file is not None:
            self._file.close()
            self._file = None

    def abandon(self) -> None:
        """Stop all writes and callbacks, as if the process had exited."""
        self.failed = self.failed or StorageError(
            "the Raft log is closed because this peer is stopping or changing pools"
        )
        self.on_synced = lambda _number: None
        self.on_kept = lambda: None
        self.on_full = lambda _full: None
        self.on_fatal = lambda _error: None
        for timer in (self._lazy_timer, self._retry):
            if timer is not None:
                timer.cancel()
        if self._task is not None:
            self._task.cancel()


def _release(
    waiters: list[tuple[int, asyncio.Future[None]]], number: int
) -> list[tuple[int, asyncio.Future[None]]]:
    """Wake the waiters for numbers up to `number`, and return the remaining ones."""
    for wanted, waiter in waiters:
        if wanted <= number and not waiter.done():
            waiter.set_result(None)
    return [(wanted, waiter) for wanted, waiter in waiters if wanted > number]
