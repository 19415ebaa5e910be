"""Place the bricks of a volume that is created by size on devices, and claim their space.

Placement reads all devices through View.glance, which does not make the commit depend on them. Only
the devices that the plan uses are read again, so that the commit fails if they change. Commands
that use different devices therefore do not conflict. This module performs no I/O.
"""

import hashlib
import itertools
from collections.abc import Callable, Iterable, Sequence

import msgspec

from gd2raft.commands import layout, lookup
from gd2raft.commands.create_request import VolumeCreate
from gd2raft.commands.step_kinds import (
    FREE_STORAGE,
    MAKE_STORAGE,
    FreeStorage,
    MakeStorage,
    PrepareBrick,
)
from gd2raft.core import model, plan
from gd2raft.core.plan import Ids, Refused, View
from gd2raft.core.storage import device_choice, devices, placement
from gd2raft.core.storage.device_choice import unwanted as unwanted
from gd2raft.core.storage.placement import Candidate, PlacementRequest, Spot
from gd2raft.core.storage.zones import zone_of as zone_of

SCHEDULE_FACTOR = 1.5
FACTOR_MAX = 100.0
PROVISIONERS = ("", "lvm", "loop")


class Where(msgspec.Struct, frozen=True, kw_only=True):
    """Restrictions on the devices that may be used. Peers are given by id, name or address."""

    limit_peers: Sequence[str] = ()
    exclude_peers: Sequence[str] = ()
    limit_zones: Sequence[str] = ()
    exclude_zones: Sequence[str] = ()


def placed(view: View, request: VolumeCreate, ids: Ids) -> tuple[layout.Layout, tuple[Spot, ...]]:
    """Return the layout of a volume created by size, and its bricks' placements in layout order.

    Raises Refused or NoSpace.
    """
    check(request)
    shape = shape_of(request)
    sizing = sizing_of(view, request)
    wanted = wanted_of(shape, sizing, size=request.size, sets=request.distribute)
    where = Where(
        limit_peers=request.limit_peers,
        exclude_peers=request.exclude_peers,
        limit_zones=request.limit_zones,
        exclude_zones=request.exclude_zones,
    )
    new_id = ids_for(request.name, ids)
    spots = tuple(
        spot
        for each in placement.place(candidates(view, sizing, where), wanted, new_id)
        for spot in each
    )
    return msgspec.structs.replace(shape, bricks=tuple(place_of(spot) for spot in spots)), spots


def ids_for(volume: str, ids: Ids) -> Callable[[], str]:
    """Return a generator of brick ids whose first digits are derived from the volume name.

    Those digits determine where the search for a device starts. A dry run and the following create
    therefore choose the same devices, provided that the devices have not changed. The rest of each
    id is random.

    >>> spare = Ids(lambda: "8f1274b3-fe82-4b68-abd1-f5ce10f68c2b", 0.0)
    >>> new_id = ids_for("v1", spare)
    >>> new_id(), new_id(), ids_for("v1", spare)()[:7]
    ('a864d833-fe82-4b68-abd1-f5ce10f68c2b', '16c0b223-fe82-4b68-abd1-f5ce10f68c2b', 'a864d83')
    """
    numbers = itertools.count()

    def new_id() -> str:
        begin = hashlib.sha256(f"{volume}/{next(numbers)}".encode()).hexdigest()[
            : placement.START_DIGITS
        ]
        return begin + ids.uuid()[placement.START_DIGITS :]

    return new_id


def check(request: VolumeCreate) -> None:
    if request.bricks or request.subvols:
        raise Refused(
            "both a size and bricks were specified",
            hint="specify only one of them",
            code="bad-layout",
        )
    if request.thin_arbiter:
        raise Refused(
            "a thin-arbiter volume cannot be created by size",
            hint="specify its bricks, or use replica 2 arbiter 1",
            code="bad-layout",
        )
    if not 1.0 <= request.snapshot_reserve_factor <= FACTOR_MAX:
        raise Refused(
            f"snapshot-reserve-factor {request.snapshot_reserve_factor:g} is out of range",
            hint=f"use a value from 1 to {FACTOR_MAX:g}",
            code="bad-size",
        )
    if request.provisioner not in PROVISIONERS:
        raise Refused(
            f"unknown provisioner {layout.shown(request.provisioner)!r}",
            hint="use lvm or loop",
            code="bad-provisioner",
        )
    for name in ("size", "distribute", "max_brick_size", "average_file_size"):
        if getattr(request, name) < 0:
            raise Refused(
                f"{name.replace('_', '-')} cannot be negative; use a positive value, or omit it",
                code="bad-size",
            )


def shape_of(request: VolumeCreate) -> layout.Layout:
    """Return the layout of one set by running the usual layout checks on placeholder bricks."""
    count = 3 if request.arbiter else request.replica
    if request.disperse or request.disperse_data or request.disperse_redundancy:
        count = request.disperse or (
            request.disperse_data + request.disperse_redundancy
            if request.disperse_redundancy
            else 0
        )
        if not request.disperse and not (request.disperse_data and request.disperse_redundancy):
            raise Refused(
                "the number of bricks in a disperse set was not specified",
                hint="specify it, for example as disperse 3, or as disperse-data 4 and "
                "redundancy 2",
                code="bad-layout",
            )
    if not 0 <= count <= placement.BRICKS_MAX:
        raise Refused(
            f"a replica or disperse set cannot have {count} bricks; the limit is "
            f"{placement.BRICKS_MAX}",
            code="bad-layout",
        )
    stand_ins = [f"peer:/{i}" for i in range(max(1, count))]
    return layout.of_words(msgspec.structs.replace(request, bricks=stand_ins))


def sizing_of(view: View, request: VolumeCreate) -> model.Sizing:
    sizing = model.Sizing(
        snapshot_factor=request.snapshot_reserve_factor if request.snapshot else 1.0,
        strict_zones=request.subvolume_zones_overlap is False,
        average_file_bytes=request.average_file_size,
        brick_bytes_max=request.max_brick_size,
        provisioner=request.provisioner,
        device_tags=request.device_tags,
        gid=request.gid,
    )
    if request.snapshot or not request.snapshot_schedule:
        return sizing
    # A full thin pool stops its brick, so a schedule gets room. Loop devices cannot reserve any.
    roomy = msgspec.structs.replace(sizing, snapshot_factor=SCHEDULE_FACTOR)
    online = (d for d in devices.all_devices(view.glance) if d.state is devices.State.ONLINE)
    return roomy if any(not unwanted(device, roomy) for device in online) else sizing


def wanted_of(
    shape: layout.Layout, sizing: model.Sizing, *, size: int, sets: int = 0, bricks: int = 0
) -> PlacementRequest:
    """Build the placement request. `bricks` is the number of bricks that the volume already has."""
    return PlacementRequest(
        size=size,
        set_size=shape.set_size,
        data=shape.set_size - shape.redundancy if shape.type is model.SubvolumeType.DISPERSE else 1,
        arbiter=bool(shape.arbiter),
        average_file_bytes=sizing.average_file_bytes or placement.AVERAGE_FILE_BYTES,
        snapshot_factor=sizing.snapshot_factor,
        strict_zones=sizing.strict_zones,
        brick_bytes_max=sizing.brick_bytes_max or placement.BRICK_BYTES_MAX,
        sets=sets,
        bricks_max=placement.BRICKS_MAX - bricks,
    )


def replacement(
    view: View, volume: model.Volume, brick: model.Brick, device: devices.Device | None, ids: Ids
) -> Spot:
    """Place a replacement for `brick` on `device` or any other, beside the rest of its set.

    Raises NoSpace if no device is suitable.
    """
    offered = device_choice.candidates(view.glance, view.online)
    if device is None:
        return device_choice.place_successor(view, volume, brick, offered, ids.uuid())
    (chosen,) = (each for each in offered if each.device.id == device.id)
    try:
        return device_choice.place_successor(view, volume, brick, [chosen], ids.uuid())
    except placement.NoSpace as error:
        raise placement.NoSpace(
            f"device {chosen.name} cannot take the new brick, because "
            f"{error.fields['devices'][chosen.name]}",
            hint="choose another device",
            fields=error.fields,
        ) from None


def further(view: View, volume: model.Volume, size: int, sets: int, ids: Ids) -> tuple[Spot, ...]:
    """Place additional sets, shaped like the existing ones, that add `size` bytes in total.

    Raises Refused or NoSpace.
    """
    first, sizing = volume.subvols[0], volume.sizing or model.Sizing()
    like = layout.Layout(
        type=first.type,
        set_size=volume.set_size,
        bricks=(),
        arbiter=first.arbiter_count,
        redundancy=first.redundancy_count,
    )
    wanted = wanted_of(like, sizing, size=size, sets=sets, bricks=sum(1 for _ in volume.bricks()))
    return tuple(
        spot
        for each in placement.place(candidates(view, sizing, Where()), wanted, ids.uuid)
        for spot in each
    )


def bytes_of(subvols: Sequence[model.Subvolume]) -> int:
    """Return the usable capacity of the bricks that were placed by size."""
    total = 0
    for subvol in subvols:
        if subvol.type is model.SubvolumeType.DISTRIBUTE:
            total += sum(brick.size for brick in subvol.bricks)
        else:
            total += subvol.bricks[0].size * subvol.data_count
    return total


def candidates(view: View, sizing: model.Sizing, where: Where) -> list[Candidate]:
    """Return every device of the pool with its free space and any reason to reject it."""
    glance = view.glance
    limited = ids_of(glance, where.limit_peers)
    excluded = ids_of(glance, where.exclude_peers)

    def exclusion(candidate: Candidate) -> str:
        peer_id, zone = candidate.device.peer_id, candidate.zone
        if (limited and peer_id not in limited) or peer_id in excluded:
            return "its peer is excluded by the request"
        if (where.limit_zones and zone not in where.limit_zones) or zone in where.exclude_zones:
            return f"its zone {zone} is excluded by the request"
        return ""

    found = []
    for candidate in device_choice.candidates(glance, view.online):
        rejected = candidate.rejected or unwanted(candidate.device, sizing) or exclusion(candidate)
        found.append(msgspec.structs.replace(candidate, rejected=rejected))
    return found


def ids_of(view: model.View, texts: Iterable[str]) -> set[str]:
    """Return the ids of the named peers, or raise Refused for an unknown or ambiguous name."""
    found = set()
    for text in texts:
        if len(peers := view.find_peers(text)) > 1:
            raise lookup.ambiguous(text, peers)
        if not peers:
            raise Refused(
                f"there is no peer {layout.shown(text)!r} in the pool",
                hint="`gd2 peer list` shows the peers",
                code="peer-not-found",
            )
        found.add(peers[0].id)
    return found


def place_of(spot: Spot) -> layout.BrickPlace:
    return layout.BrickPlace(
        spot.device.peer_id, devices.brick_path(spot.device, spot.brick), spot.arbiter
    )


# The functions below turn placements into parts of a plan.


def relied_on(view: View, spots: Iterable[Spot]) -> None:
    """Reread the chosen devices, so that the commit fails if they or their allocations change."""
    for device_id in sorted({spot.device.id for spot in spots}):
        devices.find(view, device_id)
        devices.spaces(view, device_id)


def claims(volume: str, spots: Iterable[Spot], *, filling: bool = False) -> tuple[plan.Change, ...]:
    return tuple(
        devices.claim(spot.device.id, space_of(volume, spot, filling=filling)) for spot in spots
    )


def space_of(volume: str, spot: Spot, *, filling: bool = False) -> devices.Space:
    return devices.Space(
        brick=spot.brick,
        volume=volume,
        path=devices.brick_path(spot.device, spot.brick),
        size=spot.size,
        pool=spot.pool,
        metadata=spot.metadata,
        arbiter=spot.arbiter,
        filling=filling,
    )


def make(spots: Iterable[Spot]) -> plan.Barrier:
    return tuple(MAKE_STORAGE.at(spot.device.peer_id, storage_of(spot)) for spot in spots)


def storage_of(spot: Spot) -> MakeStorage:
    return storage_of_space(spot.device, space_of("", spot))


def provisioned(volume: model.Volume, brick: model.Brick, *, empty: bool = False) -> PrepareBrick:
    return PrepareBrick(
        volume=volume.name,
        volume_id=volume.id,
        path=brick.path,
        empty=empty,
        provisioned=True,
        gid=volume.sizing.gid if volume.sizing else 0,
    )


def storage_of_space(device: devices.Device, space: devices.Space) -> MakeStorage:
    """Return the storage step's arguments for a brick whose space is already allocated."""
    return MakeStorage(
        provisioner=device.provisioner,
        device=device.id,
        device_path=device.path,
        brick=devices.hex_of(space.brick),
        mount=space.path.rpartition("/")[0],
        size=space.size,
        pool=space.pool,
        metadata=space.metadata,
        arbiter=space.arbiter,
    )


def free(bricks: Iterable[model.Brick]) -> tuple[plan.Barrier, ...]:
    """Return the steps that release the device storage of removed bricks.

    The plan must also pass the bricks to `devices.given_back`. An offline peer releases its storage
    later.
    """
    by_peer: dict[str, list[str]] = {}
    for brick in bricks:
        if brick.device:
            by_peer.setdefault(brick.peer_id, []).append(devices.space_key(brick.device, brick.id))
    barrier = tuple(
        FREE_STORAGE.at(peer, FreeStorage(spaces=keys), must=False)
        for peer, keys in by_peer.items()
    )
    return (barrier,) if barrier else ()
