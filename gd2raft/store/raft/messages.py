"""The messages between voters, encoded as CBOR arrays: [version, pool, to, kind, fields...].

A message does not name its sender, because the transport has already authenticated it. New fields
may only be appended. This module checks types and limits, so that the Raft core sees only
well-formed messages. It does not interpret them.
"""

from typing import Annotated, Any

import cbor2
import msgspec

from gd2raft.store.raft.errors import BadMessage
from gd2raft.store.raft.log import KERNEL_PREFIX, Entry

VERSION = 1
MESSAGE_BYTES_MAX = 2 * 1024 * 1024
ENTRIES_MAX = 4096
TERM_MAX = 2**62
ARRAY = 0x80
"""The first byte of a CBOR array of up to 23 elements is this plus its length (RFC 8949, 3.1)."""


Number = Annotated[int, msgspec.Meta(ge=0, le=TERM_MAX)]


class Message(msgspec.Struct, frozen=True, array_like=True):
    """A Raft message, which is valid only in `term`.

    `term` is the sender's term, except in PreVote and its reply, where it is the proposed term.
    """

    term: Number


class PreVote(Message, frozen=True, array_like=True):
    """Asks whether the receiver would vote for the sender in `term` (thesis 9.6).

    `campaigning` means that the sender is a candidate already, and sends its Vote when its own vote
    is on disk. Older daemons ignore the field.
    """

    last_index: Number
    last_term: Number
    campaigning: bool = False


class PreVoteReply(Message, frozen=True, array_like=True):
    """Answers a PreVote.

    `term` is the proposed term if the pre-vote is granted, and the sender's own term otherwise.
    `removed` means that the sender's committed configuration no longer lists the candidate.
    """

    granted: bool
    removed: bool


class Vote(Message, frozen=True, array_like=True):
    """Requests a vote. `transfer` overrides leader stickiness because the leader asked for it."""

    last_index: Number
    last_term: Number
    transfer: bool


class VoteReply(Message, frozen=True, array_like=True):
    """Grants a vote. A denial is not sent."""


class Append(Message, frozen=True, array_like=True):
    """Carries the entries after `prev_index`. Without entries, it is a heartbeat.

    The reply echoes `round`. `quorum` is true if the leader is in contact with a majority.
    `prev_mark` identifies the timeline of the entry at `prev_index`. Older daemons do not send it.
    """

    prev_index: Number
    prev_term: Number
    entries: tuple[tuple[bytes, Number, Number], ...]
    commit: Number
    round: Number
    quorum: bool
    prev_mark: Number = 0


class AppendReply(Message, frozen=True, array_like=True):
    """Answers an Append.

    The sender has the leader's entries up to `match` on disk (0 means nothing new to report). It
    asks for the entries from `next` on (0 means that the leader should continue as before).
    """

    round: Number
    match: Number
    next: Number


class Stale(Message, frozen=True, array_like=True):
    """Reports that the receiver's message belongs to an old term."""


class TimeoutNow(Message, frozen=True, array_like=True):
    """Asks the receiver to take over the leadership immediately."""


class SnapshotChunk(Message, frozen=True, array_like=True):
    """A piece of a log snapshot whose last entry is (index, last_term)."""

    index: Number
    last_term: Number
    offset: Number
    total: Number
    data: bytes
    round: Number


class SnapshotReply(Message, frozen=True, array_like=True):
    """Acknowledges the bytes before `offset` of the log snapshot that ends at `index`."""

    index: Number
    offset: Number
    round: Number


KINDS: tuple[type[Message], ...] = (
    PreVote, PreVoteReply, Vote, VoteReply, Append, AppendReply, Stale, TimeoutNow, SnapshotChunk, SnapshotReply,
)  # fmt: skip
"""A message type's position is its number on the wire, so never reorder this tuple."""
_NUMBER = {kind: number for number, kind in enumerate(KINDS)}


class Envelope(msgspec.Struct, frozen=True, gc=False):
    pool: str
    to: str
    message: Message


class Encoder:
    """Encodes the messages of one pool.

    A leader often sends the same message to several voters in a row. Its body is encoded only once.
    """

    def __init__(self, pool: str) -> None:
        self._pool = cbor2.dumps(VERSION) + cbor2.dumps(pool)
        self._to: dict[str, bytes] = {}
        self._last: Message | None = None
        self._count = b""
        self._body = b""

    def encode(self, to: str, message: Message) -> bytes:
        if message is not self._last:
            values = (_NUMBER[type(message)], *msgspec.structs.astuple(message))
            self._last = message
            self._count = bytes((ARRAY + 3 + len(values),))
            self._body = cbor2.dumps(values)[1:]
        if (address := self._to.get(to)) is None:
            address = self._to[to] = cbor2.dumps(to)
        return self._count + self._pool + address + self._body


def decode(data: bytes) -> Envelope:
    """Decode and validate a message. Raises BadMessage."""
    if len(data) > MESSAGE_BYTES_MAX:
        raise BadMessage(
            f"the other peer's Raft message is too large: it has {len(data)} bytes, but at most "
            f"{MESSAGE_BYTES_MAX} are allowed"
        )
    try:
        version, pool, to, number, *fields = cbor2.loads(data)
        if version != VERSION:
            raise BadMessage(
                f"the other peer's Raft message has version {version!r}, but this daemon supports "
                f"version {VERSION}"
            )
        message = _convert(number, fields)
    except BadMessage:
        raise
    except (
        ValueError,
        TypeError,
        LookupError,
        cbor2.CBORDecodeError,
        msgspec.ValidationError,
        RecursionError,
        OverflowError,
    ) as error:
        raise BadMessage(f"cannot decode the other peer's Raft message: {error}") from error
    if not (isinstance(pool, str) and isinstance(to, str)):
        raise BadMessage(
            "the other peer's Raft message is malformed: its pool and its recipient must be strings"
        )
    return Envelope(pool, to, message)


def _convert(number: Any, fields: list[Any]) -> Message:
    if type(number) is not int or not 0 <= number < len(KINDS):
        raise BadMessage(f"the other peer sent an unknown kind of Raft message: {number!r}")
    message = msgspec.convert(fields, type=KINDS[number], builtin_types=(bytes,))
    if type(message) is Append and message.entries:
        _check_entries(message)
    return message


def _check_entries(message: Append) -> None:
    if len(message.entries) > ENTRIES_MAX:
        raise BadMessage(
            f"the other peer's Raft message has {len(message.entries)} log entries, but at most "
            f"{ENTRIES_MAX} are allowed"
        )
    term = message.prev_term
    for offset, (command, index, entry_term) in enumerate(message.entries):
        if command[:1] != KERNEL_PREFIX:
            raise BadMessage(
                "the other peer's Raft message is malformed: it has a log entry of a type that "
                "is reserved for the pysyncobj library"
            )
        if index != message.prev_index + 1 + offset or not term <= entry_term <= message.term:
            raise BadMessage(
                "the other peer's Raft message is malformed: its log entries are out of order at "
                f"index {index}"
            )
        term = entry_term


def entries_of(message: Append) -> list[Entry]:
    return [Entry(*entry) for entry in message.entries]
