"""volume refresh-layouts: give clients the new graph that a job owes them (stale_layouts.py).

The daemon runs this command itself, so that the graph passes the same rules as any other.
"""

from msgspec.structs import replace

from gd2raft.commands import lookup, refusals
from gd2raft.commands.volume_change import follow_on_peers
from gd2raft.core import model, plan
from gd2raft.core.plan import Command, Ids, Plan, Request, Route, View
from gd2raft.core.volumes import careful_migration, jobs, stale_layouts


class VolumeRefreshLayouts(Request, frozen=True, kw_only=True):
    volume: str


def plan_refresh(view: View, request: VolumeRefreshLayouts, ids: Ids) -> Plan:
    volume = lookup.volume(view, request.volume)
    job = jobs.of_volume(view, volume)
    if job is None or not stale_layouts.is_graph_owed(job):
        raise refusals.already_so(
            f"the clients of volume {volume.name} do not wait for a new graph"
        )
    renewed = replace(volume, graph_number=volume.graph_number + 1)
    if careful_migration.awaits_client_locks(volume, job):
        renewed = replace(renewed, client_locks=True)
    settled = replace(job, layouts_changed=False, graph_withheld="")
    return Plan(
        locks=(f"volume/{volume.name}",),
        changes=(
            plan.put(view, model.volume_key(volume.name), renewed),
            plan.put(view, jobs.job_key(job.id), settled),
        ),
        after=(follow_on_peers(renewed, bricks=[]),),
        result={"volume": volume.name},
    )


COMMAND = Command(
    name="volume-refresh-layouts",
    request=VolumeRefreshLayouts,
    role="operator",
    plan=plan_refresh,
    route=Route("POST", "/v1/volumes/{volume}/refresh-layouts", 200, "volume"),
    summary="Give clients the new graph that was withheld after a rebalance or a shrink. The daemon "
    "does this by itself as soon as it does no harm.",
)
