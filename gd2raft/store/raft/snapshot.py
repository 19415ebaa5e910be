"""Encodes and decodes a log snapshot, which is the state machine at one log index.

The same bytes are stored on disk and sent to a peer that is too far behind. This module does no
I/O.

A file starts with a magic string, followed by chunks of the form (length, CRC, CBOR). The chunks
hold the metadata, the items in key order (in columns), the sessions and an end marker. Each CRC
also covers the chunk's number, and the end marker holds the number of chunks. A lost, duplicated or
swapped chunk is therefore detected. A damaged file raises SnapshotCorrupt and is never repaired.

See Raft 7 and thesis 5.
"""

import struct
import zlib
from collections.abc import Iterator
from typing import Any

import cbor2
import msgspec

from gd2raft.core.kv import Frozen, Result, Versioned
from gd2raft.store.raft.errors import SnapshotCorrupt, newer_format
from gd2raft.store.raft.log import Config
from gd2raft.store.raft.timelines import UNKNOWN, Timeline

FORMAT = 2
FORMAT_ROWS = 1
"""The format that daemons wrote until December 2026, with one list per item.

It takes four times as long to write and twice as long to read.
"""
MAGIC = b"gd2raft-log-snapshot\n"
ITEMS_PER_CHUNK = 256

_CHUNK = struct.Struct("<II")
_Session = tuple[str, int, int, list[tuple[int, Result]]]
"""A session as kv.Frozen stores it."""


class Meta(msgspec.Struct, frozen=True, array_like=True):
    """Describes a log snapshot, which holds the pool's state after the entry (index, term).

    `changed` is the index of the last configuration change. Older daemons ignore `timelines` and
    `changed`, and do not write them.
    """

    format: int
    pool: str
    index: int
    term: int
    config: Config
    revision: int
    applied: int
    items: int
    sessions: int
    timelines: tuple[Timeline, ...] = ()
    changed: int | None = None

    @property
    def mark(self) -> int:
        return self.timelines[-1].mark if self.timelines else UNKNOWN

    @property
    def last_change(self) -> int:
        return self.index if self.changed is None else self.changed


def make_meta(
    pool: str,
    index: int,
    term: int,
    config: Config,
    frozen: Frozen,
    timelines: tuple[Timeline, ...] = (),
    changed: int | None = None,
) -> Meta:
    return Meta(
        FORMAT,
        pool,
        index,
        term,
        config,
        frozen.revision,
        frozen.applied,
        len(frozen.items),
        len(frozen.sessions),
        timelines,
        changed,
    )


def encode(meta: Meta, frozen: Frozen) -> Iterator[bytes]:
    """Yield the file in small pieces, so that a writer thread lets the event loop run between."""
    yield MAGIC
    number = 0
    for chunk in _chunks(meta, frozen):
        body = cbor2.dumps(chunk)
        yield _CHUNK.pack(len(body), zlib.crc32(body, number)) + body
        number += 1
    body = cbor2.dumps(number)
    yield _CHUNK.pack(len(body), zlib.crc32(body, number)) + body


def _chunks(meta: Meta, frozen: Frozen) -> Iterator[Any]:
    yield msgspec.to_builtins(meta)
    keys = sorted(frozen.items)
    for start in range(0, len(keys), ITEMS_PER_CHUNK):
        chunk = keys[start : start + ITEMS_PER_CHUNK]
        items = [frozen.items[key] for key in chunk]
        yield [
            chunk,
            [item.value for item in items],
            [item.created for item in items],
            [item.modified for item in items],
        ]
    for start in range(0, len(frozen.sessions), ITEMS_PER_CHUNK):
        yield [
            [
                name,
                used,
                acked,
                [[sequence, *msgspec.to_builtins(result)] for sequence, result in answers],
            ]
            for name, used, acked, answers in frozen.sessions[start : start + ITEMS_PER_CHUNK]
        ]


def decode(path: str, data: bytes) -> tuple[Meta, Frozen]:
    """Decode a log snapshot. Raises SnapshotCorrupt."""
    reader = _Reader(path, data)
    try:
        meta = msgspec.convert(reader.next(), type=Meta)
        if meta.format not in (FORMAT, FORMAT_ROWS):
            raise SnapshotCorrupt(path, reader.at, newer_format(meta.format, FORMAT), "newer")
        items: dict[str, Versioned] = {}
        while len(items) < meta.items:
            before, chunk = len(items), reader.next()
            keys, values, created, modified = (
                chunk if meta.format == FORMAT else zip(*chunk, strict=True)
            )
            items.update(
                zip(keys, map(Versioned, values, created, modified, strict=True), strict=True)
            )
            if len(items) == before:
                raise ValueError("a chunk has no items")
        sessions: list[_Session] = []
        while len(sessions) < meta.sessions:
            chunk = reader.next()
            sessions += map(_session, chunk if meta.format == FORMAT else [chunk])
    except (ValueError, TypeError, msgspec.ValidationError, cbor2.CBORDecodeError) as error:
        raise SnapshotCorrupt(path, reader.at, f"it can't be read ({error})") from error
    reader.end()
    return meta, Frozen(meta.revision, meta.applied, items, sessions)


def _session(fields: Any) -> _Session:
    name, used, acked, answers = fields
    return (
        name,
        used,
        acked,
        [(sequence, msgspec.convert(fields, type=Result)) for sequence, *fields in answers],
    )


class _Reader:
    """Reads and verifies one chunk at a time. `at` is the offset of the current chunk."""

    def __init__(self, path: str, data: bytes) -> None:
        self._path = path
        self._data = data
        self.at = 0
        self._following = len(MAGIC)
        self._number = 0
        if not data.startswith(MAGIC):
            raise SnapshotCorrupt(path, 0, "it does not begin like a log snapshot of gd2raft")

    def next(self) -> Any:
        self.at = self._following
        begin = self.at + _CHUNK.size
        if begin > len(self._data):
            raise SnapshotCorrupt(self._path, self.at, "it is cut off")
        length, crc = _CHUNK.unpack_from(self._data, self.at)
        body = self._data[begin : begin + length]
        if len(body) != length or zlib.crc32(body, self._number) != crc:
            raise SnapshotCorrupt(self._path, self.at, "a checksum is wrong")
        self._following = begin + length
        self._number += 1
        return cbor2.loads(body)

    def end(self) -> None:
        number = self._number
        if self.next() != number or self._following != len(self._data):
            raise SnapshotCorrupt(self._path, self.at, "it does not end where it should")
