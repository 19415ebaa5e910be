"""States what an action takes out of the volume. Giving something up needs an administrator's choice."""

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
    cost = _cost(found, file, proposed)
    if cost.loss:
        # A client's write after the plan was shown changes the basis, which voids the choice.
        basis = _digest(cost.basis) + _digest_of_small_copies(found, proposed)
        proposed = replace(proposed, loss=cost.loss, basis=basis)
    rebuilds_marked_copy = proposed.remedy == "rebuild" and proposed.kind == "bad-file"
    if refusal := objection(found, file, proposed):
        yield _withdrawn(file, proposed, refusal)
    elif file is None or _has_space(found, file, proposed):
        yield proposed
    elif rebuilds_marked_copy and not found.shape.is_dispersed:
        yield from _repair_in_place(found, file, proposed)
    else:
        # What a repair replaces is kept, and a brick that fills up would fail clients' writes.
        yield replace(proposed, remedy="", doubt=NO_ROOM, question="")


def objection(found: SetEvidence, file: File | None, action: Verdict) -> str:
    """Return why an action must not run, or "" if it may."""
    if refusal := _refusal(found, file, action):
        return refusal
    if action.chosen:
        return ""  # The plan has shown the administrator what this action gives up.
    if risk := _cost(found, file, action).risk:
        return risk
    if file is not None and _is_unwitnessed(found, file, action):
        return UNWITNESSED
    return ""


def _is_unwitnessed(found: SetEvidence, file: File, action: Verdict) -> bool:
    """Return whether bricks that may all have lost the same change would undo it on another one."""
    if not action.good or found.witnesses.intersection(action.good):
        return False  # Nothing is copied, or a source kept running and so has every change.
    source = action.good[0]
    replaced = file.copies.keys() & set(action.bad)
    if action.remedy == "attributes":
        return any(_may_have_newer_attributes(file, position, source) for position in replaced)
    if action.remedy in ("data", "rebuild"):
        # Filling in zeros or appending undoes no write. Replacing other bytes can.
        overwritten = file.vote.conflicting - file.vote.zeros
        return any((position, source) in overwritten for position in replaced)
    return False


def _may_have_newer_attributes(file: File, position: int, source: int) -> bool:
    own = file.entries[position]
    theirs = file.entries[source]
    if own.mode == theirs.mode and own.attributes == theirs.attributes:
        return False
    if file.copies[position].owner != file.copies[source].owner:
        return True
    # The length of a sharded file is an attribute too. A copy with a smaller one is merely behind.
    return file.copies[position].length >= file.copies[source].length


def _withdrawn(file: File | None, proposed: Verdict, why: str) -> Verdict:
    """Return the verdict without its action. If the sources are in doubt too, list them as well."""
    bad = proposed.bad
    if why in (SHORTER, ZEROS, NEWER, UNWITNESSED) and file is not None:
        bad = tuple(sorted({*proposed.bad, *proposed.good}))
    return replace(proposed, bad=bad, remedy="", doubt=why, loss="", basis="")


def _refusal(found: SetEvidence, file: File | None, action: Verdict) -> str:
    """Return why not even a choice permits an action, or why a doubt needs one."""
    if action.remedy == "remove" and action.directory:
        # A check lists the contents of a directory one by one only if a minority has it. Otherwise
        # the plan could not show an administrator what a choice gives up.
        if len(action.bad) >= found.shape.quorum():
            return ONLY_COPY
    elif action.remedy in ("adopt", "import") and file is not None:
        if any(look.shards for look in file.copies.values()):
            return NO_SOURCE  # Shards are found by gfid, so a new gfid would cut the file off.
        if action.remedy == "import" and len(action.bad) > 1 and not action.chosen:
            return NO_SOURCE  # Only one of the copies is imported, and they may differ.
    elif action.doubt == UNVERIFIED and not _may_stay_unverified(found, action):
        return UNVERIFIED
    return ""


def _may_stay_unverified(found: SetEvidence, action: Verdict) -> bool:
    """Return whether a fragment may be rebuilt from others that no spare fragment confirms."""
    if action.chosen or action.kind == "unhealed":  # Self-heal would do the same with its marks.
        return True
    redundancy = len(found.shape.clients) - found.shape.fragments
    if redundancy <= 1:  # No lost fragment could ever be rebuilt from verified data.
        return True
    # A crash that explains the damage casts no doubt on the other bricks.
    return found.crashed.issuperset(action.bad) and found.witnesses == set(action.good)


def _cost(found: SetEvidence, file: File | None, action: Verdict) -> Cost:
    """Return what an action gives up. The remedies that are not named here replace no data."""
    if action.remedy == "remove":
        return _cost_of_removing(found, file, action)
    if file is None:
        return Cost()
    if action.remedy in ("data", "rebuild"):
        return _cost_of_overwriting(found, file, action)
    if action.remedy == "attributes" and _hides_data(found, file, action):
        return Cost("version", SHORTER, [file.copies[position].length for position in action.bad])
    if action.remedy == "relink":
        return _cost_of_relinking(found, file, action)
    return Cost()


def _cost_of_removing(found: SetEvidence, kept: File | None, action: Verdict) -> Cost:
    lost = {_lost_with_entry(found, kept, position) for position in action.bad}
    basis = [_state(found.looks[position]) for position in action.bad]
    if "file" in lost:
        return Cost("file", ONLY_COPY, basis)
    if "name" in lost:
        return Cost("name", ONLY_COPY, basis)
    return Cost()


def _lost_with_entry(found: SetEvidence, kept: File | None, position: int) -> Loss:
    """Return what is lost if a brick's entry goes, while the name leads to `kept` or to nothing."""
    shape = found.shape
    look = found.looks[position]
    file = found.named_at(position)
    assert file is not None and look.entry is not None
    if file.is_pointer:
        return ""  # A link file has no data, and a client's lookup creates it again.
    if file.is_directory:
        return "file"  # The evidence does not show what is inside.
    elsewhere = (copy for brick, copy in file.copies.items() if brick not in file.named)
    has_other_name = look.names > 1 or any(copy.names for copy in elsewhere)
    if kept is None:
        return "name" if has_other_name else "file"
    if has_other_name or comparisons.same_data(shape, kept, file):
        return ""  # The name still leads to a file, and this one's data stays reachable.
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
        basis = [_state(found.looks[position]) for position in action.bad]
    if risk := _risk_of_overwriting(found, file, action):
        return Cost("version", risk, basis)
    # A proof shows that the replaced copy is damaged. A choice may give up a valid version.
    if action.chosen and not _are_equal_replicas(found, file, action):
        return Cost("version", "", basis)
    return Cost()


def _risk_of_overwriting(found: SetEvidence, file: File, action: Verdict) -> str:
    """Return why the replaced copy could be the only one that a power cut has spared, or ""."""
    entries = comparisons.holders(found.shape, file)
    source = action.good[0]
    replaced = entries.keys() & set(action.bad)
    if found.shape.is_dispersed:
        # A fragment that fits the others has their data, whatever its version says.
        fitting = _compared(file) - file.vote.wrong
        if any(
            comparisons.is_ahead(entries[position], entries[source])
            for position in replaced - fitting
        ):
            return NEWER
    elif file.is_regular and any(
        entries[position].size > entries[source].size for position in replaced
    ):
        return SHORTER
    if any((source, position) in file.vote.zeros for position in replaced):
        return ZEROS
    return ""


def _compared(file: File) -> frozenset[int]:
    return file.contents.compared if file.contents else frozenset()


def _are_equal_replicas(found: SetEvidence, file: File, action: Verdict) -> bool:
    if found.shape.is_dispersed:
        return False
    equal = comparisons.equal_to(found.shape, file, action.good[0])
    return all(position in equal for position in action.bad if position != found.shape.arbiter)


def _cost_of_relinking(found: SetEvidence, file: File, action: Verdict) -> Cost:
    """Judge giving up the file behind a name in favour of the one behind its link in .glusterfs."""
    if any(position not in action.bad for position in comparisons.holders(found.shape, file)):
        return Cost()  # A sound copy shows which file the name should lead to.
    looks = [file.copies[position] for position in action.bad]
    basis = [_state(look) for look in looks]
    if any(look.name_is_restored for look in looks):
        return Cost("version", RESTORED, basis)
    if any(look.name_is_newer for look in looks):
        return Cost("version", NEWER, basis)
    return Cost()


def _hides_data(found: SetEvidence, file: File, action: Verdict) -> bool:
    """Return whether new attributes would make a file shorter for clients, or a link file."""
    source = action.good[0]
    entries = file.entries
    for position in action.bad:
        if position == found.shape.arbiter:
            continue
        if file.copies[position].length > file.copies[source].length:
            return True
        if (
            entries[source].is_link_file
            and not entries[position].is_link_file
            and entries[position].size > 0
        ):
            return True
    return False


def space_needed(found: SetEvidence, file: File, action: Verdict, position: int) -> int:
    """Return how many more bytes a brick holds after an action, including what is kept."""
    if action.remedy not in ("create", "rebuild", "data") or not file.is_regular:
        return 0
    if position == found.shape.arbiter:
        return 0
    source = file.copies[action.good[0]].allocated
    if action.remedy != "data":
        return source
    own = file.copies[position].allocated
    ranges = file.contents.ranges if file.contents else 0
    kept = own if is_kept_whole(file, action, position) else min(own, ranges * RANGE_BYTES)
    return kept + max(0, source - own)


def is_kept_whole(file: File, action: Verdict, position: int) -> bool:
    """Return whether unverified data replaces a fragment that was too old to be compared with it."""
    return action.doubt == UNVERIFIED and position not in _compared(file)


def _has_space(found: SetEvidence, file: File, action: Verdict) -> bool:
    for position in action.bad:
        free = found.looks[position].free
        if free is not None and space_needed(found, file, action, position) > free:
            return False
    return True


def _repair_in_place(found: SetEvidence, file: File, action: Verdict) -> Iterator[Verdict]:
    """Repair a marked replica where it is, because its brick cannot hold it twice."""
    equal = comparisons.equal_to(found.shape, file, action.good[0])
    healing = replace(action, remedy="data", bad=tuple(sorted(set(action.bad) - equal)))
    if not _has_space(found, file, healing):
        yield replace(action, remedy="", doubt=NO_ROOM, question="")
        return
    if healing.bad:
        yield healing
    # The mark keeps clients from reading the damage, so it is cleared last.
    yield replace(action, remedy="unmark", loss="", basis="")


def _state(look: Look) -> tuple[object, ...]:
    """Return what changes if a client replaces or writes the copy."""
    if look.entry is None or look.entry.is_directory:
        return (look.inode,)
    return look.inode, look.entry.size, look.modified


def _digest_of_small_copies(found: SetEvidence, action: Verdict) -> str:
    """Identify the contents of small copies. A repair reads them, but a quick check does not."""
    entries = (found.looks[position].entry for position in action.bad)
    digests = [entry.digest for entry in entries if entry and entry.digest]
    return _digest(digests) if digests else ""


def _digest(basis: object) -> str:
    return hashlib.sha256(repr(basis).encode()).hexdigest()[:16]
