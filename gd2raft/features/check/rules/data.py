"""Decides which copies of a file have the right data.

There are four kinds of evidence: the other copies, the marks of self-heal, the mark of bitrot
detection and bitrot signatures. The last three convict single copies. No kind outranks another, so
where they contradict each other, nothing is proven.
"""

from collections.abc import Collection, Iterator
from typing import Any

import msgspec

from gd2raft.core.copies.entries import BEING_HEALED, CHUNK_BYTES, DATA, Entry, SetShape
from gd2raft.features.check.rules import crashes, marks
from gd2raft.features.check.rules.comparisons import data_version, equal_to, holders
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
    usual = _current_fragment(shape, file)
    if usual is None:
        return _same_size(shape, file)
    current = {position for position, entry in entries.items() if _may_have_same_data(entry, usual)}
    current -= _unsigned(found, file)
    # Most of a damaged fragment is right, so it is a witness if nothing else verifies the others.
    others = current - _condemned(found, file)
    whole = [
        position for position in others if entries[position].size >= fragment_size(shape, usual)
    ]
    is_verified = len(whole) > shape.fragments or _matching(found, file) >= others
    return frozenset(others if is_verified else current)


def _may_have_same_data(entry: Entry, usual: Entry) -> bool:
    """Return whether a fragment may belong to the same data as a current one."""
    changes, file_size = data_version(entry)
    usual_changes, usual_file_size = data_version(usual)
    if file_size == usual_file_size and changes >= usual_changes:
        # A missed change of attributes does not matter, and a later write may hold nothing new.
        return True
    has_lost_attributes = not entry.encoding and not changes
    return has_lost_attributes and entry.size == usual.size


def rule(found: SetEvidence, file: File, chosen: Collection[int] = ()) -> Ruling:
    """Return the copies with the right data. `chosen` are those that an administrator trusts."""
    if found.shape.is_dispersed and file.is_regular:
        return _judge_fragments(found, file, frozenset(chosen))
    return _judge_replicas(found, file, min(chosen, default=None))


def marked_bad(file: File) -> set[int]:
    return {position for position, entry in file.entries.items() if entry.fault == "bad-file"}


def stale(shape: SetShape, file: File) -> set[int]:
    """Return the copies whose data self-heal would overwrite."""
    if shape.is_dispersed:
        return marks.outdated(shape, file)
    return marks.accused(shape, file, DATA) if file.is_regular else set()


def _condemned(found: SetEvidence, file: File) -> set[int]:
    """Return the copies with a mark of bitrot detection that no outdated signature explains."""
    condemned = set()
    for position in marked_bad(file):
        if not file.copies[position].signed or _is_signature_current(found, file, position):
            condemned.add(position)
    return condemned


def _unsigned(found: SetEvidence, file: File) -> set[int]:
    """Return the copies that contradict their signatures, if enough others match theirs."""
    if len(_matching(found, file)) < found.shape.fragments:
        return set()
    unsigned = set()
    for position, read in file.sums.items():
        if read.matches is False and _is_signature_current(found, file, position):
            unsigned.add(position)
    return unsigned


def _any_contradicts_signature(found: SetEvidence, file: File, copies: Collection[int]) -> bool:
    if not found.signatures_hold:
        return False
    return any(read.matches is False for position, read in file.sums.items() if position in copies)


def _matching(found: SetEvidence, file: File) -> set[int]:
    return {
        position for position, read in file.sums.items() if read.matches and found.signatures_hold
    }


def _is_signature_current(found: SetEvidence, file: File, position: int) -> bool:
    """Return whether a copy's signature is current. Bitrot detection does not see a punched hole."""
    return found.signatures_hold and not any(zeroed == position for zeroed, _ in file.vote.zeros)


def _judge_replicas(found: SetEvidence, file: File, source: int | None) -> Ruling:
    shape = found.shape
    vote = file.vote
    quorum = shape.quorum(data=file.is_regular)
    readable = holders(shape, file).keys() - vote.unreadable
    if source is not None and source in readable:
        return Ruling(equal_to(shape, file, source), CHOSEN)

    # First, marks and signatures rule single copies out.
    groups = {equal_to(shape, file, position) for position in readable}
    outdated = stale(shape, file)
    unsigned = _unsigned(found, file)
    if len(groups) == 1 and outdated >= readable:  # The marks are about changes that all have.
        outdated = set()
    left = readable - outdated - unsigned - _condemned(found, file)

    # If the remaining copies still differ, only a majority can decide among them.
    disputed = len([group for group in groups if group & left]) > 1
    unsuspected = disputed and left == readable
    if disputed and file.contents is not None and not vote.undecided and not outdated:
        left -= vote.wrong  # Each range has a majority, though not always the same one.
    elif disputed:
        for group in groups:
            if len(group) < quorum:
                left -= group
    if not left and unsuspected:
        longest = crashes.longest(found, file, readable)
        if longest is not None:
            return Ruling(equal_to(shape, file, longest), crashes.BEHIND)
    if not left:
        return Ruling()

    # The winner is proven only if no other evidence speaks against it.
    good = equal_to(shape, file, min(left))
    if any(len(group) >= quorum for group in groups - {good}):
        return Ruling(doubt=CONTRADICTED)
    if disputed and _first_range(file, min(good)) in found.unproven:
        return Ruling(doubt=SPREAD)
    if len(good) >= quorum or disputed:
        return Ruling(good, majority(shape, max(len(good), quorum), data=file.is_regular))
    if any((min(good), position) in vote.differing for position in vote.unreadable):
        return Ruling()  # What can still be read of a damaged copy disagrees, and may be right.
    if _any_contradicts_signature(found, file, good):
        return Ruling(doubt=UNSIGNED)
    return Ruling(good, SIGNED if unsigned else UNMARKED)


def _first_range(file: File, position: int) -> str:
    contents = file.contents or Contents()
    return f"{file.gfid} {contents.offset} {contents.digests.get(position)}"


def unproven(found: SetEvidence) -> Iterator[str]:
    """Name the data of the replicas that differ and are not proven, for the next check.

    Self-heal fills a new or missing copy from any other, so such data can gain the majority.
    """
    yield from found.unproven
    if not found.is_whole or found.shape.is_dispersed:
        return
    for file in found.files:
        if file.contents and file.contents.ranges:
            proven = {_first_range(file, position) for position in rule(found, file).good}
            yield from {_first_range(file, position) for position in file.contents.digests} - proven


def _judge_fragments(found: SetEvidence, file: File, chosen: frozenset[int]) -> Ruling:
    shape = found.shape
    vote = file.vote
    usual = _current_fragment(shape, file)
    if usual is None:
        return _judge_mixed_versions(shape, file, chosen)
    entries = file.entries
    compared = comparable(found, file) - vote.unreadable
    size = fragment_size(shape, usual)
    if len({entry.size for entry in entries.values()}) == 1 and not usual.version:
        size = usual.size
    current = entries.keys() - stale(shape, file) - vote.unreadable
    whole = frozenset(position for position in current if entries[position].size == size)
    if len(chosen) == shape.fragments and chosen <= whole - vote.wrong:
        return Ruling(chosen, CHOSEN, IRREVERSIBLE)
    good = whole & compared - vote.wrong
    surviving = crashes.surviving_fragments(found, good)
    if vote.undecided:
        good = surviving  # The parity cannot tell, so only a known crash can.
    if len(good) < shape.fragments:
        return Ruling()
    matching = _matching(found, file)
    proof = SIGNED if _unsigned(found, file) else majority(shape, len(good))
    unverified = len(compared) <= shape.fragments or vote.unverified or vote.undecided
    if size and unverified and not matching >= good:
        # Neither a spare fragment nor signatures confirm the data.
        if _any_contradicts_signature(found, file, good):
            return Ruling()
        proof = crashes.BEHIND if good == surviving else "no other fragments are intact"
        return Ruling(good, CHOSEN if chosen & good else proof, UNVERIFIED)
    return Ruling(good, CHOSEN if chosen & good else proof)


def _same_size(shape: SetShape, file: File) -> frozenset[int]:
    """Return the whole fragments that record the largest size, if they suffice for a read."""
    entries = file.entries
    longest = max(entries.values(), key=lambda entry: data_version(entry)[1])
    size = data_version(longest)[1], fragment_size(shape, longest)
    whole = {
        position
        for position, entry in entries.items()
        if (data_version(entry)[1], entry.size) == size
    }
    whole -= marked_bad(file)
    return frozenset(whole if len(whole) >= shape.fragments else ())


def _judge_mixed_versions(shape: SetShape, file: File, chosen: frozenset[int]) -> Ruling:
    """Judge fragments of which too few have the same version. Their data may fit nevertheless."""
    whole = _same_size(shape, file) - file.vote.unreadable
    vote = file.vote
    if len(chosen) == shape.fragments and chosen <= whole - vote.wrong:
        return Ruling(chosen, CHOSEN, IRREVERSIBLE)
    good = whole - vote.wrong
    if vote.undecided or len(good) < shape.fragments:
        return Ruling()
    if len(good) > shape.fragments or not file.entries[min(good)].size:
        return Ruling(good, majority(shape, len(good)))
    return Ruling(good, CHOSEN, UNVERIFIED) if chosen & good else Ruling(doubt=UNVERIFIED)


def _current_fragment(shape: SetShape, file: File) -> Entry | None:
    current = file.copies.keys() - marks.outdated(shape, file)
    return file.entries[min(current)] if len(current) >= shape.fragments else None


def fragment_size(shape: SetShape, entry: Entry) -> int:
    """Return the size that a fragment must have, by the file's size that it records."""
    file_size = data_version(entry)[1]
    stripe_bytes = CHUNK_BYTES * shape.fragments
    stripes = (file_size + stripe_bytes - 1) // stripe_bytes
    return stripes * CHUNK_BYTES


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
        usable = good  # An administrator may trust a copy that bitrot detection has marked.
    if len(usable) < needed:
        yield _problem(found, file, entries.keys(), doubt=ruling.doubt)
        return
    # Self-heal cannot act on marks that accuse every good copy, so the repair replaces them.
    overruled = marks.is_split(shape, file, DATA) or usable <= outdated
    if overruled and usable == entries.keys() and not shape.is_dispersed:
        usable = frozenset({min(usable)})  # Marks against the others end the split-brain.
    if not overruled:
        usable -= outdated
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
        readable = {
            position for position in usable if not data_version(entries[position])[0] & BEING_HEALED
        }
        newest = max(readable or usable, key=lambda position: entries[position].version)
        behind = {
            position for position in usable if entries[position].version != entries[newest].version
        }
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
    sizes_differ = len({entry.size for entry in entries.values()}) > 1
    if kind:
        detail = FAULTS[kind]
    elif len(entries) < shape.fragments:
        kind = "missing"
        detail = "too few fragments are left to read it"
    elif marks.is_split(shape, file, DATA):
        kind = "split-brain"
        detail = "clients changed the contents of each copy while the other was unreachable"
        if shape.is_dispersed:
            detail = "too few fragments have the same version"
    elif stale(shape, file) >= set(bad):
        kind = "unhealed"
        detail = "it is marked for self-heal, but is not on self-heal's list"
    elif not file.is_regular:
        kind = "contents"
        detail = "the link has different targets"
    elif shape.is_dispersed and not sizes_differ and not _unsigned(found, file).isdisjoint(bad):
        kind = "fragment"
        detail = "the contents do not match their bitrot signature"
    elif sizes_differ or not file.contents or not file.contents.ranges:
        kind = "size"
        detail = "the copies have different sizes"
    else:
        kind = "fragment" if shape.is_dispersed else "contents"
        detail = f"the contents differ, first in the MiB at offset {file.contents.offset}"
    return verdict(kind, detail, bad, doubt=doubt, question="data")
