"""Decides whether a set keeps all of its data if some of its bricks are removed or emptied.

Unlike availability.py, this is about the disks. A copy counts even if its brick is not running.
"""

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from msgspec.structs import replace

from gd2raft.core import model
from gd2raft.core.copies import heal_sources, new_copies, rating, stored_evidence
from gd2raft.core.copies.heal_sources import Found
from gd2raft.core.copies.rating import Evidence, Fault
from gd2raft.core.monitoring import conditions
from gd2raft.core.monitoring.volumes.codes import HEAL_PENDING
from gd2raft.core.restored_bricks import restored_copies
from gd2raft.core.volumes.known_damage import Damage


class Need(NamedTuple):
    """Why a set needs the leaving bricks. Without `behind`, it does not.

    behind: The remaining bricks that are not complete.
    faults: The rating of the set's bricks.
    damage: The known damage of the bricks that are `behind`.
    lasting: The damage alone is reason enough, so self-heal cannot help.
    spreads: Enough complete copies remain, but self-heal could copy wrong data from the others.
    """

    behind: list[model.Brick]
    faults: Mapping[str, Fault]
    damage: Mapping[str, Damage]
    lasting: bool = False
    spreads: bool = False

    @property
    def awaits_comparison(self) -> bool:
        """Whether the only reason is that new bricks have not been compared yet."""
        return all(isinstance(self.faults[brick.id], rating.Uncompared) for brick in self.behind)


def need_for(
    view: model.View,
    volume: model.Volume,
    subvol: model.Subvolume,
    leaving: Sequence[str],
    marks: tuple[Found, Found],
) -> Need:
    """Rate a set from the pool's state and two readings of its marks."""
    # The stored conditions lag behind a brick that has just returned, and must not excuse it.
    offline = conditions.lost_bricks(view, subvol.bricks)
    offline -= {brick for brick, found in marks[1].items() if found.online}
    evidence = _evidence(view, volume, subvol, leaving, marks, heals=not offline)
    # A brick that is already gone is no evidence for a repair, and its set needs a new one.
    present = any(not (b in offline or evidence[b].is_absent) for b in leaving)
    if present:
        for brick in new_copies.awaited_by_commands(view, volume):
            if brick in subvol.bricks:
                evidence[brick.id] = replace(evidence[brick.id], uncompared=True)
    faults = rating.rate(subvol, evidence)
    kept = heal_sources.staying(subvol, leaving)
    damage = {b.id: found for b in kept if (found := evidence[b.id].damage)}
    if behind := heal_sources.too_few(subvol, leaving, faults):
        return Need(behind, faults, damage, lasting=len(kept) - len(damage) < subvol.data_count)
    if present and (wrong := {b: found for b, found in damage.items() if found.spreads}):
        return Need([b for b in kept if b.id in wrong], faults, wrong, lasting=True, spreads=True)
    return Need([], faults, {})


def _evidence(
    view: model.View,
    volume: model.Volume,
    subvol: model.Subvolume,
    leaving: Sequence[str],
    marks: tuple[Found, Found],
    *,
    heals: bool,
) -> dict[str, Evidence]:
    """Collect the evidence. Without `heals`, self-heal cannot settle interrupted writes."""
    (before, now), stored = marks, stored_evidence.of_volume(view, volume)
    if all(_is_empty(view, brick) for brick in subvol.bricks if brick.id in leaving):
        stored = {brick: replace(each, damage=None) for brick, each in stored.items()}
    if subvol.type is model.SubvolumeType.REPLICATE:
        found = heal_sources.replica_evidence(subvol, leaving, now, _doubts(view, subvol), stored)
    else:
        found = heal_sources.fragment_evidence(subvol, leaving, before, now, stored)
    return found if heals else {b: replace(e, interrupted=False) for b, e in found.items()}


def _is_empty(view: model.View, brick: model.Brick) -> bool:
    suspect = restored_copies.find(view, brick)
    return suspect is not None and suspect.rollback is not None and suspect.rollback.empty


def _doubts(view: model.View, subvol: model.Subvolume) -> dict[str, str]:
    """Return by brick id why the pool's state suggests that a replica has missed writes."""
    sources = {
        condition.brick
        for peer_id in {brick.peer_id for brick in subvol.bricks}
        for condition in conditions.stored(view, peer_id).found
        if condition.code == HEAL_PENDING.name
    } & {brick.id for brick in subvol.bricks}
    for brick in subvol.bricks:  # The heal index of a rolled-back brick describes the past.
        if (suspect := restored_copies.find(view, brick)) and suspect.rollback:
            sources = sources - {brick.id} | ({brick.id} if suspect.rollback.source else set())
    doubts = {}
    for brick in subvol.bricks:
        peer = view.peer(brick.peer_id)
        # The record of a maintenance stays until the peer's bricks have been seen healed.
        if peer and peer.maintenance and not peer.maintenance.keep_bricks:
            doubts[brick.id] = "was stopped for maintenance and has not been seen healed since"
        elif sources and brick.id not in sources:
            doubts[brick.id] = "was still waiting for self-heal at the last report"
    return doubts
