"""The order to move a volume's bricks to the devices that have its tags.

The evacuation carries the order out by the rules of a drain (drains.py), and deletes it once the new
bricks are full. Without an order nothing moves, so a change of a device's tags replaces no brick.
This module performs no I/O.

Keys:
    features/drain/moves/VOLUME-ID      MoveOrder
"""

from collections.abc import Set as AbstractSet

from gd2raft.core import model
from gd2raft.core.copies import new_copies
from gd2raft.core.storage import device_choice, devices

ORDERS = f"{model.FEATURES}drain/moves/"


class MoveOrder(model.Record, frozen=True, kw_only=True):
    """`volume` is the volume's name, and `ordered` the time of the latest command."""

    volume: str
    ordered: float


def key_of(volume: model.Volume) -> str:
    return ORDERS + volume.id


def order_of(view: model.View, volume: model.Volume) -> MoveOrder | None:
    return view.record(key_of(volume), MoveOrder)


def moving_volumes(view: model.View) -> list[model.Volume]:
    """Return the volumes that have an order, without those that were deleted since."""
    named = (view.volume(order.volume) for order in view.records(ORDERS, MoveOrder))
    found = {each.id: each for each in named if each is not None and order_of(view, each)}
    return list(found.values())


def is_to_move(view: model.View, volume: model.Volume, brick: model.Brick) -> bool:
    """Return whether the brick is on a device that lacks one of the volume's tags."""
    device = devices.find(view, brick.device) if brick.device else None
    if device is None:
        return False
    has = device_choice.with_peer_tags(view, device).tags
    return not device_choice.tags_of(volume).items() <= has.items()


def bricks_to_move(view: model.View, volume: model.Volume) -> list[model.Brick]:
    return [brick for brick in volume.bricks() if is_to_move(view, volume, brick)]


def refills_of(view: model.View, volume: model.Volume) -> list[model.Brick]:
    """Return the volume's new bricks that are not known to be full yet."""
    uncompared = new_copies.uncompared(view, volume)
    return [b for b in volume.bricks() if b in uncompared or devices.is_filling(view, b)]


def absence(view: model.View, brick: model.Brick, online: AbstractSet[str]) -> str:
    """Say why the brick's peer cannot take its successor for now, or return "".

    The brick waits, because a mere reboot would otherwise send it to another peer.
    """
    peer = view.peer(brick.peer_id)
    if peer is not None and peer.in_maintenance:
        return "its peer is in maintenance"
    return "" if brick.peer_id in online else "its peer is offline"
