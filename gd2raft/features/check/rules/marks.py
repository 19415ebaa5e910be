"""What the marks of self-heal say about the copies in a set.

Self-heal never compares bricks. It repairs only what another brick marked when a write failed. A
difference with such a mark is left to self-heal, provided that the file is on its list.
"""

from collections.abc import Iterable, Mapping

from gd2raft.core.copies.entries import (
    BEING_HEALED,
    DATA,
    DIRTY,
    METADATA,
    NAMES,
    Look,
    Marks,
    SetShape,
)
from gd2raft.features.check.rules.comparisons import data_version
from gd2raft.features.check.rules.contents import outvoted
from gd2raft.features.check.rules.evidence import File


def accused(shape: SetShape, file: File, counter: int) -> set[int]:
    return _accused(shape, (look.marks for look in file.copies.values()), counter)


def _accused(shape: SetShape, marks: Iterable[Marks], counter: int) -> set[int]:
    names = set[str]()
    for each in marks:
        names.update(name for name, counts in each.items() if counts[counter])
    return {brick for brick, name in enumerate(shape.clients) if name in names}


def outdated(shape: SetShape, file: File) -> set[int]:
    """Return the copies that self-heal would overwrite in any respect."""
    if not shape.is_dispersed:
        stale = set[int]()
        for counter in (DATA, METADATA, NAMES):
            stale |= accused(shape, file, counter)
        return stale
    versions = {position: entry.version for position, entry in file.entries.items()}
    old = outvoted(versions, shape.fragments)
    if old is None:
        return set(versions)
    # A heal cannot finish from corrupted fragments, so they do not outvote the one that it rebuilds.
    sources = [
        position for position in versions.keys() - old if file.entries[position].fault != "bad-file"
    ]
    has_begun = any(data_version(file.entries[position])[0] & BEING_HEALED for position in old)
    return set(versions if has_begun and len(sources) < shape.fragments else old)


def is_split(shape: SetShape, file: File, counter: int) -> bool:
    """Return whether the marks leave no copy to heal from."""
    if counter == DATA and file.is_directory:
        return False
    if shape.is_dispersed:
        return counter == DATA and outdated(shape, file) == file.copies.keys()
    sources = set(file.copies)
    if counter == DATA:
        sources -= {shape.arbiter}
    return bool(sources) and sources <= accused(shape, file, counter)


def is_unlistable(shape: SetShape, versions: Mapping[int, str]) -> bool:
    """Return whether too few bricks of a disperse set agree on the version of a directory."""
    is_known = len(versions) == len(shape.clients) and all(versions.values())
    return is_known and outvoted(versions, shape.fragments) is None


def outdated_directories(shape: SetShape, file: File) -> frozenset[int]:
    """Return the bricks of a disperse set whose directory clients ignore because of its version."""
    versions = {position: look.directory_version for position, look in file.copies.items()}
    if not all(versions.values()):
        return frozenset()
    return outvoted(versions, shape.fragments) or frozenset()


def is_listed(file: File) -> bool:
    return any(look.indexed for look in file.copies.values())


def is_dirty(file: File) -> bool:
    """Return whether a client left in the middle of a change. That mark names no stale copy."""
    return any(DIRTY in look.marks for look in file.copies.values())


def stale_names(shape: SetShape, looks: Mapping[int, Look]) -> set[int] | None:
    """Return the bricks whose names in the path's directory are outdated.

    The set is empty if self-heal cannot tell. Return None if the directory has no marks.
    """
    marks = [look.parent_marks for look in looks.values()]
    dirty = any(DIRTY in each for each in marks)
    if shape.is_dispersed:
        differ = len({look.parent_version for look in looks.values() if look.parent}) > 1
        return set(looks) if dirty or differ else None
    if stale := _accused(shape, marks, NAMES):
        return stale if len(stale) < len(shape.clients) else set()
    return set() if dirty else None


def self_heal_settles(shape: SetShape, looks: Mapping[int, Look]) -> bool:
    """Return whether self-heal is going to settle what a name stands for."""
    if (stale := stale_names(shape, looks)) is None:
        return False
    if not any(look.parent and look.parent_indexed for look in looks.values()):
        return False
    identities = {position: look.entry.identity for position, look in looks.items() if look.entry}
    foreign = not any(gfid for _, gfid in identities.values())
    if foreign and (shape.is_dispersed or stale.isdisjoint(identities)):
        return False  # Self-heal does not copy a file that has no gfid.
    return bool(stale) or len(set(identities.values())) <= 1
