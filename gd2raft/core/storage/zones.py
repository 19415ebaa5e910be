"""Decides how many bricks of a set may share a zone, and finds the sets that cannot lose a zone."""

from collections.abc import Iterator, Mapping
from typing import NamedTuple

from msgspec.structs import replace

from gd2raft.core import model
from gd2raft.core.copies import availability
from gd2raft.core.findings import brick_name
from gd2raft.core.wording import listed

NAMED_MAX = 4
ZONES_MIN = 3
"""With fewer zones, most sets cannot lose one wherever they are placed."""


class Overlap(NamedTuple):
    """A set that stops serving if `zone` is lost, because all of `bricks` are there."""

    volume: model.Volume
    zone: str
    bricks: tuple[model.Brick, ...]

    def describe(self, view: model.View) -> str:
        names = listed([brick_name(view, brick) for brick in self.bricks], NAMED_MAX)
        strict = ", although it was created with `zones strict`" if is_strict(self.volume) else ""
        return (
            f"volume {self.volume.name} cannot lose zone {self.zone}{strict}: {names} belong to "
            "one set"
        )


def zone_of(view: model.View, peer_id: str) -> str:
    """Return the peer's zone. A peer without one is a zone of its own."""
    peer = view.peer(peer_id)
    return (peer.zone if peer is not None else "") or peer_id


def named_zones(view: model.View) -> dict[str, str]:
    """Return the zone of each peer that was given one, by peer id."""
    return {peer.id: peer.zone for peer in view.peers() if peer.named_zone}


def members(view: model.View) -> dict[str, list[model.Peer]]:
    """Return the peers of each named zone."""
    found: dict[str, list[model.Peer]] = {}
    for peer in view.peers():
        if peer.named_zone:
            found.setdefault(peer.zone, []).append(peer)
    return found


def is_strict(volume: model.Volume) -> bool:
    """Return whether the volume was created with `zones strict`."""
    return volume.sizing is not None and volume.sizing.strict_zones


def bricks_per_zone(set_size: int, data: int) -> int:
    """Return how many bricks of a set `zones strict` allows in one zone.

    A disperse set can lose its redundancy, and a replica set, whose `data` is 1, a minority.

    >>> bricks_per_zone(6, 4), bricks_per_zone(3, 1), bricks_per_zone(2, 1), bricks_per_zone(5, 1)
    (2, 1, 1, 2)
    """
    if data > 1:
        return set_size - data
    return max(1, (set_size - 1) // 2)


def overlaps(volume: model.Volume, zones: Mapping[str, str]) -> Iterator[Overlap]:
    """Yield the sets that have too many bricks in one of the `zones`, which are by peer id."""
    if volume.kind == "distribute":
        return
    for subvol in volume.subvols:
        by_zone: dict[str, list[model.Brick]] = {}
        for brick in subvol.bricks:
            if zone := zones.get(brick.peer_id):
                by_zone.setdefault(zone, []).append(brick)
        for zone, bricks in by_zone.items():
            if len(bricks) == 1:
                continue  # No placement helps a set that cannot lose a single brick.
            alone = replace(volume, subvols=(subvol,))
            if not availability.usable(alone, {brick.id for brick in bricks}):
                yield Overlap(volume, zone, tuple(bricks))
                break
