"""States what an action takes out of the volume. Giving something up needs an administrator's choice."""

from __future__ import annotations

import hashlib
from collections.abc import Iterator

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
RISKS: dict[Loss, str] = {"name": ONLY_COPY, "file": ONLY_COPY}


def admit(found: SetEvidence, file: File | None, proposed: Verdict) -> Iterator[Verdict]:
    """Yield an action with its loss, or without its remedy if it must not run.

    `file` is the file that keeps the name.
    """
    if not proposed.remedy:
        yield proposed
        return
    loss, _, basis = _loss(found, file, proposed)
    if loss:
        proposed = replace(proposed, loss=loss, basis=_digest(basis) + _read(found, proposed))
    if refusal := objection(found, file, proposed):
        yield _withdrawn(file, proposed, refusal)
    elif file is None or _has_room(found, file, proposed):
        yield proposed
    elif proposed.remedy == "rebuild" and proposed.kind == "bad-file":
        yield from _in_place(found, file, proposed)
    else:
        yield replace(proposed, remedy="", doubt=NO_ROOM, question="")


def objection(found: SetEvidence, file: File | None, action: Verdict) -> str:
    """Return why an action must not run, or "" if it may."""
    if (refusal := _refusal(found, file, action)) or action.chosen:
        return refusal
    unwitnessed = file is not None and _is_unwitnessed(found, file, action)
    return _loss(found, file, action)[1] or UNWITNESSED * unwitnessed


def _is_unwitnessed(found: SetEvidence, file: File, action: Verdict) -> bool:
    """Return whether bricks that may all have lost the same change would undo it on another one."""
    if not action.good or not found.witnesses.isdisjoint(action.good):
        return False
    source, losers = action.good[0], file.copies.keys() & set(action.bad)
    if action.remedy == "attributes":
        entries, copies = file.entries, file.copies
        return any(
            (entries[at].mode, entries[at].attributes)
            != (entries[source].mode, entries[source].attributes)
            and (
                copies[at].owner != copies[source].owner
                or copies[at].length >= copies[source].length
            )
            for at in losers
        )
    overwritten = file.vote.conflicting - file.vote.zeros
    return action.remedy in ("data", "rebuild") and any(
        (at, source) in overwritten for at in losers
    )


def _withdrawn(file: File | None, proposed: Verdict, why: str) -> Verdict:
    bad = proposed.bad
    if why in (SHORTER, ZEROS, NEWER, UNWITNESSED) and file is not None:
        bad = tuple(sorted({*proposed.bad, *proposed.good}))
    return replace(proposed, bad=bad, remedy="", doubt=why, loss="", basis="")


def _refusal(found: SetEvidence, file: File | None, proposed: Verdict) -> str:
    """Return why not even a choice permits an action, or why a doubt needs one."""
    shape = found.shape
    if proposed.remedy == "remove" and proposed.directory:
        # A check lists the contents of a directory one by one only if a minority has it.
        return ONLY_COPY if len(proposed.bad) >= shape.quorum() else ""
    if proposed.remedy in ("adopt", "import") and file is not None:
        in_pieces = any(look.shards for look in file.copies.values())
        several = proposed.remedy == "import" and len(proposed.bad) > 1 and not proposed.chosen
        return NO_SOURCE if in_pieces or several else ""
    # With redundancy 1, no lost fragment could ever be rebuilt from verified data. A crash that
    # explains the damage casts no doubt on the other bricks.
    explained = found.crashed.issuperset(proposed.bad) and found.witnesses == set(proposed.good)
    avoidable = len(shape.clients) > shape.fragments + 1 and not explained
    unverified = proposed.doubt == UNVERIFIED and avoidable and not proposed.chosen
    return UNVERIFIED if unverified and proposed.kind != "unhealed" else ""


def _loss(found: SetEvidence, file: File | None, action: Verdict) -> tuple[Loss, str, object]:
    """Return what an action gives up, why that needs a choice if it does, and what identifies it."""
    if action.remedy == "remove":
        order = ("", "name", "file").index
        loss = max((_removal(found, file, at) for at in action.bad), key=order)
        return loss, RISKS.get(loss, ""), [_state(found.looks[at]) for at in action.bad]
    if file is None:
        return "", "", None
    if action.remedy in ("data", "rebuild"):
        risk = _overwriting(found, file, action)
        differs = found.shape.is_dispersed or not comparisons.equal_to(
            found.shape, file, action.good[0]
        ).issuperset(set(action.bad) - {found.shape.arbiter})
        basis = file.contents and sorted(file.contents.digests.items()), sorted(file.vote.differing)
        return "version" if risk or (action.chosen and differs) else "", risk, basis
    if action.remedy == "attributes" and _hides_data(found, file, action):
        return "version", SHORTER, [file.copies[at].length for at in action.bad]
    everywhere = comparisons.holders(found.shape, file).keys() <= set(action.bad)
    if action.remedy == "relink" and everywhere:
        looks = [file.copies[at] for at in action.bad]
        if any(look.name_is_restored for look in looks):
            return "version", RESTORED, list(map(_state, looks))
        if any(look.name_is_newer for look in looks):
            return "version", NEWER, list(map(_state, looks))
    return "", "", None


def _removal(found: SetEvidence, kept: File | None, at: int) -> Loss:
    """Return what is lost if a brick's entry goes, while the name leads to `kept` or to nothing."""
    shape, look, file = found.shape, found.looks[at], found.named_at(at)
    assert file is not None and look.entry is not None
    if file.is_pointer:
        return ""
    if file.is_directory:
        return "file"
    lives_on = look.names > 1 or any(k.names for n, k in file.copies.items() if n not in file.named)
    if kept is None:
        return "name" if lives_on else "file"
    if lives_on or comparisons.same_data(shape, kept, file):
        return ""
    raw = file.is_foreign and look.entry.size and not look.entry.encoding
    readable = len(comparisons.holders(shape, file)) >= shape.fragments
    return "file" if raw or readable or not file.is_regular else ""


def _overwriting(found: SetEvidence, file: File, action: Verdict) -> str:
    entries, source = comparisons.holders(found.shape, file), action.good[0]
    losers = [at for at in action.bad if at in entries]
    if found.shape.is_dispersed:
        fitting = (file.contents.compared if file.contents else frozenset()) - file.vote.wrong
        if any(comparisons.is_ahead(entries[at], entries[source]) for at in set(losers) - fitting):
            return NEWER
    elif file.is_regular and any(entries[at].size > entries[source].size for at in losers):
        return SHORTER
    return ZEROS if any((source, at) in file.vote.zeros for at in losers) else ""


def _hides_data(found: SetEvidence, file: File, action: Verdict) -> bool:
    """Return whether new attributes would make a file shorter for clients, or a link file."""
    source, entries = action.good[0], file.entries
    return any(
        file.copies[at].length > file.copies[source].length
        or (entries[source].is_link_file and not entries[at].is_link_file and entries[at].size > 0)
        for at in action.bad
        if at != found.shape.arbiter
    )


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
    compared = file.contents.compared if file.contents else ()
    return action.doubt == UNVERIFIED and at not in compared


def _has_room(found: SetEvidence, file: File, action: Verdict) -> bool:
    rooms = ((at, found.looks[at].free) for at in action.bad)
    return all(free is None or room_needed(found, file, action, at) <= free for at, free in rooms)


def _in_place(found: SetEvidence, file: File, action: Verdict) -> Iterator[Verdict]:
    """Repair a marked copy where it is, because its brick cannot hold it twice."""
    bad = action.bad
    if not found.shape.is_dispersed:
        bad = tuple(sorted(set(bad) - comparisons.equal_to(found.shape, file, action.good[0])))
    healing = replace(action, remedy="data", bad=bad)
    if found.shape.is_dispersed or not _has_room(found, file, healing):
        yield replace(action, remedy="", doubt=NO_ROOM, question="")
        return
    yield from [healing] * bool(bad)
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
