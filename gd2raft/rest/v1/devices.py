"""Routes that list devices and preview where the bricks of a volume would be placed.

These routes do not change the pool's state.
"""

import uuid
from collections.abc import Iterable

import msgspec

from gd2raft.beside_loop import beside_loop
from gd2raft.commands import lookup
from gd2raft.commands.volume_create import VolumeCreate, plan_create
from gd2raft.core import model
from gd2raft.core.plan import Ids, Plan, View
from gd2raft.core.storage import devices
from gd2raft.core.volumes.brick_facts import SizeInfo
from gd2raft.rest import schemas
from gd2raft.rest.call import Call
from gd2raft.rest.pages import paged
from gd2raft.rest.reply import Reply
from gd2raft.rest.routes import PAGED, READ, Routes

ROUTES = Routes()


class DeviceBrick(schemas.Shape, frozen=True, kw_only=True):
    """A brick on a device.

    `size` is the size of its file system and `taken` is the space it occupies on the device, both
    in bytes. `leaving` is true if the brick was removed from its volume but is still on the disk.
    `kept` is true if it stays there until self-heal has filled the brick that replaced it.
    """

    id: str
    path: str
    volume: str
    size: int
    taken: int
    leaving: bool
    kept: bool = False


class DeviceInfo(schemas.Shape, frozen=True, kw_only=True):
    """A device from which bricks are allocated. Sizes are in bytes.

    `device` is its path on the peer. `note` explains why the bricks of a failed device could not be
    moved yet.

    `short` is the amount of space that is no longer available, for example because other data is
    filling the file system of the device's directory. The peer checks this once a minute and
    reports 0 for small amounts.
    """

    id: str
    peer_id: str
    host: str
    zone: str
    device: str
    provisioner: devices.Provisioner
    state: devices.State
    size: SizeInfo
    tags: dict[str, str]
    bricks: list[DeviceBrick]
    note: str = ""
    short: int = 0


class PlannedBrick(schemas.Shape, frozen=True, kw_only=True):
    """A planned brick.

    `device` and `device-path` are the id and path of its device. They are "" for a brick that was
    given explicitly.
    """

    peer_id: str
    host: str
    zone: str
    path: str
    type: model.BrickType
    size: int
    device: str = ""
    device_path: str = ""


class PlacementInfo(schemas.Shape, frozen=True, kw_only=True):
    """The planned layout of a volume.

    `sets` lists the bricks of each subvolume. A distribute volume has a single set.
    """

    name: str
    size: int
    sets: list[list[PlannedBrick]]


@ROUTES.read("GET /v1/devices", "device-list", list[DeviceInfo], parameters=PAGED)
async def list_devices(call: Call) -> Reply:
    """List all devices with their free space and their bricks."""
    return await beside_loop(_device_list, call, call.frozen_view())


def _device_list(call: Call, view: model.View) -> Reply:
    page, headers = paged(call, devices.all_devices(view), lambda device: device.id)
    return Reply(body=[device_info(view, device) for device in page], headers=headers)


@ROUTES.read(
    "GET /v1/devices/{peer}", "device-list-of", list[DeviceInfo], parameters=READ, errors=(400, 404)
)
async def list_of_peer(call: Call) -> Reply:
    """List the devices of a peer."""
    view = call.view()
    peer = lookup.peer(view, call.fields["peer"])
    return Reply(body=[device_info(view, device) for device in devices.of_peer(view, peer.id)])


@ROUTES.read(
    "GET /v1/devices/{peer}/{device}", "device-get", DeviceInfo, parameters=READ, errors=(400, 404)
)
async def get_device(call: Call) -> Reply:
    """Get a device by its id or its percent-encoded path."""
    view = call.view()
    return Reply(
        body=device_info(view, lookup.device(view, call.fields["peer"], call.fields["device"]))
    )


def device_info(view: model.View, device: devices.Device) -> DeviceInfo:
    held, peer = devices.spaces(view, device.id), view.peer(device.peer_id)
    return DeviceInfo(
        id=device.id,
        peer_id=device.peer_id,
        host=peer.hostname if peer is not None else "",
        zone=zone_of(peer, device.peer_id),
        device=device.path,
        provisioner=device.provisioner,
        state=device.state,
        size=SizeInfo(
            capacity=device.size, used=devices.used(held), free=devices.free(device, held)
        ),
        tags=device.tags,
        bricks=[
            DeviceBrick(
                id=s.brick,
                path=s.path,
                volume=s.volume,
                size=s.size,
                taken=s.taken,
                leaving=s.leaving,
                kept=s.is_kept,
            )
            for s in held
        ],
        note=device.note,
        short=device.short,
    )


def zone_of(peer: model.Peer | None, peer_id: str) -> str:
    return (peer.zone if peer is not None else "") or peer_id


@ROUTES.read(
    "POST /v1/placement",
    "placement",
    PlacementInfo,
    role="viewer",
    request=VolumeCreate,
    not_in_body=("identity", "gid"),
    parameters=READ,
    errors=(400, 404, 409, 500),
)
async def plan_placement(call: Call) -> Reply:
    """Preview where the bricks of a volume would be placed, without creating the volume.

    The request is planned as the leader would plan it, but on this peer's state. It is refused for
    the same reasons as a real create request.
    """
    request = await call.parsed(VolumeCreate)
    if request.group and (in_file := (await call.api.option_group_files()).get(request.group)):
        request = msgspec.structs.replace(request, options={**in_file, **request.options}, group="")
    reader = call.frozen_view().reader
    view = View(
        reader,
        online=frozenset(call.api.online()),
        options=call.api.option_table,
        initiator=call.api.peer_id,
    )
    plan = await beside_loop(plan_create, view, request, Ids(lambda: str(uuid.uuid4()), 0.0))
    return Reply(body=placement_info(model.View(reader), volume_of(plan, request.name)))


def volume_of(plan: Plan, name: str) -> model.Volume:
    record = next(change.record for change in plan.changes if change.key == model.volume_key(name))
    return msgspec.convert(record, model.Volume)


def placement_info(view: model.View, volume: model.Volume) -> PlacementInfo:
    return PlacementInfo(
        name=volume.name,
        size=volume.capacity,
        sets=[list(planned_bricks(view, subvol.bricks)) for subvol in volume.subvols],
    )


def planned_bricks(view: model.View, bricks: Iterable[model.Brick]) -> Iterable[PlannedBrick]:
    for brick in bricks:
        device, peer = (
            devices.find(view, brick.device) if brick.device else None,
            view.peer(brick.peer_id),
        )
        yield PlannedBrick(
            peer_id=brick.peer_id,
            host=view.host(brick.peer_id),
            zone=zone_of(peer, brick.peer_id),
            path=brick.path,
            type=brick.type,
            size=brick.size,
            device=brick.device,
            device_path=device.path if device is not None else "",
        )
