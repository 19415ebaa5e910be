"""Predicts what a drain will do, by making the evacuation's choices on a copy of the free space.

The evacuation decides each move again when its turn comes, so a target can differ.
"""

from collections.abc import Iterator, Sequence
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
    """`target` names the new brick or its device. `warnings` holds those that do not hold it up.

    `endangered` is a zone that the set cannot lose afterwards. Only a dead brick accepts that.
    """

    volume: model.Volume
    brick: model.Brick
    target: str
    dead: bool
    endangered: str
    warnings: tuple[str, ...] = ()


class Forecast(NamedTuple):
    moves: list[Move]
    stays: list[Stay]


def forecast(
    view: model.View,
    peer_ids: AbstractSet[str],
    online: AbstractSet[str],
    accept: Sequence[str] = (),
    to: str = "",
) -> Forecast:
    """Predict the drain of these peers from the state alone. `to` is the id of the new peer."""
    earlier = {peer.id for peer in drains.drained_peers(view)} - peer_ids
    simulation = _Simulation(view, peer_ids, online, accept)
    simulation.drain(earlier)  # Drains that are under way need their share of the space too.
    moves, staying = simulation.drain(peer_ids, to)
    return Forecast(moves, [*staying, *stays.snapshot_copies(view, peer_ids)])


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
        self._leaving = leaving
        self._zones = zones.named_zones(view)
        self._successors = device_choice.Successors(view, self._candidates(leaving))
        self._moved: dict[str, model.Volume] = {}  # The volumes after the moves so far, by name.

    def _candidates(self, leaving: AbstractSet[str]) -> Iterator[Candidate]:
        for each in device_choice.candidates(self._view, self._online):
            is_leaving = each.device.peer_id in leaving
            yield replace(each, rejected="its peer is to be drained") if is_leaving else each

    def drain(self, peer_ids: AbstractSet[str], to: str = "") -> Forecast:
        result = Forecast([], [])
        dead_first = []
        for volume, brick in drains.bricks_on(self._view, peer_ids):
            is_dead = evacuation.is_dead(self._view, brick, self._online)
            dead_first.append((volume, brick, is_dead))
        dead_first.sort(key=lambda each: not each[2])
        for volume, brick, is_dead in dead_first:
            drain = drains.of_peer(self._view, brick.peer_id)
            new_peer = to or (drain.to if drain else "")
            stay = stays.immovable(self._view, volume, brick, new_peer)
            if stay is None and is_dead:
                stay = self._without_sources(volume, brick)
            outcome = stay or self._place(
                volume, brick, new_peer, is_dead and self._is_given_up(brick)
            )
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

    def _place(
        self, volume: model.Volume, brick: model.Brick, new_peer: str, is_dead: bool
    ) -> Move | Stay:
        current = self._moved.get(volume.name, volume)
        spot = None
        peer_id = new_peer
        path = brick.path
        if brick.device:
            spot = self._successors.find(current, brick)
            place = spot or self._place_of_kept_brick(volume, brick, is_dead)
            if place is None:
                return Stay(Reason.NO_SPACE, volume, brick)
            peer_id = place.device.peer_id
            path = place.device.path
        endangered = drains.endangered_zone(current, brick, peer_id, self._zones)
        if endangered and not is_dead and brick.device:
            return Stay(Reason.ZONE, volume, brick, endangered)
        if spot is not None:
            self._successors.take(spot)
        self._moved[volume.name] = drains.with_brick_on(current, brick, peer_id)
        move = Move(volume, brick, f"{self._view.host(peer_id)}:{path}", is_dead, endangered)
        if brick.device and spot is None:
            return move._replace(warnings=("the old brick that is kept there is deleted first",))
        return move

    def _place_of_kept_brick(
        self, volume: model.Volume, brick: model.Brick, is_dead: bool
    ) -> Spot | None:
        staying = self._online - self._leaving
        return evacuation.kept_predecessor(self._view, volume, brick, staying) if is_dead else None
