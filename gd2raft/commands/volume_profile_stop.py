"""volume profile stop: make the bricks stop recording call counts and latencies."""

from gd2raft.commands import lookup
from gd2raft.commands.volume_change import change_volume
from gd2raft.core.monitoring.clients.throughput import OPTIONS
from gd2raft.core.plan import Command, Ids, Plan, Refused, Request, Route, View


class VolumeProfileStop(Request, frozen=True, kw_only=True):
    volume: str


def plan_stop(view: View, request: VolumeProfileStop, ids: Ids) -> Plan:
    volume = lookup.volume(view, request.volume)
    if not any(name in volume.options for name in OPTIONS):
        raise Refused(
            f"profile on volume {volume.name} is not started",
            hint="there is nothing to stop",
            code="profile-not-started",
        )
    kept = {name: value for name, value in volume.options.items() if name not in OPTIONS}
    return change_volume(view, volume, options=kept)


COMMAND = Command(
    name="volume-profile-stop",
    request=VolumeProfileStop,
    role="operator",
    plan=plan_stop,
    route=Route("POST", "/v1/volumes/{volume}/profile/stop", 200, "volume"),
    summary="Stop recording call counts and latencies.",
)
