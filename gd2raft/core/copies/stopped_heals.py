"""Finds the sets in which a running brick is incomplete, and self-heal waits for an absent one.

GlusterFS heals replicas only while all of them are online. Meanwhile, a file that the incomplete
brick lacks has no quorum. This module reads only stored conditions, so alerts see the same as health.
"""

from collections.abc import Iterator
from collections.abc import Set as AbstractSet
from typing import NamedTuple

from gd2raft.core import model
from gd2raft.core.findings import brick_name
from gd2raft.core.monitoring import conditions
from gd2raft.core.monitoring.bricks.codes import BRICK_OFFLINE, DISK_FAILED
from gd2raft.core.monitoring.pool.codes import PEER_OFFLINE
from gd2raft.core.monitoring.volumes.codes import HEAL_PENDING
from gd2raft.core.wording import some


class StoppedHeal(NamedTuple):
    """A set whose running bricks `behind` cannot be healed until the `absent` ones return."""

    subvol: model.Subvolume
    absent: list[model.Brick]
    behind: list[model.Brick]

    @property
    def complete(self) -> int:
        """The number of online bricks that have all their data."""
        others = set(self.subvol.bricks) - {*self.absent, *self.behind}
        return sum(brick.type is model.BrickType.BRICK for brick in others)

    def describe(self, view: model.View) -> str:
        behind = some([brick_name(view, brick) for brick in self.behind])
        absent = some([brick_name(view, brick) for brick in self.absent])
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
    if not absent or volume.kind == "distribute":
        return
    for subvol in volume.subvols:
        gone = [brick for brick in subvol.bricks if brick.id in absent]
        behind = _behind(view, subvol, gone) if gone else []
        heal = StoppedHeal(subvol, gone, behind)
        is_dispersed = subvol.type is model.SubvolumeType.DISPERSE
        if behind and (not is_dispersed or heal.complete < subvol.data_count):
            yield heal


def _behind(
    view: model.View, subvol: model.Subvolume, gone: list[model.Brick]
) -> list[model.Brick]:
    """Return the running bricks that lack data.

    A running replica names them. Fragments and offline peers cannot, but a heal that was pending
    before the outage was not meant for the brick that is absent now, unless all others list it.
    """
    present = [brick for brick in subvol.bricks if brick not in gone]
    witnesses = [conditions.stored(view, brick.peer_id) for brick in subvol.bricks]
    accused = [brick for brick in present if _is_accused(witnesses, brick)]
    if subvol.type is model.SubvolumeType.REPLICATE and len(subvol.bricks) > 2:
        return accused
    outage = _outage_start(view, gone)
    pending_since = {}
    for brick in subvol.bricks:
        for found in conditions.of_brick(view, brick):
            if found.code == HEAL_PENDING.name:
                pending_since[brick.id] = found.since
    earlier_sources = {brick_id for brick_id, since in pending_since.items() if since < outage}
    if subvol.type is model.SubvolumeType.DISPERSE:
        if len(earlier_sources) < subvol.data_count:
            return []
        # The complete bricks list a file for healing, and the brick that lacks it does not. That
        # brick lists the writes that it receives during the later outage, so those do not count.
        return [brick for brick in present if brick.id not in earlier_sources]
    if len(subvol.bricks) == 2 and gone[0].id in earlier_sources:
        return present
    return accused


def _outage_start(view: model.View, gone: list[model.Brick]) -> float:
    """Return when the first of these bricks was lost, or 0 if that has not been recorded."""
    pool_conditions = conditions.stored(view, conditions.POOL)
    times = []
    for brick in gone:
        for found in pool_conditions.about(brick.peer_id):
            if found.code == PEER_OFFLINE.name:
                times.append(found.since)
        for found in conditions.of_brick(view, brick):
            if found.code in (BRICK_OFFLINE.name, DISK_FAILED.name):
                times.append(found.since)
    return min(times, default=0.0)


def _is_accused(witnesses: list[conditions.Conditions], brick: model.Brick) -> bool:
    """Return whether a peer of the set has recorded marks against the brick."""
    for witness in witnesses:
        for found in witness.about(brick.id):
            if found.code == conditions.COPY_BEHIND:
                return True
    return False
