"""Collects what the pool's state knows about a volume's copies, for the rating (rating.py)."""

from __future__ import annotations

from collections import defaultdict

from gd2raft.core import model
from gd2raft.core.monitoring import conditions
from gd2raft.core.volumes import known_damage, suspect_copies
from gd2raft.core.volumes.rating import Evidence


def of_volume(view: model.View, volume: model.Volume) -> dict[str, Evidence]:
    """Return the evidence about every brick of a volume, by id."""
    codes = defaultdict[str, set[str]](set)
    for peer_id in volume.peer_ids():
        for condition in conditions.stored(view, peer_id).found:
            codes[condition.brick].add(condition.code)
    suspects = {brick.id: suspect for brick, suspect in suspect_copies.of_volume(view, volume)}
    damage = known_damage.of_volume(view, volume)

    def of_brick(brick: model.Brick) -> Evidence:
        suspect = suspects.get(brick.id)
        return Evidence(
            rolled_back=suspect_copies.describe(view, volume, suspect) if suspect else "",
            held=suspect is not None and suspect_copies.is_held(view, volume, suspect),
            reset=brick.reset,
            conditions=frozenset(codes.get(brick.id, ())),
            damage=damage.get(brick.id),
        )

    return {brick.id: of_brick(brick) for brick in volume.bricks()}
