"""The routes that answer whether peers, zones or bricks can be stopped, and show maintenance."""

from collections.abc import Set as AbstractSet
from datetime import UTC, datetime
from typing import Literal

from gd2raft.beside_loop import beside_loop
from gd2raft.commands import lookup, shrink
from gd2raft.core.copies.brick_survey import Survey
from gd2raft.core.plan import CommandError, Refused
from gd2raft.features.maintenance.guard import judge_bricks
from gd2raft.features.maintenance.pending import Pending, before_service, before_stop, surveyor_of
from gd2raft.features.maintenance.verdict import (
    NO_QUORUM,
    Stop,
    Verdict,
    judge,
    verdict_of,
)
from gd2raft.rest.call import Call
from gd2raft.rest.reply import Reply
from gd2raft.rest.routes import READ, Parameter, Routes
from gd2raft.rest.schemas import Shape

ROUTES = Routes()
REPLICA_MAX = 1000
ZoneState = Literal["none", "partial", "entering", "active", "healing"]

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


class ZoneMaintenanceInfo(Shape, frozen=True, kw_only=True):
    """The maintenance of a zone. The fields mean the same as for a peer.

    `state` is `partial` while only some of the zone's peers are in maintenance. `pending` then
    names them.
    """

    name: str
    state: ZoneState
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
    survey = await surveyor_of(call).around_peers(set() if keep_bricks else peers)
    return await _verdict(call, survey, peers, is_current=current)


@ROUTES.read(
    "GET /v1/zones/{zone}/ok-to-stop",
    "zone-ok-to-stop",
    Verdict,
    parameters=(*READ, ACCEPT, KEEP_BRICKS),
    errors=(404,),
)
async def zone_ok_to_stop(call: Call) -> Reply:
    """Check whether all peers of the zone can be stopped now. A "no" also has status 200."""
    zone, keep_bricks = call.fields["zone"], bool(call.truth("keep-bricks"))
    current = await _catch_up(call)
    peers = {peer.id for peer in lookup.zone(call.view(), zone)}
    surveyed = set() if keep_bricks else peers
    survey = await surveyor_of(call).around_zone(call.frozen_view(), zone, surveyed)
    return await _verdict(call, survey, peers, is_current=current)


async def _verdict(
    call: Call, survey: Survey, peers: AbstractSet[str], *, is_current: bool
) -> Reply:
    keep_bricks = bool(call.truth("keep-bricks"))
    links = (await call.api.survey_links(of_voters=True)).faults()
    stop = Stop(peers, call.api.online().keys(), keep_bricks, _listed(call, "accept"), links=links)
    verdict = await beside_loop(judge, call.frozen_view(), survey, stop)
    if not is_current:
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
    return Reply(body=await judge_bricks(surveyor_of(call), volume, bricks, count))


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
    pending = await (before_stop if peer.in_maintenance else before_service)(call, [peer])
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


@ROUTES.read(
    "GET /v1/zones/{zone}/maintenance",
    "zone-maintenance",
    ZoneMaintenanceInfo,
    parameters=READ,
    errors=(404,),
)
async def zone_maintenance(call: Call) -> Reply:
    """Show the state of the zone's maintenance, with the progress of self-heal after it."""
    zone = call.fields["zone"]
    peers = lookup.zone(call.view(), zone)
    records = [peer.maintenance for peer in peers if peer.maintenance is not None]
    taken = [peer for peer in peers if peer.in_maintenance]
    state: ZoneState
    if not taken:
        pending = await before_service(call, peers, zone)
        state = "healing" if records else "none"
    elif len(taken) == len(peers):
        pending = await before_stop(call, peers, zone)
        state = "entering" if pending else "active"
    else:
        pending = [
            Pending(what=f"peer {peer.name} is in maintenance", waiting_helps=False)
            for peer in taken
        ]
        state = "partial"
    since = min((record.since for record in records), default=None)
    return Reply(
        body=ZoneMaintenanceInfo(
            name=zone,
            state=state,
            since=None if since is None else datetime.fromtimestamp(since, UTC),
            keep_bricks=any(record.keep_bricks for record in records),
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
