"""The rules of a drain that the evacuation, health and the feature `drain` share.

A drain is the order to move all bricks off a peer (records.Drain). The evacuation carries it out.
Unlike a failed device, a drained peer is in no danger, so its working bricks move only if that does
no harm. This module performs no I/O.
"""

from __future__ import annotations

import enum
from collections.abc import Iterator, Mapping

from msgspec.structs import replace

from gd2raft.core import model
from gd2raft.core.records import Drain
from gd2raft.core.storage import devices, zones


class Reason(enum.StrEnum):
    """Why something stays on a drained peer until an administrator acts."""

    DIRECTORY = "directory"  # The brick is on no device, so nobody can choose its new path.
    DISTRIBUTE = "distribute"
    STOPPED = "stopped"
    SNAPSHOT = "snapshot"
    NO_SPACE = "no-space"
    ZONE = "zone"
    OPEN_FILES = "open-files"
    REFUSED = "refused"  # The latest attempt was refused or has failed.


def of_peer(view: model.View, peer_id: str) -> Drain | None:
    peer = view.peer(peer_id)
    return peer.drain if peer is not None else None


def drained_peers(view: model.View) -> list[model.Peer]:
    """Return the peers with a drain, whether or not it has finished."""
    return [peer for peer in view.peers() if peer.drain is not None]


def is_evacuated(view: model.View, device_id: str) -> bool:
    """Return whether the bricks of this device are to move."""
    if (device := devices.find(view, device_id)) is None:
        return False
    return device.state is devices.State.FAILED or of_peer(view, device.peer_id) is not None


def is_accepted(view: model.View, volume: model.Volume, brick: model.Brick) -> bool:
    """Return whether the brick's drain may move it although files of the volume are open."""
    drain = of_peer(view, brick.peer_id)
    return drain is not None and volume.name in drain.accept


def is_given_up(drain: Drain, brick: model.Brick) -> bool:
    """Return whether the brick was dead when the administrator last gave the order.

    One that stops later may only be rebooting, which is no consent to endanger open files.
    """
    return drain.was_offline or brick.reset or brick.id in drain.dead


def current_hold(space: devices.Space, drain: Drain) -> devices.Hold | None:
    """Return the brick's hold, unless the administrator has repeated the order since."""
    is_current = space.hold is not None and space.hold.ordered == drain.ordered
    return space.hold if is_current else None


def endangered_zone(
    volume: model.Volume, brick: model.Brick, target: str, named: Mapping[str, str]
) -> str:
    """Return the zone that the set could no longer lose with `brick` on the peer `target`, or "".

    `named` holds the zones by peer id. A set that already depends on a zone gets no worse.
    """
    subvol = volume.subvol_of(brick)
    zone = named.get(target, "")
    others = (each for each in subvol.bricks if each.id != brick.id)
    if not zone or all(named.get(each.peer_id) != zone for each in others):
        return ""
    before = replace(volume, subvols=(subvol,))
    after = with_brick_on(before, brick, target)
    if any(zones.overlaps(after, named)) and not any(zones.overlaps(before, named)):
        return zone
    return ""


def with_brick_on(volume: model.Volume, brick: model.Brick, peer_id: str) -> model.Volume:
    """Return the volume as it would be with this brick on another peer."""
    moved = replace(brick, peer_id=peer_id, host="")
    return volume.with_bricks(lambda each: moved if each.id == brick.id else each)


def spaces_of(view: model.View, peer_id: str) -> Iterator[devices.Space]:
    for device in devices.of_peer(view, peer_id):
        yield from devices.spaces(view, device.id)


def moved_directories(
    view: model.View, peer: model.Peer
) -> dict[tuple[str, int], tuple[model.Volume, model.Brick] | None]:
    """Return the drain's `directories` that have left the peer, each with any brick now there."""
    moved = {}
    for place in peer.drain.directories if peer.drain else ():
        found = devices.brick_at(view, *place)
        if found is None or found[1].peer_id != peer.id:
            moved[place] = found
    return moved


def refills_of(view: model.View, peer: model.Peer) -> list[tuple[model.Volume, model.Brick]]:
    """Return the successors of a drained peer's bricks that are not known to be full yet."""
    kept = (space for space in spaces_of(view, peer.id) if space.is_kept)
    found = [devices.find_successor(view, space) for space in kept]
    found += moved_directories(view, peer).values()
    return [each for each in found if each is not None]
