"""quota disable: stop enforcing quota on a volume and delete all of its limits.

The quota attributes on the bricks are cleaned up in the background.
"""

import msgspec

from gd2raft.commands.volume_change import follow_on_peers
from gd2raft.core import model, plan
from gd2raft.core.plan import Command, Ids, Plan, Request, Route, View
from gd2raft.features.quota import records as quotas
from gd2raft.features.quota.commands import common as quota
from gd2raft.features.quota.commands import reserved


class QuotaDisable(Request, frozen=True, kw_only=True):
    volume: str


def plan_disable(view: View, request: QuotaDisable, ids: Ids) -> Plan:
    volume = quota.quota_volume(view, request.volume)
    off = dict.fromkeys((quotas.ON, quotas.INODES_ON), "off")
    updated = msgspec.structs.replace(
        volume, options={**quota.without_settings(volume.options), **off}
    )
    return Plan(
        locks=(f"volume/{volume.name}",),
        changes=(
            plan.put(view, model.volume_key(volume.name), updated),
            *quotas.forgotten(view, volume.name),
        ),
        after=(follow_on_peers(volume),),
        result={"volume": volume.name},
    )


COMMAND = Command(
    name="quota-disable",
    request=QuotaDisable,
    role="operator",
    reserved=reserved.disabling,
    plan=plan_disable,
    route=Route("DELETE", "/v1/quota/{volume}", 200, "volume"),
    summary="Disable quota on a volume and delete its limits.",
)
