"""Collects what the pool's state knows about a volume's copies, for the rating (rating.py)."""

from collections import defaultdict
from collections.abc import Iterable, Mapping

from gd2raft.core import model
from gd2raft.core.copies.rating import Evidence
from gd2raft.core.monitoring import conditions
from gd2raft.core.restored_bricks import restored_copies
from gd2raft.core.volumes import known_damage

Codes = Mapping[str, set[str]]
"""The codes of the stored conditions by brick id."""


def codes_of(found: Iterable[conditions.Condition]) -> Codes:
    codes = defaultdict[str, set[str]](set)
    for condition in found:
        codes[condition.brick].add(condition.code)
    return codes


def codes_around(view: model.View, volumes: Iterable[model.Volume]) -> Codes:
    """Return the codes that the peers of these volumes have stored."""
    peers = {peer_id for volume in volumes for peer_id in volume.peer_ids()}
    return codes_of(c for peer_id in peers for c in conditions.stored(view, peer_id).found)


def of_volume(
    view: model.View, volume: model.Volume, known: Codes | None = None, *, with_damage: bool = True
) -> dict[str, Evidence]:
    """Return the evidence about every brick of a volume, by id.

    A caller that rates many volumes passes `known`, so that the conditions are read only once.
    """
    codes = codes_around(view, [volume]) if known is None else known
    suspects = {brick.id: suspect for brick, suspect in restored_copies.of_volume(view, volume)}
    damage = known_damage.of_volume(view, volume) if with_damage else {}

    def of_brick(brick: model.Brick) -> Evidence:
        suspect = suspects.get(brick.id)
        return Evidence(
            rolled_back=restored_copies.describe(view, volume, suspect) if suspect else "",
            held=suspect is not None and restored_copies.is_held(view, volume, suspect),
            reset=brick.reset,
            conditions=frozenset(codes.get(brick.id, ())),
            damage=damage.get(brick.id),
        )

    return {brick.id: of_brick(brick) for brick in volume.bricks()}
