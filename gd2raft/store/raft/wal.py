"""The file format of the write-ahead log: records with a CRC each, made durable in groups.

This module does not interpret entries.

A file consists of a header (identity, base and hard state) and records. Each record has the fields
magic, crc, length, start, kind and payload. `crc` also covers the file's random nonce and the
record's offset, so a record is invalid in any other place. `start` is the offset at which the
record's group begins. Everything before that offset had been fsynced when the record was written.

After each fsync, a seal is written without another fsync. A seal is an empty record that starts a
new group, which marks the bytes before it as fsynced. A broken record is therefore a torn tail
exactly if no later valid record has a `start` beyond it. Only a torn tail is truncated. Any other
damage raises WalCorrupt (docs/design/wal.md has the table).

Zeros may follow the last record. They are preallocated so that an append does not change the file's
size. The file is only ever appended to. Compaction writes a new file and renames it into place.
"""

import struct
import zlib
from collections.abc import Iterable, Iterator, Sequence
from itertools import repeat
from typing import NamedTuple

import cbor2
import msgspec

from gd2raft.core.pool.feature_levels import FEATURE_LEVEL
from gd2raft.store.raft.errors import WalCorrupt, newer_format
from gd2raft.store.raft.log import (
    CONFIG_KIND,
    KERNEL_PREFIX,
    Change,
    Config,
    Entry,
    HardState,
    Log,
    Run,
    Truncate,
)

FORMAT = 1
"""The lowest file format. The record layout has not changed since the first release.

A file's format is also the feature level (core.pool.feature_levels) that is needed to understand
its entries. An older daemon therefore refuses the log of a pool with a higher level.
"""
MAGIC = b"gd2raft-wal\n"
RECORD_MAGIC = b"\xd7\xb2"
RECORD_BYTES_MAX = 4 * 1024 * 1024

_FILE = struct.Struct("<II")  # The header's length and CRC.
_RECORD = struct.Struct("<2sIIQB")  # magic, crc, length, start, kind
# The CRC covers offset, length, start and kind, in addition to the nonce and the payload.
_CHECKED = struct.Struct("<QIQB")
_ENTRY = struct.Struct("<QQ")  # The index and term, which precede the command.
_NUMBER = struct.Struct("<Q")

ENTRY, HARD, TRUNCATE, SEAL, ENTRIES = 1, 2, 3, 4, 5

RUN_BYTES = 64 * 1024
"""Approximate size limit for the entries in one record. A torn record is lost as a whole."""

_encoder, _decoder = msgspec.msgpack.Encoder(), msgspec.msgpack.Decoder(list[bytes])


class Header(msgspec.Struct, frozen=True, array_like=True):
    """Identifies the log's pool and peer, and the entry after which the log begins."""

    format: int
    pool: str
    peer: str
    nonce: bytes
    base_index: int
    base_term: int
    config: Config
    term: int
    vote: str


class Recovered(NamedTuple):
    """The result of reading a log file.

    `size` is the number of valid bytes. `torn` is the number of bytes after them, or 0 if only
    zeros follow.
    """

    log: Log
    header: Header
    size: int
    torn: int


class Identity(NamedTuple):
    """The pool and peer that own a log directory, and the log's format."""

    pool: str
    peer: str
    format: int = FORMAT


def encode_header(identity: Identity, nonce: bytes, log: Log, index: int) -> bytes:
    """Encode the header of a file that begins after the entry `index`."""
    term = log.term_at(index)
    assert term is not None, f"internal error: entry {index} is not in the Raft log"
    base = Header(
        identity.format,
        identity.pool,
        identity.peer,
        nonce,
        index,
        term,
        log.config_at(index),
        log.hard.term,
        log.hard.vote,
    )
    body = cbor2.dumps(msgspec.to_builtins(base, builtin_types=(bytes,)))
    return MAGIC + _FILE.pack(len(body), zlib.crc32(body)) + body


def encode_record(
    nonce: bytes, offset: int, start: int, kind: int, head: bytes, body: bytes = b""
) -> tuple[bytes, bytes]:
    """Encode a record with the payload `head` + `body`, in two pieces to avoid copying `body`."""
    length = len(head) + len(body)
    crc = zlib.crc32(body, _crc(nonce, offset, start, kind, length, head))
    return _RECORD.pack(RECORD_MAGIC, crc, length, start, kind) + head, body


def _crc(nonce: bytes, offset: int, start: int, kind: int, length: int, payload: bytes) -> int:
    """Compute a record's CRC. `payload` may be only the start of a payload of `length` bytes."""
    return zlib.crc32(
        payload, zlib.crc32(_CHECKED.pack(offset, length, start, kind), zlib.crc32(nonce))
    )


def encode_group(nonce: bytes, offset: int, start: int, changes: Iterable[Change]) -> list[bytes]:
    """Encode the records of one group, to be written at `offset`.

    `start` is the offset at which the group begins, which is that of the preceding seal.

    The pieces are not joined. A thousand learners encode 100 KB at a time, and allocating fresh
    memory costs more than filling it.
    """
    pieces: list[bytes] = []
    for kind, head, body in _records(changes):
        record = encode_record(nonce, offset, start, kind, head, body)
        pieces += record
        offset += len(record[0]) + len(record[1])
    return pieces


def _records(changes: Iterable[Change]) -> Iterator[tuple[int, bytes, bytes]]:
    """Yield the kind, head and body of each record.

    Consecutive entries share a record, which saves work on every peer for every entry.
    """
    run: list[Entry] = []
    size = 0
    for change in changes:
        if not isinstance(change, Entry) or change[0][1:2] == CONFIG_KIND:
            if run:
                yield _record_of(run)
                run, size = [], 0
            yield _record_of([change]) if isinstance(change, Entry) else _other(change)
            continue
        if run and (size > RUN_BYTES or change[2] != run[0][2]):
            yield _record_of(run)
            run, size = [], 0
        run.append(change)
        size += len(change[0])
    if run:
        yield _record_of(run)


def pack(entries: Sequence[Entry]) -> bytes:
    """Pack consecutive entries of one term, in the format that records and the feed share."""
    first = entries[0]
    return _ENTRY.pack(first.index, first.term) + _encoder.encode(
        [entry.command for entry in entries]
    )


def unpack(packed: bytes) -> Run:
    """Unpack the result of pack(). Raises ValueError."""
    try:
        index, term = _ENTRY.unpack_from(packed)
        commands = _decoder.decode(memoryview(packed)[_ENTRY.size :])
    except (struct.error, msgspec.DecodeError) as error:
        raise ValueError(f"cannot decode the packed entries of the Raft log: {error}") from None
    return Run(
        [
            tuple.__new__(Entry, (command, number, term))
            for number, command in enumerate(commands, index)
        ],
        packed,
    )


def _record_of(entries: Sequence[Entry]) -> tuple[int, bytes, bytes]:
    """Build the record for entries of one term. A configuration must be the only entry."""
    command, index, term = entries[0]
    if len(entries) == 1:
        return ENTRY, _ENTRY.pack(index, term), command
    return ENTRIES, b"", pack(entries)


def _other(change: Run | HardState | Truncate) -> tuple[int, bytes, bytes]:
    if isinstance(change, Run):
        return ENTRIES, b"", change.packed
    if isinstance(change, HardState):
        return HARD, _NUMBER.pack(change.term), change.vote.encode()
    return TRUNCATE, _NUMBER.pack(change.index), b""


def encode_seal(nonce: bytes, offset: int) -> bytes:
    return encode_record(nonce, offset, offset, SEAL, b"")[0]


def encode_file(identity: Identity, nonce: bytes, log: Log, after: int = 0) -> tuple[bytes, int]:
    """Encode a complete file, and return it with the offset of its final seal.

    The file begins after the entry `after`, or after the log's base if that is later.
    """
    index = max(after, log.base_index)
    header = encode_header(identity, nonce, log, index)
    body = b"".join(
        encode_group(nonce, len(header), len(header), log.between(index, log.last_index))
    )
    end = len(header) + len(body)
    return header + body + encode_seal(nonce, end), end


# Recovery


def recover(path: str, data: bytes, peer: str) -> Recovered:
    """Decode a log file. Raises WalCorrupt for any damage other than a torn tail."""
    header, offset = _read_header(path, data, peer)
    log = Log(
        header.base_index, header.base_term, header.config, HardState(header.term, header.vote)
    )
    while (offset := _read_entries(header.nonce, data, offset, log)) < len(data):
        record = _read_record(header.nonce, data, offset)
        if record is None:
            _require_torn(path, header.nonce, data, offset)
            break
        kind, payload, size = record
        _replay(path, offset, log, kind, payload)
        offset += size
    log.take_changes()
    log.synced(log.change_number)
    log.change_number = log.hard_number = log.synced_number = 0
    zeros_only = data.count(0, offset) == len(data) - offset  # The zeros were preallocated.
    return Recovered(log, header, offset, 0 if zeros_only else len(data) - offset)


def _read_header(path: str, data: bytes, peer: str) -> tuple[Header, int]:
    if not data.startswith(MAGIC):
        raise WalCorrupt(path, 0, "it does not begin like a log of gd2raft")
    begin = len(MAGIC) + _FILE.size
    if len(data) < begin:
        raise WalCorrupt(path, len(MAGIC), "the header is cut off")
    length, crc = _FILE.unpack_from(data, len(MAGIC))
    body = data[begin : begin + length]
    if len(body) != length or zlib.crc32(body) != crc:
        raise WalCorrupt(path, begin, "the header's checksum is wrong")
    try:
        header = msgspec.convert(cbor2.loads(body), type=Header, builtin_types=(bytes,))
    except (msgspec.ValidationError, cbor2.CBORDecodeError, ValueError) as error:
        raise WalCorrupt(path, begin, f"the header can't be read ({error})") from error
    if not FORMAT <= header.format <= FEATURE_LEVEL:
        raise WalCorrupt(path, begin, newer_format(header.format, FEATURE_LEVEL), "newer")
    if header.peer != peer:
        raise WalCorrupt(
            path,
            begin,
            f"it belongs to the peer {header.peer}, but this is the peer {peer} "
            "(a state directory must not be copied between peers)",
        )
    return header, begin + length


def _read_entries(nonce: bytes, data: bytes, offset: int, log: Log) -> int:
    """Append the plain entries from `offset` on to the log, skipping seals.

    This is the fast path for nearly all of a file, so it avoids a call per record. Return the
    offset of the first record that is invalid or of another kind. The functions below handle it.
    """
    seed, crc32, checked, unpack, unpack_entry = (
        zlib.crc32(nonce),
        zlib.crc32,
        _CHECKED.pack,
        _RECORD.unpack_from,
        _ENTRY.unpack_from,
    )
    bare, index, term, found = memoryview(data), log.last_index, log.last_term, list[Entry]()
    while offset + _RECORD.size <= len(data):
        magic, crc, length, start, kind = unpack(data, offset)
        begin = offset + _RECORD.size
        end = begin + length
        if magic != RECORD_MAGIC or length > RECORD_BYTES_MAX or end > len(data):
            break
        if crc != crc32(bare[begin:end], crc32(checked(offset, length, start, kind), seed)):
            break
        if kind in (ENTRY, ENTRIES) and length > _ENTRY.size + 1:
            number, of_term = unpack_entry(data, begin)
            commands = _commands(kind, data[begin + _ENTRY.size : end])
            if number != index + 1 or of_term < term or not _are_plain(commands):
                break
            index, term = index + len(commands), of_term
            found += map(Entry, commands, range(number, index + 1), repeat(term))
        elif kind != SEAL:
            break
        offset = end
    if found:
        log.extend(found)
    return offset


def _commands(kind: int, data: bytes) -> list[bytes]:
    """Return the commands in a record of entries, or an empty list if it cannot be decoded."""
    if kind == ENTRY:
        return [data]
    try:
        return _decoder.decode(data)
    except msgspec.DecodeError:
        return []


def _are_plain(commands: Sequence[bytes]) -> bool:
    """Return whether there are commands and none is a configuration or of an unknown type."""
    beginnings = {command[:2] for command in commands}
    return bool(beginnings) and all(
        begin[:1] == KERNEL_PREFIX and begin[1:] != CONFIG_KIND for begin in beginnings
    )


def _read_record(nonce: bytes, data: bytes, offset: int) -> tuple[int, bytes, int] | None:
    """Return the kind, payload and size of the record at `offset`, or None if it is invalid."""
    if len(data) - offset < _RECORD.size:
        return None
    magic, crc, length, start, kind = _RECORD.unpack_from(data, offset)
    end = offset + _RECORD.size + length
    if magic != RECORD_MAGIC or length > RECORD_BYTES_MAX or end > len(data):
        return None
    payload = data[offset + _RECORD.size : end]
    if crc != _crc(nonce, offset, start, kind, length, payload):
        return None
    return kind, payload, end - offset


def _require_torn(path: str, nonce: bytes, data: bytes, broken: int) -> None:
    """Raise WalCorrupt if a later record proves that the broken record had been fsynced."""
    offset = data.find(RECORD_MAGIC, broken + 1)
    while offset >= 0:
        if (
            _read_record(nonce, data, offset) is not None
            and _RECORD.unpack_from(data, offset)[3] > broken
        ):
            raise WalCorrupt(
                path, broken, "a record that had been written safely can no longer be read"
            )
        offset = data.find(RECORD_MAGIC, offset + 1)


def _replay(path: str, offset: int, log: Log, kind: int, payload: bytes) -> None:
    try:
        if kind in (ENTRY, ENTRIES):
            index, term = _ENTRY.unpack_from(payload)
            commands = _commands(kind, payload[_ENTRY.size :])
            assert commands, "it has log entries that can't be read"
            for number, command in enumerate(commands):
                assert command[:1] == KERNEL_PREFIX, "it has a log entry of an unknown type"
                log.append(Entry(command, index + number, term))
        elif kind == HARD:
            log.set_hard(
                HardState(_NUMBER.unpack_from(payload)[0], payload[_NUMBER.size :].decode())
            )
        elif kind == TRUNCATE:
            log.truncate(*_NUMBER.unpack_from(payload))
        elif kind != SEAL:
            raise WalCorrupt(
                path,
                offset,
                f"a record has the unknown kind {kind} (a newer daemon may have written it)",
            )
    except (AssertionError, struct.error, UnicodeDecodeError, msgspec.DecodeError) as error:
        raise WalCorrupt(path, offset, f"a record contradicts those before it ({error})") from error
