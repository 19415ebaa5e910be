"""The routes that answer whether peers or bricks can be stopped, and show a peer's maintenance."""

from __future__ import annotations

import asyncio
import shlex
from datetime import UTC, datetime
from typing import Literal

from gd2raft.beside_loop import beside_loop
from gd2raft.commands import lookup, shrink
from gd2raft.core import model
from gd2raft.core.findings import brick_name
from gd2raft.core.monitoring import conditions, redundancy
from gd2raft.core.plan import CommandError, Refused
from gd2raft.core.pool import duties
from gd2raft.core.transactions import walks
from gd2raft.core.volumes.availability import Copy
from gd2raft.core.volumes.brick_survey import started_volumes
from gd2raft.core.volumes.rating import Fault, without_damage
from gd2raft.core.volumes.stored_evidence import codes_around
from gd2raft.features.maintenance import obstacles
from gd2raft.features.maintenance.guard import judge_bricks
from gd2raft.features.maintenance.verdict import (
    NO_QUORUM,
    Stop,
    Verdict,
    has_one_voter,
    judge,
    verdict_of,
)
from gd2raft.gluster.survey import Surveyor, sets_with
from gd2raft.rest.call import Call
from gd2raft.rest.reply import Reply
from gd2raft.rest.routes import READ, Parameter, Routes
from gd2raft.rest.schemas import Shape

ROUTES = Routes()
REPLICA_MAX = 1000

ALSO = Parameter("also", "Other peers that stop at the same time, separated by commas.")
ACCEPT = Parameter("accept", "Volumes without redundancy that may go offline, separated by commas.")
KEEP_BRICKS = Parameter(
    "keep-bricks", "Assume that only the daemons stop and that the bricks keep running.", "boolean"
)
BRICKS = Parameter("bricks", "The bricks as PEER:/path, separated by line feeds.", reach="volume")
REPLICA = Parameter(
    "replica",
    "The new replica count, if the bricks are removed from their sets instead of being stopped.",
    "integer",
    {"minimum": 1, "maximum": REPLICA_MAX},
)


class Pending(Shape, frozen=True, kw_only=True):
    """Something that has yet to happen. `entries` is the number of items that wait for self-heal.

    If `waiting-helps` is false, `do` describes what an administrator must do. `stale` means that
    the brick was rolled back, and `disk-failed` that it needs a new disk.
    """

    what: str
    waiting_helps: bool = True
    do: str = ""
    volume: str = ""
    brick: str = ""
    entries: int = 0
    stale: bool = False
    disk_failed: bool = False


class MaintenanceInfo(Shape, frozen=True, kw_only=True):
    """The maintenance of a peer.

    `state` is `entering` while the peer hands over its duties, `active` once it can be stopped,
    `healing` after the exit, and `none` otherwise. In the state `entering`, `pending` lists the
    remaining duties. In the states `healing` and `none`, it lists the peer's incomplete bricks,
    and then the duties that it has not resumed.
    """

    peer_id: str
    name: str
    state: Literal["none", "entering", "active", "healing"]
    since: datetime | None = None
    keep_bricks: bool = False
    pending: list[Pending]


@ROUTES.read(
    "GET /v1/peers/{peer}/ok-to-stop",
    "peer-ok-to-stop",
    Verdict,
    parameters=(*READ, ALSO, ACCEPT, KEEP_BRICKS),
    errors=(404,),
)
async def peer_ok_to_stop(call: Call) -> Reply:
    """Check whether the peer can be stopped now without an outage. A "no" also has status 200."""
    others, keep_bricks = _listed(call, "also"), bool(call.truth("keep-bricks"))
    current = await _catch_up(call)
    await call.look_up(*others)
    peers = {lookup.peer(call.view(), name).id for name in (call.fields["peer"], *others)}
    survey = await Surveyor.of_call(call).around_peers(set() if keep_bricks else peers)
    stop = Stop(peers, call.api.online().keys(), keep_bricks, _listed(call, "accept"))
    verdict = await beside_loop(judge, call.frozen_view(), survey, stop)
    if not current:
        verdict = verdict_of([NO_QUORUM, *verdict.obstacles], verdict.warnings)
    return Reply(body=verdict)


@ROUTES.read(
    "GET /v1/volumes/{volume}/ok-to-stop",
    "bricks-ok-to-stop",
    Verdict,
    parameters=(*READ, BRICKS, REPLICA),
    errors=(404,),
)
async def bricks_ok_to_stop(call: Call) -> Reply:
    """Check whether the volume can spare these bricks now. A "no" also has status 200."""
    names = _listed(call, "bricks", "\n")
    replica = call.query.get("replica")
    count = 0 if replica is None else call.number("replica", replica, 1, REPLICA_MAX)
    await call.look_up(*(name.partition(":/")[0] for name in names))
    view = call.view()
    volume = lookup.volume(view, call.fields["volume"])
    bricks = shrink.chosen(view, volume, names) if names else []
    if count and not shrink.reduces(volume, count):
        raise Refused(
            f"volume {volume.name} already has {count} replicas", hint="omit the replica count"
        )
    return Reply(body=await judge_bricks(Surveyor.of_call(call), volume, bricks, count))


@ROUTES.read(
    "GET /v1/peers/{peer}/maintenance",
    "peer-maintenance",
    MaintenanceInfo,
    parameters=READ,
    errors=(404,),
)
async def maintenance(call: Call) -> Reply:
    """Show the state of the peer's maintenance, with the progress of self-heal after it."""
    peer = lookup.peer(call.view(), call.fields["peer"])
    record = peer.maintenance
    pending = await (_duties if peer.in_maintenance else _heals)(call, peer)
    return Reply(
        body=MaintenanceInfo(
            peer_id=peer.id,
            name=peer.name,
            state=("none" if record is None else "healing")
            if not peer.in_maintenance
            else ("entering" if pending else "active"),
            since=datetime.fromtimestamp(record.since, UTC) if record else None,
            keep_bricks=record is not None and record.keep_bricks,
            pending=pending,
        )
    )


async def _catch_up(call: Call) -> bool:
    """Wait for all acknowledged changes, such as another peer's maintenance. False if that fails."""
    try:
        await call.api.linearizable(call.limits.catch_up_s)
    except CommandError:
        return False
    return True


def _listed(call: Call, name: str, separator: str = ",") -> list[str]:
    return [item for item in call.query.get(name, "").split(separator) if item]


async def _duties(call: Call, peer: model.Peer) -> list[Pending]:
    """List what the peer still does for the pool."""
    view, status, online = call.view(), call.api.cluster_status(), call.api.online()
    found = []
    if status["voters"] and any(p.id in online and not p.in_maintenance for p in view.peers()):
        if status["leader"] in (peer.id, ""):
            found.append(Pending(what="leadership is being handed over to another peer"))
        elif peer.id in status["voters"] and has_one_voter(view):
            found.append(
                Pending(what="this peer's role as a voter is being handed over to another peer")
            )
    if peer.bricks_suspended and peer.id in online:
        volumes = started_volumes(view, [peer.id])
        for part in await asyncio.gather(*(_running(call, v, peer) for v in volumes)):
            found += part
    return found


async def _running(call: Call, volume: model.Volume, peer: model.Peer) -> list[Pending]:
    own = [brick for brick in volume.bricks() if brick.peer_id == peer.id]
    numbers = sets_with(volume, {brick.id for brick in own})
    reports, _ = await Surveyor.of_call(call).reports(volume, numbers, [peer.id])
    names = [
        brick_name(call.view(), b) for b in own if b.id not in reports or reports[b.id].running
    ]
    return [
        Pending(what=f"volume {volume.name}: brick {b} is stopping", volume=volume.name, brick=b)
        for b in names
    ]


async def _heals(call: Call, peer: model.Peer) -> list[Pending]:
    """List what keeps the peer from being fully in service."""
    if peer.id not in call.api.online():
        do = "Start the peer and its daemon."
        return [Pending(what=f"peer {peer.name} is offline", waiting_helps=False, do=do)]
    survey = await Surveyor.of_call(call, first_fault=True).around_peers({peer.id})
    view, found = call.view(), []
    codes = codes_around(view, volumes := started_volumes(view, [peer.id]))
    for volume in volumes:
        faults = _in_health(view, volume) | without_damage(survey.faults_of(view, volume, codes))
        own = [b for b in volume.bricks() if b.peer_id == peer.id and b.id in faults]
        found += [_pending(view, volume, brick, faults[brick.id]) for brick in own]
    return found or _not_resumed(view, peer)


def _not_resumed(view: model.View, peer: model.Peer) -> list[Pending]:
    """List the work that the peer should be able to take over from the others, but cannot yet.

    Unlike self-heal, this takes only seconds unless something is broken.
    """
    others = {each.id for each in view.peers()} - {peer.id}
    return [
        Pending(what=duty.what, waiting_helps=False, do=duty.do, volume=duty.volume)
        for duty in duties.of_peers(view, others, {peer.id})
        if duty.waiting_helps
    ]


def _in_health(view: model.View, volume: model.Volume) -> dict[str, Fault]:
    """Return the bricks that `gd2 health` reports as incomplete. It lags behind a survey."""
    stored = (c for peer_id in volume.peer_ids() for c in conditions.stored(view, peer_id).found)
    sources = {condition.brick for condition in stored if condition.code == "HEAL_PENDING"}
    down = conditions.lost_bricks(view, volume.bricks())
    copies = redundancy.copies_of(volume, down, set(volume.peer_ids()), sources)
    why = "is still reported as incomplete by `gd2 health`"
    return {brick: Fault(copy, why, passing=True) for brick, copy in copies.items()}


def _pending(view: model.View, volume: model.Volume, brick: model.Brick, fault: Fault) -> Pending:
    name = brick_name(view, brick)
    stored = conditions.stored(view, brick.peer_id).found
    disk_failed = any((each.code, each.brick) == ("DISK_FAILED", brick.id) for each in stored)
    if repair := redundancy.repair(view, volume, brick):
        do = repair
    elif brick.reset and not walks.command_at(view.reader, brick):
        quoted = shlex.quote(name)
        do = f"Finish the reset with `gd2 volume reset-brick {volume.name} {quoted} {quoted} commit`."
    elif disk_failed:
        do = "A disk has failed, and `gd2 health` shows how to replace it."
    elif not fault.passing:
        do = "See `gd2 health`."
    else:
        do = obstacles.heal_blocker(view, volume) if fault.copy is Copy.STALE else ""
    return Pending(
        what=f"volume {volume.name}: {obstacles.described(view, brick, fault)}",
        waiting_helps=not do,
        stale=bool(repair),
        disk_failed=disk_failed,
        do=do,
        volume=volume.name,
        brick=name,
        entries=fault.entries,
    )
