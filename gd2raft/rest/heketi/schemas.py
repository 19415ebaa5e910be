"""Response bodies in heketi's format, and the functions that build them from our records.

They use heketi's field names, ids (32 hexadecimal digits) and units. Volume sizes are in GiB and
all other sizes are in KiB.
"""

from collections.abc import Iterable, Mapping

import msgspec
from msgspec.structs import replace

from gd2raft.commands.sizing import bytes_of
from gd2raft.core import model
from gd2raft.core.security.secret_options import shown_options
from gd2raft.core.storage import devices, disk_copies, heketi
from gd2raft.core.storage.devices import State, hex_of
from gd2raft.core.volumes import mount_lines

KIB, GIB = 1 << 10, 1 << 30
MANAGE = "heketi.manage"
"""The peer metadata key for the management host name, which may differ from the storage name."""
SNAPSHOT_FACTOR = 1.0


class Shape(msgspec.Struct, frozen=True, kw_only=True):
    """Base class of response bodies."""


class Clusters(Shape, frozen=True, kw_only=True):
    clusters: list[str]


class Cluster(Shape, frozen=True, kw_only=True):
    id: str
    nodes: list[str]
    volumes: list[str]
    block: bool
    file: bool
    blockvolumes: list[str] = []


class Storage(Shape, frozen=True, kw_only=True):
    """Sizes in KiB."""

    total: int
    free: int
    used: int


class Brick(Shape, frozen=True, kw_only=True):
    """A brick. `size` is in KiB. `device` is "" if the brick's directory was given explicitly."""

    id: str
    path: str
    device: str
    node: str
    volume: str
    size: int


class Device(Shape, frozen=True, kw_only=True):
    name: str
    tags: dict[str, str]
    storage: Storage
    id: str
    state: State
    bricks: list[Brick]


class Hostnames(Shape, frozen=True, kw_only=True):
    manage: list[str]
    storage: list[str]


class Nodes(Shape, frozen=True, kw_only=True):
    nodes: list[str]


class Node(Shape, frozen=True, kw_only=True):
    zone: int
    hostnames: Hostnames
    cluster: str
    tags: dict[str, str]
    id: str
    state: State
    devices: list[Device]


class Replicate(Shape, frozen=True, kw_only=True, omit_defaults=True):
    replica: int = 0


class Disperse(Shape, frozen=True, kw_only=True, omit_defaults=True):
    data: int = 0
    redundancy: int = 0


class Durability(Shape, frozen=True, kw_only=True):
    type: str
    replicate: Replicate = Replicate()
    disperse: Disperse = Disperse()


class Snapshot(Shape, frozen=True, kw_only=True):
    enable: bool = False
    factor: float = SNAPSHOT_FACTOR


class GlusterMount(Shape, frozen=True, kw_only=True):
    """How to mount a volume. `device` is HOST:VOLUME, as `mount -t glusterfs` expects it."""

    hosts: list[str]
    device: str
    options: dict[str, str]


class Mount(Shape, frozen=True, kw_only=True):
    glusterfs: GlusterMount


class Volume(Shape, frozen=True, kw_only=True):
    """A volume. `size` is in GiB, or 0 if the bricks were given explicitly."""

    size: int
    name: str
    durability: Durability
    gid: int = 0
    glustervolumeoptions: list[str] = []
    snapshot: Snapshot = Snapshot()
    id: str
    cluster: str
    mount: Mount
    blockinfo: dict[str, str] = {}
    bricks: list[Brick]


class Volumes(Shape, frozen=True, kw_only=True):
    volumes: list[str]


class BlockVolumes(Shape, frozen=True, kw_only=True):
    blockvolumes: list[str] = []


class OperationCounts(Shape, frozen=True, kw_only=True):
    """The number of unfinished operations.

    `stale` counts those whose peer is offline and that another peer will take over. `new` counts
    the others. In heketi, `failed` counts operations that left something to clean up. It is always
    0 here, because failed commands are undone.
    """

    total: int
    in_flight: int
    stale: int
    failed: int = 0
    new: int


class PendingOperation(Shape, frozen=True, kw_only=True):
    id: str
    type_name: str
    status: str
    sub_status: str


class PendingOperations(Shape, frozen=True, kw_only=True):
    pendingoperations: list[PendingOperation]


class Change(Shape, frozen=True, kw_only=True):
    id: str
    description: str


class PendingDetails(PendingOperation, frozen=True, kw_only=True):
    changes: list[Change]


class ModeBody(Shape, frozen=True, kw_only=True):
    state: heketi.Mode


class LogLevels(Shape, frozen=True, kw_only=True):
    loglevel: dict[str, str]


def cluster(view: model.View, cluster_id: str, asked: str) -> Cluster:
    settings = heketi.settings(view)
    return Cluster(
        id=hex_of(cluster_id),
        nodes=node_ids(view, asked),
        volumes=volume_ids(view),
        block=settings.block,
        file=settings.file,
        blockvolumes=[],
    )


def nodes(view: model.View) -> list[model.Peer]:
    """Return the peers that count as heketi nodes.

    The only peer of a new pool is hidden until a heketi client adds it. heketi-cli skips existing
    nodes, so that peer would otherwise never get the zone from the topology file.
    """
    peers = view.peers()
    new = (
        len(peers) == 1
        and not managed(peers[0])
        and not devices.all_devices(view)
        and not view.volumes()
    )
    return [] if new else list(peers)


def managed(peer: model.Peer) -> str:
    """Return the management host name that a heketi client gave the peer, or "" if none did."""
    return peer.metadata.get(MANAGE, "")


def node_ids(view: model.View, asked: str) -> list[str]:
    """Return the node ids with `asked`, the responding peer, in last place.

    Clients that delete all nodes do so in this order, and the responding peer cannot leave while
    others remain.
    """
    return [hex_of(peer.id) for peer in sorted(nodes(view), key=lambda peer: peer.id == asked)]


def volume_ids(view: model.View) -> list[str]:
    return sorted(hex_of(volume.id) for volume in view.volumes())


def node(view: model.View, peer: model.Peer, cluster_id: str) -> Node:
    return Node(
        zone=heketi.zones({p.id: p.zone or p.id for p in view.peers()})[peer.id],
        hostnames=Hostnames(
            manage=[managed(peer) or peer.hostname],
            storage=[view.advertised_host(peer.id, peer.metadata.get(heketi.STORAGE, ""))],
        ),
        cluster=hex_of(cluster_id),
        tags=peer.tags,
        id=hex_of(peer.id),
        state=State(peer.state),
        devices=[device(view, found) for found in devices.of_peer(view, peer.id)],
    )


def device(view: model.View, found: devices.Device) -> Device:
    held = devices.spaces(view, found.id)
    return Device(
        name=found.path,
        tags=found.tags,
        storage=Storage(
            total=found.size // KIB,
            free=devices.free(found, held) // KIB,
            used=devices.used(held) // KIB,
        ),
        id=found.id,
        state=found.state,
        bricks=list(bricks_of_device(view, found, held)),
    )


def bricks_of_device(
    view: model.View, found: devices.Device, held: Iterable[devices.Space]
) -> Iterable[Brick]:
    """Yield the device's bricks that belong to a volume, omitting those being deleted."""
    for space in held:
        volume = None if space.leaving else view.volume(space.volume)
        if volume is not None:
            yield Brick(
                id=hex_of(space.brick),
                path=space.path,
                device=found.id,
                node=hex_of(found.peer_id),
                volume=hex_of(volume.id),
                size=space.size // KIB,
            )


def brick(volume: model.Volume, found: model.Brick) -> Brick:
    return Brick(
        id=hex_of(found.id),
        path=found.path,
        device=found.device,
        node=hex_of(found.peer_id),
        volume=hex_of(volume.id),
        size=found.size // KIB,
    )


def _with_sizes(view: model.View, found: model.Volume) -> model.Volume:
    """Give a clone on LVM the sizes of the bricks whose thin pools it shares."""

    def sized(each: model.Brick) -> model.Brick:
        copy = None if each.device else disk_copies.under(view, each)
        space = model.read(view.reader, copy.space, devices.Space) if copy and copy.space else None
        return replace(each, size=space.size) if space else each

    if not found.origin or (resized := found.with_bricks(sized)) == found:
        return found
    return replace(resized, capacity=bytes_of(resized.subvols))


def volume(view: model.View, found: model.Volume, cluster_id: str) -> Volume:
    found = _with_sizes(view, found)
    sizing = found.sizing or model.Sizing()
    hosts = list(dict.fromkeys(map(view.brick_host, found.bricks())))
    return Volume(
        size=found.capacity // GIB,
        name=found.name,
        durability=durability(found),
        gid=sizing.gid,
        glustervolumeoptions=[
            f"{name} {value}" for name, value in sorted(shown_options(found.options).items())
        ],
        snapshot=Snapshot(enable=sizing.snapshot_factor > 1, factor=sizing.snapshot_factor),
        id=hex_of(found.id),
        cluster=hex_of(cluster_id),
        mount=Mount(
            glusterfs=GlusterMount(
                hosts=hosts,
                device=f"{hosts[0]}:{found.name}",
                options={
                    "backup-volfile-servers": ",".join(hosts[1:]),
                    **mount_lines.for_right_results(found),
                },
            )
        ),
        bricks=[brick(found, each) for each in found.bricks()],
    )


def durability(volume: model.Volume) -> Durability:
    first = volume.subvols[0]
    if volume.kind == "replicate":
        return Durability(type="replicate", replicate=Replicate(replica=first.replica_count))
    if volume.kind == "disperse":
        data = first.disperse_count - first.redundancy_count
        return Durability(
            type="disperse", disperse=Disperse(data=data, redundancy=first.redundancy_count)
        )
    return Durability(type="none")


def pending(operation: heketi.Operation, online: Mapping[str, int]) -> PendingOperation:
    return PendingOperation(
        id=operation.id,
        type_name=operation.kind,
        status="new" if operation.driver in online else "stale",
        sub_status="",
    )


def going(view: model.View) -> list[heketi.Operation]:
    """Return the unfinished operations."""
    return [o for o in heketi.operations(view) if o.outcome is heketi.Outcome.PENDING]


def changes(operation: heketi.Operation) -> list[Change]:
    about = {
        name: value for name, value in operation.request.items() if isinstance(value, str) and value
    }
    return [
        Change(id=value, description=f"{operation.kind}: {name}") for name, value in about.items()
    ]
