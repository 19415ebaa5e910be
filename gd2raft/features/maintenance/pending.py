"""Lists what has yet to happen before peers can be stopped, or before they are back in service."""

import asyncio
import shlex
from collections.abc import Iterable, Mapping, Sequence
from collections.abc import Set as AbstractSet

from gd2raft.beside_loop import beside_loop
from gd2raft.core import model
from gd2raft.core.copies.availability import Copy
from gd2raft.core.copies.brick_survey import BrickReport, Survey, started_volumes
from gd2raft.core.copies.rating import Fault, without_damage
from gd2raft.core.copies.stored_evidence import codes_around
from gd2raft.core.findings import brick_name
from gd2raft.core.monitoring import conditions
from gd2raft.core.monitoring.bricks.codes import DISK_FAILED
from gd2raft.core.monitoring.volumes import redundancy
from gd2raft.core.monitoring.volumes.codes import HEAL_PENDING
from gd2raft.core.pool import duties
from gd2raft.core.transactions import walks
from gd2raft.features.maintenance import obstacles
from gd2raft.features.maintenance.verdict import has_one_voter
from gd2raft.gluster.evidence.zone_reports import ZONE_COPIES
from gd2raft.gluster.survey import Surveyor, sets_with
from gd2raft.queries.kind import Answered
from gd2raft.rest.call import Call
from gd2raft.rest.schemas import Shape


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


def surveyor_of(call: Call, *, first_fault: bool = False) -> Surveyor:
    voters = call.api.cluster_status()["voters"]
    return Surveyor(call.view, call.api.online, call, voters, first_fault)


async def before_stop(call: Call, peers: Sequence[model.Peer], zone: str = "") -> list[Pending]:
    """List what the peers still do for the pool. With `zone`, they are all of that zone's peers."""
    online = call.api.online()
    stopping = [peer.id for peer in peers if peer.bricks_suspended and peer.id in online]
    answers = await surveyor_of(call).ask_around_zone(zone, stopping) if zone else {}
    found, unreported = await beside_loop(_still_running, call.frozen_view(), stopping, answers)
    for part in await asyncio.gather(*(_running(call, *each) for each in unreported)):
        found += part
    return [*_roles(call, {peer.id for peer in peers}), *found]


def _roles(call: Call, peer_ids: AbstractSet[str]) -> list[Pending]:
    view, status, online = call.view(), call.api.cluster_status(), call.api.online()
    if status["voters"] and any(p.id in online and not p.in_maintenance for p in view.peers()):
        if not status["leader"] or status["leader"] in peer_ids:
            return [Pending(what="leadership is being handed over to another peer")]
        if not peer_ids.isdisjoint(status["voters"]) and has_one_voter(view):
            what = "this peer's role as a voter is being handed over to another peer"
            return [Pending(what=what)]
    return []


def _still_running(
    view: model.View, peer_ids: Iterable[str], answers: Mapping[str, Answered]
) -> tuple[list[Pending], list[tuple[model.Volume, str]]]:
    """Return the bricks that run, and each volume and peer that the `answers` do not cover."""
    replies = ZONE_COPIES.decode(answers).values
    found, unreported = [], []
    for peer_id in peer_ids:
        for volume in started_volumes(view, [peer_id]):
            if reported := replies.get(peer_id, {}).get(volume.name):
                found += _stopping(view, volume, peer_id, reported.bricks)
            else:
                unreported.append((volume, peer_id))
    return found, unreported


async def _running(call: Call, volume: model.Volume, peer_id: str) -> list[Pending]:
    numbers = sets_with(volume, {b.id for b in volume.bricks() if b.peer_id == peer_id})
    reports, _ = await surveyor_of(call).reports(volume, numbers, [peer_id])
    return _stopping(call.view(), volume, peer_id, reports)


def _stopping(
    view: model.View, volume: model.Volume, peer_id: str, reports: Mapping[str, BrickReport]
) -> list[Pending]:
    own = [brick for brick in volume.bricks() if brick.peer_id == peer_id]
    names = [brick_name(view, b) for b in own if b.id not in reports or reports[b.id].running]
    return [
        Pending(what=f"volume {volume.name}: brick {b} is stopping", volume=volume.name, brick=b)
        for b in names
    ]


async def before_service(call: Call, peers: Sequence[model.Peer], zone: str = "") -> list[Pending]:
    """List what keeps the peers from being fully in service. `zone` is as in `before_stop`."""
    online = call.api.online()
    if offline := [peer for peer in peers if peer.id not in online]:
        do = "Start the peer and its daemon."
        return [
            Pending(what=f"peer {peer.name} is offline", waiting_helps=False, do=do)
            for peer in offline
        ]
    surveyor = surveyor_of(call, first_fault=True)
    peer_ids = {peer.id for peer in peers}
    if zone:
        survey = await surveyor.around_zone(call.frozen_view(), zone, peer_ids)
    else:
        survey = await surveyor.around_peers(peer_ids)
    return await beside_loop(_unhealed, call.frozen_view(), survey, peer_ids)


def _unhealed(view: model.View, survey: Survey, peer_ids: AbstractSet[str]) -> list[Pending]:
    found = []
    codes = codes_around(view, volumes := started_volumes(view, peer_ids))
    for volume in volumes:
        faults = _in_health(view, volume) | without_damage(survey.faults_of(view, volume, codes))
        own = [b for b in volume.bricks() if b.peer_id in peer_ids and b.id in faults]
        found += [_pending(view, volume, brick, faults[brick.id]) for brick in own]
    return found or _not_resumed(view, peer_ids)


def _not_resumed(view: model.View, peer_ids: AbstractSet[str]) -> list[Pending]:
    """List the work that the peers should be able to take over from the others, but cannot yet.

    Unlike self-heal, this takes only seconds unless something is broken.
    """
    others = {each.id for each in view.peers()} - peer_ids
    return [
        Pending(what=duty.what, waiting_helps=False, do=duty.do, volume=duty.volume)
        for duty in duties.of_peers(view, others, peer_ids)
        if duty.waiting_helps
    ]


def _in_health(view: model.View, volume: model.Volume) -> dict[str, Fault]:
    """Return the bricks that `gd2 health` reports as incomplete. It lags behind a survey."""
    stored = (c for peer_id in volume.peer_ids() for c in conditions.stored(view, peer_id).found)
    sources = {condition.brick for condition in stored if condition.code == HEAL_PENDING.name}
    down = conditions.lost_bricks(view, volume.bricks())
    copies = redundancy.copies_of(volume, down, set(volume.peer_ids()), sources)
    why = "is still reported as incomplete by `gd2 health`"
    return {brick: Fault(copy, why, passing=True) for brick, copy in copies.items()}


def _pending(view: model.View, volume: model.Volume, brick: model.Brick, fault: Fault) -> Pending:
    name = brick_name(view, brick)
    stored = conditions.stored(view, brick.peer_id).found
    disk_failed = any((each.code, each.brick) == (DISK_FAILED.name, brick.id) for each in stored)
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
