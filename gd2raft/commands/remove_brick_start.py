"""remove-brick start: migrate the files of some bricks to the others.

The bricks stay in the volume until remove-brick commit.
"""

from typing import Annotated

import msgspec

from gd2raft.commands import brick_change, lookup, shrink
from gd2raft.commands.hooked import around
from gd2raft.commands.job_start import new_job
from gd2raft.commands.step_kinds import BRICK_ONLINE, BrickOnline
from gd2raft.commands.volume_change import follow_on_peers
from gd2raft.core import model, plan
from gd2raft.core.plan import Command, Ids, Plan, Refused, Request, Route, View
from gd2raft.core.security.inputs import VolumeText
from gd2raft.core.transactions.requests import ADDED
from gd2raft.core.volumes import careful_migration, jobs, stale_layouts


class RemoveBrickStart(Request, frozen=True, kw_only=True):
    """`bricks` holds PEER:/path entries, in complete sets for a replicate or disperse volume.

    `accept_loss` proceeds even if a check has found damaged files in the sets that it reads, and
    lets GlusterFS's process take over from the careful mover while clients are connected. `force`
    proceeds even if their files do not fit on the other bricks.
    """

    volume: str
    bricks: list[VolumeText]
    replica: int = 0
    accept_loss: Annotated[bool, ADDED] = False
    force: Annotated[bool, ADDED] = False


def plan_start(view: View, request: RemoveBrickStart, ids: Ids) -> Plan:
    volume = lookup.started_volume(view, request.volume)
    brick_change.check_not_outdated(view, volume)
    shrink.check_nothing_pending(view, volume)
    leaving = shrink.chosen(view, volume, request.bricks)
    left = shrink.without(volume, leaving, request.replica)
    if shrink.reduces(volume, request.replica):
        raise Refused(
            "migration of data is not needed when the replica count is reduced",
            hint="use force instead of start",
            code="not-needed",
        )
    peers = tuple(dict.fromkeys(b.peer_id for b in leaving))
    shrink.check_online(view, peers, "bricks to be removed are")
    marked = msgspec.structs.replace(
        volume,
        subvols=shrink.marked(volume, {b.id for b in leaving}, decommissioned=True),
        options=shrink.options_for(volume, left[0].type.value),
    )
    marked, job, changes = new_job(
        view,
        marked,
        ids,
        kind=jobs.Kind.REMOVE_BRICK,
        how=jobs.How.FORCE,
        peers=peers,
        bricks=leaving,
        accepts_loss=request.accept_loss,
    )
    online = tuple(
        BRICK_ONLINE.at(b.peer_id, BrickOnline(volume=volume.name, path=b.path)) for b in leaving
    )
    return Plan(
        locks=(f"volume/{volume.name}",),
        before=(online,),
        changes=(plan.put(view, model.volume_key(volume.name), marked), *changes),
        after=(follow_on_peers(volume, bricks=[]),),
        result={"volume": volume.name, "job": job.id},
        concerns=(stale_layouts.remark(view), *careful_migration.risks(job)),
        hook=around("remove-brick", volume),
    )


COMMAND = Command(
    name="remove-brick-start",
    request=RemoveBrickStart,
    role="operator",
    plan=plan_start,
    route=Route("POST", "/v1/volumes/{volume}/remove-brick/start", 202, "job"),
    summary="Start migrating files off some bricks so that they can be removed.",
    event="VOLUME_REMOVE_BRICK_START",
    audited=("bricks", "replica"),
    force_accepts=("loss:does-not-fit",),
)
