"""Reads from the state how far the drain of some peers has come. This module performs no I/O."""

from collections.abc import Sequence
from collections.abc import Set as AbstractSet
from typing import Literal, NamedTuple

from gd2raft.core import model
from gd2raft.core.copies import heal_blockers
from gd2raft.core.findings import brick_name
from gd2raft.core.storage import drains, evacuation
from gd2raft.core.storage.drains import Reason
from gd2raft.features.drain import stays
from gd2raft.features.drain.stays import Stay

State = Literal["none", "moving", "waiting", "blocked", "done"]


class Work(NamedTuple):
    """A brick that has yet to move, or a new one that is being filled. `obstacle` delays that."""

    volume: model.Volume
    brick: model.Brick
    obstacle: str


class Progress(NamedTuple):
    """`freeing` counts the old bricks that online peers have yet to delete."""

    peers: Sequence[model.Peer]
    queued: list[Work]
    filling: list[Work]
    stays: list[Stay]
    freeing: int

    @property
    def bricks_left(self) -> int:
        return len(self.queued) + sum(stay.reason is not Reason.SNAPSHOT for stay in self.stays)

    @property
    def state(self) -> State:
        if not self.peers:
            return "none"
        state = state_of([*self.queued, *self.filling], self.stays)
        return "waiting" if state == "done" and self.freeing else state


def state_of(work: Sequence[Work], staying: Sequence[Stay]) -> State:
    if not all(each.obstacle for each in work):
        return "moving"
    # The cause of a refusal, such as a lock or a restart, often passes.
    if work or any(stay.reason is Reason.REFUSED for stay in staying):
        return "waiting"
    return "blocked" if staying else "done"


def progress(view: model.View, peers: Sequence[model.Peer], online: AbstractSet[str]) -> Progress:
    """Return the progress of those of `peers` that have a drain."""
    drained = [peer for peer in peers if peer.drain is not None]
    peer_ids = {peer.id for peer in drained}
    left = [next_step(view, *found, online) for found in drains.bricks_on(view, peer_ids)]
    queued = [each for each in left if isinstance(each, Work)]
    staying = [each for each in left if isinstance(each, Stay)]
    # The copies on a dead peer are given up with it, so they need no work.
    staying += stays.snapshot_copies(view, peer_ids & online)
    filling: list[Work] = []
    freeing = 0
    for peer in drained:
        for volume, brick in drains.refills_of(view, peer):
            filling.append(Work(volume, brick, obstacle_to_refill(view, volume, brick, online)))
        if peer.id in online:
            freeing += sum(space.leaving for space in drains.spaces_of(view, peer.id))
    return Progress(drained, queued, filling, staying, freeing)


def next_step(
    view: model.View, volume: model.Volume, brick: model.Brick, online: AbstractSet[str]
) -> Work | Stay:
    """Return whether a brick that is to move is queued, or stays until an administrator acts."""
    drain = drains.of_peer(view, brick.peer_id)
    stay = stays.immovable(view, volume, brick, drain.to if drain else "")
    if stay := stay or _held(view, volume, brick):
        return stay
    if not evacuation.refills_per_peer(view):
        return Work(volume, brick, evacuation.PAUSED)
    if evacuation.is_dead(view, brick, online):
        return Work(volume, brick, "")
    return Work(volume, brick, _absent_bricks(view, volume, brick, online))


def _held(view: model.View, volume: model.Volume, brick: model.Brick) -> Stay | None:
    """Return what the evacuation found when it last tried to move the brick."""
    order = drains.order_for(view, volume, brick)
    if order is None or (hold := drains.hold_of(view, brick, order)) is None:
        return None
    is_known = hold.reason in tuple(Reason)  # A newer leader may have further reasons.
    return Stay(
        Reason(hold.reason) if is_known else Reason.REFUSED, volume, brick, hold.why, hold.hint
    )


def obstacle_to_refill(
    view: model.View, volume: model.Volume, brick: model.Brick, online: AbstractSet[str]
) -> str:
    if volume.state is not model.VolumeState.STARTED:
        return "the volume is stopped"
    absent = _absent_bricks(view, volume, brick, online)
    return absent or heal_blockers.describe_first(view, volume, volume.subvol_of(brick))


def _absent_bricks(
    view: model.View, volume: model.Volume, brick: model.Brick, online: AbstractSet[str]
) -> str:
    """Describe the bricks of the set that do not serve. Self-heal needs all of them."""
    bricks = volume.subvol_of(brick).bricks
    faults = evacuation.stored_faults(view, bricks, online)
    absent = [each for each in bricks if each.id in faults and not faults[each.id].serving]
    return ", and ".join(f"{brick_name(view, each)} {faults[each.id].why}" for each in absent)
