"""States what an action takes out of the volume. Giving something up needs an administrator's choice."""

from __future__ import annotations

import hashlib
from collections.abc import Iterator
from typing import NamedTuple

from msgspec.structs import replace

from gd2raft.core.copies.entries import RANGE_BYTES, Look
from gd2raft.features.check.rules import comparisons
from gd2raft.features.check.rules.evidence import File, SetEvidence
from gd2raft.features.check.rules.verdicts import UNVERIFIED, Loss, Verdict

SHORTER = "A repair would shorten the file, and a power cut can shorten several copies alike."
ZEROS = "A repair would replace data with zeros, which a power cut can leave in several copies."
ONLY_COPY = "A repair would remove something that exists nowhere else."
NEWER = "A repair would replace a copy that was written later than the others."
RESTORED = "It was restored into the brick, and may differ from the file that it replaced."
UNWITNESSED = "The copies that agree are all on bricks that have crashed or are still being filled."
NO_ROOM = "A brick has too little free space for the repair."
NO_SOURCE = "The copy cannot serve as the file."


class Cost(NamedTuple):
    """What an action gives up, why that needs a choice if it does, and what identifies it."""

    loss: Loss = ""
    risk: str = ""
    basis: object = None


def admit(found: SetEvidence, file: File | None, proposed: Verdict) -> Iterator[Verdict]:
    """Yield an action with its loss, or without its remedy if it must not run.

    `file` is the file that keeps the name.
    """
    if not proposed.remedy:
        yield proposed
        return
    loss, _, basis = _cost(found, file, proposed)
    if loss:
        proposed = replace(proposed, loss=loss, basis=_digest(basis) + _read(found, proposed))
    if refusal := objection(found, file, proposed):
        yield _withdrawn(file, proposed, refusal)
    elif file is None or _has_room(found, file, proposed):
        yield proposed
    elif (
        proposed.remedy == "rebuild"
        and proposed.kind == "bad-file"
        and not found.shape.is_dispersed
    ):
        yield from _in_place(found, file, proposed)
    else:
        yield replace(proposed, remedy="", doubt=NO_ROOM, question="")


def objection(found: SetEvidence, file: File | None, action: Verdict) -> str:
    """Return why an action must not run, or "" if it may."""
    if refusal := _refusal(found, file, action):
        return refusal
    if action.chosen:
        return ""
    if risk := _cost(found, file, action).risk:
        return risk
    if file is not None and _is_unwitnessed(found, file, action):
        return UNWITNESSED
    return ""


def _is_unwitnessed(found: SetEvidence, file: File, action: Verdict) -> bool:
    """Return whether bricks that may all have lost the same change would undo it on another one."""
    if not action.good or found.witnesses.intersection(action.good):
        return False
    source, replaced = action.good[0], file.copies.keys() & set(action.bad)
    if action.remedy == "attributes":
        return any(_may_have_newer_attributes(file, at, source) for at in replaced)
    if action.remedy in ("data", "rebuild"):
        overwritten = file.vote.conflicting - file.vote.zeros
        return any((at, source) in overwritten for at in replaced)
    return False


def _may_have_newer_attributes(file: File, at: int, source: int) -> bool:
    own, theirs = file.entries[at], file.entries[source]
    if own.mode == theirs.mode and own.attributes == theirs.attributes:
        return False
    if file.copies[at].owner != file.copies[source].owner:
        return True
    # The length of a sharded file is an attribute too. A copy with a smaller one is merely behind.
    return file.copies[at].length >= file.copies[source].length


def _withdrawn(file: File | None, proposed: Verdict, why: str) -> Verdict:
    bad = proposed.bad
    if why in (SHORTER, ZEROS, NEWER, UNWITNESSED) and file is not None:
        bad = tuple(sorted({*proposed.bad, *proposed.good}))
    return replace(proposed, bad=bad, remedy="", doubt=why, loss="", basis="")


def _refusal(found: SetEvidence, file: File | None, action: Verdict) -> str:
    """Return why not even a choice permits an action, or why a doubt needs one."""
    if action.remedy == "remove" and action.directory:
        # A check lists the contents of a directory one by one only if a minority has it.
        if len(action.bad) >= found.shape.quorum():
            return ONLY_COPY
    elif action.remedy in ("adopt", "import") and file is not None:
        if any(look.shards for look in file.copies.values()):
            return NO_SOURCE
        if action.remedy == "import" and len(action.bad) > 1 and not action.chosen:
            return NO_SOURCE
    elif action.doubt == UNVERIFIED and not _may_stay_unverified(found, action):
        return UNVERIFIED
    return ""


def _may_stay_unverified(found: SetEvidence, action: Verdict) -> bool:
    if action.chosen or action.kind == "unhealed":
        return True
    redundancy = len(found.shape.clients) - found.shape.fragments
    if redundancy <= 1:  # No lost fragment could ever be rebuilt from verified data.
        return True
    # A crash that explains the damage casts no doubt on the other bricks.
    return found.crashed.issuperset(action.bad) and found.witnesses == set(action.good)


def _cost(found: SetEvidence, file: File | None, action: Verdict) -> Cost:
    if action.remedy == "remove":
        return _cost_of_removing(found, file, action)
    if file is None:
        return Cost()
    if action.remedy in ("data", "rebuild"):
        return _cost_of_overwriting(found, file, action)
    if action.remedy == "attributes" and _hides_data(found, file, action):
        return Cost("version", SHORTER, [file.copies[at].length for at in action.bad])
    if action.remedy == "relink":
        return _cost_of_relinking(found, file, action)
    return Cost()


def _cost_of_removing(found: SetEvidence, kept: File | None, action: Verdict) -> Cost:
    lost = {_lost_with_entry(found, kept, at) for at in action.bad}
    basis = [_state(found.looks[at]) for at in action.bad]
    if "file" in lost:
        return Cost("file", ONLY_COPY, basis)
    if "name" in lost:
        return Cost("name", ONLY_COPY, basis)
    return Cost()


def _lost_with_entry(found: SetEvidence, kept: File | None, at: int) -> Loss:
    """Return what is lost if a brick's entry goes, while the name leads to `kept` or to nothing."""
    shape, look, file = found.shape, found.looks[at], found.named_at(at)
    assert file is not None and look.entry is not None
    if file.is_pointer:
        return ""
    if file.is_directory:
        return "file"
    elsewhere = (copy for brick, copy in file.copies.items() if brick not in file.named)
    has_other_name = look.names > 1 or any(copy.names for copy in elsewhere)
    if kept is None:
        return "name" if has_other_name else "file"
    if has_other_name or comparisons.same_data(shape, kept, file):
        return ""
    if not file.is_regular or len(comparisons.holders(shape, file)) >= shape.fragments:
        return "file"
    if file.is_foreign and look.entry.size > 0 and not look.entry.encoding:
        return "file"  # It was put into the brick directly, so it is whole and not a fragment.
    return ""  # Too few bricks have its data for anyone to read it.


def _cost_of_overwriting(found: SetEvidence, file: File, action: Verdict) -> Cost:
    digests = sorted(file.contents.digests.items()) if file.contents else None
    basis: object = digests, sorted(file.vote.differing)
    if found.shape.is_dispersed and action.kind == "bad-file":
        # Whether a corrupted fragment is compared depends on the others' versions and signatures.
        basis = [_state(found.looks[at]) for at in action.bad]
    if risk := _risk_of_overwriting(found, file, action):
        return Cost("version", risk, basis)
    if action.chosen and not _are_equal_replicas(found, file, action):
        return Cost("version", "", basis)
    return Cost()


def _risk_of_overwriting(found: SetEvidence, file: File, action: Verdict) -> str:
    entries, source = comparisons.holders(found.shape, file), action.good[0]
    replaced = entries.keys() & set(action.bad)
    if found.shape.is_dispersed:
        fitting = _compared(file) - file.vote.wrong
        if any(comparisons.is_ahead(entries[at], entries[source]) for at in replaced - fitting):
            return NEWER
    elif file.is_regular and any(entries[at].size > entries[source].size for at in replaced):
        return SHORTER
    if any((source, at) in file.vote.zeros for at in replaced):
        return ZEROS
    return ""


def _compared(file: File) -> frozenset[int]:
    return file.contents.compared if file.contents else frozenset()


def _are_equal_replicas(found: SetEvidence, file: File, action: Verdict) -> bool:
    if found.shape.is_dispersed:
        return False
    equal = comparisons.equal_to(found.shape, file, action.good[0])
    return all(at in equal for at in action.bad if at != found.shape.arbiter)


def _cost_of_relinking(found: SetEvidence, file: File, action: Verdict) -> Cost:
    if any(at not in action.bad for at in comparisons.holders(found.shape, file)):
        return Cost()  # A sound copy shows which file the name should lead to.
    looks = [file.copies[at] for at in action.bad]
    basis = [_state(look) for look in looks]
    if any(look.name_is_restored for look in looks):
        return Cost("version", RESTORED, basis)
    if any(look.name_is_newer for look in looks):
        return Cost("version", NEWER, basis)
    return Cost()


def _hides_data(found: SetEvidence, file: File, action: Verdict) -> bool:
    """Return whether new attributes would make a file shorter for clients, or a link file."""
    source, entries = action.good[0], file.entries
    for at in action.bad:
        if at == found.shape.arbiter:
            continue
        if file.copies[at].length > file.copies[source].length:
            return True
        if entries[source].is_link_file and not entries[at].is_link_file and entries[at].size > 0:
            return True
    return False


def room_needed(found: SetEvidence, file: File, action: Verdict, at: int) -> int:
    """Return how many more bytes a brick holds after an action, including what is kept."""
    if action.remedy not in ("create", "rebuild", "data") or not file.is_regular:
        return 0
    if at == found.shape.arbiter:
        return 0
    source = file.copies[action.good[0]].allocated
    if action.remedy != "data":
        return source
    own, ranges = file.copies[at].allocated, file.contents.ranges if file.contents else 0
    kept = own if is_kept_whole(file, action, at) else min(own, ranges * RANGE_BYTES)
    return kept + max(0, source - own)


def is_kept_whole(file: File, action: Verdict, at: int) -> bool:
    """Return whether unverified data replaces a fragment that was too old to be compared with it."""
    return action.doubt == UNVERIFIED and at not in _compared(file)


def _has_room(found: SetEvidence, file: File, action: Verdict) -> bool:
    rooms = ((at, found.looks[at].free) for at in action.bad)
    return all(free is None or room_needed(found, file, action, at) <= free for at, free in rooms)


def _in_place(found: SetEvidence, file: File, action: Verdict) -> Iterator[Verdict]:
    """Repair a marked replica where it is, because its brick cannot hold it twice."""
    equal = comparisons.equal_to(found.shape, file, action.good[0])
    healing = replace(action, remedy="data", bad=tuple(sorted(set(action.bad) - equal)))
    if not _has_room(found, file, healing):
        yield replace(action, remedy="", doubt=NO_ROOM, question="")
        return
    if healing.bad:
        yield healing
    yield replace(action, remedy="unmark", loss="", basis="")


def _state(look: Look) -> tuple[object, ...]:
    if look.entry is None or look.entry.is_directory:
        return (look.inode,)
    return look.inode, look.entry.size, look.modified


def _read(found: SetEvidence, action: Verdict) -> str:
    """Identify the contents of small copies. A repair reads them, but a quick check does not."""
    entries = (found.looks[at].entry for at in action.bad)
    digests = [entry.digest for entry in entries if entry and entry.digest]
    return _digest(digests) if digests else ""


def _digest(basis: object) -> str:
    return hashlib.sha256(repr(basis).encode()).hexdigest()[:16]
