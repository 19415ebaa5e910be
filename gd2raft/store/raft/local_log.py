"""Manages one peer's log: applies it, compacts it, and exchanges entries with the feed.

Voters and learners use the same code. Elections and clients belong to the `Owner`, which is
implemented in raft_store.py.

See Raft 5.3 (entries are applied in order) and 7 (compaction and installing a snapshot).
"""

import asyncio
import errno
import logging
import random
from collections.abc import AsyncIterator, Iterator, Sequence
from typing import Protocol

import msgspec

from gd2raft.core.kv import Frozen, Result
from gd2raft.store.raft import adoption, history, snapshot, timelines
from gd2raft.store.raft.callbacks import Links
from gd2raft.store.raft.disk import Disk, DiskFull
from gd2raft.store.raft.errors import BadMessage, OtherHistory, SnapshotCorrupt, StorageError
from gd2raft.store.raft.log import KERNEL_PREFIX, Entry, HardState, Log, Run
from gd2raft.store.raft.settings import Settings
from gd2raft.store.raft.state_machine import StateMachine
from gd2raft.store.raft.storage import SNAPSHOT, Storage
from gd2raft.store.raft.timelines import Position

logger = logging.getLogger(__name__)

SNAPSHOT_CHUNK_BYTES = 256 * 1024


class Diverged(StorageError):
    """A learner received entries that contradict those it has applied."""


class Owner(Protocol):
    """The part of the store that the log uses."""

    @property
    def is_voter(self) -> bool:
        """Return whether a Raft core is running on this peer."""

    @property
    def is_suspended(self) -> bool:
        """Whether the peer takes no part in replication."""

    def follow_mode(self) -> None:
        """Switch between voter and learner according to the configuration in the log."""

    @property
    def awaits_results(self) -> bool:
        """Return whether any caller is waiting for the results of entries."""

    def take_results(self, index: int, term: int, results: Sequence[Result]) -> None:
        """Receive the results of an applied entry."""

    def log_compacted(self) -> None:
        """Note that the start of the log was discarded."""

    def fail(self, error: StorageError) -> None:
        """Stop the store after a disk failure or a violated invariant."""

    def require_running(self) -> None:
        """Raise StoreError unless the store is running."""


class LocalLog:
    """One peer's log, with its storage and its state machine."""

    def __init__(
        self, owner: Owner, disk: Disk, settings: Settings, rng: random.Random, links: Links
    ) -> None:
        self._owner = owner
        self._disk = disk
        self.settings = settings
        self._rng = rng
        self._links = links
        self.storage: Storage | None = None
        self.state_machine = StateMachine(settings)
        self.snapshot_meta: snapshot.Meta | None = None
        self._compacting: asyncio.Task[None] | None = None
        self.lock = asyncio.Lock()  # Serializes operations on the log as a whole.
        self._snapshotting = asyncio.Lock()
        self.failed: StorageError | None = None

    def attach(self, storage: Storage) -> None:
        self.storage = storage
        storage.on_fatal = self._owner.fail
        storage.on_kept = lambda: self._links.on_kept()
        storage.lazy_s = self.settings.learner_write_s

    def new_nonce(self) -> bytes:
        return self._rng.randbytes(8)

    @property
    def log(self) -> Log | None:
        return self.storage.log if self.storage else None

    @property
    def pool(self) -> str:
        """Return the pool that this peer's log belongs to, or "" if there is no log yet."""
        return self.storage.identity.pool if self.storage else ""

    def apply_until(self, index: int) -> None:
        assert self.storage is not None
        applied = self.state_machine.applied[0]
        if index <= applied:
            return
        entries = self.storage.log.between(applied, index)
        try:
            self.state_machine.apply(
                entries, self._owner.take_results if self._owner.awaits_results else None
            )
        except msgspec.DecodeError as error:
            self._owner.fail(
                StorageError(
                    f"entry {self.state_machine.applied[0] + 1} of the Raft log can't be read "
                    f"({error}). A newer daemon may have written it. If so, upgrade this daemon."
                )
            )
            return
        self._links.on_committed(entries)
        self._maybe_compact()

    # Exchanging entries and log snapshots with the feed

    def entries_after(self, index: int, bytes_max: int) -> Sequence[Entry] | None:
        """Return the committed entries after `index`, at least one if any exist.

        Return None if they were compacted, in which case the caller needs a log snapshot.
        """
        if self.log is None or index < self.log.base_index:
            return None
        if index >= self.state_machine.applied[0]:
            return []
        return self.log.after(index, bytes_max, self.state_machine.applied[0])

    async def snapshot_for_learner(self) -> tuple[bytes, AsyncIterator[bytes]]:
        """Return the log snapshot's encoded metadata and its chunks.

        entries_after() continues from the snapshot's index.
        """
        index, term, data = await self.read_snapshot()
        return msgspec.msgpack.encode((self.pool, index, term, len(data))), _chunks(data)

    def export(self) -> Iterator[bytes]:
        """Encode the current state as a log snapshot file, in small pieces that allow pauses."""
        self._owner.require_running()
        return snapshot.encode(*self._freeze())

    def _freeze(self) -> tuple[snapshot.Meta, Frozen]:
        assert self.log is not None
        (index, term), frozen = self.state_machine.applied, self.state_machine.state.freeze()
        config, past = self.log.config_at(index), timelines.until(self.log.timelines, index)
        changed = self.state_machine.changed
        return snapshot.make_meta(self.pool, index, term, config, frozen, past, changed), frozen

    @property
    def position(self) -> Position:
        """The last applied entry."""
        index, term = self.state_machine.applied
        if self.log is None:
            return Position(index, term)
        return Position(index, term, self.log.mark_at(index), self.log.checksum_at(index))

    def contradicts(self, position: Position) -> bool:
        """Return whether this peer has applied a different entry at that position."""
        applied = position.index <= self.state_machine.applied[0]
        return applied and self.log is not None and self.log.contradicts(position)

    def history(self) -> history.History:
        """Summarize what this peer has applied, for a comparison with another peer."""
        self._owner.require_running()
        assert self.log is not None
        return history.summarize(
            self.log, self.state_machine.applied[0], self.state_machine.changed
        )

    async def stage_adoption(self, data: bytes, *, founder: bool) -> None:
        """Store a log snapshot that replaces the log when the store is next opened.

        The store must be suspended. `founder` is true if this peer created the pool. Raises
        OSError or DiskFull.
        """
        assert self._owner.is_suspended and self.storage is not None
        first_voter = self.storage.identity.peer if founder else ""
        await adoption.stage(self._disk, data, first_voter, self._rng)

    async def make_durable(self) -> int:
        """Write every entry with an fsync from now on. Return the last durable, applied index."""
        self._owner.require_running()
        assert self.storage is not None
        self.storage.lazy_s = None
        await self.storage.flush()
        return min(self.storage.log.durable_index, self.state_machine.applied[0])

    async def persist(self) -> None:
        """Wait until this peer would start with its current state, even alone after a power cut.

        Raises StorageError.
        """
        self._owner.require_running()
        assert self.storage is not None
        pool = self.pool
        index, term = self.state_machine.applied
        await self.storage.flush()
        await self._links.keep_committed(pool, index, term)

    def write_lazily(self) -> None:
        """Undo make_durable() on a learner."""
        if self.storage is not None and not self._owner.is_voter and not self.lock.locked():
            self.storage.lazy_s = self.settings.learner_write_s

    async def read_snapshot(self) -> tuple[int, int, bytes]:
        self._owner.require_running()
        if self.snapshot_meta is None or (
            self.log is not None and self.snapshot_meta.index < self.log.base_index
        ):
            await self.compact()  # The receiver must be able to continue with the entries after it.
        data = await self._disk.read_later(SNAPSHOT)
        if data is None:
            raise SnapshotCorrupt(self._disk.path(SNAPSHOT), 0, "it is missing", "missing")
        meta, _ = await self._disk.compute(lambda: snapshot.decode(self._disk.path(SNAPSHOT), data))
        return meta.index, meta.term, data

    async def install_snapshot(self, meta: bytes, chunks: AsyncIterator[bytes]) -> None:
        """Replace a learner's state with a log snapshot of its pool.

        Raises BadMessage if the snapshot is invalid or damaged. Raises OSError if there is no space
        for it, in which case nothing has changed and the call can be repeated. Raises StorageError
        if the disk failed, which stops the store.
        """
        try:
            pool, index, term, size = msgspec.msgpack.decode(meta, type=tuple[str, int, int, int])
        except msgspec.DecodeError as error:
            raise BadMessage(
                "the copy of the configuration (log snapshot) that another peer sent has "
                f"unreadable metadata: {error}"
            ) from error
        if pool != self.pool or not 0 < size <= self.settings.snapshot_bytes_max:
            raise BadMessage(
                f"another peer sent a log snapshot of pool {pool!r} with {size} bytes, which "
                f"can't be installed in {self.pool!r}: it belongs to another pool, or its size is "
                "not allowed"
            )
        data = bytearray()
        async for chunk in chunks:
            data += chunk
            if len(data) > size:
                raise BadMessage(
                    "a log snapshot received from another peer is longer than announced, so it "
                    "was discarded and is fetched again"
                )
        if len(data) != size:
            raise BadMessage(
                "a log snapshot received from another peer is shorter than announced, so it was "
                "discarded and is fetched again"
            )
        async with self.lock:
            if self._learns_into() is not None and index > self.state_machine.applied[0]:
                await self._install_or_fail(index, term, bytes(data))

    async def _install_or_fail(self, index: int, term: int, data: bytes) -> None:
        try:
            await self.install(index, term, data)
        except DiskFull as error:
            raise OSError(
                errno.ENOSPC,
                f"no space for the log snapshot: {error}; free some space on the state disk",
            ) from error
        except OSError as error:
            failed = StorageError(
                f"installing a log snapshot failed: {error}; check the state disk (localstatedir)"
            )
            self._owner.fail(failed)
            raise failed from error

    async def install(self, index: int, term: int, data: bytes) -> None:
        """Install a log snapshot, writing the snapshot first and the log second.

        A crash in between leaves a log that ends before its snapshot, which load() resolves.
        """
        assert self.storage is not None
        await self.stop_compacting()
        try:
            meta, frozen = await self._disk.compute(lambda: snapshot.decode("from a peer", data))
        except SnapshotCorrupt as error:
            raise BadMessage(str(error)) from error
        if (meta.pool, meta.index, meta.term) != (self.pool, index, term):
            raise BadMessage(
                "a log snapshot from another peer was discarded, because it is not the one that "
                f"was announced: it ends at entry {meta.index} of term {meta.term} in pool "
                f"{meta.pool}, not at entry {index} of term {term} in pool {self.pool}"
            )
        async with self._snapshotting:
            # A voter keeps applying entries during the awaits above. Its state, and perhaps its own
            # snapshot, may be newer by now.
            if index <= self.state_machine.applied[0]:
                return
            if timelines.contradict(meta.timelines, *self.position[:3]):
                raise OtherHistory(
                    f"the received log snapshot conflicts with log entry {self.position[0]}, "
                    "which this peer has already applied; run `gd2 health` to see whether the "
                    "peers' histories have diverged"
                )
            await self.storage.save_snapshot_bytes(data)
            self.snapshot_meta = meta
            if index <= self.state_machine.applied[0]:
                return  # The log begins before this snapshot and continues after it.
            log = self.storage.log
            if log.has(index, term, meta.mark):
                log.compact(index)
            else:
                log.reset(index, term, meta.config)
            log.inherit(meta.timelines, index)
            self.state_machine.replace(frozen, (index, term), meta.last_change)
            self.storage.rewrite()
            await self.storage.flush()
        self._owner.follow_mode()

    def raise_format(self, format: int) -> None:
        """Raise the log's format, so that only daemons that support `format` can open it."""
        if self.storage is not None:
            self.storage.raise_format(format)

    async def accept_entries(self, entries: Sequence[Entry]) -> None:
        """Append committed entries to a learner's log and apply them.

        Raises ValueError if there is a gap, and Diverged if they contradict the local log.
        """
        async with self.lock:
            storage = self._learns_into()
            if storage is None:
                return
            self._append_entries(storage, entries)
            await storage.written()
            self._apply_entries(storage, entries)
        self._owner.follow_mode()

    def take_entries(self, entries: Sequence[Entry]) -> bool:
        """Append and apply entries like accept_entries, but only if that needs no waiting.

        If this returns False, pass the same entries to accept_entries, which skips any work that
        is already done. Both methods raise the same errors.
        """
        storage = self._learns_into()
        if storage is None or self.lock.locked():
            return False
        self._append_entries(storage, entries)
        if not storage.may_apply:
            return False
        self._apply_entries(storage, entries)
        self._owner.follow_mode()
        return True

    def _learns_into(self) -> Storage | None:
        """Return the storage for entries from the feed, or None if they must be ignored now."""
        idle = self._owner.is_voter or self._owner.is_suspended or self.failed is not None
        return None if idle else self.storage

    def _append_entries(self, storage: Storage, entries: Sequence[Entry]) -> None:
        log, applied = storage.log, self.state_machine.applied[0]
        # A former voter that was partitioned may have extra entries that were never committed.
        if entries and entries[0].index > applied + 1:
            raise ValueError(
                f"the log received from another peer skips from entry {applied} to "
                f"{entries[0].index}, so it was discarded and is fetched again"
            )
        if {entry[0][:1] for entry in entries} - {KERNEL_PREFIX}:
            raise ValueError(
                "the log received from another peer has an entry of an unknown type, perhaps "
                "from a newer daemon; check the versions"
            )
        if (
            entries
            and entries[0].index == log.last_index + 1
            and entries[-1].term == entries[0].term == log.hard.term
        ):
            if not isinstance(entries, Run):
                _require_no_gap(entries)
            log.extend(entries)
        else:
            for entry in entries:
                self._accept(log, entry)
        storage.kick()

    def _apply_entries(self, storage: Storage, entries: Sequence[Entry]) -> None:
        if self._learns_into() is not None and entries:
            self.apply_until(min(entries[-1].index, storage.log.last_index))
            self._forget_old(storage)

    def _forget_old(self, storage: Storage) -> None:
        """Drop old entries from a learner's memory once they are in the file.

        A thousand daemons on one machine would otherwise keep gigabytes of unused entries.
        """
        if storage.will_rewrite or self._snapshotting.locked():
            # The new file is built from memory, and it must not begin after its snapshot.
            return
        log, entries, size = (
            storage.log,
            self.settings.learner_keep_entries,
            self.settings.learner_keep_bytes,
        )
        if len(log.entries) > 2 * entries or log.bytes > 2 * size:
            base = _new_base(
                log, min(self.state_machine.applied[0], storage.written_index), entries, size
            )
            if base > log.base_index:
                log.forget(base)

    def _accept(self, log: Log, entry: Entry) -> None:
        if entry.index <= max(self.state_machine.applied[0], log.base_index) or log.has(
            entry.index, entry.term, entry.mark
        ):
            if log.term_at(entry.index) not in (None, entry.term):
                raise Diverged(
                    f"entry {entry.index} received from another peer has term {entry.term}, but "
                    f"the local one has term {log.term_at(entry.index)}: the received log is not "
                    "our pool's history; run `gd2 health` to see whether the peers' histories "
                    "have diverged"
                )
            return
        if entry.index > log.last_index + 1 or entry.term < (log.term_at(entry.index - 1) or 0):
            raise ValueError(
                f"the log received from another peer skips from entry {log.last_index} of term "
                f"{log.last_term} to entry {entry.index} of term {entry.term}, so it was "
                "discarded and is fetched again"
            )
        log.truncate(entry.index)
        if entry.term > log.hard.term:
            log.set_hard(HardState(entry.term, ""))
        log.append(entry)

    # Compaction

    def _maybe_compact(self) -> None:
        assert self.storage is not None
        log, settings = self.storage.log, self.settings
        since = self.snapshot_meta.index if self.snapshot_meta else 0
        patience = 1 + self.storage.share
        entries_max = min(
            settings.compact_entries,
            settings.compact_entries_least + len(self.state_machine.state),
        )
        grown = (
            self.state_machine.applied[0] - since > entries_max * patience
            or log.bytes + log.forgotten_bytes
            > settings.compact_bytes * patience + settings.keep_bytes
        )
        if grown and self._compacting is None:
            self._compacting = asyncio.get_running_loop().create_task(self._compact())
            self._compacting.add_done_callback(self._compacted)

    def _compacted(self, task: asyncio.Task[None]) -> None:
        self._compacting = None
        if task.cancelled() or task.exception() is None:
            return
        error = task.exception()
        if isinstance(error, DiskFull):
            logger.error(
                "no space for a log snapshot: the log is not compacted; free some space on the "
                "state disk",
                extra={"error": str(error)},
            )
        elif isinstance(error, AssertionError | StorageError | OSError):
            self._owner.fail(
                StorageError(
                    f"compacting the log failed: {error}; check the state disk (localstatedir)"
                )
            )

    async def compact(self) -> None:
        """Write a log snapshot and compact the log now."""
        while self._compacting is not None:
            await asyncio.wait([self._compacting])
        await self._compact()

    async def _compact(self) -> None:
        """Write a durable snapshot, then shorten the log file with a single rename."""
        storage = self.storage
        assert storage is not None
        # Without the lock, an older snapshot could overwrite one that was installed meanwhile.
        async with self._snapshotting:
            meta, frozen = self._freeze()
            index = meta.index
            await storage.save_snapshot(meta, frozen)
            self.snapshot_meta = meta
            log = storage.log
            base = max(
                log.base_index,
                _new_base(log, index, self.settings.keep_entries, self.settings.keep_bytes),
            )
            if storage is self.storage and (base > log.base_index or log.forgotten_bytes):
                log.compact(base)
                self._owner.log_compacted()
                # A learner keeps entries for its followers only in memory, because they rarely
                # need them after it restarts.
                storage.rewrite(after=0 if self._owner.is_voter else index)

    async def stop_compacting(self) -> None:
        while self._compacting is not None:
            await asyncio.wait([self._compacting])


def _new_base(log: Log, index: int, entries_max: int, bytes_max: int) -> int:
    """Return a new base index that keeps some entries before `index` for lagging followers.

    It keeps at most `entries_max` entries and, judging by their mean size, about `bytes_max`.
    """
    kept = min(entries_max, (len(log.entries) - 1) * bytes_max // max(log.bytes, 1))
    return max(log.base_index, index - kept)


def _require_no_gap(entries: Sequence[Entry]) -> None:
    """Raise ValueError unless the entries have consecutive indexes and the same term."""
    before = entries[0]
    for entry in entries[1:]:
        if entry.index != before.index + 1 or entry.term != before.term:
            raise ValueError(
                f"the log received from another peer skips from entry {before.index} of term "
                f"{before.term} to entry {entry.index} of term {entry.term}, so it was discarded "
                "and is fetched again"
            )
        before = entry


async def _chunks(data: bytes) -> AsyncIterator[bytes]:
    for offset in range(0, len(data), SNAPSHOT_CHUNK_BYTES):
        yield data[offset : offset + SNAPSHOT_CHUNK_BYTES]
