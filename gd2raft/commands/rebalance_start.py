"""rebalance start: have each peer with bricks move files to where the layout places them.

With fix-layout, only the directory layouts are updated and no files are moved.
"""

from typing import Annotated

from gd2raft.commands import lookup, shrink
from gd2raft.commands.job_start import new_job
from gd2raft.commands.option_checks import distributed_over
from gd2raft.commands.volume_change import follow_on_peers
from gd2raft.core import model, plan
from gd2raft.core.plan import Command, Ids, Plan, Refused, Request, Route, View
from gd2raft.core.security.inputs import VolumeText
from gd2raft.core.transactions.requests import ADDED
from gd2raft.core.volumes import careful_migration, jobs, stale_layouts

HOW = {"": jobs.How.PLAIN, "fix-layout": jobs.How.FIX_LAYOUT, "force": jobs.How.FORCE}


class RebalanceStart(Request, frozen=True, kw_only=True):
    """`option` is "", "fix-layout" or "force".

    With "fix-layout", no files are moved. With "force", files are moved even to bricks that have
    less free space, and the careful mover also moves open files that are not locked. `accept_loss`
    proceeds even if a check has found damaged files, and lets GlusterFS's process take over from the
    careful mover while clients are connected.
    """

    volume: str
    option: VolumeText = ""
    accept_loss: Annotated[bool, ADDED] = False


def plan_rebalance(view: View, request: RebalanceStart, ids: Ids) -> Plan:
    volume = lookup.started_volume(view, request.volume)
    how = HOW.get(request.option)
    if how is None:
        raise Refused(
            f"unknown rebalance option {request.option[:40]!r}",
            hint="use fix-layout or force, or omit the option",
            code="bad-option",
        )
    check_distributed(volume)
    shrink.check_nothing_pending(view, volume)
    volume, job, changes = new_job(
        view,
        volume,
        ids,
        kind=jobs.Kind.REBALANCE,
        how=how,
        peers=volume.peer_ids(),
        bricks=[],
        accepts_loss=request.accept_loss,
    )
    return Plan(
        locks=(f"volume/{volume.name}",),
        changes=(plan.put(view, model.volume_key(volume.name), volume), *changes),
        after=(follow_on_peers(volume, bricks=[]),),
        result={"volume": volume.name, "job": job.id},
        concerns=(stale_layouts.remark(view), *careful_migration.risks(job)),
    )


def check_distributed(volume: model.Volume) -> None:
    if distributed_over(volume) < 2:
        raise Refused(
            f"volume {volume.name} is not distributed, so there is nothing to rebalance",
            hint="there is nothing to do; bricks cannot be added to a thin-arbiter volume"
            if volume.subvols[0].thin_arbiter
            else "add bricks to it first",
            code="not-distributed",
        )


COMMAND = Command(
    name="rebalance-start",
    request=RebalanceStart,
    role="operator",
    plan=plan_rebalance,
    route=Route("POST", "/v1/volumes/{volume}/rebalance/start", 200, "job"),
    summary="Start moving files to the bricks that the volume's layout assigns them to.",
    event="VOLUME_REBALANCE_START",
    audited=("option",),
)
