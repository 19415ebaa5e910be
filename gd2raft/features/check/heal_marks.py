"""The changes of counters by which a repair tells self-heal what to copy.

Each list is in a safe order. After any prefix of it, GlusterFS still trusts the good copies.
"""

from collections.abc import Collection

from gd2raft.brick.marks import EC_DIRTY, EC_VERSION, against
from gd2raft.core.copies.entries import DIRTY, NAMES, SetShape
from gd2raft.features.check.rules.evidence import File
from gd2raft.features.check.rules.verdicts import Verdict

Deltas = dict[str, list[int]]
Changes = list[tuple[int, Deltas]]


def _counters(value: int, positions: Collection[int], length: int) -> list[int]:
    return [value if number in positions else 0 for number in range(length)]


def _version(file: File, position: int, counter: int) -> int:
    return int(file.entries[position].version[16 * counter :][:16] or "0", 16)


def can_outdate(shape: SetShape, file: File, action: Verdict) -> bool:
    """Return whether marks can make the bad copies stale. A fragment's version cannot go below 0."""
    return not shape.is_dispersed or _version(file, action.good[0], 0) > 0


def accusing(
    shape: SetShape, good: Collection[int], bad: Collection[int], counters: Collection[int]
) -> Changes:
    """Mark on the good copies that the bad ones need self-heal, which puts the file on its list."""
    if shape.is_dispersed:
        return [(position, {EC_DIRTY: _counters(1, counters, 2)}) for position in good if bad]
    accusation = {against(shape.clients[position]): _counters(1, counters, 3) for position in bad}
    return [(position, accusation) for position in good]


def acquitting(shape: SetShape, file: File, good: Collection[int], counter: int) -> Changes:
    """Withdraw the accusations against good replicas, as in a split-brain."""
    names = [shape.clients[position] for position in good]
    changes = []
    for position, look in file.copies.items():
        for name, counts in look.marks.items():
            if name in names and counts[counter]:
                changes.append(
                    (position, {against(name): _counters(-counts[counter], [counter], 3)})
                )
    return changes


def outdating(shape: SetShape, file: File, action: Verdict, counter: int) -> Changes:
    """Make self-heal replace the bad copies."""
    accusations = accusing(shape, action.good, action.bad, [counter])
    if not shape.is_dispersed:
        # Accusing comes first, so that an interruption never leaves a bad copy looking current.
        return accusations + acquitting(shape, file, action.good, counter)
    # Those that self-heal would take for good ones come first, and the list comes last.
    size = file.entries[action.good[0]].size
    bad = sorted(action.bad, key=lambda position: file.entries[position].size != size)
    resets = []
    for position in bad:
        if version := _version(file, position, counter):
            resets.append((position, {EC_VERSION: _counters(-version, [counter], 2)}))
    return resets + accusations


def aligning(file: File, action: Verdict) -> Changes:
    """Give the bad fragments the version of the good one."""
    good = action.good[0]
    return [
        (
            position,
            {EC_VERSION: [_version(file, good, n) - _version(file, position, n) for n in range(2)]},
        )
        for position in action.bad
    ]


def listing(shape: SetShape, file: File) -> Changes:
    """Put a file on self-heal's list, and keep the meaning of its marks.

    A directory also gets the data counter, which makes self-heal compare all its names.
    """
    if shape.is_dispersed:
        has_data = file.is_regular or file.is_directory  # Self-heal clears no other data counter.
        return [(position, {EC_DIRTY: [int(has_data), 1]}) for position in file.copies]
    changes = []
    for position, look in file.copies.items():
        for name, counts in look.marks.items():
            if name == DIRTY or name in shape.clients:
                lacks_names = file.is_directory and counts[NAMES] > 0
                changes.append((position, {against(name): [1 if lacks_names else 0, 0, 0]}))
    return changes
