"""volume reset-brick start: stop a brick and keep it stopped, so that its disk can be serviced.

The brick remains part of the volume.
"""

from typing import Annotated

import msgspec

from gd2raft.commands import brick_change, lookup, shrink
from gd2raft.commands.volume_change import follow_on_peers
from gd2raft.core import model, plan
from gd2raft.core.plan import Command, Ids, Plan, Refused, Request, Route, View
from gd2raft.core.security.inputs import VolumeText
from gd2raft.core.transactions.requests import ADDED


class VolumeResetBrickStart(Request, frozen=True, kw_only=True):
    """`peerid` is the id, name or address of the brick's peer.

    `accept_loss` proceeds even if self-heal still has to copy data from the brick, or if the other
    copies are damaged.
    """

    volume: str
    peerid: VolumeText
    path: VolumeText
    accept_loss: Annotated[bool, ADDED] = False


def plan_start(view: View, request: VolumeResetBrickStart, ids: Ids) -> Plan:
    volume = lookup.started_volume(view, request.volume)
    brick_change.check_not_outdated(view, volume)
    redundant = volume.kind != "distribute"
    position = brick_change.find(view, volume, request.peerid, request.path)
    brick = position.brick
    if brick.reset:
        raise Refused(
            f"brick {brick.path} is already being reset",
            hint=f"finish the reset with `gd2 volume reset-brick {volume.name} ... commit`; add "
            "force if the brick keeps its data",
            code="already-reset",
        )
    if redundant and len(brick_change.sources(position)) < position.subvol.data_count:
        raise Refused(
            f"brick {brick.path} cannot be reset, because too few other bricks of its set would "
            "stay online",
            hint="other bricks of the set are being reset; commit those first, then wait until "
            f"`gd2 volume heal {volume.name} info` lists nothing",
            code="not-redundant",
        )
    if not (redundant and shrink.pauses_jobs(view, brick)):
        shrink.check_not_migrating(view, volume, brick)
    changed = brick_change.with_brick(volume, brick, msgspec.structs.replace(brick, reset=True))
    return Plan(
        locks=(f"volume/{volume.name}",),
        changes=(plan.put(view, model.volume_key(volume.name), changed),),
        after=(follow_on_peers(volume, peers=(brick.peer_id,)),),
        result={"volume": volume.name},
    )


COMMAND = Command(
    name="volume-reset-brick-start",
    request=VolumeResetBrickStart,
    role="operator",
    plan=plan_start,
    route=Route("POST", "/v1/volumes/{volume}/resetbrick/start", 200, "volume"),
    summary="Stop a brick and keep it stopped, so that its disk can be serviced.",
    event="BRICK_RESET_START",
    audited=("peerid", "path"),
)
