"""The log on disk: one file of records, each with a CRC, made durable in groups. It must not know
what the entries mean.

A file is a header (identity, base, hard state) and records: magic, crc, length, start, kind,
payload. `crc` covers a number drawn for this file and the record's own offset, so a record found
elsewhere is none. `start` is the offset at which the group of the record begins: everything before
it had been fsynced when the record was written. After each fsync a seal (an empty record that
starts a new group) is written without one: it makes the bytes before it recognisable as fsynced. So
a broken record is a torn tail exactly when no valid record after it has a start past it, and only
then it is cut off. Anything else raises WalCorrupt; docs/design/wal.md has the table. Zeros may
follow the last record: they are written ahead, so that an append does not change the file's size.
The file is never changed but by appending; compaction writes a new one and renames it into place.
"""

from __future__ import annotations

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
"""What the records look like has not changed since the first release. A file's format is also the
feature level (core.features) that it takes to understand what is in them: so an older daemon leaves
the log of a pool alone that has gone past it.
"""
MAGIC = b"gd2raft-wal\n"
RECORD_MAGIC = b"\xd7\xb2"
RECORD_BYTES_MAX = 4 * 1024 * 1024

_FILE = struct.Struct("<II")  # length and crc of the header
_RECORD = struct.Struct("<2sIIQB")  # magic, crc, length, start, kind
# offset, length, start, kind: what the crc covers beside nonce and payload
_CHECKED = struct.Struct("<QIQB")
_ENTRY = struct.Struct("<QQ")  # index, term: before the command
_NUMBER = struct.Struct("<Q")

ENTRY, HARD, TRUNCATE, SEAL, ENTRIES = 1, 2, 3, 4, 5

RUN_BYTES = 64 * 1024
"""About so much of entries shares a record: what is torn is lost whole."""

_encoder, _decoder = msgspec.msgpack.Encoder(), msgspec.msgpack.Decoder(list[bytes])


class Header(msgspec.Struct, frozen=True, array_like=True):
    """Whose log it is, and where it begins."""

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
    """What a file says: the log, the header, the bytes that are good, and how many after them were
    torn (0 when only zeros follow).
    """

    log: Log
    header: Header
    size: int
    torn: int


class Identity(NamedTuple):
    """Whose folder it is, and the format that its log has."""

    pool: str
    peer: str
    format: int = FORMAT


def encode_header(identity: Identity, nonce: bytes, log: Log, index: int) -> bytes:
    """Of a file that begins after the entry `index`."""
    term = log.term_at(index)
    assert term is not None, f"entry {index} is not in the log"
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
    """In two pieces, whose payload is `head` and `body`: the body, which may be long, is not
    copied.
    """
    length = len(head) + len(body)
    crc = zlib.crc32(body, _crc(nonce, offset, start, kind, length, head))
    return _RECORD.pack(RECORD_MAGIC, crc, length, start, kind) + head, body


def _crc(nonce: bytes, offset: int, start: int, kind: int, length: int, payload: bytes) -> int:
    """`length`: of the whole payload, `payload`: its beginning, or all of it."""
    return zlib.crc32(
        payload, zlib.crc32(_CHECKED.pack(offset, length, start, kind), zlib.crc32(nonce))
    )


def encode_group(nonce: bytes, offset: int, start: int, changes: Iterable[Change]) -> list[bytes]:
    """The records of one group, in pieces, to be written at `offset`; `start` is where the group
    begins (at a seal before them).

    A thousand learners do this with 100 KB at a time: memory that is new to a process is dearer
    than what is written into it.
    """
    pieces: list[bytes] = []
    for kind, head, body in _records(changes):
        record = encode_record(nonce, offset, start, kind, head, body)
        pieces += record
        offset += len(record[0]) + len(record[1])
    return pieces


def _records(changes: Iterable[Change]) -> Iterator[tuple[int, bytes, bytes]]:
    """Kinds, heads and bodies.

    Entries that follow each other share a record: every peer does this for every entry.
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
    """Entries of one term that follow each other, as what a record of them holds, and a message of
    the feed.
    """
    first = entries[0]
    return _ENTRY.pack(first.index, first.term) + _encoder.encode(
        [entry.command for entry in entries]
    )


def unpack(packed: bytes) -> Run:
    """Raises ValueError."""
    try:
        index, term = _ENTRY.unpack_from(packed)
        commands = _decoder.decode(memoryview(packed)[_ENTRY.size :])
    except (struct.error, msgspec.DecodeError) as error:
        raise ValueError(f"not packed entries: {error}") from None
    return Run(
        [
            tuple.__new__(Entry, (command, number, term))
            for number, command in enumerate(commands, index)
        ],
        packed,
    )


def _record_of(entries: Sequence[Entry]) -> tuple[int, bytes, bytes]:
    """Of one term, none of them a configuration unless it is alone."""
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
    """A whole new file, and the offset of the seal at its end.

    It begins after the entry `after`, or the log's base if that is later.
    """
    index = max(after, log.base_index)
    header = encode_header(identity, nonce, log, index)
    body = b"".join(
        encode_group(nonce, len(header), len(header), log.between(index, log.last_index))
    )
    end = len(header) + len(body)
    return header + body + encode_seal(nonce, end), end


# recovery


def recover(path: str, data: bytes, peer: str) -> Recovered:
    """Read a file back. Raises WalCorrupt for anything but a torn tail."""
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
    log.change_number = log.hard_number = 0
    zeros_only = data.count(0, offset) == len(data) - offset  # they were written ahead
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
        raise WalCorrupt(path, begin, newer_format(header.format, FEATURE_LEVEL))
    if header.peer != peer:
        raise WalCorrupt(
            path,
            begin,
            f"it belongs to the peer {header.peer}, this is {peer}: a folder must not be copied",
        )
    return header, begin + length


def _read_entries(nonce: bytes, data: bytes, offset: int, log: Log) -> int:
    """Append the entries that begin at `offset`, and pass seals: nearly all of a file, so there is
    no call for each of them.

    The offset of the first record that is anything else, or not as it should be: it is for the
    functions below.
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
    """Of a record of entries; none when it can't be read."""
    if kind == ENTRY:
        return [data]
    try:
        return _decoder.decode(data)
    except msgspec.DecodeError:
        return []


def _are_plain(commands: Sequence[bytes]) -> bool:
    """There are some, and none is of an unknown type or a configuration."""
    beginnings = {command[:2] for command in commands}
    return bool(beginnings) and all(
        begin[:1] == KERNEL_PREFIX and begin[1:] != CONFIG_KIND for begin in beginnings
    )


def _read_record(nonce: bytes, data: bytes, offset: int) -> tuple[int, bytes, int] | None:
    """(kind, payload, size) of the valid record at `offset`, None when there is none."""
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
    """Raise WalCorrupt if a record after the broken one proves that the broken one had been
    fsynced.
    """
    offset = data.find(RECORD_MAGIC, broken + 1)
    while offset >= 0:
        if (
            _read_record(nonce, data, offset) is not None
            and _RECORD.unpack_from(data, offset)[3] > broken
        ):
            raise WalCorrupt(
                path, broken, "a record that had been written safely can't be read any more"
            )
        offset = data.find(RECORD_MAGIC, offset + 1)


def _replay(path: str, offset: int, log: Log, kind: int, payload: bytes) -> None:
    try:
        if kind in (ENTRY, ENTRIES):
            index, term = _ENTRY.unpack_from(payload)
            commands = _commands(kind, payload[_ENTRY.size :])
            assert commands, "entries that can't be read"
            for number, command in enumerate(commands):
                assert command[:1] == KERNEL_PREFIX, "an entry of an unknown type"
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
                f"a record of the unknown kind {kind}: was it written by a newer daemon?",
            )
    except (AssertionError, struct.error, UnicodeDecodeError, msgspec.DecodeError) as error:
        raise WalCorrupt(path, offset, f"a record contradicts those before it ({error})") from error
