"""Compares copies. These are facts about the evidence, which both the rules and the gate use."""

from __future__ import annotations

from gd2raft.core.copies.entries import Entry, SetShape
from gd2raft.features.check.rules.evidence import File


def holders(shape: SetShape, file: File) -> dict[int, Entry]:
    """Return the copies that hold data. An arbiter has only the target of a symbolic link."""
    return {at: e for at, e in file.entries.items() if at != shape.arbiter or not file.is_regular}


def equal_to(shape: SetShape, file: File, source: int) -> frozenset[int]:
    """Return the readable replicas that have the same data as `source`."""
    entries = holders(shape, file)
    vote = file.vote
    own = entries[source]
    return frozenset(
        at
        for at, entry in entries.items()
        if entry.size == own.size and (file.is_regular or entry.digest == own.digest)
        if (source, at) not in vote.differing and at not in vote.unreadable
    )


def data_version(entry: Entry) -> tuple[int, int]:
    """Return the number of changes to the data that a fragment records, and the file's size."""
    return int(entry.version[:16] or "0", 16), int(entry.version[32:] or "0", 16)


def is_ahead(entry: Entry, other: Entry) -> bool:
    """Return whether a fragment records more changes or a larger file than another."""
    pairs = zip(data_version(entry), data_version(other), strict=True)
    return any(own > theirs for own, theirs in pairs)


def same_data(shape: SetShape, one: File, other: File) -> bool:
    """Return whether `other` has nothing that `one` lacks. The shards of a file belong to its gfid."""
    has_shards = one.gfid != other.gfid and any(look.shards for look in other.copies.values())
    same_length = len({look.length for f in (one, other) for look in f.copies.values()}) == 1
    if one.identity[0] != other.identity[0] or (
        has_shards and not (other.shardless and same_length)
    ):
        return False
    own = _fingerprints(shape, one)
    theirs = _fingerprints(shape, other)
    if not theirs or None in theirs.values():
        return False
    if shape.is_dispersed and one.is_regular:  # Only fragments of the same brick can be compared.
        return theirs.items() <= own.items()
    return set(theirs.values()) <= set(own.values())


def _fingerprints(shape: SetShape, file: File) -> dict[int, tuple[object, ...] | None]:
    return {
        at: (entry.size, entry.is_link_file, digest) if digest or not entry.size else None
        for at, entry in file.entries.items()
        if not (at == shape.arbiter and file.is_regular)
        for digest in [entry.digest or (file.sums[at].digest if at in file.sums else "")]
    }
