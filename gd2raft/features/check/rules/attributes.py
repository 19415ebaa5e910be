"""Decides which copies of a file have the right owner, mode and extended attributes.

The size of a sharded file is one of these attributes, and an arbiter has no vote on it.
"""

from __future__ import annotations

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
    return {at: (e.mode, e.attributes, known and e.encoding) for at, e in file.entries.items()}


def _stale(shape: SetShape, file: File) -> set[int]:
    stale = (
        marks.outdated(shape, file) if shape.is_dispersed else marks.accused(shape, file, METADATA)
    )
    return set() if stale >= file.copies.keys() else stale


def rule(found: SetEvidence, file: File, chosen: Collection[int] = ()) -> Ruling:
    shape = found.shape
    values = _values(file)
    stale = _stale(found.shape, file)

    def like(source: int) -> frozenset[int]:
        return frozenset(at for at, value in values.items() if value == values[source])

    sizes_differ = len({k.length for at, k in file.copies.items() if at != shape.arbiter}) > 1
    silent = {shape.arbiter} if sizes_differ else set()
    if sources := sorted(values.keys() & set(chosen) - silent):
        return Ruling(like(sources[0]), CHOSEN)
    if len(set(values.values())) == 1:
        return Ruling(frozenset(values), "the copies are equal")
    if marks.is_split(shape, file, METADATA):
        return Ruling()
    # A copy that has lost its gfid has probably lost its other attributes with it.
    bare = {at for at, entry in file.entries.items() if not entry.gfid and not file.is_foreign}
    voters = {at: value for at, value in values.items() if at not in {*stale, *silent, *bare}}
    quorum = shape.quorum(data=sizes_differ)
    if not voters or (wrong := outvoted(voters, quorum)) is None:
        owning = _with_usual_owner(file)
        if owning == values.keys() or (len(owning) >= quorum and not stale):
            source = max(owning, key=lambda at: file.entries[at].placement)
            proof = ANY_RANGES if owning == values.keys() else majority(shape, len(owning))
            return Ruling(like(source), proof)
        if not stale and (witness := crashes.witness(found, values)) is not None:
            return Ruling(like(witness), crashes.BEHIND)
        return Ruling()
    good = like(min(voters.keys() - wrong))
    if len(good) < quorum and len({file.copies[at].owner for at in good | (bare - stale)}) > 1:
        return Ruling()  # The owner and the mode are not lost with the extended attributes.
    if good <= {shape.arbiter} and len({look.length for look in file.copies.values()}) > 1:
        return Ruling()
    if any(len(like(at) - bare - silent) >= quorum for at in values.keys() - good):
        return Ruling(doubt=CONTRADICTED)
    return Ruling(good, majority(shape, len(good)) if len(good) >= quorum else UNMARKED)


def _with_usual_owner(file: File) -> set[int]:
    """Return the copies with the most common owner and mode, if nothing else that shows differs."""
    visible = {look.visible for look in file.copies.values()}
    if len(visible) > 1 or "" in visible:
        return set()
    usual = statistics.mode(look.owner for look in file.copies.values())
    return {at for at, look in file.copies.items() if look.owner == usual}


def actions(shape: SetShape, file: File, ruling: Ruling) -> Iterator[Verdict]:
    kind = "metadata"
    detail = "the extended attributes differ"
    if len(owners := dict.fromkeys(look.owner for look in file.copies.values())) > 1:
        detail = f"the mode or owner differs ({' and '.join(owners)})"
    elif len(lengths := dict.fromkeys(str(look.length) for look in file.copies.values())) > 1:
        detail = f"the size of the sharded file differs ({' and '.join(lengths)} bytes)"
    good = ruling.good
    if marks.is_split(shape, file, METADATA):
        kind = "split-brain"
        detail = "clients changed the attributes of each copy while the other was unreachable"
        good = frozenset({min(good)}) if good == file.copies.keys() and len(good) > 1 else good
    bad = file.copies.keys() - good
    about = {"proof": ruling.proof, "doubt": ruling.doubt, "question": "attributes"}
    if bad:
        yield verdict(kind, detail, bad, "attributes" if good else "", good, **about)
