"""Keeps other commands from taking a snapshot's volume, schedule or mounts away."""

from msgspec.structs import replace

from gd2raft.commands.step_kinds import BRICK_PASSWORD, BrickPassword
from gd2raft.commands.takeover_back import TakeoverBack
from gd2raft.commands.volume_delete import VolumeDelete
from gd2raft.commands.volume_rekey import VolumeRekey
from gd2raft.core import plan
from gd2raft.core.plan import Plan, Refused, View
from gd2raft.core.wording import counted, some
from gd2raft.features.snapshot import records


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


def rekey_volume(view: View, request: VolumeRekey, planned: Plan) -> Plan:
    """Wait for the peers' mounts of snapshots, because those have the volume's password too.

    A mount connects to every brick of its snapshot, so an offline peer need not be asked.
    """
    volume = planned.result["volume"]
    unneeded = tuple(
        BRICK_PASSWORD.at(copy.peer_id, BrickPassword(volume=volume, path=copy.path))
        for snapshot in records.of_volume(view, volume)
        if snapshot.active
        for copy in records.copies_of(view, snapshot).values()
        if copy.peer_id in view.online
    )
    if request.force or not unneeded:
        return planned
    return replace(planned, before=(*planned.before, unneeded))


def return_to_glusterd(view: View, request: TakeoverBack, planned: Plan) -> Plan:
    if volumes := [schedule.volume for schedule in records.all_schedules(view)]:
        raise Refused(
            f"glusterd would not run the snapshot schedules of {some(volumes, 5)}",
            hint=f"remove each schedule first, as in: gd2 snapshot schedule {volumes[0]} off",
            code="takeover",
        )
    return planned
