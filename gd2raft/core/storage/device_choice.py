"""Turns the pool's devices into candidates for placement, and chooses where a brick moves.

Commands, the evacuation, its preview and health's advice all choose here, so they agree.
"""

from __future__ import annotations

import contextlib
import hashlib
from collections.abc import Iterable, Iterator
from collections.abc import Set as AbstractSet

from msgspec.structs import replace

from gd2raft.core import model
from gd2raft.core.storage import devices, placement, zones
from gd2raft.core.storage.placement import Candidate, PlacementRequest, Spot


def candidates(view: model.View, online: AbstractSet[str]) -> Iterator[Candidate]:
    """Yield every device with its free space, and any reason why it can get no brick at all."""
    for device in devices.all_devices(view):
        peer = view.peer(device.peer_id)
        if peer is not None and peer.tags:
            device = replace(device, tags={**peer.tags, **device.tags})
        free = devices.free(device, devices.spaces(view, device.id)) - device.short
        yield Candidate(
            device=device,
            host=peer.hostname if peer is not None else device.peer_id,
            zone=zones.zone_of(view, device.peer_id),
            free=max(0, free),
            rejected=out_of_service(peer) or placement.usable(device, device.peer_id in online),
        )


def out_of_service(peer: model.Peer | None) -> str:
    """Return the reason why the devices of a peer get no new bricks, or "" if they do."""
    if peer is None:
        return ""
    if peer.state != "online":
        return f"its peer is marked {peer.state}"
    return "its peer is in maintenance" if peer.in_maintenance else ""


def unwanted(device: devices.Device, sizing: model.Sizing) -> str:
    """Return the reason why a volume with this sizing cannot use the device, or "" if it can."""
    if sizing.provisioner and device.provisioner != sizing.provisioner:
        return f"its provisioner is {device.provisioner}"
    if sizing.snapshot_factor > 1 and device.provisioner == "loop":
        return "space for snapshots cannot be reserved on loop devices"
    for name, value in sizing.device_tags.items():
        if device.tags.get(name) != value:
            return f"its tag {name} is not {value}"
    return ""


def place_successor(
    view: model.View,
    volume: model.Volume,
    brick: model.Brick,
    offered: Iterable[Candidate],
    uuid: str = "",
) -> Spot:
    """Place the successor of `brick` on another device, beside the rest of its set.

    The brick's own peer is preferred, because clients then keep their graph (brick_aliases.py).
    The successor's id is `uuid` with other first digits, so the choice does not depend on chance.
    Raises NoSpace if no device is suitable.
    """
    sizing = volume.sizing or model.Sizing()
    subvol = volume.subvol_of(brick)
    wanted = PlacementRequest(
        size=brick.size,
        set_size=len(subvol.bricks),
        data=subvol.data_count,
        snapshot_factor=sizing.snapshot_factor,
        strict_zones=sizing.strict_zones,
    )
    found = []
    for candidate in offered:
        rejected = candidate.rejected or unwanted(candidate.device, sizing)
        if not rejected and candidate.device.id == brick.device:
            rejected = "the brick to be replaced is on it"
        found.append(replace(candidate, rejected=rejected))
    others = [(b.peer_id, zones.zone_of(view, b.peer_id)) for b in subvol.bricks if b != brick]
    is_arbiter = brick.type is model.BrickType.ARBITER
    start = hashlib.sha256(brick.id.encode()).hexdigest()[: placement.START_DIGITS]
    identity = start + uuid[placement.START_DIGITS :]

    def place(among: list[Candidate]) -> Spot:
        return placement.place_one(among, wanted, brick.size, others, is_arbiter, lambda: identity)

    with contextlib.suppress(placement.NoSpace):
        return place([each for each in found if each.device.peer_id == brick.peer_id])
    return place(found)


def has_room_for(
    view: model.View, volume: model.Volume, brick: model.Brick, online: AbstractSet[str]
) -> bool:
    """Return whether a device could take the brick's successor. The search stops at the first."""
    for candidate in candidates(view, online):
        if not candidate.rejected:
            with contextlib.suppress(placement.NoSpace):
                place_successor(view, volume, brick, [candidate])
                return True
    return False
