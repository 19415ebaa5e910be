"""volume clone: create a point-in-time copy of a volume on the same devices.

All bricks of the source are frozen together (storage.freeze) for at most a few seconds, and are
copied while frozen. The copies look as if all peers had lost power at the same moment. The
replicate and disperse xlators recover from that, because no phase of a write reaches any brick
before the previous phase has reached all of them. Copying the bricks one at a time would lose this
guarantee.
"""

from __future__ import annotations

from collections.abc import Iterator

import msgspec

from gd2raft.commands import lookup, new_bricks, old_daemons, shrink, sizing
from gd2raft.commands import volume_create as create
from gd2raft.commands.brick_change import reset_commit
from gd2raft.commands.step_kinds import (
    COPY_STORAGE,
    FREEZE_STORAGE,
    PREPARE_BRICK,
    THAW_STORAGE,
    CloneStorage,
    FreezeStorage,
    PrepareBrick,
)
from gd2raft.core import model, plan, retired
from gd2raft.core.findings import brick_name
from gd2raft.core.plan import Command, Ids, Plan, Refused, Request, Route, View
from gd2raft.core.storage import devices, placement
from gd2raft.core.storage.placement import NoSpace, Spot

OPTIONS_LEFT_OUT = ("features.barrier",)
PROVISIONER = "loop"


class VolumeClone(Request, frozen=True, kw_only=True):
    """`name` is the name of the new volume, which is not started automatically.

    `identity` is the UUID for the new volume. Only the heketi endpoints can set it.
    """

    volume: str
    name: str
    identity: str = ""


class Copy(msgspec.Struct, frozen=True):
    """A source brick and the placement of its copy, which is on the same device."""

    source: model.Brick
    spot: Spot


def plan_clone(view: View, request: VolumeClone, ids: Ids) -> Plan:
    source = lookup.volume(view, request.volume)
    create.check_new(view, request.name)
    old_daemons.check_peers_know_clones(view)
    check_source(view, source)
    copies = tuple(copies_of(view, source, ids))
    check_space(view, copies)
    places = [new_bricks.resolve(view, sizing.place_of(copy.spot)) for copy in copies]
    new_bricks.check_bricks(view, request.name, places)
    # Check these last, so that nobody stops a job or drops limits for a clone that fails anyway.
    shrink.check_nothing_pending(view, source)
    volume = clone_of(source, request, copies, ids)
    fresh = tuple(volume.bricks())
    copied = tuple(storage_of(copy) for copy in copies)
    before = (
        tuple(FREEZE_STORAGE.at(c.source.peer_id, freeze_of(c.source)) for c in copies),
        tuple(COPY_STORAGE.at(b.peer_id, part) for b, part in zip(fresh, copied, strict=True)),
        tuple(THAW_STORAGE.at(b.peer_id, part) for b, part in zip(fresh, copied, strict=True)),
        tuple(PREPARE_BRICK.at(b.peer_id, prepare_of(volume, b)) for b in fresh),
    )
    facts = new_bricks.claims_with_facts(view, volume, fresh, 3 * len(fresh))
    return Plan(
        locks=tuple(sorted((f"volume/{source.name}", f"volume/{volume.name}"))),
        claims=(
            *(new_bricks.claim(volume.name, b) for b in fresh),
            *sizing.claims(volume.name, (c.spot for c in copies)),
        ),
        before=before,
        changes=(plan.put(view, model.volume_key(volume.name), volume), *facts),
        result={"volume": volume.name},
    )


def check_source(view: View, source: model.Volume) -> None:
    for brick in source.bricks():
        name = brick_name(view, brick)
        where = f"brick {name} of volume {source.name}"
        if not brick.device:
            raise Refused(
                f"{where} is not on a device; a volume can be cloned only if all its bricks were "
                "placed by size",
                hint="create another volume, mount both volumes and copy the files",
                code="not-on-device",
            )
        if brick.reset:
            raise Refused(
                f"{where} is being reset",
                hint=f"finish that first: {reset_commit(view, source, brick)}",
                code="brick-reset",
            )
        if devices.is_filling(view, brick):
            raise Refused(
                f"{where} replaced another brick and is not fully healed yet",
                hint=f"wait until self-heal is done: gd2 volume heal {source.name} info",
                code="filling",
            )


def copies_of(view: View, source: model.Volume, ids: Ids) -> Iterator[Copy]:
    for brick in source.bricks():
        device, space = devices.find(view, brick.device), devices.space_of(view, brick)
        if device is None or space is None:
            raise Refused(
                f"the device of brick {view.host(brick.peer_id)}:{brick.path} is not in the pool",
                code="not-on-device",
            )
        if device.provisioner != PROVISIONER:
            raise Refused(
                f"device {view.host(brick.peer_id)}:{device.path} has provisioner "
                f"{device.provisioner}, and only bricks on loop devices can be cloned",
                hint="create another volume, mount both volumes and copy the files",
                code="not-clonable",
            )
        if why := placement.usable(device, device.peer_id in view.online):
            raise Refused(
                "the copy of a brick has to be on the same device, but "
                f"{view.host(device.peer_id)}:{device.path} cannot take new bricks: {why}",
                hint="`gd2 peer status` and `gd2 device list` show what is online",
                code="peer-offline" if device.peer_id not in view.online else "device-offline",
            )
        spot = Spot(
            brick=ids.uuid(), device=device, size=space.size, pool=space.pool, metadata=space.metadata, arbiter=space.arbiter
        )  # fmt: skip
        yield Copy(brick, spot)


def check_space(view: View, copies: tuple[Copy, ...]) -> None:
    """Raise NoSpace unless every device has room for the copies of all its bricks.

    The commit fails if the allocations that are read here change.
    """
    wanted: dict[str, int] = {}
    for copy in copies:
        wanted[copy.spot.device.id] = wanted.get(copy.spot.device.id, 0) + copy.spot.taken
    short = {}
    for device in {copy.spot.device.id: copy.spot.device for copy in copies}.values():
        free = max(0, devices.free(device, devices.spaces(view, device.id)) - device.short)
        if free < wanted[device.id]:
            why = (
                f"{placement.shown(free)} are free, {placement.shown(wanted[device.id])} are needed"
            )
            short[f"{view.host(device.peer_id)}:{device.path}"] = why
    if short:
        told = "; ".join(f"{where}: {why}" for where, why in list(short.items())[:10])
        raise NoSpace(
            f"No space: the copy of a brick has to be on the same device. {told}",
            hint="delete other volumes on that device, or add a larger device and run `gd2 "
            "device set DEVICE failed` to move the redundant bricks off the full one",
            fields={"devices": short},
        )


def clone_of(
    source: model.Volume, request: VolumeClone, copies: tuple[Copy, ...], ids: Ids
) -> model.Volume:
    """Build the clone's record. Bricks keep their indices, because pending-heal marks use them."""
    fresh = {
        c.source.id: msgspec.structs.replace(
            c.source, id=c.spot.brick, path=devices.brick_path(c.spot.device, c.spot.brick)
        )
        for c in copies
    }
    return msgspec.structs.replace(
        source.with_bricks(lambda brick: fresh[brick.id]),
        id=request.identity or ids.uuid(),
        name=request.name,
        state=model.VolumeState.CREATED,
        username=ids.uuid(),
        password=ids.uuid(),
        options={
            key: value for key, value in source.options.items() if key not in OPTIONS_LEFT_OUT
        },
        starts=0,
        running_tls={},
        lifted=(),
        job="",
        origin=source.origin or source.name,
    )


def freeze_of(brick: model.Brick) -> FreezeStorage:
    return FreezeStorage(brick=devices.hex_of(brick.id), mount=brick.path.rpartition("/")[0])


def storage_of(copy: Copy) -> CloneStorage:
    made = sizing.storage_of(copy.spot)
    return CloneStorage(**msgspec.structs.asdict(made), source=devices.hex_of(copy.source.id))


def prepare_of(volume: model.Volume, brick: model.Brick) -> PrepareBrick:
    """Return the arguments that prepare a copied brick.

    The copy still has the source's volume-id mark, and it keeps the source's owner and mode.
    """
    return msgspec.structs.replace(sizing.provisioned(volume, brick), reuse=True, gid=0)


COMMAND = Command(
    name=old_daemons.CLONE,
    request=VolumeClone,
    role="operator",
    scope="pool",
    plan=plan_clone,
    route=Route("POST", "/v1/volumes/{volume}/clone", 201, "volume", internal=("identity",)),
    summary="Create a point-in-time copy of a volume whose bricks are on loop devices.",
    audited=("volume",),
)


def __getattr__(name: str) -> object:
    return retired.lookup(__name__, name)
