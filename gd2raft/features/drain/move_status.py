"""Reads from the state how far the move of a volume has come, and advises on the bricks that stay."""

from collections import Counter
from collections.abc import Set as AbstractSet

from gd2raft.core import model
from gd2raft.core.findings import brick_name
from gd2raft.core.storage import device_choice, evacuation, volume_moves
from gd2raft.core.storage.drains import Reason
from gd2raft.features.drain import advice, progress
from gd2raft.features.drain.advice import quoted
from gd2raft.features.drain.progress import State, Work
from gd2raft.features.drain.reports import StayInfo, WorkInfo, work_info
from gd2raft.features.drain.stays import Stay
from gd2raft.rest.schemas import Shape


class MoveStatus(Shape, frozen=True, kw_only=True):
    """The progress of a volume's move, in the terms of a drain's status.

    Of the volume's `bricks` on devices, `left` are on devices that lack one of its `tags`, and
    `filling` are not full yet. `state` is `done` once there are neither, and `none` if bricks are
    left but no move was ordered or it was cancelled.
    """

    state: State
    tags: dict[str, str]
    bricks: int
    left: int
    left_size: int
    filling: int
    staying: dict[str, int]
    queued: list[WorkInfo]
    refills: list[WorkInfo]
    stays: list[StayInfo]


def status_of(view: model.View, volume: model.Volume, online: AbstractSet[str]) -> MoveStatus:
    left = volume_moves.bricks_to_move(view, volume)
    is_ordered = volume_moves.order_of(view, volume) is not None
    found = [_next_step(view, volume, brick, online) for brick in left] if is_ordered else []
    queued = [each for each in found if isinstance(each, Work)]
    stays = [each for each in found if isinstance(each, Stay)]
    filling = [
        Work(volume, brick, progress.obstacle_to_refill(view, volume, brick, online))
        for brick in volume_moves.refills_of(view, volume)
        if brick not in left
    ]
    state = progress.state_of([*queued, *filling], stays)
    return MoveStatus(
        state="none" if left and not is_ordered else state,
        tags=device_choice.tags_of(volume),
        bricks=sum(1 for brick in volume.bricks() if brick.device),
        left=len(left),
        left_size=sum(brick.size for brick in left),
        filling=len(filling),
        staying=dict(Counter(stay.reason.value for stay in stays)),
        queued=[work_info(view, work) for work in queued],
        refills=[work_info(view, work) for work in filling],
        stays=[_stay_info(view, stay, online) for stay in stays],
    )


def _next_step(
    view: model.View, volume: model.Volume, brick: model.Brick, online: AbstractSet[str]
) -> Work | Stay:
    if evacuation.can_move(volume) and (why := volume_moves.absence(view, brick, online)):
        return Work(volume, brick, why)
    return progress.next_step(view, volume, brick, online)


def _stay_info(view: model.View, stay: Stay, online: AbstractSet[str]) -> StayInfo:
    return StayInfo(
        reason=stay.reason,
        volume=stay.volume.name,
        brick=brick_name(view, stay.brick),
        what=advice.describe(view, stay),
        do=_advise(view, stay, online),
    )


def _advise(view: model.View, stay: Stay, online: AbstractSet[str]) -> str:
    """Give the drain's advice, except where that names a command of the drain or any device."""
    tags = device_choice.shown_tags(device_choice.tags_of(stay.volume))
    cancel = quoted("volume", "move", stay.volume.name, "cancel")
    accept = f" Or accept the harm with {stay.hint}, and reset that option afterwards."
    match stay.reason:
        case Reason.NO_SPACE:
            return f"Add a device with the tags {tags}, or give up the move with {cancel}."
        case Reason.ZONE:
            host = view.host(stay.brick.peer_id)
            return (
                f"Add a device with the tags {tags} to {host}, or give up the move with {cancel}."
            )
        case Reason.OPEN_FILES:
            return (
                "Stop the programs that use these files, and the brick moves within a minute. Or "
                f"add a device with the tags {tags} to the same peer, because a move there needs no "
                f"new graph.{accept if stay.hint else ''}"
            )
        case Reason.WARNING:
            return f"Remove the cause, and the brick moves.{accept if stay.hint else ''}"
    # With every peer counted as leaving, the advice for a distribute volume adds a brick first.
    return advice.Adviser(view, set(stay.volume.peer_ids()), online).advise(stay)
