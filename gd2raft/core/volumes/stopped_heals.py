"""Finds the sets in which a running brick is incomplete, and self-heal waits for an absent one.

GlusterFS heals replicas only while all of them are online. Meanwhile, a file that the incomplete
brick lacks has no quorum. This module reads only stored conditions, so alerts see the same as health.
"""

from __future__ import annotations

import math
from collections.abc import Iterator
from collections.abc import Set as AbstractSet
from typing import NamedTuple

from gd2raft.core import model
from gd2raft.core.findings import brick_name
from gd2raft.core.monitoring import conditions
from gd2raft.core.wording import some


class StoppedHeal(NamedTuple):
    subvol: model.Subvolume
    absent: list[model.Brick]
    behind: list[model.Brick]

    @property
    def complete(self) -> int:
        """The number of online bricks that have all their data."""
        others = set(self.subvol.bricks) - {*self.absent, *self.behind}
        return sum(brick.type is model.BrickType.BRICK for brick in others)

    def describe(self, view: model.View) -> str:
        behind, absent = (
            some([brick_name(view, b) for b in s]) for s in (self.behind, self.absent)
        )
        left = f"only {self.complete} complete bricks are left"
        if self.complete < 2 and self.subvol.type is model.SubvolumeType.REPLICATE:
            left = f"{'only one' if self.complete else 'no'} complete copy is left"
        elif self.complete < self.subvol.data_count:
            left = "too few fragments are left"
        return (
            f"the data on {behind} is incomplete and cannot be healed without {absent}, so {left}"
        )


def bricks_needed(subvol: model.Subvolume) -> int:
    """Return how many bricks self-heal needs: all replicas, or one more than the data fragments."""
    dispersed = subvol.type is model.SubvolumeType.DISPERSE
    return subvol.data_count + 1 if dispersed else max(2, len(subvol.bricks))


def find(view: model.View, volume: model.Volume, absent: AbstractSet[str]) -> Iterator[StoppedHeal]:
    """Yield the stopped heals, given the ids of the bricks that are offline or on offline peers."""
    for subvol in volume.subvols if absent and volume.kind != "distribute" else ():
        gone = [brick for brick in subvol.bricks if brick.id in absent]
        is_short = len(subvol.bricks) - len(gone) < bricks_needed(subvol)
        if gone and is_short and (behind := _behind(view, subvol, gone)):
            yield StoppedHeal(subvol, gone, behind)


def _behind(
    view: model.View, subvol: model.Subvolume, gone: list[model.Brick]
) -> list[model.Brick]:
    """Return the running bricks that lack data.

    A running replica names them. Fragments and offline peers cannot, but a heal that was pending
    before the outage was not meant for the brick that is absent now, unless all others list it.
    """
    present = [brick for brick in subvol.bricks if brick not in gone]
    accused = [brick for brick in present if _is_accused(view, subvol, brick)]
    if subvol.type is model.SubvolumeType.REPLICATE and len(subvol.bricks) > 2:
        return accused
    of_pool = conditions.stored(view, conditions.POOL)
    since = {
        (found.code, found.brick or found.name): found.since
        for brick in subvol.bricks
        for found in (*of_pool.about(brick.peer_id), *conditions.of_brick(view, brick))
    }
    keys = [("PEER_OFFLINE", brick.peer_id) for brick in gone]
    keys += [(code, brick.id) for brick in gone for code in ("BRICK_OFFLINE", "DISK_FAILED")]
    outage = min((since[key] for key in keys if key in since), default=0.0)
    earlier = [b for b in subvol.bricks if since.get(("HEAL_PENDING", b.id), math.inf) < outage]
    if subvol.type is model.SubvolumeType.DISPERSE:
        idle = [brick for brick in present if ("HEAL_PENDING", brick.id) not in since]
        return idle if len(earlier) >= subvol.data_count else []
    if len(subvol.bricks) == 2 and gone[0] in earlier:
        return present
    return accused


def _is_accused(view: model.View, subvol: model.Subvolume, brick: model.Brick) -> bool:
    """Return whether a peer of the set has recorded marks against the brick."""
    for witness in subvol.bricks:
        for found in conditions.stored(view, witness.peer_id).about(brick.id):
            if found.code == conditions.COPY_BEHIND:
                return True
    return False
