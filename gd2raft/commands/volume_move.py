"""volume move: change the tags by which a volume selects devices, and move its bricks there.

The command only stores the tags and the order (core/storage/volume_moves.py). The leader then
replaces the bricks in the background.
"""

from collections.abc import Iterator, Sequence

from gd2raft.commands import brick_change, lookup
from gd2raft.commands.device_tags import check_tags
from gd2raft.core import model, plan
from gd2raft.core.findings import brick_name
from gd2raft.core.plan import Command, Ids, Plan, Refused, Request, Route, View
from gd2raft.core.pool import feature_levels
from gd2raft.core.storage import device_choice, drains, evacuation, volume_moves
from gd2raft.core.storage.evacuation import Move
from gd2raft.core.storage.placement import NoSpace
from gd2raft.core.wording import counted, some


class VolumeMove(Request, frozen=True, kw_only=True):
    """`tags` replaces the tags that the volume's devices must have. With none, any device will do."""

    volume: str
    tags: dict[str, str]


def plan_move(view: View, request: VolumeMove, ids: Ids) -> Plan:
    volume = lookup.volume(view, request.volume)
    check_tags(request.tags)
    feature_levels.require(view, "volume-move", "volumes can move only once all peers are upgraded")
    brick_change.check_not_outdated(view, volume)
    if not any(brick.device for brick in volume.bricks()):
        raise Refused(
            f"the bricks of volume {volume.name} are not on devices, so tags do not apply to them",
            hint="move them one at a time with replace-brick",
            code="not-on-device",
        )
    tagged = device_choice.with_tags(volume, request.tags)
    moves = _moves(view, tagged)
    changes = [plan.put(view, model.volume_key(volume.name), tagged)]
    if moves:
        order = volume_moves.MoveOrder(volume=volume.name, ordered=ids.now)
        changes.append(plan.put(view, volume_moves.key_of(volume), order))
    return Plan(
        locks=(f"volume/{volume.name}",),
        changes=tuple(changes),
        result={"volume": volume.name},
        event={
            "old-tags": device_choice.shown_tags(device_choice.tags_of(volume)),
            "tags": device_choice.shown_tags(request.tags),
        },
        concerns=tuple(_remarks(view.glance, tagged, moves)),
    )


def _moves(view: View, volume: model.Volume) -> list[Move]:
    """Return where the bricks would move now. Raise NoSpace unless all of them fit."""
    offered = list(device_choice.candidates(view.glance, view.online))
    rules = volume.sizing or model.Sizing()
    bricks = volume_moves.bricks_to_move(view.glance, volume)
    if bricks and all(device_choice.unwanted(each.device, rules) for each in offered):
        raise _no_space(volume, "no device has these tags and suits the volume")
    if volume.kind == "distribute":
        return [Move(volume, brick, None) for brick in bricks]
    successors = device_choice.Successors(view.glance, offered)
    moves = []
    for brick in bricks:
        if (target := successors.find(volume, brick)) is None:
            raise _no_space(volume, successors.refusal(volume, brick).message)
        successors.take(target)
        moves.append(Move(volume, brick, target))
        volume = drains.with_brick_on(volume, brick, target.device.peer_id)
    return moves


def _no_space(volume: model.Volume, why: str) -> NoSpace:
    tags = device_choice.shown_tags(device_choice.tags_of(volume))
    return NoSpace(
        f"volume {volume.name} cannot move to devices with the tags {tags}: {why}",
        hint="add devices with these tags, or tag existing ones; `gd2 device list` shows their "
        "tags and their free space",
    )


def _remarks(view: model.View, volume: model.Volume, moves: Sequence[Move]) -> Iterator[str]:
    if others := [brick_name(view, brick) for brick in volume.bricks() if not brick.device]:
        yield f"these bricks stay, because they are not on devices: {some(others)}"
    if not moves:
        return
    if volume.kind == "distribute":
        yield (
            f"no brick moves by itself, because volume {volume.name} has no other copy; `gd2 "
            f"volume move {volume.name} status` shows how to move its files"
        )
    elif not evacuation.can_move(volume):
        yield f"the bricks stay until volume {volume.name} is started"
    elif not evacuation.refills_per_peer(view):
        yield evacuation.PAUSED
    leaving = [m for m in moves if m.target and m.target.device.peer_id != m.brick.peer_id]
    if leaving:
        yield (
            f"{counted(len(leaving), 'brick')} will move to another peer, so mounts get a new "
            "graph, and the move waits while that would endanger open files"
        )
    if snapshots := view.snapshot_names(volume.name):
        yield (
            "these snapshots stay on the old devices and keep their space there; they can be "
            "mounted and cloned, but no longer restored in place once most of a set has moved: "
            f"{some(snapshots)}"
        )


COMMAND = Command(
    name="volume-move",
    request=VolumeMove,
    role="operator",
    scope="pool",
    plan=plan_move,
    route=Route("POST", "/v1/volumes/{volume}/move", 200, "volume"),
    summary="Move a volume's bricks to devices with other tags. The moves run in the background.",
)
