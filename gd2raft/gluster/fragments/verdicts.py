"""Decides whether a returning brick's fragment is stale. This module performs no I/O.

While all bricks are online, a write need not raise a file's version. So after a crash, equal versions
prove nothing, and only the contents can tell. Bricks are named by their positions in the set.
"""

from __future__ import annotations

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
            return [at for at, state in others.items() if state.data == data]
    return []


def judge_crash(own: State, others: Mapping[int, State], needed: int) -> Verdict:
    if own.kind != "file" or not (good := sources(own, others, needed)):
        return Verdict.LEAVE
    return Verdict.COMPARE if others[good[0]].data == own.data else Verdict.OUTDATE


def lacks_mark(own: State, others: Mapping[int, State], needed: int) -> bool:
    """Return whether the fragment is behind, and self-heal may never learn of that."""
    behind = any(state.version[n] > own.version[n] for state in others.values() for n in (0, 1))
    return behind and len(others) >= needed and not any(any(s.dirty) for s in others.values())


def is_indispensable(own: State, others: Mapping[int, State], needed: int) -> bool:
    """Return whether the entry waits for a heal that is impossible without this fragment.

    Self-heal creates a name without versions, and then copies the data and the metadata.
    """
    current = sum(
        any(state.version) and all(state.version[n] >= own.version[n] for n in (0, 1))
        for state in others.values()
    )
    return current < needed and any(any(state.dirty) for state in others.values())


def is_contradicted(own: int, sums: Mapping[int, str], needed: int) -> bool:
    """Return whether the others agree on data that `own` lacks. An unreadable range has no sum."""
    values = {at: int(text, 16) for at, text in sums.items() if text}
    others = sorted(values.keys() - {own})
    if len(others) < needed or not parity.fit(others, values, needed):
        return False
    return own not in values or not parity.fit([*others, own], values, needed)
