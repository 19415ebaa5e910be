"""Keeps other commands from taking a snapshot's volume or disks away."""

from __future__ import annotations

from msgspec.structs import replace

from gd2raft.commands.peer_remove import PeerRemove
from gd2raft.commands.takeover_back import TakeoverBack
from gd2raft.commands.volume_delete import VolumeDelete
from gd2raft.core import plan
from gd2raft.core.plan import Plan, Refused, View
from gd2raft.core.wording import counted, some
from gd2raft.features.snapshot import records, remains


def delete_volume(view: View, request: VolumeDelete, planned: Plan) -> Plan:
    name = planned.result["volume"]
    if snapshots := records.of_volume(view, name):
        raise Refused(
            f"volume {name} has {counted(len(snapshots), 'snapshot')}: "
            + some([snapshot.name for snapshot in snapshots], 5),
            hint=f"delete them first: gd2 snapshot delete volume {name}",
            code="has-snapshots",
            http=424,
            fields={"count": len(snapshots)},
        )
    keys = (records.LIMITS + name, records.SCHEDULES + name)
    deletions = (plan.delete(key) for key in keys if view.reader.get(key) is not None)
    return replace(planned, changes=(*planned.changes, *deletions))


def detach_peer(view: View, request: PeerRemove, planned: Plan) -> Plan:
    """Refuse while the peer holds part of a snapshot, unless it is offline and `force` is given.

    Not even `force` drops the last copy of a snapshot's files, because the peer may return.
    """
    peer_id = planned.result["peer"]
    held = [
        snapshot
        for snapshot in records.all_snapshots(view)
        if any(b.peer_id == peer_id and b.id in snapshot.copies for b in snapshot.source.bricks())
    ]
    if last := [each.name for each in held if remains.depends_on(view, each, peer_id)]:
        raise Refused(
            f"peer {view.host(peer_id)} holds the last copy of files in "
            f"{counted(len(last), 'snapshot')}: {some(last, 5)}",
            hint="to keep these snapshots, keep the peer, or replace it with a machine that has "
            f"its disks. To give them up, run `gd2 snapshot delete {last[0]}` for each one",
            code="has-snapshots",
            http=403,
        )
    names = [snapshot.name for snapshot in held]
    if names and (peer_id in view.online or not request.force):
        raise Refused(
            f"peer {view.host(peer_id)} holds bricks of {counted(len(names), 'snapshot')}: "
            + some(names, 5),
            hint="delete these snapshots first; if the peer is lost for good, add `force`",
            code="has-snapshots",
            http=403,
        )
    return planned


def return_to_glusterd(view: View, request: TakeoverBack, planned: Plan) -> Plan:
    if volumes := [schedule.volume for schedule in records.all_schedules(view)]:
        raise Refused(
            f"glusterd would not run the snapshot schedules of {some(volumes, 5)}",
            hint=f"remove each schedule first, as in: gd2 snapshot schedule {volumes[0]} off",
            code="takeover",
        )
    return planned
