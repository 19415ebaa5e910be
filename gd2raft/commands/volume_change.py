"""Building blocks for the plans of commands that change a volume."""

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
    """Return a plan that stores `volume` with new values for `fields`.

    With `wait`, the command completes only after the volume's processes have applied the change.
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
    """Return steps that wait until `peers` have applied the volume's committed state.

    `peers` defaults to the peers with bricks. An offline peer applies the state when it returns. If
    `bricks` is given, the steps wait only for those bricks to come online.
    """
    paths = None if bricks is None else [brick.path for brick in bricks]
    return tuple(
        FOLLOW_VOLUME.at(peer_id, FollowVolume(volume=volume.name, bricks=paths), must=False)
        for peer_id in dict.fromkeys(peers or volume.peer_ids())
    )
