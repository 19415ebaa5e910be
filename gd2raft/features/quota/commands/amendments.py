"""What quota adds to the plans of other commands."""

from msgspec.structs import replace

from gd2raft.commands import lookup
from gd2raft.commands.volume_clone import VolumeClone
from gd2raft.commands.volume_delete import VolumeDelete
from gd2raft.commands.volume_expand import VolumeExpand
from gd2raft.commands.volume_reset import VolumeReset
from gd2raft.core.amend import planned_volume, with_planned_options
from gd2raft.core.plan import Plan, Refused, View
from gd2raft.features.quota import records as quotas
from gd2raft.features.quota.commands.common import limit_roots


def refuse_clone(view: View, request: VolumeClone, plan: Plan) -> Plan:
    source = lookup.volume(view, request.volume)
    values = (source.options.get(name, "off") for name in (quotas.ON, quotas.INODES_ON))
    if any(value not in ("off", "disable") for value in values):
        raise Refused(
            f"volume {source.name} has quota enabled, and quota limits and usage cannot be cloned",
            hint=f"if quota is not needed, run `gd2 volume quota {source.name} disable`",
            code="quota",
        )
    return plan


def delete_limits(view: View, request: VolumeDelete, plan: Plan) -> Plan:
    volume = lookup.volume(view, request.volume)
    return replace(plan, changes=(*plan.changes, *quotas.forgotten(view, volume.name)))


def limit_new_bricks(view: View, request: VolumeExpand, plan: Plan) -> Plan:
    """Give the new bricks the limits of the volume's root before clients learn of them."""
    volume = lookup.volume(view, request.volume)
    old = {brick.id for brick in volume.bricks()}
    grown = planned_volume(plan, volume.name).with_joining()
    fresh = [brick for brick in grown.bricks() if brick.id not in old]
    return replace(plan, after=(*limit_roots(view, volume, fresh), *plan.after))


def keep_deem_statfs(view: View, request: VolumeReset, plan: Plan) -> Plan:
    """Reset features.quota-deem-statfs to the value that enabling quota sets, as glusterd does."""
    volume = lookup.volume(view, request.volume)
    options = planned_volume(plan, volume.name).options
    if not quotas.is_on(volume) or quotas.DEEM_STATFS not in volume.options.keys() - options.keys():
        return plan
    return with_planned_options(plan, volume.name, {**options, quotas.DEEM_STATFS: "on"})
