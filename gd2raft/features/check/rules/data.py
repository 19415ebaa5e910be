"""Decides which copies of a file have the right data.

There are four kinds of evidence: the other copies, the marks of self-heal, the mark of bitrot
detection and bitrot signatures. The last three convict single copies. No kind outranks another, so
where they contradict each other, nothing is proven.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator
from typing import Any

import msgspec

from gd2raft.core.copies.entries import BEING_HEALED, CHUNK_BYTES, DATA, Entry, SetShape
from gd2raft.features.check.rules import crashes, marks
from gd2raft.features.check.rules.comparisons import data_version, equal_to, holders, is_ahead
from gd2raft.features.check.rules.contents import Contents
from gd2raft.features.check.rules.evidence import File, SetEvidence
from gd2raft.features.check.rules.names import majority
from gd2raft.features.check.rules.verdicts import CHOSEN, UNVERIFIED, Remedy, Verdict, verdict

IRREVERSIBLE = (
    "A wrong choice cannot be undone, because a kept fragment alone is not the file. "
    "Read the file from these bricks first."
)
CONTRADICTED = "Most copies agree, but marks or bitrot signatures say that they are the wrong ones."
SPREAD = "Most copies agree, but they did not at an earlier check, so self-heal may have spread bad data."
UNSIGNED = "The only remaining copy does not match its bitrot signature."
SIGNED = "only the trusted data matches its bitrot signature"
UNMARKED = "no fault is known there"


class Ruling(msgspec.Struct, frozen=True):
    """`good` are the copies with the right data, and it is empty if that is unknown."""

    good: frozenset[int] = frozenset()
    proof: str = ""
    doubt: str = ""


def comparable(found: SetEvidence, file: File) -> frozenset[int]:
    """Return the copies whose contents must be compared. This can change once `sums` is known."""
    shape = found.shape
    entries = holders(found.shape, file)
    if not file.is_regular:
        return frozenset()
    if not shape.is_dispersed:
        return frozenset(entries)
    if (usual := _current_fragment(shape, file)) is None:
        return _same_size(shape, file)
    # A fragment that has only lost its attributes, or missed a change of them, is still a witness.
    # One that records a later write is compared too, because it may hold nothing new.
    current = {
        at
        for at, entry in entries.items()
        if data_version(entry) == data_version(usual)
        or (is_ahead(entry, usual) and data_version(entry)[1] == data_version(usual)[1])
        or (entry.size == usual.size and not entry.encoding and not data_version(entry)[0])
    }
    current -= _unsigned(found, file)
    # Most of a damaged fragment is right, so it is a witness if nothing else verifies the others.
    others = current - _condemned(found, file)
    whole = [at for at in others if entries[at].size >= fragment_size(shape, usual)]
    is_verified = len(whole) > shape.fragments or _matching(found, file) >= others
    return frozenset(others if is_verified else current)


def rule(found: SetEvidence, file: File, chosen: Collection[int] = ()) -> Ruling:
    if found.shape.is_dispersed and file.is_regular:
        return _fragments(found, file, frozenset(chosen))
    return _replicas(found, file, min(chosen, default=None))


def marked_bad(file: File) -> set[int]:
    return {at for at, entry in file.entries.items() if entry.fault == "bad-file"}


def stale(shape: SetShape, file: File) -> set[int]:
    if shape.is_dispersed:
        return marks.outdated(shape, file)
    return marks.accused(shape, file, DATA) if file.is_regular else set()


def _condemned(found: SetEvidence, file: File) -> set[int]:
    """Return the copies with a mark of bitrot detection that no outdated signature explains."""
    return {at for at in marked_bad(file) if not file.copies[at].signed or _holds(found, file, at)}


def _unsigned(found: SetEvidence, file: File) -> set[int]:
    """Return the copies that contradict their signatures, if enough others match theirs."""
    if len(_matching(found, file)) < found.shape.fragments:
        return set()
    return {
        at for at, read in file.sums.items() if read.matches is False and _holds(found, file, at)
    }


def _matching(found: SetEvidence, file: File) -> set[int]:
    return {at for at, read in file.sums.items() if read.matches and found.signatures_hold}


def _holds(found: SetEvidence, file: File, at: int) -> bool:
    """Return whether a copy's signature is current. Bitrot detection does not see a punched hole."""
    return found.signatures_hold and not any(zeroed == at for zeroed, _ in file.vote.zeros)


def _replicas(found: SetEvidence, file: File, source: int | None) -> Ruling:
    shape = found.shape
    vote = file.vote
    quorum = found.shape.quorum(data=file.is_regular)
    readable = holders(shape, file).keys() - vote.unreadable
    if source is not None and source in readable:
        return Ruling(equal_to(shape, file, source), CHOSEN)
    groups = {equal_to(shape, file, at) for at in readable}
    outdated = stale(shape, file)
    unsigned = _unsigned(found, file)
    if len(groups) == 1 and outdated >= readable:  # The marks are about changes that all have.
        outdated = set()
    left = readable - outdated - unsigned - _condemned(found, file)
    disputed = sum(bool(group & left) for group in groups) > 1
    unsuspected = disputed and left == readable
    if disputed and file.contents is not None and not vote.undecided and not outdated:
        left -= vote.wrong
    elif disputed:
        left = {at for group in groups if len(group) >= quorum for at in group & left}
    if not left and unsuspected and (longest := crashes.longest(found, file, readable)) is not None:
        return Ruling(equal_to(shape, file, longest), crashes.BEHIND)
    if not left:
        return Ruling()
    good = equal_to(shape, file, min(left))
    if any(len(group) >= quorum for group in groups - {good}):
        return Ruling(doubt=CONTRADICTED)
    if disputed and _first_range(file, min(good)) in found.unproven:
        return Ruling(doubt=SPREAD)
    if len(good) >= quorum or disputed:
        return Ruling(good, majority(shape, max(len(good), quorum), data=file.is_regular))
    if any((min(good), at) in vote.differing for at in vote.unreadable):
        return Ruling()
    if found.signatures_hold and any(
        at in file.sums and file.sums[at].matches is False for at in good
    ):
        return Ruling(doubt=UNSIGNED)
    return Ruling(good, SIGNED if unsigned else UNMARKED)


def _first_range(file: File, at: int) -> str:
    contents = file.contents or Contents()
    return f"{file.gfid} {contents.offset} {contents.digests.get(at)}"


def unproven(found: SetEvidence) -> Iterator[str]:
    """Name the data of the replicas that differ and are not proven, for the next check.

    Self-heal fills a new or missing copy from any other, so such data can gain the majority.
    """
    yield from found.unproven
    for file in found.files if found.is_whole and not found.shape.is_dispersed else ():
        if file.contents and file.contents.ranges:
            proven = {_first_range(file, at) for at in rule(found, file).good}
            yield from {_first_range(file, at) for at in file.contents.digests} - proven


def _fragments(found: SetEvidence, file: File, chosen: frozenset[int]) -> Ruling:
    shape = found.shape
    vote = file.vote
    if (usual := _current_fragment(shape, file)) is None:
        return _of_mixed_versions(shape, file, chosen)
    entries = file.entries
    compared = comparable(found, file) - vote.unreadable
    size = fragment_size(shape, usual)
    if len({entry.size for entry in entries.values()}) == 1 and not usual.version:
        size = usual.size
    current = entries.keys() - stale(shape, file) - vote.unreadable
    whole = frozenset(at for at in current if entries[at].size == size)
    if len(chosen) == shape.fragments and chosen <= whole - vote.wrong:
        return Ruling(chosen, CHOSEN, IRREVERSIBLE)
    good = whole & compared - vote.wrong
    surviving = crashes.surviving_fragments(found, good)
    good = surviving if vote.undecided else good
    if len(good) < shape.fragments:
        return Ruling()
    matching = _matching(found, file)
    proof = SIGNED if _unsigned(found, file) else majority(shape, len(good))
    unverified = len(compared) <= shape.fragments or vote.unverified or vote.undecided
    if size and unverified and not matching >= good:
        if found.signatures_hold and any(
            file.sums[at].matches is False for at in good & file.sums.keys()
        ):
            return Ruling()
        proof = crashes.BEHIND if good == surviving else "no other fragments are intact"
        return Ruling(good, CHOSEN if chosen & good else proof, UNVERIFIED)
    return Ruling(good, CHOSEN if chosen & good else proof)


def _same_size(shape: SetShape, file: File) -> frozenset[int]:
    """Return the whole fragments that record the largest size, if they suffice for a read."""
    entries = file.entries
    longest = max(entries.values(), key=lambda entry: data_version(entry)[1])
    size = data_version(longest)[1], fragment_size(shape, longest)
    whole = {at for at, entry in entries.items() if (data_version(entry)[1], entry.size) == size}
    whole -= marked_bad(file)
    return frozenset(whole if len(whole) >= shape.fragments else ())


def _of_mixed_versions(shape: SetShape, file: File, chosen: frozenset[int]) -> Ruling:
    """Judge fragments of which too few have the same version. Their data may fit nevertheless."""
    whole = _same_size(shape, file) - file.vote.unreadable
    vote = file.vote
    if len(chosen) == shape.fragments and chosen <= whole - vote.wrong:
        return Ruling(chosen, CHOSEN, IRREVERSIBLE)
    if vote.undecided or len(good := whole - vote.wrong) < shape.fragments:
        return Ruling()
    if len(good) > shape.fragments or not file.entries[min(good)].size:
        return Ruling(good, majority(shape, len(good)))
    return Ruling(good, CHOSEN, UNVERIFIED) if chosen & good else Ruling(doubt=UNVERIFIED)


def _current_fragment(shape: SetShape, file: File) -> Entry | None:
    current = file.copies.keys() - marks.outdated(shape, file)
    return file.entries[min(current)] if len(current) >= shape.fragments else None


def fragment_size(shape: SetShape, entry: Entry) -> int:
    """Return the size that a fragment must have, by the file's size that it records."""
    return -(-data_version(entry)[1] // (CHUNK_BYTES * shape.fragments)) * CHUNK_BYTES


def actions(found: SetEvidence, file: File, ruling: Ruling) -> Iterator[Verdict]:
    """Yield what gives every copy the data of the good ones, or the problem if there are none."""
    shape = found.shape
    entries = holders(found.shape, file)
    marked = marked_bad(file)
    good = ruling.good
    outdated = stale(shape, file)
    usable = good - marked
    needed = shape.fragments if file.is_regular else 1
    if len(usable) < needed and ruling.proof == CHOSEN:
        usable = good
    if len(usable) < needed:
        yield _problem(found, file, entries.keys(), doubt=ruling.doubt)
        return
    overruled = marks.is_split(shape, file, DATA) or usable <= outdated
    if overruled and usable == entries.keys() and not shape.is_dispersed:
        usable = frozenset({min(usable)})  # Marks against the others end the split-brain.
    usable = usable if overruled else usable - outdated
    about: dict[str, Any] = {
        "good": usable,
        "proof": ruling.proof,
        "doubt": ruling.doubt,
        "question": "data",
    }
    replaced = {"unreadable": file.vote.unreadable, "bad-file": marked - file.vote.unreadable}
    for kind, bad in replaced.items():
        if bad - usable:
            yield verdict(kind, FAULTS[kind], bad - usable, "rebuild", **about)
        if bad & usable:
            yield verdict(kind, FAULTS[kind], bad & usable, "unmark", **about)
    wrong = entries.keys() - good - marked - file.vote.unreadable
    if overruled and shape.is_dispersed:
        readable = {at for at in usable if not data_version(entries[at])[0] & BEING_HEALED}
        newest = max(readable or usable, key=lambda at: entries[at].version)
        behind = {at for at in usable if entries[at].version != entries[newest].version}
        problem = _problem(found, file, behind)
        yield verdict(problem.kind, problem.detail, behind, "align", **about | {"good": [newest]})
    if overruled:
        wrong = entries.keys() - usable - marked - file.vote.unreadable
    elif marks.is_listed(file):  # Self-heal already has these on its list.
        wrong -= outdated
    if wrong:
        problem = _problem(found, file, wrong)
        remedy: Remedy = "data" if file.is_regular else "rebuild"
        yield verdict(problem.kind, problem.detail, wrong, remedy, **about)


FAULTS = {
    "unreadable": "the disk cannot read it",
    "bad-file": "bitrot detection has marked it as corrupted",
}


def _problem(found: SetEvidence, file: File, bad: Collection[int], doubt: str = "") -> Verdict:
    """Name the damage of the copies `bad`."""
    shape = found.shape
    entries = holders(found.shape, file)
    faulty = {"unreadable": file.vote.unreadable, "bad-file": marked_bad(file)}
    kind = next((kind for kind, bricks in faulty.items() if not bricks.isdisjoint(bad)), "")
    if kind:
        detail = FAULTS[kind]
    elif len(entries) < shape.fragments:
        kind = "missing"
        detail = "too few fragments are left to read it"
    elif marks.is_split(shape, file, DATA):
        kind = "split-brain"
        detail = "clients changed the contents of each copy while the other was unreachable"
        detail = "too few fragments have the same version" if shape.is_dispersed else detail
    elif stale(shape, file) >= set(bad):
        kind = "unhealed"
        detail = "it is marked for self-heal, but is not on self-heal's list"
    elif not file.is_regular:
        kind = "contents"
        detail = "the link has different targets"
    elif len({entry.size for entry in entries.values()}) > 1 or not (
        file.contents and file.contents.ranges
    ):
        kind = "size"
        detail = "the copies have different sizes"
    else:
        kind = "fragment" if shape.is_dispersed else "contents"
        detail = f"the contents differ, first in the MiB at offset {file.contents.offset}"
    return verdict(kind, detail, bad, doubt=doubt, question="data")
