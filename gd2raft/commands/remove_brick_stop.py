"""remove-brick stop: cancel a removal. Files that were already migrated are not moved back."""

import msgspec

from gd2raft.commands import lookup, shrink
from gd2raft.commands.job_start import moved_to
from gd2raft.commands.rebalance_stop import stop_on_peers
from gd2raft.core import model, plan
from gd2raft.core.plan import Command, Ids, Plan, Refused, Request, Route, View
from gd2raft.core.security.inputs import VolumeText
from gd2raft.core.volumes import jobs


class RemoveBrickStop(Request, frozen=True, kw_only=True):
    """`bricks` is optional. If present, it must name the same bricks as the start did."""

    volume: str
    bricks: list[VolumeText] = []


def plan_stop(view: View, request: RemoveBrickStop, ids: Ids) -> Plan:
    volume = lookup.volume(view, request.volume)
    waiting = shrink.pending(volume)
    if request.bricks:
        leaving = shrink.chosen(view, volume, request.bricks)
        if waiting:
            shrink.check_pending(view, volume, leaving)
    if not waiting:
        raise Refused(
            f"remove-brick was not started for volume {volume.name}",
            hint="there is nothing to stop",
            code="no-remove-brick",
        )
    kept = msgspec.structs.replace(
        volume, subvols=shrink.marked(volume, {b.id for b in waiting}, decommissioned=False)
    )
    job = jobs.of_volume(view, volume)
    stopped = job is not None and job.kind is jobs.Kind.REMOVE_BRICK
    return Plan(
        locks=(f"volume/{volume.name}",),
        changes=(
            plan.put(view, model.volume_key(volume.name), kept),
            *((moved_to(view, job, jobs.Phase.STOPPED),) if job is not None and stopped else ()),
        ),
        after=(stop_on_peers(job),) if job is not None and stopped else (),
        result={"volume": volume.name, "job": volume.job},
    )


COMMAND = Command(
    name="remove-brick-stop",
    request=RemoveBrickStop,
    role="operator",
    plan=plan_stop,
    route=Route("POST", "/v1/volumes/{volume}/remove-brick/stop", 200, "job"),
    summary="Cancel the removal of bricks and keep them in the volume.",
    event="VOLUME_REMOVE_BRICK_STOP",
    audited=("bricks",),
)
