"""Keeps other commands from taking a snapshot's volume or schedule away."""

from msgspec.structs import replace

from gd2raft.commands.takeover_back import TakeoverBack
from gd2raft.commands.volume_delete import VolumeDelete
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


def return_to_glusterd(view: View, request: TakeoverBack, planned: Plan) -> Plan:
    if volumes := [schedule.volume for schedule in records.all_schedules(view)]:
        raise Refused(
            f"glusterd would not run the snapshot schedules of {some(volumes, 5)}",
            hint=f"remove each schedule first, as in: gd2 snapshot schedule {volumes[0]} off",
            code="takeover",
        )
    return planned
