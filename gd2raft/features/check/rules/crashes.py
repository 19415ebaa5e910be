"""What follows from the knowledge that some bricks have crashed while the others kept running.

A crash undoes appends, overwrites and changes of attributes that no application has synced, and
leaves no mark. It also undoes changes of names. No rule concludes anything from that, because a name
that a crash has brought back looks like the last copy of a file.
"""

from collections.abc import Collection, Hashable, Mapping

from gd2raft.features.check.rules.evidence import File, SetEvidence

BEHIND = "a crash has undone its last changes there"


def longest(found: SetEvidence, file: File, copies: Collection[int]) -> int | None:
    """Return the longest of these replicas if each other one is a crashed brick's beginning of it."""
    sizes = {position: file.entries[position].size for position in copies}
    vote = file.vote
    if not (file.is_regular and file.contents and file.contents.compared >= sizes.keys()):
        return None
    source = max(sizes, key=sizes.__getitem__)
    shorter = {position for position, size in sizes.items() if size < sizes[source]}
    fits = not any((source, position) in vote.conflicting for position in sizes)
    return source if shorter and fits and shorter <= found.crashed else None


def surviving_fragments(found: SetEvidence, intact: frozenset[int]) -> frozenset[int]:
    """Return the fragments of the bricks that kept running, if they are just enough for a read.

    If there are more, they prove themselves.
    """
    running = found.witnesses
    explained = found.crashed >= found.unfilled and len(running) == found.shape.fragments
    return running if explained and running <= intact else frozenset()


def witness(found: SetEvidence, values: Mapping[int, Hashable]) -> int | None:
    """Return one of the bricks that kept running, if they are a majority and have the same value."""
    running = found.witnesses
    if not (found.crashed and len(running) >= found.shape.quorum() and running <= values.keys()):
        return None
    return min(running) if len({values[position] for position in running}) == 1 else None
