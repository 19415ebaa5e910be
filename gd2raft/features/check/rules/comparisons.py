"""Compares copies. These are facts about the evidence, which both the rules and the gate use."""

from gd2raft.core.copies.entries import Entry, SetShape
from gd2raft.features.check.rules.evidence import File


def holders(shape: SetShape, file: File) -> dict[int, Entry]:
    """Return the copies that hold data. An arbiter has only the target of a symbolic link."""
    if not file.is_regular:
        return file.entries
    return {
        position: entry for position, entry in file.entries.items() if position != shape.arbiter
    }


def equal_to(shape: SetShape, file: File, source: int) -> frozenset[int]:
    """Return the readable replicas that have the same data as `source`."""
    entries = holders(shape, file)
    vote = file.vote
    own = entries[source]
    equal = set()
    for position, entry in entries.items():
        if (
            entry.size != own.size
            or position in vote.unreadable
            or (source, position) in vote.differing
        ):
            continue
        # The vote covers only regular files. The digest of a symbolic link is that of its target.
        if file.is_regular or entry.digest == own.digest:
            equal.add(position)
    return frozenset(equal)


def data_version(entry: Entry) -> tuple[int, int]:
    """Return the number of changes to the data that a fragment records, and the file's size."""
    return int(entry.version[:16] or "0", 16), int(entry.version[32:] or "0", 16)


def is_ahead(entry: Entry, other: Entry) -> bool:
    """Return whether a fragment records more changes or a larger file than another."""
    pairs = zip(data_version(entry), data_version(other), strict=True)
    return any(own > theirs for own, theirs in pairs)


def same_data(shape: SetShape, one: File, other: File) -> bool:
    """Return whether `other` has nothing that `one` lacks. The shards of a file belong to its gfid."""
    if one.identity[0] != other.identity[0]:
        return False  # They are of different types.
    if one.gfid != other.gfid and any(look.shards for look in other.copies.values()):
        # Only the first blocks are compared, so `other` must be known to have no further ones.
        lengths = {look.length for look in (*one.copies.values(), *other.copies.values())}
        if not other.shardless or len(lengths) != 1:
            return False
    own = _fingerprints(shape, one)
    theirs = _fingerprints(shape, other)
    if not theirs or None in theirs.values():
        return False
    if shape.is_dispersed and one.is_regular:  # Only fragments of the same brick can be compared.
        return theirs.items() <= own.items()
    return set(theirs.values()) <= set(own.values())


def _fingerprints(shape: SetShape, file: File) -> dict[int, tuple[object, ...] | None]:
    """Return what identifies the data of each copy, or None for a copy that has not been read."""
    found: dict[int, tuple[object, ...] | None] = {}
    for position, entry in holders(shape, file).items():
        digest = entry.digest
        if not digest and position in file.sums:
            digest = file.sums[position].digest
        is_known = digest or not entry.size
        found[position] = (entry.size, entry.is_link_file, digest) if is_known else None
    return found
