"""volume upgrade: give an existing volume the protections that a new volume has by default."""

from gd2raft.commands import lookup
from gd2raft.commands.volume_change import change_volume
from gd2raft.core.options import protections
from gd2raft.core.plan import Command, Ids, Plan, Request, Route, View
from gd2raft.core.pool import feature_levels


class VolumeUpgrade(Request, frozen=True, kw_only=True):
    """Options that are set on the volume stay as they are. Repeating the request changes nothing."""

    volume: str


def plan_upgrade(view: View, request: VolumeUpgrade, ids: Ids) -> Plan:
    volume = lookup.volume(view, request.volume)
    feature_levels.require(
        view, protections.FEATURE, "a volume cannot be upgraded until all peers are upgraded"
    )
    return change_volume(view, volume, safe_defaults=True)


COMMAND = Command(
    name="volume-upgrade",
    request=VolumeUpgrade,
    role="operator",
    plan=plan_upgrade,
    route=Route("POST", "/v1/volumes/{volume}/upgrade", 200, "volume"),
    summary="Give an existing volume the safe defaults of a new one.",
)
