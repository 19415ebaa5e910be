"""Saves the commit index, so that a peer can restore its state at startup without other peers.

The file is only a hint. It is overwritten in place and rarely fsynced. It survives kill -9, and a
power failure at worst leaves an older value. A voter does sync it when the pool's peers change,
because voters that start with a state from before they knew each other can never elect a leader.

The hint identifies both the entry and the pool, and the store trusts it only if its log holds that
exact entry. The hint therefore cannot be too high, even if the log has lost its tail or now belongs
to another pool. This module does not interpret entries.
"""

from __future__ import annotations

import contextlib
import os
import struct
import zlib
from pathlib import Path

_HINT = struct.Struct("<QQI")
_ENTRY = struct.Struct("<QQ")


class CommitHint:
    """The hint file at `path`, which is created by the first write.

    A file that is missing, damaged or from another pool reads as (0, 0).
    """

    def __init__(self, path: Path) -> None:
        self._path = path
        self._descriptor = -1
        self._peers_written = self._peers_synced = 0
        self.closed = False

    def _open(self) -> int:
        return os.open(self._path, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)

    def read(self, pool: str) -> tuple[int, int]:
        """Return the index and term of a committed entry in the pool's log."""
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
        data = _ENTRY.pack(index, term)
        try:
            if self._descriptor < 0:
                self._descriptor = self._open()
            os.pwrite(self._descriptor, data + struct.pack("<I", _crc(data, pool)), 0)
        except OSError:
            return
        self._peers_written = peers_revision

    def sync_new_peers(self) -> None:
        """Make the hint durable if a peer's record has changed since the last call."""
        if self._peers_synced != self._peers_written:
            self._peers_synced = self._peers_written
            self.sync()

    def sync(self) -> None:
        """Make the hint durable, as far as the disk allows."""
        if (descriptor := self._descriptor) >= 0:
            with contextlib.suppress(OSError):
                os.fdatasync(descriptor)

    def close(self) -> None:
        self.closed = True
        if self._descriptor >= 0:
            os.close(self._descriptor)
        self._descriptor = -1


def _crc(data: bytes, pool: str) -> int:
    return zlib.crc32(data, zlib.crc32(pool.encode()))
