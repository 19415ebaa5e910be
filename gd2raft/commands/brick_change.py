"""Helpers shared by replace-brick and reset-brick.

They find the brick concerned and the bricks from which its replacement can be healed. This module
performs no I/O.
"""

from collections.abc import Iterator

import msgspec

from gd2raft.commands.new_bricks import normalise
from gd2raft.commands.step_kinds import (
    BRICK_REDUNDANT,
    BRICK_SPARE,
    KEEP_HEALING,
    MARK_PENDING_HEAL,
    BrickRedundant,
    BrickSpare,
    KeepHealing,
    MarkPendingHeal,
)
from gd2raft.core import model, plan
from gd2raft.core.findings import brick_name
from gd2raft.core.monitoring.pool import recovery_advice
from gd2raft.core.plan import Refused, View
from gd2raft.core.restored_bricks import brick_lists, generations, restored_copies
from gd2raft.core.volumes import jobs, known_damage
from gd2raft.core.wording import counted


class Position(msgspec.Struct, frozen=True):
    """A brick together with its subvolume and that subvolume's index (`number`) in the volume."""

    brick: model.Brick
    subvol: model.Subvolume
    number: int

    @property
    def others(self) -> tuple[model.Brick, ...]:
        return tuple(b for b in self.subvol.bricks if b.id != self.brick.id)


def positions(volume: model.Volume, peer: model.Peer) -> Iterator[Position]:
    """Yield the position of each brick that the peer has in the volume."""
    for number, subvol in enumerate(volume.subvols):
        yield from (Position(b, subvol, number) for b in subvol.bricks if b.peer_id == peer.id)


def find(view: model.View, volume: model.Volume, peer_text: str, path: str) -> Position:
    """Return the position of a brick in the volume, or raise Refused if there is no such brick.

    The peer can be given by id, name, or current or former address, and may be offline.
    """
    peer, clean = view.find_owner(peer_text), normalise(path)
    for position in positions(volume, peer) if peer else ():
        if position.brick.path == clean:
            return position
    raise Refused(
        f"brick {peer_text}:{path} is not a brick of volume {volume.name}",
        hint=f"list the volume's bricks with `gd2 volume info {volume.name}`",
        code="no-such-brick",
    )


def check_not_outdated(view: model.View, volume: model.Volume) -> None:
    """Refuse to change the bricks of a volume whose real bricks a restored pool does not know yet.

    Every brick is held offline then, so the current copies look as stale as the former ones. After
    a new brick was added, `restore-bricks` could no longer bring the real ones back.
    """
    if brick_lists.unsettled(view, volume) is not None:
        raise Refused(
            f"volume {volume.name} is kept offline, because its bricks changed after the pool's "
            "export",
            hint=f"first give it its real bricks with `gd2 volume restore-bricks {volume.name}`",
            code="not-possible",
        )


def check_redundant(volume: model.Volume, what: str) -> None:
    if volume.kind == "distribute":
        raise Refused(
            f"{what} is not possible on a distribute volume, because no other brick has a copy of "
            "the files",
            hint="if the brick's disk has only moved, use `gd2 volume adopt-brick`; otherwise "
            f"add a new brick with `gd2 volume add-brick {volume.name} ...`, then run "
            "remove-brick start and commit for the old one; if the old disk is lost, run "
            "remove-brick with force and accept-loss",
            code="not-redundant",
        )


def sources(position: Position) -> tuple[model.Brick, ...]:
    """Return the other data bricks of the set that are not reset and so can be heal sources."""
    return tuple(b for b in position.others if b.type is model.BrickType.BRICK and not b.reset)


def check_sources(view: View, volume: model.Volume, position: Position) -> None:
    """Raise Refused if too few peers with good copies are online."""
    online = [b for b in sources(position) if b.peer_id in view.online]
    if len(online) < position.subvol.data_count:
        raise Refused(
            f"brick {position.brick.path} of volume {volume.name} cannot be healed: the other "
            "bricks of its replica or disperse set are available on "
            f"{counted(len(online), 'peer')}, and healing requires {position.subvol.data_count}",
            hint=regain_sources(view, volume, position),
            code="peer-offline",
        )


def regain_sources(view: View, volume: model.Volume, position: Position) -> str:
    """Return the hint to show when too few other bricks of the set are available."""
    if away := [b for b in position.others if b.reset and b.peer_id in view.online]:
        return (
            "another brick of the same replica or disperse set is being reset; finish that first: "
            f"{reset_commit(view, volume, away[0])}"
        )
    offline = [b.peer_id for b in position.others if b.peer_id not in view.online]
    ways = (recovery_advice.lost_peer_hint(view.glance, peer_id) for peer_id in offline[:1])
    return ". ".join(("start the daemons on the offline peers (`gd2 peer status`) first", *ways))


def reset_commit(view: model.View, volume: model.Volume, brick: model.Brick) -> str:
    """Return the command line that brings a reset brick back into service."""
    if generations.is_left_behind(brick) or restored_copies.find(view, brick):
        return restored_copies.command(view, volume, brick, "refill")
    name = brick_name(view, brick)
    return f"gd2 volume reset-brick {volume.name} {name} {name} commit force"


def nothing_lost(
    view: View, volume: model.Volume, leaving: list[model.Brick]
) -> tuple[plan.Barrier, ...]:
    """Return steps that fail if a leaving brick may have the only good copy of a file in its set."""
    steps = []
    damage = known_damage.of_volume(view.glance, volume)
    with_data = {b.id for b in volume.bricks() if b.type is model.BrickType.BRICK}
    with_data.update(holder for each in damage.values() for holder in each.holders)
    for number, subvol in enumerate(volume.subvols):
        ids = [b.id for b in subvol.bricks if b in leaving and b.id in with_data]
        # Prefer a remaining brick's peer, because the peer of a leaving brick may have just died.
        bricks = sorted(subvol.bricks, key=lambda b: b in leaving)
        online = [b.peer_id for b in bricks if b.peer_id in view.online]
        if ids and online:
            check = BrickRedundant(volume=volume.name, subvolume=number, leaving=ids)
            steps.append(BRICK_REDUNDANT.at(online[0], check))
    return (tuple(steps),) if steps else ()


def nothing_interrupted(
    view: View, volume: model.Volume, position: Position, *, can_wait: bool
) -> tuple[plan.Barrier, ...]:
    """Return a step that fails if the brick works and its set cannot spare it."""
    peer_id = next(b.peer_id for b in position.others if b.peer_id in view.online)
    check = BrickSpare(volume=volume.name, brick=position.brick.id, can_wait=can_wait)
    return ((BRICK_SPARE.at(peer_id, check),),)


def mark_pending(volume: model.Volume, position: Position, peer_id: str, path: str) -> plan.Step:
    """Return the step that marks the good copies as heal sources for the new brick.

    The step runs on the peer of the new brick.
    """
    return MARK_PENDING_HEAL.at(
        peer_id,
        MarkPendingHeal(
            volume=volume.name,
            path=path,
            index=position.brick.index,
            subvolume=f"{volume.name}-{position.subvol.type.value}-{position.number}",
            others=[b.index for b in sources(position)],
            others_min=position.subvol.data_count,
            replicate=position.subvol.type is model.SubvolumeType.REPLICATE,
        ),
    )


def with_brick(volume: model.Volume, old: model.Brick, new: model.Brick) -> model.Volume:
    """Return the volume with brick `old` replaced by `new`."""
    return volume.with_bricks(lambda brick: new if brick.id == old.id else brick)


def heal(volume: model.Volume) -> plan.Barrier:
    return tuple(
        KEEP_HEALING.at(p, KeepHealing(volume=volume.name), must=False) for p in volume.peer_ids()
    )


def reset_rebalance(view: View, volume: model.Volume, command: str) -> tuple[plan.Change, ...]:
    """Return the change that marks a finished rebalance as outdated by `command`, as glusterd does."""
    job = jobs.of_volume(view, volume)
    if job is None or job.kind is not jobs.Kind.REBALANCE or jobs.under_way(view.glance, volume):
        return ()
    return (plan.put(view, jobs.job_key(job.id), msgspec.structs.replace(job, reset_by=command)),)
