"""Turns the pool's devices into candidates for placement, and chooses where a brick moves.

Commands, the evacuation, its preview and health's advice all choose here, so they agree.
"""

import hashlib
from collections.abc import Iterable, Iterator, Mapping
from collections.abc import Set as AbstractSet

from msgspec.structs import replace

from gd2raft.core import model
from gd2raft.core.storage import devices, placement, zones
from gd2raft.core.storage.placement import Candidate, Offer, OneBrick, PlacementRequest, Spot


def candidates(view: model.View, online: AbstractSet[str]) -> Iterator[Candidate]:
    """Yield every device with its free space, and any reason why it can get no brick at all."""
    for device in devices.all_devices(view):
        peer = view.peer(device.peer_id)
        yield Candidate(
            device=with_peer_tags(view, device),
            host=peer.hostname if peer is not None else device.peer_id,
            zone=zones.zone_of(view, device.peer_id),
            free=devices.available(view, device),
            rejected=out_of_service(peer) or placement.usable(device, device.peer_id in online),
        )


def with_peer_tags(view: model.View, device: devices.Device) -> devices.Device:
    """Return the device with the tags that it inherits from its peer."""
    peer = view.peer(device.peer_id)
    if peer is None or not peer.tags:
        return device
    return replace(device, tags={**peer.tags, **device.tags})


def tags_of(volume: model.Volume) -> dict[str, str]:
    """Return the tags that a device needs to get bricks of this volume."""
    return volume.sizing.device_tags if volume.sizing else {}


def with_tags(volume: model.Volume, tags: dict[str, str]) -> model.Volume:
    return replace(volume, sizing=replace(volume.sizing or model.Sizing(), device_tags=tags))


def shown_tags(tags: Mapping[str, str]) -> str:
    """Format tags as `gd2` takes them.

    >>> shown_tags({"tier": "ssd", "room": "a"}), shown_tags({})
    ('room=a,tier=ssd', 'none')
    """
    return ",".join(f"{name}={value}" for name, value in sorted(tags.items())) or "none"


def out_of_service(peer: model.Peer | None) -> str:
    """Return the reason why the devices of a peer get no new bricks, or "" if they do."""
    if peer is None:
        return ""
    if peer.drain is not None:
        return "its peer is being drained"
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


class Successors:
    """Places the successors of bricks on other devices, each beside the rest of its set.

    A brick's own peer is preferred, because clients then keep their graph (brick_aliases.py).
    The successor's id is `uuid` with other first digits, so the choice does not depend on chance.
    """

    def __init__(self, view: model.View, offered: Iterable[Candidate]) -> None:
        self._view = view
        self._offered = list(offered)
        self._left = {each.device.id: each.free for each in self._offered}
        self._usable: dict[str, list[Candidate]] = {}  # By peer id.
        for each in self._offered:
            if not each.rejected:
                self._usable.setdefault(each.device.peer_id, []).append(each)
        self._offers: dict[tuple[object, ...], Offer] = {}

    def find(self, volume: model.Volume, brick: model.Brick, uuid: str = "") -> Spot | None:
        """Return the successor's place, or None if no device is suitable."""
        request = self._request(volume, brick, uuid)
        own = self._usable.get(brick.peer_id)
        if own and (spot := self._offer_of(own, volume, brick).find(request)):
            return spot
        return self._whole_offer(volume, brick).find(request)

    def take(self, spot: Spot) -> None:
        """Keep later bricks from counting on the space of this one."""
        self._left[spot.device.id] -= spot.taken

    def refusal(self, volume: model.Volume, brick: model.Brick) -> placement.NoSpace:
        """Explain why `find` has found no place."""
        return self._whole_offer(volume, brick).refusal(self._request(volume, brick, ""))

    def barred_by_tags(self, volume: model.Volume, brick: model.Brick) -> str:
        """Say that only the volume's tags keep this brick from moving, or return ""."""
        if not (tags := tags_of(volume)) or self.find(volume, brick):
            return ""
        if (spot := self.find(with_tags(volume, {}), brick)) is None:
            return ""
        return (
            f"device {self._view.host(spot.device.peer_id)}:{spot.device.path} has room, but "
            f"volume {volume.name} may use only devices with the tags {shown_tags(tags)}"
        )

    def _request(self, volume: model.Volume, brick: model.Brick, uuid: str) -> OneBrick:
        sizing = volume.sizing or model.Sizing()
        subvol = volume.subvol_of(brick)
        wanted = PlacementRequest(
            size=brick.size,
            set_size=len(subvol.bricks),
            data=subvol.data_count,
            snapshot_factor=sizing.snapshot_factor,
            strict_zones=sizing.strict_zones,
        )
        peer_ids = [each.peer_id for each in subvol.bricks if each.id != brick.id]
        start = hashlib.sha256(brick.id.encode()).hexdigest()[: placement.START_DIGITS]
        return OneBrick(
            wanted,
            others=[(peer_id, zones.zone_of(self._view, peer_id)) for peer_id in peer_ids],
            arbiter=brick.type is model.BrickType.ARBITER,
            identity=start + uuid[placement.START_DIGITS :],
        )

    def _whole_offer(self, volume: model.Volume, brick: model.Brick) -> Offer:
        """Return the offer of all devices. Bricks with the same demands share it."""
        sizing = volume.sizing or model.Sizing()
        own = self._usable.get(brick.peer_id, ())
        excluded = brick.device if any(each.device.id == brick.device for each in own) else ""
        tags = frozenset(sizing.device_tags.items())
        key = (sizing.provisioner, sizing.snapshot_factor, tags, excluded)
        if key not in self._offers:
            self._offers[key] = self._offer_of(self._offered, volume, brick)
        return self._offers[key]

    def _offer_of(self, among: list[Candidate], volume: model.Volume, brick: model.Brick) -> Offer:
        sizing = volume.sizing or model.Sizing()
        found = []
        for candidate in among:
            rejected = candidate.rejected or unwanted(candidate.device, sizing)
            if not rejected and candidate.device.id == brick.device:
                rejected = "the brick to be replaced is on it"
            found.append(replace(candidate, rejected=rejected))
        return Offer(found, self._left)


def place_successor(
    view: model.View,
    volume: model.Volume,
    brick: model.Brick,
    offered: Iterable[Candidate],
    uuid: str = "",
) -> Spot:
    """Place the successor of one brick, or raise NoSpace."""
    successors = Successors(view, offered)
    if (spot := successors.find(volume, brick, uuid)) is None:
        raise successors.refusal(volume, brick)
    return spot


def has_room_for(
    view: model.View, volume: model.Volume, brick: model.Brick, online: AbstractSet[str]
) -> bool:
    """Return whether a device could take the brick's successor. The search stops at the first."""
    usable = (each for each in candidates(view, online) if not each.rejected)
    return any(Successors(view, [each]).find(volume, brick) for each in usable)
