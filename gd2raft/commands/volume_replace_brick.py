"""volume replace-brick: replace a brick with an empty one that self-heal then fills.

The peer of the old brick may be dead. The new brick takes over the old one's client index, so that
heals pending for the old brick apply to the new one. The order is:

1. Prepare the new directory.
2. Stop the old process. From now on, clients record the writes that it misses.
3. Mark the good copies as heal sources for the whole brick.
4. Commit the new brick to the state, and so to every volfile.
"""

from typing import Annotated

import msgspec

from gd2raft.commands import brick_aliases, brick_change, layout, lookup, refusals, shrink, sizing
from gd2raft.commands.new_bricks import (
    Placed,
    check_claims,
    check_flags,
    check_no_device,
    check_volfile_ids,
    claim,
    claims_with_facts,
    prepare_step,
    resolve,
)
from gd2raft.commands.peer_names import naming_peers
from gd2raft.commands.step_kinds import HOLD_BRICK, HoldBrick
from gd2raft.commands.volume_change import follow_on_peers
from gd2raft.core import model, plan
from gd2raft.core.guards.consent import FORCED_BRICKS
from gd2raft.core.plan import Command, Ids, Plan, Refused, Request, Route, View
from gd2raft.core.storage import devices, evacuation
from gd2raft.core.storage.placement import Spot
from gd2raft.core.transactions.requests import ADDED, FOUND
from gd2raft.core.volumes import jobs
from gd2raft.core.wording import counted


class VolumeReplaceBrick(Request, frozen=True, kw_only=True):
    """`src_*` identifies the old brick and `dst_*` the new one, with peers by id, name or address.

    For a brick on a device, `dst_*` can name another device instead of a directory, or be left
    empty to choose a device automatically.

    `force` allows the new directory to be created, to be on the root partition, to be a mount
    point, and to share a peer with another copy. `accept_loss` proceeds even if self-heal still has
    to copy data from the old brick, if the other copies are damaged, or if clients need the old brick
    because another one is offline or incomplete.

    The daemon sets `unmounted` if no FUSE client is connected, so that no alias is needed.
    """

    volume: str
    src_peerid: str
    src_brickpath: str
    dst_peerid: str = ""
    dst_brickpath: str = ""
    force: bool = False
    flags: dict[str, bool] = {}
    accept_loss: Annotated[bool, ADDED] = False
    unmounted: Annotated[bool, ADDED, FOUND] = False


def plan_replace(view: View, request: VolumeReplaceBrick, ids: Ids) -> Plan:
    volume = lookup.started_volume(view, request.volume)
    brick_change.check_not_outdated(view, volume)
    brick_change.check_redundant(volume, "replace-brick")
    check_flags(request.flags)
    position = brick_change.find(view, volume, request.src_peerid, request.src_brickpath)
    spots = spots_of(view, request, volume, position, ids)
    place = resolve(view, place_of(request, spots))
    check_place(view, request, position, place)
    check_volfile_ids(volume, [place])
    if place.peer.id != position.brick.peer_id or not shrink.pauses_jobs(view, position.brick):
        shrink.check_not_migrating(view, volume, position.brick)
    brick_change.check_sources(view, volume, position)
    old = position.brick
    new = msgspec.structs.replace(
        old,
        id=spots[0].brick if spots else ids.uuid(),
        peer_id=place.peer.id,
        path=place.path,
        reset=False,
        device=spots[0].device.id if spots else "",
        size=spots[0].size if spots else 0,
        host=place.host,
        epoch=0,
        valid_from=0,
    )
    new = brick_aliases.for_replacement(view, old, new, is_mounted=not request.unmounted)
    # Until the commit, the name still belongs to the old brick.
    reserved = claim(volume.name, msgspec.structs.replace(new, alias=""))
    make = sizing.make(spots)
    changed = brick_change.with_brick(volume, old, new)
    made = Plan(
        locks=(f"volume/{volume.name}",),
        claims=(reserved, *sizing.claims(volume.name, spots, filling=True)),
        before=(
            *((make,) if make else ()),
            (prepare_step(volume, new, request.force, request.flags, empty=True),),
            (HOLD_BRICK.at(old.peer_id, HoldBrick(volume=volume.name, path=old.path), must=False),),
            (brick_change.mark_pending(volume, position, new.peer_id, new.path),),
        ),
        changes=(
            plan.put(view, model.volume_key(volume.name), changed),
            *claims_with_facts(view, volume, [new], len(make)),
            plan.delete(model.brick_key(old.peer_id, old.path)),
            *devices.given_back(view, [old], replaced=True),
            *brick_change.reset_rebalance(view, volume, "replace-brick"),
            *_in_removal(view, volume, old, new),
        ),
        after=(
            follow_on_peers(changed, peers=(*changed.peer_ids(), old.peer_id)),
            brick_change.heal(changed),
            *sizing.free([old]),
        ),
        result={"volume": volume.name},
    )
    return naming_peers(view, made, [new])


def _in_removal(
    view: View, volume: model.Volume, old: model.Brick, new: model.Brick
) -> tuple[plan.Change, ...]:
    """Let a remove-brick that was emptying the old brick empty the new one."""
    if not old.decommissioned or (job := jobs.of_volume(view, volume)) is None:
        return ()
    bricks = tuple(new.id if brick == old.id else brick for brick in job.bricks)
    return (plan.put(view, jobs.job_key(job.id), msgspec.structs.replace(job, bricks=bricks)),)


def spots_of(
    view: View,
    request: VolumeReplaceBrick,
    volume: model.Volume,
    position: brick_change.Position,
    ids: Ids,
) -> tuple[Spot, ...]:
    """Return the new brick's placement on a device, or () if the request names a directory.

    Raises Refused or NoSpace.
    """
    device = _named_device(view, request) if position.brick.device else None
    if device is None and (request.dst_peerid or request.dst_brickpath):
        return ()
    if not position.brick.device:
        raise Refused(
            "the new brick was not specified",
            hint="specify the new brick; a location is chosen automatically only for a brick "
            "that is on a device",
            code="no-bricks",
        )
    check_filled(view, volume, position)
    if not request.accept_loss:
        _check_set_complete(view, volume, position)
    spots = (sizing.replacement(view, volume, position.brick, device, ids),)
    sizing.relied_on(view, spots)
    return spots


def _named_device(view: View, request: VolumeReplaceBrick) -> devices.Device | None:
    """Return the device that the request names as the new brick's place, if it names one."""
    if not request.dst_peerid or len(peers := view.find_peers(request.dst_peerid)) != 1:
        return None
    path = request.dst_brickpath.rstrip("/")
    found = devices.of_peer(view.glance, peers[0].id)
    return next((device for device in found if device.path == path), None)


def check_filled(view: View, volume: model.Volume, position: brick_change.Position) -> None:
    """Raise Refused unless enough other bricks of the set are online and fully healed."""
    whole = [
        b
        for b in brick_change.sources(position)
        if b.peer_id in view.online and not devices.is_filling(view, b)
    ]
    if len(whole) < position.subvol.data_count:
        raise Refused(
            f"brick {position.brick.path} of volume {volume.name} cannot be moved: its set has "
            f"{counted(len(whole), 'other brick')} online and fully healed, and healing requires "
            f"{position.subvol.data_count}",
            hint="wait until the bricks that were moved earlier are healed: gd2 volume heal "
            f"{volume.name} info"
            if any(devices.is_filling(view, b) for b in position.others)
            else brick_change.regain_sources(view, volume, position),
            code="not-filled",
        )


def _check_set_complete(view: View, volume: model.Volume, position: brick_change.Position) -> None:
    """Raise Refused if the brick works, and the state shows a fault of another one of its set."""
    if others := evacuation.awaited(view.glance, volume, position.brick, view.online):
        raise Refused(
            f"brick {position.brick.path} of volume {volume.name} works, and can be moved only "
            f"while the rest of its set is online and complete, but {others}",
            hint="bring that brick back or replace it first, as `gd2 health` shows, and wait until "
            f"`gd2 volume heal {volume.name} info` lists nothing",
            code="not-filled",
        )


def place_of(request: VolumeReplaceBrick, spots: tuple[Spot, ...]) -> layout.BrickPlace:
    return (
        sizing.place_of(spots[0])
        if spots
        else layout.BrickPlace(request.dst_peerid, request.dst_brickpath)
    )


def check_place(
    view: View, request: VolumeReplaceBrick, position: brick_change.Position, place: Placed
) -> None:
    """Refuse a new brick that equals the old one, is in use, or is on an unsuitable peer."""
    where = f"{place.peer.hostname}:{place.path}"
    if (place.peer.id, place.path) == (position.brick.peer_id, position.brick.path):
        raise Refused(
            f"brick {where} cannot replace itself",
            hint="use reset-brick to keep the same path",
            code="same-brick",
        )
    check_claims(view, place)
    check_no_device(view, [place])
    refusals.check_online(
        view, place.peer.id, f"brick {where}: peer {place.peer.hostname}", "choose another peer"
    )
    if not request.force and any(b.peer_id == place.peer.id for b in position.others):
        raise Refused(
            f"brick {where}: another copy of the same data is on that peer",
            hint="losing that machine would take down both copies; choose another peer, or add "
            "force",
            code="same-peer",
        )


COMMAND = Command(
    name="volume-replace-brick",
    request=VolumeReplaceBrick,
    role="operator",
    scope="pool",
    plan=plan_replace,
    route=Route(
        "POST", "/v1/volumes/{volume}/replacebrick", 200, "volume", internal=("unmounted",)
    ),
    summary="Replace a brick with an empty one, which self-heal then fills.",
    event="BRICK_REPLACE",
    force_accepts=("loss:does-not-fit", FORCED_BRICKS),
)
