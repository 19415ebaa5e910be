"""What the plans of commands that change a volume have in common."""

from __future__ import annotations

from collections.abc import Iterable

import msgspec

from gd2raft.commands.step_kinds import FOLLOW_VOLUME, FollowVolume
from gd2raft.core import model, plan
from gd2raft.core.hooks import Hook
from gd2raft.core.plan import Plan, View


def change_volume(
    view: View,
    volume: model.Volume,
    *,
    wait: bool = False,
    hook: Hook | None = None,
    **fields: object,
) -> Plan:
    """The plan that stores `volume`, with new values of `fields`.

    `wait`: the command ends only when the volume's processes follow the change.
    """
    changed = msgspec.structs.replace(volume, **fields)
    return Plan(
        locks=(f"volume/{volume.name}",),
        changes=(plan.put(view, model.volume_key(volume.name), changed),),
        after=(follow_on_peers(volume),) if wait else (),
        result={"volume": volume.name},
        hook=hook,
    )


def follow_on_peers(
    volume: model.Volume, *, peers: Iterable[str] = (), bricks: list[model.Brick] | None = None
) -> plan.Barrier:
    """Wait until `peers` (by default those with bricks) have done what the state says; one that is
    down does it when it returns. `bricks`: wait only for these to serve, not for all.
    """
    paths = None if bricks is None else [brick.path for brick in bricks]
    return tuple(
        FOLLOW_VOLUME.at(peer_id, FollowVolume(volume=volume.name, bricks=paths), must=False)
        for peer_id in dict.fromkeys(peers or volume.peer_ids())
    )
