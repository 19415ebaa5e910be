"""Chooses the files whose bytes a comparison of copies must read, and judges what it has read.

copy_comparison.py has the rules for names, attributes and marks. This module performs no I/O.
"""

import stat
from collections.abc import Mapping, Sequence
from typing import NamedTuple

import msgspec

from gd2raft.core.copies import copy_comparison, range_digests
from gd2raft.core.copies.copy_comparison import DIRTY, Entry, Listing, Listings, Member, Reading
from gd2raft.core.copies.entries import DATA, RANGE_BYTES

RANGES_AT_ONCE = 16
FILES_AT_ONCE = 100
WRITE_SPREAD_S = 1.0
"""The bricks of a set store one write within this time, by their own clocks."""

Readings = Mapping[Member, Reading]


class Depth(NamedTuple):
    """With `every_file`, equal times and versions do not spare the reading of a file.

    Only then are fragments read. `fragments` is the number of bricks that hold a dispersed file.
    """

    every_file: bool = False
    fragments: int = 1


BY_TIMES = Depth()


class Span(msgspec.Struct, frozen=True, array_like=True):
    """The bytes of a file from `offset` to `end`. `gfid`, in hex, finds a file that was renamed."""

    path: str
    gfid: str
    offset: int
    end: int


def files_to_read(pages: Listings, *, every_file: bool) -> list[Span]:
    """Return in order the files on the pages whose copies are not known to have the same bytes."""
    end = copy_comparison.common_end(pages)
    files = {}
    for one, other in data_pairs(pages):
        for path, entry in pages[one].entries.items():
            if entry.kind != stat.S_IFREG or not entry.size:
                continue
            if end is not None and copy_comparison.position(path) > copy_comparison.position(end):
                break
            if every_file or not _had_same_writes(one, entry, pages[other].entries.get(path)):
                files[path] = Span(path, entry.gfid, 0, entry.size)
    return [files[path] for path in sorted(files, key=copy_comparison.position)]


def data_pairs(found: Listings) -> list[tuple[Member, Member]]:
    """Return the pairs of bricks whose contents can be compared."""
    return copy_comparison.pairs(member for member in found if not member.arbiter)


def _had_same_writes(one: Member, a: Entry, b: Entry | None) -> bool:
    """Every write changes a fragment's version, and the times that clients record on a replica."""
    if a.version or one.fragment is not None:
        return True  # Versions are compared with the attributes.
    if b is None or not (copy_comparison.same_file(a, b) and one.records_times and a.recorded):
        return False
    return a.recorded == b.recorded and abs(a.written - b.written) <= WRITE_SPREAD_S


def next_spans(files: Sequence[Span]) -> list[Span]:
    """Return the first parts of the first files, as many as one query may read."""
    spans = []
    left_bytes = RANGES_AT_ONCE * RANGE_BYTES
    for file in files[:FILES_AT_ONCE]:
        length = min(file.end - file.offset, left_bytes // RANGE_BYTES * RANGE_BYTES)
        if length <= 0:
            break
        spans.append(msgspec.structs.replace(file, end=file.offset + length))
        left_bytes -= length
        if spans[-1].end < file.end:
            break
    return spans


def path_on(listing: Listing, file: Span) -> str:
    """Return the path under which a brick's page has a file, which may have been renamed."""
    paths = [path for path, entry in listing.entries.items() if entry.gfid == file.gfid]
    return paths[0] if file.gfid and paths and file.path not in paths else file.path


def rest_of(file: Span, read: Span, readings: Readings) -> Span | None:
    """Return what is left of a file, without the holes that follow on all bricks."""
    offsets = [each.next_data for m, each in readings.items() if each.entry and not m.arbiter]
    offset = max(read.end, min(offsets, default=file.end) // RANGE_BYTES * RANGE_BYTES)
    return msgspec.structs.replace(file, offset=offset) if offset < file.end else None


def is_healed_anyway(readings: Readings, one: Member, other: Member) -> bool:
    """Return whether the bytes of two copies do not matter, because self-heal replaces one."""
    copies = {member: reading.entry for member, reading in readings.items() if reading.entry}
    if not copy_comparison.same_file(copies.get(one), copies.get(other)):
        return True  # The comparison of the names has found a mark for that.
    return copy_comparison.is_marked(copies, one, other, (DATA,))


def differ(readings: Readings, one: Member, other: Member, fragments: int) -> bool:
    """Return whether two bricks have different bytes. Both must have the file."""
    own = readings[one].entry
    assert own is not None
    if one.fragment is not None and (fits := fragment_fits(readings, one, fragments)) is not None:
        return not fits
    if one.fragment is not None:
        # Too few fragments are left to verify this one. Its version is compared with the attributes,
        # but a client that dies does not raise the version. Each write does record its time.
        current = readings[other].entry
        if current is not None and one.records_times and own.recorded and current.recorded:
            return own.write_time_ns != current.write_time_ns
        return DIRTY in own.marks
    return not are_equal(readings[one], readings[other])


def are_equal(one: Reading, other: Reading) -> bool:
    """Return whether two replicas have the same bytes in a span."""
    if len(one.digests) != len(other.digests):
        return False
    ranges = zip(one.digests, other.digests, strict=True)
    return all(range_digests.agree(dict(enumerate(pair)), None) for pair in ranges)


def fragment_fits(readings: Readings, one: Member, fragments: int) -> bool | None:
    """Verify a fragment against others with its data version, or return None if those are too few."""
    own = readings[one].entry
    assert own is not None
    others = []
    for member, reading in readings.items():
        entry = reading.entry
        if member == one or entry is None or entry.versions[DATA] != own.versions[DATA]:
            continue
        has_other_time = entry.write_time_ns != own.write_time_ns
        is_stale = member.rolled_back and entry.recorded and has_other_time
        if not is_stale:
            others.append(member)
    if len(others) < fragments:
        return None
    basis = sorted(others, key=lambda member: member.rolled_back)[:fragments]
    positions = [member.fragment or 0 for member in (one, *basis)]
    digests = [readings[member].digests for member in (one, *basis)]
    if len(set(map(len, digests))) > 1:
        return False
    ranges = (dict(zip(positions, each, strict=True)) for each in zip(*digests, strict=True))
    return all(range_digests.agree(each, fragments) for each in ranges)
