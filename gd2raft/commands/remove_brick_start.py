"""remove-brick start: migrate the files of some bricks to the others.

The bricks stay in the volume until remove-brick commit.
"""

from __future__ import annotations

from typing import Annotated

import msgspec

from gd2raft.commands import brick_change, lookup, shrink
from gd2raft.commands.hooked import around
from gd2raft.commands.job_start import new_job
from gd2raft.commands.step_kinds import BRICK_ONLINE, BrickOnline
from gd2raft.commands.volume_change import follow_on_peers
from gd2raft.core import model, plan
from gd2raft.core.findings import brick_name
from gd2raft.core.plan import Command, Ids, Plan, Refused, Request, Route, View
from gd2raft.core.security.inputs import VolumeText
from gd2raft.core.transactions.requests import ADDED
from gd2raft.core.volumes import jobs, known_damage


class RemoveBrickStart(Request, frozen=True, kw_only=True):
    """`bricks` holds PEER:/path entries, in complete sets for a replicate or disperse volume.

    `accept_loss` proceeds even if a check has found damaged files on these bricks. `force`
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
    if not request.accept_loss:
        check_undamaged(view, volume, leaving)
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
        hook=around("remove-brick", volume),
    )


def check_undamaged(view: View, volume: model.Volume, leaving: list[model.Brick]) -> None:
    """Raise Refused for known damage, because a migration reads any one copy and deletes all."""
    found = known_damage.of_volume(view.glance, volume)
    if brick := next((brick for brick in leaving if brick.id in found), None):
        damage = found[brick.id]
        raise Refused(
            f"the files of volume {volume.name} cannot be migrated safely, because brick "
            f"{brick_name(view, brick)} {damage.why}",
            hint=f"{damage.do}, and then repeat this command. The migration could keep a damaged "
            "copy and delete the good ones. To accept that, repeat the command using `gd2` and add "
            "accept-loss",
            code="copies-damaged",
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
)
