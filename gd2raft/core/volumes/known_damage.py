"""Lets features tell the rating of copies (rating.py) about damage that self-heal has no record of."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import NamedTuple

from gd2raft.core import model


class Damage(NamedTuple):
    """The brick with the id `brick` may lack a file or its right data.

    `why` follows the brick's name in a sentence, and `do` is a clause that says how to repair it.
    `spreads` means that the brick serves wrong data without an error, so that self-heal could copy
    that data. `holders` are the ids of bricks that have the only copy of a file, even as arbiters.
    """

    brick: str
    why: str
    do: str
    spreads: bool = False
    holders: tuple[str, ...] = ()


class DamageSource(NamedTuple):
    find: Callable[[model.View, model.Volume], Iterable[Damage]]
    """Returns the damage of a volume's bricks. It is a pure function of the state."""


_SOURCES: list[DamageSource] = []


def register(sources: Iterable[DamageSource]) -> None:
    """Add the sources while the daemon starts."""
    _SOURCES.extend(source for source in sources if source not in _SOURCES)


def of_volume(view: model.View, volume: model.Volume) -> dict[str, Damage]:
    """Return the damage by brick id. A distribute volume has no other copies to protect."""
    found: dict[str, Damage] = {}
    for source in _SOURCES if volume.kind != "distribute" else ():
        for damage in source.find(view, volume):
            first = found.get(damage.brick, damage)
            holders = tuple(dict.fromkeys((*first.holders, *damage.holders)))
            spreads = first.spreads or damage.spreads
            found[damage.brick] = first._replace(spreads=spreads, holders=holders)
    return found
