"""Predicts what a drain will do, by making the evacuation's choices on a copy of the free space.

The evacuation decides each move again when its turn comes, so a target can differ.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from collections.abc import Set as AbstractSet
from typing import NamedTuple

from msgspec.structs import replace

from gd2raft.core import model
from gd2raft.core.storage import device_choice, drains, evacuation, zones
from gd2raft.core.storage.drains import Reason
from gd2raft.core.storage.placement import Candidate, Spot
from gd2raft.core.wording import counted
from gd2raft.features.drain import stays
from gd2raft.features.drain.commands import gives_up_dead_bricks
from gd2raft.features.drain.stays import Stay


class Move(NamedTuple):
    """`endangered` is a zone that the set cannot lose afterwards. Only a dead brick accepts that."""

    volume: model.Volume
    brick: model.Brick
    target: Spot
    dead: bool
    endangered: str


class Forecast(NamedTuple):
    moves: list[Move]
    stays: list[Stay]


def forecast(
    view: model.View,
    peer_ids: AbstractSet[str],
    online: AbstractSet[str],
    accept: Sequence[str] = (),
) -> Forecast:
    """Predict the drain of these peers with this `accept`, assuming that no file is open."""
    earlier = {peer.id for peer in drains.drained_peers(view)} - peer_ids
    simulation = _Simulation(view, peer_ids, online, accept)
    simulation.drain(earlier)  # Drains that are under way need their share of the space too.
    moves, staying = simulation.drain(peer_ids)
    return Forecast(moves, [*staying, *stays.snapshot_copies(view, peer_ids)])


def with_open_files(predicted: Forecast, open_files: Mapping[str, str]) -> Forecast:
    """Hold back the working bricks of the volumes in `open_files`, which describes their files."""
    moves = []
    staying = list(predicted.stays)
    for move in predicted.moves:
        files = open_files.get(move.volume.name)
        if files and not move.dead:
            staying.append(Stay(Reason.OPEN_FILES, move.volume, move.brick, files))
        else:
            moves.append(move)
    return Forecast(moves, staying)


class _Simulation:
    def __init__(
        self,
        view: model.View,
        leaving: AbstractSet[str],
        online: AbstractSet[str],
        accept: Sequence[str],
    ) -> None:
        self._view = view
        self._accept = accept
        self._online = online
        self._zones = zones.named_zones(view)
        self._successors = device_choice.Successors(view, self._candidates(leaving))
        self._moved: dict[str, model.Volume] = {}  # The volumes after the moves so far, by name.

    def _candidates(self, leaving: AbstractSet[str]) -> Iterator[Candidate]:
        for each in device_choice.candidates(self._view, self._online):
            is_leaving = each.device.peer_id in leaving
            yield replace(each, rejected="its peer is to be drained") if is_leaving else each

    def drain(self, peer_ids: AbstractSet[str]) -> Forecast:
        result = Forecast([], [])
        dead_first = []
        for volume, brick in stays.bricks_on(self._view, peer_ids):
            is_dead = evacuation.is_dead(self._view, brick, self._online)
            dead_first.append((volume, brick, is_dead))
        dead_first.sort(key=lambda each: not each[2])
        for volume, brick, is_dead in dead_first:
            stay = stays.immovable(volume, brick)
            if stay is None and is_dead:
                stay = self._without_sources(volume, brick)
            outcome = stay or self._place(volume, brick, is_dead and self._is_given_up(brick))
            if isinstance(outcome, Stay):
                result.stays.append(outcome)
            else:
                result.moves.append(outcome)
        return result

    def _without_sources(self, volume: model.Volume, brick: model.Brick) -> Stay | None:
        """Hold back a dead brick whose successor nothing could fill, as replace-brick does."""
        subvol = volume.subvol_of(brick)
        sources = 0
        for each in subvol.bricks:
            has_data = each.type is model.BrickType.BRICK
            if has_data and not evacuation.is_dead(self._view, each, self._online):
                sources += 1
        if sources >= subvol.data_count:
            return None
        why = (
            f"it is offline, and its set has {counted(sources, 'working data brick')}, but filling "
            f"a new brick requires {subvol.data_count}"
        )
        return Stay(Reason.REFUSED, volume, brick, why)

    def _is_given_up(self, brick: model.Brick) -> bool:
        peer = self._view.peer(brick.peer_id)
        if peer is None or peer.drain is None or gives_up_dead_bricks(peer, self._accept):
            return True
        return drains.is_given_up(peer.drain, brick)

    def _place(self, volume: model.Volume, brick: model.Brick, is_dead: bool) -> Move | Stay:
        current = self._moved.get(volume.name, volume)
        if (target := self._successors.find(current, brick)) is None:
            return Stay(Reason.NO_SPACE, volume, brick)
        peer_id = target.device.peer_id
        endangered = drains.endangered_zone(current, brick, peer_id, self._zones)
        if endangered and not is_dead:
            return Stay(Reason.ZONE, volume, brick, endangered)
        self._successors.take(target)
        self._moved[volume.name] = drains.with_brick_on(current, brick, peer_id)
        return Move(volume, brick, target, is_dead, endangered)
