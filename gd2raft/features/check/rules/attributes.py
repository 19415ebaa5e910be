"""Decides which copies of a file have the right owner, mode and extended attributes.

The size of a sharded file is one of these attributes, and an arbiter has no vote on it.
"""

import statistics
from collections.abc import Collection, Hashable, Iterator

from gd2raft.core.copies.entries import METADATA, SetShape
from gd2raft.features.check.rules import crashes, marks
from gd2raft.features.check.rules.contents import outvoted
from gd2raft.features.check.rules.data import CONTRADICTED, UNMARKED, Ruling
from gd2raft.features.check.rules.evidence import File, SetEvidence
from gd2raft.features.check.rules.names import majority
from gd2raft.features.check.rules.verdicts import CHOSEN, Verdict, verdict

ANY_RANGES = "only the hash ranges differ, and any will do"


def _values(file: File) -> dict[int, Hashable]:
    known = all(entry.encoding is not None for entry in file.entries.values())
    return {
        position: (e.mode, e.attributes, known and e.encoding)
        for position, e in file.entries.items()
    }


def _stale(shape: SetShape, file: File) -> set[int]:
    """Return the copies that are marked as behind. Marks against all copies single out none."""
    if shape.is_dispersed:
        stale = marks.outdated(shape, file)
    else:
        stale = marks.accused(shape, file, METADATA)
    return set() if stale >= file.copies.keys() else stale


def rule(found: SetEvidence, file: File, chosen: Collection[int] = ()) -> Ruling:
    shape = found.shape
    values = _values(file)
    stale = _stale(found.shape, file)

    def like(source: int) -> frozenset[int]:
        return frozenset(position for position, value in values.items() if value == values[source])

    lengths = {look.length for position, look in file.copies.items() if position != shape.arbiter}
    sizes_differ = len(lengths) > 1
    silent = {shape.arbiter} if sizes_differ else set()
    sources = (values.keys() & set(chosen)) - silent
    if sources:
        return Ruling(like(min(sources)), CHOSEN)
    if len(set(values.values())) == 1:
        return Ruling(frozenset(values), "the copies are equal")
    if marks.is_split(shape, file, METADATA):
        return Ruling()
    # A copy that has lost its gfid has probably lost its other attributes with it.
    bare = {
        position
        for position, entry in file.entries.items()
        if not entry.gfid and not file.is_foreign
    }
    voters = {
        position: value
        for position, value in values.items()
        if position not in {*stale, *silent, *bare}
    }
    quorum = shape.quorum(data=sizes_differ)
    wrong = outvoted(voters, quorum) if voters else None
    if wrong is None:  # No set of attributes has a majority.
        owning = _copies_with_usual_owner(file)
        if owning == values.keys() or (len(owning) >= quorum and not stale):
            source = max(owning, key=lambda position: file.entries[position].placement)
            proof = ANY_RANGES if owning == values.keys() else majority(shape, len(owning))
            return Ruling(like(source), proof)
        if not stale and (witness := crashes.witness(found, values)) is not None:
            return Ruling(like(witness), crashes.BEHIND)
        return Ruling()
    good = like(min(voters.keys() - wrong))
    if (
        len(good) < quorum
        and len({file.copies[position].owner for position in good | (bare - stale)}) > 1
    ):
        return Ruling()  # The owner and the mode are not lost with the extended attributes.
    if good <= {shape.arbiter} and len({look.length for look in file.copies.values()}) > 1:
        return Ruling()  # An arbiter alone must not decide the length of a sharded file.
    if any(len(like(position) - bare - silent) >= quorum for position in values.keys() - good):
        return Ruling(doubt=CONTRADICTED)
    return Ruling(good, majority(shape, len(good)) if len(good) >= quorum else UNMARKED)


def _copies_with_usual_owner(file: File) -> set[int]:
    """Return the copies with the most common owner and mode, if nothing else that shows differs."""
    visible = {look.visible for look in file.copies.values()}
    if len(visible) > 1 or "" in visible:
        return set()
    usual = statistics.mode(look.owner for look in file.copies.values())
    return {position for position, look in file.copies.items() if look.owner == usual}


def actions(shape: SetShape, file: File, ruling: Ruling) -> Iterator[Verdict]:
    kind = "metadata"
    detail = "the extended attributes differ"
    owners = dict.fromkeys(look.owner for look in file.copies.values())
    lengths = dict.fromkeys(str(look.length) for look in file.copies.values())
    if len(owners) > 1:
        detail = f"the mode or owner differs ({' and '.join(owners)})"
    elif len(lengths) > 1:
        detail = f"the size of the sharded file differs ({' and '.join(lengths)} bytes)"
    good = ruling.good
    if marks.is_split(shape, file, METADATA):
        kind = "split-brain"
        detail = "clients changed the attributes of each copy while the other was unreachable"
        if good == file.copies.keys() and len(good) > 1:
            good = frozenset({min(good)})  # Marks against the others end the split-brain.
    bad = file.copies.keys() - good
    about = {"proof": ruling.proof, "doubt": ruling.doubt, "question": "attributes"}
    if bad:
        yield verdict(kind, detail, bad, "attributes" if good else "", good, **about)
