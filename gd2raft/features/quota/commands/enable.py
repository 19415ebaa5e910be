"""quota enable: make the bricks track usage per directory, so that limits can be set."""

from gd2raft.commands import lookup, refusals
from gd2raft.commands.volume_change import change_volume
from gd2raft.core.plan import Command, Ids, Plan, Request, Route, View
from gd2raft.features.quota import records as quotas


class QuotaEnable(Request, frozen=True, kw_only=True):
    """Files that already exist in the volume are counted in the background."""

    volume: str


def plan_enable(view: View, request: QuotaEnable, ids: Ids) -> Plan:
    volume = lookup.started_volume(view, request.volume)
    if quotas.is_on(volume):
        raise refusals.already_so(f"quota is already enabled on volume {volume.name}")
    on = dict.fromkeys((quotas.ON, quotas.INODES_ON, quotas.DEEM_STATFS), "on")
    return change_volume(
        view,
        volume,
        options={**volume.options, **on},
        quota_version=volume.quota_version + 1,
        wait=True,
    )


COMMAND = Command(
    name="quota-enable",
    request=QuotaEnable,
    role="operator",
    plan=plan_enable,
    route=Route("POST", "/v1/quota/{volume}", 200, "volume"),
    summary="Enable quota, which tracks usage per directory so that limits can be set.",
)
