"""Decides whether a returning brick's fragment is stale. This module performs no I/O.

While all bricks are online, a write need not raise a file's version. So after a crash, equal versions
prove nothing, and only the contents can tell. Bricks are named by their positions in the set.
"""

import enum
from collections import Counter
from collections.abc import Mapping
from typing import Literal

import msgspec

from gd2raft.core.copies import parity


class State(msgspec.Struct, frozen=True, array_like=True):
    """`version` and `dirty` count data and metadata. A file has a `size`, its fragment a `length`."""

    kind: Literal["file", "directory", "other"]
    version: tuple[int, int]
    dirty: tuple[int, int] = (0, 0)
    size: int = 0
    length: int = 0

    @property
    def data(self) -> tuple[int, int, int]:
        return self.version[0], self.size, self.length


class Verdict(enum.Enum):
    LEAVE = enum.auto()
    COMPARE = enum.auto()
    OUTDATE = enum.auto()


def sources(own: State, others: Mapping[int, State], needed: int) -> list[int]:
    """Return the bricks that can rebuild this version, or none if they are too few.

    Those with a newer version do not matter, because clients then ignore the fragment anyway.
    """
    for data, count in Counter(state.data for state in others.values()).items():
        if count >= needed and data[0] == own.version[0]:
            return [brick_index for brick_index, state in others.items() if state.data == data]
    return []


def judge_crash(own: State, others: Mapping[int, State], needed: int) -> Verdict:
    """Decide what a crash of its brick means for a fragment."""
    if own.kind != "file":
        return Verdict.LEAVE
    good = sources(own, others, needed)
    if not good:
        return Verdict.LEAVE  # Nothing could rebuild the fragment, so it must not be given up.
    has_same_size = others[good[0]].data == own.data
    return Verdict.COMPARE if has_same_size else Verdict.OUTDATE


def lacks_mark(own: State, others: Mapping[int, State], needed: int) -> bool:
    """Return whether the fragment is behind, and self-heal may never learn of that."""
    behind = any(_is_behind(own, other) for other in others.values())
    return behind and len(others) >= needed and not _is_listed_for_heal(others)


def _is_behind(one: State, other: State) -> bool:
    """Return whether `other` has newer data or newer metadata."""
    return other.version[0] > one.version[0] or other.version[1] > one.version[1]


def _is_listed_for_heal(states: Mapping[int, State]) -> bool:
    return any(any(state.dirty) for state in states.values())


def is_indispensable(own: State, others: Mapping[int, State], needed: int) -> bool:
    """Return whether the entry waits for a heal that is impossible without this fragment.

    Self-heal creates a name without versions, and then copies the data and the metadata.
    """
    current = 0
    for other in others.values():
        if any(other.version) and not _is_behind(other, own):
            current += 1
    return current < needed and _is_listed_for_heal(others)


def is_contradicted(own: int, sums: Mapping[int, str], needed: int) -> bool:
    """Return whether the others agree on data that `own` lacks. An unreadable range has no sum."""
    values = {brick_index: int(text, 16) for brick_index, text in sums.items() if text}
    others = sorted(values.keys() - {own})
    if len(others) < needed or not parity.fit(others, values, needed):
        return False  # The others are too few, or one of them is wrong itself.
    return own not in values or not parity.fit([*others, own], values, needed)
