"""Saves the commit index, so that a peer can restore its state at startup without other peers.

The file is only a hint. It is overwritten in place and rarely fsynced. A crash at worst leaves an
older value. A voter does sync it when the pool's peers change, because voters that start with a
state from before they knew each other can never elect a leader. The log's own thread writes the
hint, so no later entry is acknowledged before that sync has finished. Every peer also syncs it when
it takes part in a command, because its bricks must start without a leader.

The hint identifies both the entry and the pool, and the store trusts it only if its log holds that
exact entry. The hint therefore cannot be too high, even if the log has lost its tail or now belongs
to another pool. This module does not interpret entries.
"""

import contextlib
import os
import struct
import zlib
from pathlib import Path

from gd2raft.store.raft.writer import Writer

HINT = "committed"

_HINT = struct.Struct("<QQI")
_ENTRY = struct.Struct("<QQ")


class CommitHint:
    """The hint file at `path`, which is created by the first write.

    A file that is missing, damaged or from another pool reads as (0, 0).
    """

    def __init__(self, path: Path, writer: Writer) -> None:
        self._path = path
        self._writer = writer
        self._descriptor = -1  # Only the writer's thread uses it.
        self._latest = ("", 0, 0)
        self._is_queued = False  # The writer's thread has yet to take `_latest`.
        self._peers_written = 0
        self._peers_synced = 0
        self.closed = False

    def read(self, pool: str) -> tuple[int, int]:
        """Return the index and term of a committed entry in the pool's log. This blocks."""
        try:
            data = self._path.read_bytes()[: _HINT.size]
        except FileNotFoundError:
            return 0, 0
        if len(data) != _HINT.size:
            return 0, 0
        index, term, crc = _HINT.unpack(data)
        return (index, term) if crc == _crc(data[: _ENTRY.size], pool) else (0, 0)

    def write(self, pool: str, index: int, term: int, peers_revision: int = 0) -> None:
        """Save the hint. Errors such as a full disk are ignored, because an old hint is safe.

        `peers_revision` is that of the last change to a peer's record.
        """
        if self.closed:
            return
        self._latest = (pool, index, term)
        self._peers_written = peers_revision
        # No timer delays this, because a daemon that is killed now must start with this entry.
        if not self._is_queued:
            self._is_queued = True
            self._writer.queue(self._write)

    def sync_new_peers(self) -> None:
        """Make the hint durable before the next append, if a peer's record has changed."""
        if self._peers_synced != self._peers_written and not self.closed:
            self._peers_synced = self._peers_written
            self._writer.queue(self._sync)

    async def sync(self) -> None:
        """Make the hint durable, as far as the disk allows."""
        if not self.closed:
            self._writer.queue(self._sync)
            await self._writer.drain()

    async def keep(self, pool: str, index: int, term: int) -> None:
        """Make a hint durable that names this entry or a later one. The log must hold it durably."""
        if index > self._latest[1]:
            self.write(pool, index, term, self._peers_written)
        await self.sync()

    def close(self) -> None:
        if not self.closed:
            self.closed = True
            self._writer.queue(self._close)

    # In the writer's thread

    def _write(self) -> None:
        self._is_queued = False  # This comes first, so that a later hint is never left unwritten.
        pool, index, term = self._latest
        data = _HINT.pack(index, term, _crc(_ENTRY.pack(index, term), pool))
        with contextlib.suppress(OSError):
            if self._descriptor < 0:
                flags = os.O_RDWR | os.O_CREAT | os.O_CLOEXEC
                self._descriptor = os.open(self._path, flags, 0o600)
            os.pwrite(self._descriptor, data, 0)

    def _sync(self) -> None:
        if self._descriptor >= 0:
            with contextlib.suppress(OSError):
                os.fdatasync(self._descriptor)

    def _close(self) -> None:
        if self._descriptor >= 0:
            with contextlib.suppress(OSError):
                os.close(self._descriptor)


def _crc(data: bytes, pool: str) -> int:
    return zlib.crc32(data, zlib.crc32(pool.encode()))
