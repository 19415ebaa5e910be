"""Timelines identify the history that a log belongs to. Pure.

Raft identifies an entry by its index and term, which works as long as no voter forgets anything.
A voter that is restored from a backup uses the same terms and indexes again for different entries.
So every leader puts a random mark into the first entry of its term. The entries from one mark to
the next form a timeline. Two logs that are in the same timeline at an index are equal up to there.

A log keeps its timelines when it is compacted, so histories can be compared behind a log snapshot.
"""

import struct
from collections.abc import Sequence
from typing import NamedTuple

import msgspec

TIMELINES_MAX = 1024
"""A log snapshot keeps this many timelines. Older positions can no longer be verified."""
MARK_BITS = 62
UNKNOWN = 0
"""The mark of a term that an older daemon led, and the checksum of a compacted entry."""

_PAYLOAD = struct.Struct("<Q?")


class Timeline(msgspec.Struct, frozen=True, array_like=True):
    """The entries from `index` on belong to this leadership, until the next timeline starts.

    `recovery` is true if an administrator started it with `gd2 cluster recover begin`.
    """

    index: int
    term: int
    mark: int = UNKNOWN
    recovery: bool = False

    def matches(self, term: int, mark: int) -> bool:
        return self.term == term and not differ(self.mark, mark)


class Position(NamedTuple):
    """One entry of one history. `checksum` is the CRC of the entry's command."""

    index: int  # type: ignore[assignment]
    term: int
    mark: int = UNKNOWN
    checksum: int = UNKNOWN


def differ(one: int, other: int) -> bool:
    """Return whether two marks or checksums are both known and are different."""
    return one != other and UNKNOWN not in (one, other)


def encode_mark(mark: int, *, recovery: bool = False) -> bytes:
    """Return the payload for the first entry of a term. Older daemons ignore it."""
    return _PAYLOAD.pack(mark, recovery)


def decode_mark(payload: bytes) -> tuple[int, bool]:
    """Return the mark and the recovery flag.

    >>> decode_mark(encode_mark(7)), decode_mark(b"")
    ((7, False), (0, False))
    """
    if len(payload) < _PAYLOAD.size:
        return UNKNOWN, False
    mark, recovery = _PAYLOAD.unpack_from(payload)
    return mark, recovery


def timeline_at(timelines: Sequence[Timeline], index: int) -> Timeline | None:
    """Return the timeline of the entry at `index`, or None if it is older than all of them."""
    for timeline in reversed(timelines):
        if timeline.index <= index:
            return timeline
    return None


def contradict(timelines: Sequence[Timeline], index: int, term: int, mark: int) -> bool:
    """Return whether a history that reaches `index` is known to have a different entry there."""
    timeline = timeline_at(timelines, index)
    return timeline is not None and not timeline.matches(term, mark)


def until(timelines: Sequence[Timeline], index: int) -> tuple[Timeline, ...]:
    """Return the most recent timelines that start at or before `index`."""
    return tuple([timeline for timeline in timelines if timeline.index <= index][-TIMELINES_MAX:])
