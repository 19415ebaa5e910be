"""Change the quota settings of a volume.

The settings are the default soft limit, how long usage is cached below and above the soft limit,
and the interval between alerts.
"""

from typing import Annotated

from gd2raft.commands.option_checks import with_options
from gd2raft.commands.volume_change import change_volume
from gd2raft.core.plan import Command, Ids, Plan, Refused, Request, Route, View
from gd2raft.core.security.inputs import VolumeText, reaches
from gd2raft.features.quota import records as quotas
from gd2raft.features.quota.commands import common as quota


class QuotaEdit(Request, frozen=True, kw_only=True):
    """Times use the same format as volume options, for example 30, 30s, 5m or 1d."""

    volume: str
    default_soft_limit: VolumeText = ""
    soft_timeout: Annotated[str, reaches("limit")] = ""
    hard_timeout: Annotated[str, reaches("limit")] = ""
    alert_time: VolumeText = ""


def plan_edit(view: View, request: QuotaEdit, ids: Ids) -> Plan:
    volume = quota.quota_volume(view, request.volume)
    given = (
        request.default_soft_limit,
        request.soft_timeout,
        request.hard_timeout,
        request.alert_time,
    )
    wanted = {option: value for option, value in zip(quotas.SETTINGS, given, strict=True) if value}
    if not wanted:
        raise Refused(
            "no quota setting was specified",
            hint="specify default-soft-limit, soft-timeout, hard-timeout or alert-time",
            code="bad-request",
        )
    changed = with_options(view, volume.options, wanted, volume.kind, replicas=volume.replicas)
    return change_volume(view, volume, options=changed)


COMMAND = Command(
    name="quota-edit",
    request=QuotaEdit,
    role="operator",
    plan=plan_edit,
    route=Route("POST", "/v1/quota/{volume}/settings", 200, "volume"),
    summary="Change the quota settings of a volume.",
    audited=("default_soft_limit", "soft_timeout", "hard_timeout", "alert_time"),
)
