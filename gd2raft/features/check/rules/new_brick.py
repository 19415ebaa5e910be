"""Decides what a new brick lacks at one path, from the bricks that were in its set before.

A new brick has no authority, so it simply gets what the others agree on. Any other difference is
damage, about which only a check with its full rules can decide.
"""

import enum
from collections.abc import Mapping

from msgspec.structs import replace

from gd2raft.core.copies.entries import Entry, SetShape
from gd2raft.features.check.rules import marks
from gd2raft.features.check.rules.evidence import File, SetEvidence, look_alike
from gd2raft.features.check.rules.verdicts import Remedy, Verdict, verdict


class State(enum.Enum):
    EQUAL = "equal"
    HEALING = "healing"  # Self-heal is going to bring the new brick up to date.
    DISPUTED = "disputed"


def judge(found: SetEvidence, own: int) -> State | Verdict:
    """Return the state of the path on the new brick `own`, or the action that completes it."""
    if own in found.awaited:
        return State.HEALING
    if not found.files:
        return State.EQUAL
    stale = _marked_as_stale(found)
    if own in stale:
        return State.HEALING
    current = found.looks.keys() - stale - {own}
    others = current - found.unfilled
    if not _can_supply(found.shape, others):
        # The other bricks are new too, so those that have the file are its only sources.
        others |= {position for position in current if found.looks[position].entry}
    files = {found.named_at(position) is not None for position in others}
    if True not in files:
        has_surplus = found.named_at(own) is not None and bool(others)
        return State.DISPUTED if has_surplus else State.EQUAL
    file = found.named_at(min(others))
    if file is None or file.is_foreign or not file.named.issuperset(others):
        return State.DISPUTED
    return _judge_copies(found, file, own, others)


def _marked_as_stale(found: SetEvidence) -> set[int]:
    """Return the bricks whose names in the path's directory are waiting for self-heal.

    A dirty mark alone does not count, because a busy directory always has one.
    """
    looks = found.looks
    identities = {look.entry and look.entry.identity for look in looks.values()}
    if len(identities) == 1 or not any(look.parent_indexed for look in looks.values()):
        return set()
    if not found.shape.is_dispersed:
        return marks.stale_names(found.shape, looks) or set()
    versions = {position: int(look.parent_version or "0", 16) for position, look in looks.items()}
    return {position for position, own in versions.items() if own < max(versions.values())}


def _judge_copies(found: SetEvidence, file: File, own: int, others: set[int]) -> State | Verdict:
    shape = found.shape
    outdated = marks.outdated(shape, file)
    if outdated.issuperset(file.copies):  # Self-heal has no source.
        return State.DISPUTED
    sources = {position: file.entries[position] for position in sorted(others - outdated)}
    is_outdated = own in outdated or own in marks.outdated_directories(shape, file)
    if is_outdated and own in file.named:
        return State.HEALING if marks.is_listed(file) else _action(file, own, sources, "index")
    if own in file.named and _are_alike(shape, sources | {own: file.entries[own]}):
        return State.EQUAL
    is_interrupted = marks.is_dirty(file) and marks.is_listed(file) and not file.is_directory
    if is_interrupted and own in file.named:
        return State.HEALING
    if not _can_supply(shape, set(sources)) or not _are_alike(shape, sources):
        return State.DISPUTED
    remedy = _remedy(found, file, own, sources[min(sources)])
    good = [position for position in sources if position != shape.arbiter]
    return _action(file, own, dict.fromkeys(good), remedy) if remedy else State.DISPUTED


def _remedy(found: SetEvidence, file: File, own: int, wanted: Entry) -> Remedy:
    if own not in file.named:
        parents = {look.parent for look in found.looks.values()}
        if found.looks[own].entry is not None or len(parents) > 1:
            return ""
        return "name" if own in file.copies else "create"
    entry = file.entries[own]
    # After a crash, the new brick may have a change that its source has lost.
    if found.crashed or entry.fault or entry.gfid != wanted.gfid:
        return ""
    if entry.is_regular and entry.size < wanted.size and own != found.shape.arbiter:
        return "data"
    has_other_attributes = (entry.mode, entry.attributes) != (wanted.mode, wanted.attributes)
    return "attributes" if has_other_attributes else ""


def _action(file: File, own: int, sources: Mapping[int, object], remedy: Remedy) -> Verdict:
    detail = "the new brick has not received it"
    return verdict(
        "missing", detail, [own], remedy, sources, gfid=file.gfid, directory=file.is_directory
    )


def _can_supply(shape: SetShape, positions: set[int]) -> bool:
    return len(positions - {shape.arbiter}) >= shape.fragments


def _are_alike(shape: SetShape, entries: Mapping[int, Entry]) -> bool:
    """Compare as a quick check does. Marks against a brick that is offline make no difference."""
    plain = {
        position: replace(entries[position], accuses=False, digest="")
        for position in sorted(entries)
    }
    return bool(plain) and look_alike(shape, plain, len(plain))
