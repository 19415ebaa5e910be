"""volume profile start: make every brick record call counts and latencies."""

from gd2raft.commands import lookup
from gd2raft.commands.volume_change import change_volume
from gd2raft.core.monitoring.clients.throughput import OPTIONS
from gd2raft.core.plan import Command, Ids, Plan, Refused, Request, Route, View


class VolumeProfileStart(Request, frozen=True, kw_only=True):
    volume: str


def plan_start(view: View, request: VolumeProfileStart, ids: Ids) -> Plan:
    volume = lookup.volume(view, request.volume)
    if all(volume.options.get(name) == "on" for name in OPTIONS):
        raise Refused(
            f"profile on volume {volume.name} is already started",
            hint=f"gd2 volume profile {volume.name} info",
            code="already-started",
        )
    return change_volume(view, volume, options={**volume.options, **dict.fromkeys(OPTIONS, "on")})


COMMAND = Command(
    name="volume-profile-start",
    request=VolumeProfileStart,
    role="operator",
    plan=plan_start,
    route=Route("POST", "/v1/volumes/{volume}/profile/start", 200, "volume"),
    summary="Start recording call counts and latencies on every brick.",
)
