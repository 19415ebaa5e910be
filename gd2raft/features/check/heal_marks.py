"""The changes of counters by which a repair tells self-heal what to copy.

Each list is in a safe order. After any prefix of it, GlusterFS still trusts the good copies.
"""

from __future__ import annotations

from collections.abc import Collection

from gd2raft.brick.marks import EC_DIRTY, EC_VERSION, against
from gd2raft.core.copies.entries import DIRTY, NAMES, SetShape
from gd2raft.features.check.rules.evidence import File
from gd2raft.features.check.rules.verdicts import Verdict

Deltas = dict[str, list[int]]
Changes = list[tuple[int, Deltas]]


def _counters(value: int, positions: Collection[int], length: int) -> list[int]:
    return [value if number in positions else 0 for number in range(length)]


def _version(file: File, at: int, counter: int) -> int:
    return int(file.entries[at].version[16 * counter :][:16] or "0", 16)


def can_outdate(shape: SetShape, file: File, action: Verdict) -> bool:
    """Return whether marks can make the bad copies stale. A fragment's version cannot go below 0."""
    return not shape.is_dispersed or _version(file, action.good[0], 0) > 0


def accusing(
    shape: SetShape, good: Collection[int], bad: Collection[int], counters: Collection[int]
) -> Changes:
    """Mark on the good copies that the bad ones need self-heal, which puts the file on its list."""
    if shape.is_dispersed:
        return [(at, {EC_DIRTY: _counters(1, counters, 2)}) for at in good if bad]
    accusation = {against(shape.clients[at]): _counters(1, counters, 3) for at in bad}
    return [(at, accusation) for at in good]


def acquitting(shape: SetShape, file: File, good: Collection[int], counter: int) -> Changes:
    """Withdraw the accusations against good replicas, as in a split-brain."""
    names = [shape.clients[at] for at in good]
    return [
        (at, {against(name): _counters(-counts[counter], [counter], 3)})
        for at, look in file.copies.items()
        for name, counts in look.marks.items()
        if name in names and counts[counter]
    ]


def outdating(shape: SetShape, file: File, action: Verdict, counter: int) -> Changes:
    """Make self-heal replace the bad copies."""
    accusations = accusing(shape, action.good, action.bad, [counter])
    if not shape.is_dispersed:
        return accusations + acquitting(shape, file, action.good, counter)
    # Those that self-heal would take for good ones come first, and the list comes last.
    size = file.entries[action.good[0]].size
    bad = sorted(action.bad, key=lambda at: file.entries[at].size != size)
    versions = ((at, _version(file, at, counter)) for at in bad)
    return [
        (at, {EC_VERSION: _counters(-v, [counter], 2)}) for at, v in versions if v
    ] + accusations


def aligning(file: File, action: Verdict) -> Changes:
    """Give the bad fragments the version of the good one."""
    good = action.good[0]
    return [
        (at, {EC_VERSION: [_version(file, good, n) - _version(file, at, n) for n in range(2)]})
        for at in action.bad
    ]


def listing(shape: SetShape, file: File) -> Changes:
    """Put a file on self-heal's list, and keep the meaning of its marks.

    A directory also gets the data counter, which makes self-heal compare all its names.
    """
    if shape.is_dispersed:
        has_data = file.is_regular or file.is_directory  # Self-heal clears no other data counter.
        return [(at, {EC_DIRTY: [int(has_data), 1]}) for at in file.copies]
    return [
        (at, {against(name): [int(file.is_directory and counts[NAMES] > 0), 0, 0]})
        for at, look in file.copies.items()
        for name, counts in look.marks.items()
        if name == DIRTY or name in shape.clients
    ]
