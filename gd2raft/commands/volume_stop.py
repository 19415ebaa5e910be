"""volume stop: mark the volume as stopped and have the peers stop its bricks."""

from gd2raft.commands import lookup, shrink
from gd2raft.commands.hooked import around
from gd2raft.commands.volume_change import change_volume
from gd2raft.core import model
from gd2raft.core.plan import Command, Ids, Plan, Refused, Request, Route, View


class VolumeStop(Request, frozen=True, kw_only=True):
    """`force` succeeds even if the volume is already stopped or has a running job."""

    volume: str
    force: bool = False


def plan_stop(view: View, request: VolumeStop, ids: Ids) -> Plan:
    volume = lookup.volume(view, request.volume)
    if volume.state is not model.VolumeState.STARTED and not request.force:
        state = volume.state.value.lower()
        raise Refused(
            f"volume {volume.name} is not started (it is {state})",
            hint="there is nothing to stop",
            code="not-started",
        )
    if not request.force:
        shrink.check_no_job(view, volume, Refused)
    return change_volume(
        view,
        volume,
        state=model.VolumeState.STOPPED,
        running_tls={},
        lifted=(),
        wait=True,
        hook=around("stop", volume),
    )


COMMAND = Command(
    name="volume-stop",
    request=VolumeStop,
    role="operator",
    plan=plan_stop,
    route=Route("POST", "/v1/volumes/{volume}/stop", 200, "volume"),
    summary="Stop the bricks of a volume. Clients lose access to it.",
)
