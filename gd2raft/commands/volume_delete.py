"""volume delete: delete a volume and release its brick claims.

The data and the volume-id marks stay on the bricks. Bricks on devices and those of a clone are the
exception. They are destroyed with their data, so that the space can be reused.
"""

from gd2raft.commands import lookup, shrink, sizing
from gd2raft.commands.hooked import around
from gd2raft.commands.job_start import forgotten
from gd2raft.commands.volume_change import follow_on_peers
from gd2raft.core import model, plan
from gd2raft.core.plan import Command, Ids, Plan, Refused, Request, Route, View
from gd2raft.core.storage import devices


class VolumeDelete(Request, frozen=True, kw_only=True):
    """`force` deletes the volume even if a peer with one of its bricks is offline.

    That peer applies the deletion when it returns.
    """

    volume: str
    force: bool = False


def plan_delete(view: View, request: VolumeDelete, ids: Ids) -> Plan:
    volume = lookup.volume(view, request.volume)
    if volume.state is model.VolumeState.STARTED:
        raise Refused(
            f"volume {volume.name} is started",
            hint=f"stop it first: gd2 volume stop {volume.name}",
            code="started",
        )
    if not request.force:
        hint = (
            "start their daemons, or delete with force; those peers then apply the deletion when "
            "they return"
        )
        shrink.check_online(view, volume.peer_ids(), f"volume {volume.name} has bricks", hint)
    claims = tuple(plan.delete(model.brick_key(b.peer_id, b.path)) for b in volume.bricks())
    return Plan(
        locks=(f"volume/{volume.name}",),
        changes=(
            plan.delete(model.volume_key(volume.name)),
            *claims,
            *forgotten(view, volume),
            *devices.given_back(view, volume.bricks()),
        ),
        after=(follow_on_peers(volume), *sizing.free(volume.bricks())),
        result={"volume": volume.name},
        hook=around("delete", volume),
    )


COMMAND = Command(
    name="volume-delete",
    request=VolumeDelete,
    role="admin",
    plan=plan_delete,
    route=Route("DELETE", "/v1/volumes/{volume}", 204, "none"),
    summary="Delete a stopped volume. Its files stay on the bricks, except that bricks placed on "
    "devices and the bricks of a clone are destroyed.",
)
