"""The rules of a drain that the evacuation, health and the feature `drain` share.

A drain is the order to move all bricks off a peer (records.Drain). The evacuation carries it out.
Unlike a failed device, a drained peer is in no danger, so its working bricks move only if that does
no harm. The move of a volume (volume_moves.py) follows the same rules. This module performs no I/O.
"""

import enum
from collections.abc import Iterator, Mapping
from collections.abc import Set as AbstractSet
from typing import NamedTuple

from msgspec.structs import replace

from gd2raft.core import model
from gd2raft.core.guards.consent import NONE, UNATTENDED, URGENT, Consent, standing_command
from gd2raft.core.guards.harms import Kind
from gd2raft.core.plan import CommandError
from gd2raft.core.records import Drain
from gd2raft.core.storage import devices, disk_copies, volume_moves, zones

HOLDS = f"{model.FEATURES}drain/holds/"
"""With the id of a brick in a directory, the key of its Hold. Other bricks have it in their Space."""

Order = Drain | volume_moves.MoveOrder


class Reason(enum.StrEnum):
    """Why something stays on a drained peer until an administrator acts."""

    DIRECTORY = "directory"  # The brick is on no device, and the drain names no new peer.
    MOUNT_POINT = "mount-point"
    DISTRIBUTE = "distribute"
    STOPPED = "stopped"
    SNAPSHOT = "snapshot"
    NO_SPACE = "no-space"
    ZONE = "zone"
    OPEN_FILES = "open-files"
    WARNING = "warning"  # The move can do another harm, which the administrator can accept.
    REFUSED = "refused"  # The latest attempt was refused or has failed.


class Cause(NamedTuple):
    """Why a brick stays for now. There is no `reason` if that is the normal course of things."""

    why: str
    reason: Reason | None = None
    hint: str = ""


def of_peer(view: model.View, peer_id: str) -> Drain | None:
    peer = view.peer(peer_id)
    return peer.drain if peer is not None else None


def order_for(view: model.View, volume: model.Volume, brick: model.Brick) -> Order | None:
    """Return the drain of the brick's peer, or else the move of its volume if it is affected."""
    if (drain := of_peer(view, brick.peer_id)) is not None:
        return drain
    order = volume_moves.order_of(view, volume)
    return order if order and volume_moves.is_to_move(view, volume, brick) else None


def drained_peers(view: model.View) -> list[model.Peer]:
    """Return the peers with a drain, whether or not it has finished."""
    return [peer for peer in view.peers() if peer.drain is not None]


def is_evacuated(view: model.View, device_id: str) -> bool:
    """Return whether the bricks of this device are to move."""
    if (device := devices.find(view, device_id)) is None:
        return False
    return device.state is devices.State.FAILED or of_peer(view, device.peer_id) is not None


def is_accepted(view: model.View, volume: model.Volume, brick: model.Brick) -> bool:
    """Return whether the brick's drain may move it despite warnings, such as open files."""
    drain = of_peer(view, brick.peer_id)
    return drain is not None and volume.name in drain.accept


def is_given_up(drain: Drain, brick: model.Brick) -> bool:
    """Return whether the brick was dead when the administrator last gave the order.

    One that stops later may only be rebooting, which is no consent to any harm.
    """
    return drain.was_offline or brick.reset or brick.id in drain.dead


def consent(
    view: model.View, volume: model.Volume, brick: model.Brick, *, is_urgent: bool
) -> Consent:
    """Return the harms that a move may cause. It `is_urgent` if waiting leaves its set a copy short."""
    if is_accepted(view, volume, brick):
        return UNATTENDED
    return URGENT if is_urgent else NONE


def cause_of(error: CommandError) -> Cause:
    """Return why a brick stays whose move has ended with this error."""
    if error.code in ("open-files", "open-files-protected"):
        return Cause(error.message, Reason.OPEN_FILES)
    if error.code == "needs-consent":
        return Cause(error.message, Reason.WARNING)
    reason = Reason.MOUNT_POINT if error.code == "other-mount-point" else Reason.REFUSED
    return Cause(error.message, reason, error.hint)


def way_to_accept(view: model.View, volume: model.Volume, error: CommandError) -> str:
    """Return the command with which a volume's own move accepts the error's harms, or ""."""
    named = error.fields.get("harms", "").split(",")
    kinds = [kind for kind in Kind if kind in named]
    if error.code == "open-files-protected" or not all(kind.can_stand for kind in kinds):
        return ""
    return standing_command(view, volume.name, kinds) if kinds else ""


def current_hold(space: devices.Space, order: Order) -> devices.Hold | None:
    return _unless_void(space.hold, order)


def awaits_open_files(space: devices.Space) -> bool:
    """Return whether open files refused the latest attempt to move a brick off a failed device."""
    return space.hold is not None and space.hold.reason == Reason.OPEN_FILES


def hold_of(view: model.View, brick: model.Brick, order: Order) -> devices.Hold | None:
    """Return the hold of a brick on a device or in a directory."""
    if (space := devices.space_of(view, brick)) is not None:
        return current_hold(space, order)
    return _unless_void(model.read(view.reader, HOLDS + brick.id, devices.Hold), order)


def _unless_void(hold: devices.Hold | None, order: Order) -> devices.Hold | None:
    """Return the hold, unless the administrator has repeated the order since."""
    return hold if hold is not None and hold.ordered == order.ordered else None


def bricks_on(
    view: model.View, peer_ids: AbstractSet[str]
) -> Iterator[tuple[model.Volume, model.Brick]]:
    """Yield the bricks of these peers, ordered by volume."""
    names = {name for peer_id in peer_ids for name in view.bricks_of(peer_id).volumes}
    for volume in filter(None, map(view.volume, sorted(names))):
        for brick in volume.bricks():
            if brick.peer_id in peer_ids:
                yield volume, brick


def directories_of(view: model.View, peer_id: str) -> Iterator[tuple[model.Volume, model.Brick]]:
    """Yield the peer's bricks that are on no device, and whose successors self-heal can fill."""
    for volume, brick in bricks_on(view, {peer_id}):
        if not brick.device and volume.kind != "distribute":
            yield volume, brick


def places_of_directories(view: model.View, peer_id: str) -> set[tuple[str, int]]:
    return {(volume.name, brick.index) for volume, brick in directories_of(view, peer_id)}


def can_keep_path(view: model.View, brick: model.Brick) -> bool:
    """Return False for the brick of a clone, whose path exists only where its copy is mounted."""
    return not disk_copies.is_mounted_by_daemon(view, brick)


def successor_in_directory(brick: model.Brick, peer_id: str) -> model.Brick:
    """Return a stand-in for the brick's successor, for queries and messages."""
    return replace(brick, id=f"after-{brick.id}", peer_id=peer_id, host="", reset=False)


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


def zone_warning(zone: str) -> str:
    """Warn about a peer that the administrator has chosen, and can therefore accept."""
    return f"its set then cannot lose zone {zone}"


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
