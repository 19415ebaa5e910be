"""What follows from the knowledge that some bricks have crashed while the others kept running.

A crash undoes the last changes of names on a brick, and leaves no mark. A deleted journal or lock
file is then back, and so is the old version of a file that a rename had replaced.

It also undoes appends and changes of attributes that no application has synced. Replicas do not
sync those before they clear their marks.
"""

from __future__ import annotations

from collections.abc import Collection, Hashable, Mapping

from gd2raft.core.copies.entries import SetShape
from gd2raft.core.copies.evidence import File, SetEvidence

UNDONE = "a client has deleted or renamed it, and a crash has undone that there"
BEHIND = "a crash has undone its last changes there"
WITNESSES_MIN = 2


def is_outvoted(shape: SetShape, crashed: Collection[int]) -> bool:
    """Return whether enough other bricks of the set have kept running to correct these."""
    return len(shape.clients) - len(crashed) >= max(WITNESSES_MIN, shape.quorum())


def has_returned(found: SetEvidence, file: File) -> bool:
    """Return whether a client has taken this name from the file, and only a crash restored it.

    That the other bricks lack the name is no proof. They must also have the file under another
    name, or have recorded a client's change of the directory that the crashed bricks have lost.
    """
    shape, looks = found.shape, found.looks
    others = looks.keys() - file.named
    if file.is_directory or file.is_foreign or file.backers != file.named:
        return False
    if len(looks) < len(shape.clients) or not is_outvoted(shape, file.named):
        return False
    theirs = {entry.identity if (entry := looks[at].entry) else None for at in others}
    if len(theirs) > 1 or len({look.parent for look in looks.values()}) > 1:
        return False
    if file.gfid in found.returned:
        return True
    if not (file.named <= found.crashed and is_outvoted(shape, found.crashed)):
        return False
    known_ns = max(looks[at].parent_changed_ns for at in file.named)
    missed = all(looks[at].parent_changed_ns > known_ns > 0 for at in others)
    return missed or others <= file.copies.keys()


def longest(found: SetEvidence, file: File, copies: Collection[int]) -> int | None:
    """Return the longest of these replicas if each other one is a crashed brick's beginning of it."""
    sizes, vote = {at: file.entries[at].size for at in copies}, file.vote
    if not (file.is_regular and file.contents and file.contents.compared >= sizes.keys()):
        return None
    source = max(sizes, key=sizes.__getitem__)
    shorter = {at for at, size in sizes.items() if size < sizes[source]}
    fits = not any((source, at) in vote.conflicting for at in sizes)
    return source if shorter and fits and shorter <= _suspects(found, file) else None


def are_cut_short(found: SetEvidence, file: File, bricks: Collection[int]) -> bool:
    """Return whether these bricks have crashed, and hold less of a file than all that kept running."""
    crashed, sizes = _suspects(found, file), {at: e.size for at, e in file.entries.items()}
    if not (bricks and crashed.issuperset(bricks) and is_outvoted(found.shape, crashed)):
        return False
    least = min((size for at, size in sizes.items() if at not in crashed), default=0)
    return all(sizes.get(at, least) < least for at in bricks)


def witness(found: SetEvidence, file: File, values: Mapping[int, Hashable]) -> int | None:
    """Return one of the bricks that kept running, if they are enough and have the same value."""
    running = set(range(len(found.shape.clients))) - (crashed := _suspects(found, file))
    if not (crashed and is_outvoted(found.shape, crashed) and running <= values.keys()):
        return None
    return min(running) if len({values[at] for at in running}) == 1 else None


def _suspects(found: SetEvidence, file: File) -> frozenset[int]:
    return found.crashed | {at for gfid, at in found.behind if gfid == file.gfid}
