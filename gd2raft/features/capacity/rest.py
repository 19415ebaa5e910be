"""The route that shows how full the pool is. It sends one query to each peer that it reports on."""

from collections.abc import Iterator, Mapping
from typing import Literal

from gd2raft.beside_loop import beside_loop
from gd2raft.commands import lookup
from gd2raft.core import model
from gd2raft.core.storage import devices
from gd2raft.core.volumes.brick_facts import BrickFacts, SizeInfo
from gd2raft.features.capacity.disks import QUERY, QUERY_S, Measured
from gd2raft.features.capacity.usable import usable_space
from gd2raft.gluster.brick_status import total_size, volume_size
from gd2raft.queries.kind import Answered
from gd2raft.rest import schemas
from gd2raft.rest.call import Call
from gd2raft.rest.reply import Reply
from gd2raft.rest.routes import READ, VOLUME, Parameter, Routes
from gd2raft.rest.schemas import Shape

ROUTES = Routes()
_UNREPORTED = BrickFacts()
SMALL_POOL = 32
"""Up to this size, peers without bricks or devices are reported too."""
PEER = Parameter(
    "peer", "Return only this peer, and the volumes that have a brick on it.", reach="volume"
)


class VolumeCapacity(Shape, frozen=True, kw_only=True):
    """A volume's size as `df` shows it on a client.

    `complete` is false if a brick did not report its size, so that `size` may be too small.
    `serving` is true if enough bricks are online for clients to use the volume.
    """

    name: str
    state: model.VolumeState
    type: str
    size: SizeInfo
    complete: bool
    serving: bool
    bricks: int
    bricks_online: int


class DiskCapacity(Shape, frozen=True, kw_only=True):
    """A mounted file system, or a device on which the pool creates bricks.

    `bricks` is the number of bricks on it. `available` is the space for new bricks. On a device it
    excludes the space that is reserved for existing bricks, even while they are empty. That space is
    `allocated`, which is 0 for a file system.

    `snapshots` is what they hold, as far as it can be measured. On a device it is part of
    `size.used`. Under a file system it is in a thin pool, which `size` does not describe.
    """

    path: str
    kind: Literal["filesystem", "device"]
    type: str
    size: SizeInfo
    available: int
    bricks: int
    allocated: int
    snapshots: int


class PeerCapacity(Shape, frozen=True, kw_only=True):
    """A peer's disks. `size` adds up its devices and the file systems that hold bricks.

    `error` says why the peer did not report.
    """

    id: str
    name: str
    size: SizeInfo
    disks: list[DiskCapacity]
    error: str = ""


class DeviceCapacity(Shape, frozen=True, kw_only=True):
    """The space of devices. Bricks have `allocated` some of it, whether or not they have filled it.

    `available` is the rest of the devices that are online, which is left for new bricks.
    """

    capacity: int
    allocated: int
    available: int


class PoolCapacity(Shape, frozen=True, kw_only=True):
    """`size` is the raw space of the listed peers, in which each copy of a file counts.

    `usable` is the space that users can fill in the listed volumes together. It omits shared
    storage, and counts a disk that several volumes share only once.

    `snapshots` and `devices` add up the disks of the listed peers, and also count each copy.
    """

    size: SizeInfo
    usable: SizeInfo
    snapshots: int
    devices: DeviceCapacity
    volumes: list[VolumeCapacity]
    peers: list[PeerCapacity]


@ROUTES.read(
    "GET /v1/capacity", "capacity", PoolCapacity, parameters=(*READ, VOLUME, PEER), errors=(404,)
)
async def capacity(call: Call) -> Reply:
    """Show the used and free space of the volumes and of the peers' disks.

    With `volume`, only that volume is shown, without any peers.
    """
    view = call.frozen_view()
    volumes, peers, asked = await beside_loop(_chosen, call, view)
    answers = await call.query_peers(None, QUERY.name, {}, peers=asked, timeout_s=QUERY_S)
    return await beside_loop(_report, view, volumes, peers, answers)


def _report(
    view: model.View,
    volumes: list[model.Volume],
    peers: list[model.Peer],
    answers: Mapping[str, Answered],
) -> Reply:
    replies = QUERY.decode(answers)
    measured, errors = replies.values, replies.errors
    facts = {brick: f for each in measured.values() for brick, f in each.bricks.items()}
    of_peers = [_peer(view, p, measured.get(p.id, Measured()), errors.get(p.id, "")) for p in peers]
    sizes = {brick: each.size for brick, each in facts.items() if each.size.capacity}
    disks = {b: (p, f.path) for p, m in measured.items() for f in m.file_systems for b in f.bricks}
    return Reply(
        body=PoolCapacity(
            size=total_size(peer.size for peer in of_peers),
            usable=usable_space(volumes, sizes, disks),
            snapshots=sum(disk.snapshots for peer in of_peers for disk in peer.disks),
            devices=_all_devices(view, peers),
            volumes=[_volume(view, volume, facts) for volume in volumes],
            peers=of_peers,
        )
    )


def _all_devices(view: model.View, peers: list[model.Peer]) -> DeviceCapacity:
    """Add up the records, so that a peer counts even if it has not reported."""
    capacity = allocated = available = 0
    for device in (each for peer in peers for each in devices.of_peer(view, peer.id)):
        capacity += device.size
        allocated += devices.used(devices.spaces(view, device.id))
        if device.state is devices.State.ONLINE:
            available += devices.available(view, device)
    return DeviceCapacity(capacity=capacity, allocated=allocated, available=available)


def _chosen(call: Call, view: model.View) -> tuple[list[model.Volume], list[model.Peer], list[str]]:
    """Return the volumes and the peers to report, and the ids of the peers to query for that."""
    if "volume" in call.query:
        volume = lookup.volume(view, call.query["volume"])
        return [volume], [], sorted(volume.peer_ids())
    volumes = view.volumes()
    peers = view.peers()
    if "peer" in call.query:
        peer = lookup.peer(view, call.query["peer"])
        volumes = [volume for volume in volumes if peer.id in volume.peer_ids()]
        peers = [peer]
    with_bricks = {brick.peer_id for volume in volumes for brick in volume.bricks()}
    if len(peers) > SMALL_POOL:
        peers = [each for each in peers if each.id in with_bricks or devices.of_peer(view, each.id)]
    return volumes, peers, sorted(with_bricks | {peer.id for peer in peers})


def _volume(
    view: model.View, volume: model.Volume, facts: Mapping[str, BrickFacts]
) -> VolumeCapacity:
    mine = {brick.id: facts.get(brick.id, _UNREPORTED) for brick in volume.bricks()}
    return VolumeCapacity(
        name=volume.name,
        state=volume.state,
        type=volume.type_name,
        size=volume_size(view, volume, mine),
        complete=all(each.size.capacity for each in mine.values()),
        serving=schemas.serves(volume, mine),
        bricks=len(mine),
        bricks_online=sum(each.online for each in mine.values()),
    )


def _peer(view: model.View, peer: model.Peer, measured: Measured, error: str) -> PeerCapacity:
    disks = [] if error else [*_devices(view, peer, measured), *_file_systems(measured)]
    size = total_size(disk.size for disk in disks if disk.bricks or disk.kind == "device")
    return PeerCapacity(id=peer.id, name=peer.name, size=size, disks=disks, error=error)


def _file_systems(measured: Measured) -> Iterator[DiskCapacity]:
    held = {each.brick: each.size or 0 for each in measured.held}
    for each in measured.file_systems:
        yield DiskCapacity(
            path=each.path,
            kind="filesystem",
            type=each.fs_type,
            size=each.size,
            available=each.size.free,
            bricks=len(each.bricks),
            allocated=0,
            snapshots=sum(held.get(brick, 0) for brick in each.bricks),
        )


def _devices(view: model.View, peer: model.Peer, measured: Measured) -> Iterator[DiskCapacity]:
    for device in devices.of_peer(view, peer.id):
        held = devices.spaces(view, device.id)
        snapshots = sum(each.size or 0 for each in measured.held if each.device == device.id)
        files = sum(measured.bricks.get(space.brick, _UNREPORTED).size.used for space in held)
        used = min(device.size, files + snapshots)
        yield DiskCapacity(
            path=device.path,
            kind="device",
            type=device.provisioner,
            size=SizeInfo(capacity=device.size, used=used, free=device.size - used),
            available=devices.free(device, held),
            bricks=len(held),
            allocated=devices.used(held),
            snapshots=snapshots,
        )
