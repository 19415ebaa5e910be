"""inode-quota enable: also count files and directories.

Enabling quota normally includes this, but a volume from an old GlusterFS version may lack it.
"""

from gd2raft.commands import refusals
from gd2raft.commands.volume_change import change_volume
from gd2raft.core.plan import Command, Ids, Plan, Request, Route, View
from gd2raft.features.quota import records as quotas
from gd2raft.features.quota.commands import common as quota


class QuotaInodesEnable(Request, frozen=True, kw_only=True):
    volume: str


def plan_enable(view: View, request: QuotaInodesEnable, ids: Ids) -> Plan:
    volume = quota.quota_volume(view, request.volume)
    if volume.options.get(quotas.INODES_ON) == "on":
        raise refusals.already_so(f"inode quota is already enabled on volume {volume.name}")
    return change_volume(
        view,
        volume,
        options={**volume.options, quotas.INODES_ON: "on"},
        quota_version=volume.quota_version + 1,
        wait=True,
    )


COMMAND = Command(
    name="quota-inodes-enable",
    request=QuotaInodesEnable,
    role="operator",
    plan=plan_enable,
    route=Route("POST", "/v1/quota/{volume}/inodes", 200, "volume"),
    summary="Enable inode quota, which counts files and directories. Enabling quota normally enables "
    "it too.",
)
