"""Says which bricks leave failed devices, in which order, and what the pool's state makes them await.

daemon/controllers/device_evacuation/ carries the moves out. Before each one, the bricks themselves
are asked too (gluster/spare_copies.py), because the stored conditions lag behind.
"""

from collections import Counter
from collections.abc import Iterable, Iterator
from collections.abc import Set as AbstractSet
from typing import NamedTuple

from gd2raft.core import model
from gd2raft.core.copies import availability, new_copies
from gd2raft.core.copies.availability import Copy
from gd2raft.core.copies.rating import Fault, copies_of
from gd2raft.core.findings import brick_name
from gd2raft.core.monitoring import conditions
from gd2raft.core.monitoring.bricks.codes import BRICK_HANGS, BRICK_OFFLINE, DISK_FAILED
from gd2raft.core.options.option_values import integer
from gd2raft.core.storage import device_choice, devices
from gd2raft.core.storage.placement import Spot, cost

PER_PEER = "evacuation.per-peer"
PER_PEER_DEFAULT = 2
DEAD_CODES = (BRICK_OFFLINE.name, DISK_FAILED.name, BRICK_HANGS.name)
PAUSED = "all moves are paused until you run `gd2 cluster set evacuation.per-peer 2`"


class Move(NamedTuple):
    """A brick that is to leave its device. `target` is None if no device has room for it."""

    volume: model.Volume
    brick: model.Brick
    target: Spot | None


def refills_per_peer(view: model.View) -> int:
    """Return how many moved bricks may be filling on one peer. The limit 0 pauses all moves."""
    value = view.global_options().get(PER_PEER)
    return PER_PEER_DEFAULT if value is None else integer(value)


def find_brick(view: model.View, space: devices.Space) -> tuple[model.Volume, model.Brick] | None:
    """Return the volume and the brick that occupy a space, if the brick is in service."""
    volume = view.volume(space.volume)
    if volume is None:
        return None
    brick = next((each for each in volume.bricks() if each.id == space.brick), None)
    return (volume, brick) if brick else None


def can_move(volume: model.Volume) -> bool:
    """Return whether self-heal can fill a successor of the volume's bricks."""
    return volume.kind != "distribute" and volume.state is model.VolumeState.STARTED


def is_dead(view: model.View, brick: model.Brick, online: AbstractSet[str]) -> bool:
    """Return whether the brick is known not to serve. Maintenance only interrupts a working one."""
    if brick.reset or brick.peer_id not in online or conditions.lost_bricks(view, [brick]):
        return True
    return any(each.code in DEAD_CODES for each in conditions.of_brick(view, brick))


def reported_dead(view: model.View, peer_id: str) -> set[str]:
    """Return the ids of the bricks that this peer has reported as not serving."""
    reported = conditions.stored(view, peer_id).found
    return {each.brick for each in reported if each.code in DEAD_CODES}


def stored_faults(
    view: model.View, bricks: Iterable[model.Brick], online: AbstractSet[str]
) -> dict[str, Fault]:
    """Return the faults of these bricks that the pool's state shows, by brick id."""
    faults = {}
    for brick in bricks:
        peer = view.peer(brick.peer_id)
        if peer is not None and peer.bricks_suspended:
            faults[brick.id] = Fault(Copy.OFFLINE, "is stopped for maintenance", passing=True)
        elif is_dead(view, brick, online):
            faults[brick.id] = Fault(Copy.OFFLINE, "is offline", passing=False)
        elif devices.is_filling(view, brick):
            faults[brick.id] = Fault(Copy.STALE, "is still being filled", passing=True)
    return faults


def awaited(
    view: model.View, volume: model.Volume, brick: model.Brick, online: AbstractSet[str]
) -> str:
    """Describe the other bricks that a working brick must wait for, or return "" for none."""
    if is_dead(view, brick, online):
        return ""
    faults = stored_faults(view, volume.subvol_of(brick).bricks, online)
    lacking = availability.awaited_by_move(volume, copies_of(faults), brick, can_wait=True)
    return ", and ".join(f"{brick_name(view, each)} {faults[each.id].why}" for each in lacking)


def awaited_comparison(
    view: model.View, volume: model.Volume, brick: model.Brick, online: AbstractSet[str]
) -> str:
    """Describe the new bricks whose comparison a working brick must wait for, or return ""."""
    if is_dead(view, brick, online):
        return ""
    others = [each for each in volume.subvol_of(brick).bricks if each.id != brick.id]
    new = [each for each in new_copies.uncompared(view, volume) if each in others]
    return ", and ".join(f"{brick_name(view, each)} {new_copies.NOT_COMPARED}" for each in new)


def kept_predecessor(
    view: model.View, volume: model.Volume, brick: model.Brick, online: AbstractSet[str]
) -> Spot | None:
    """Return the place of the old brick that is kept for this one, if a new brick could have it."""
    rules = volume.sizing or model.Sizing()
    for candidate in device_choice.candidates(view, online):
        # The volume may have got other tags or a larger size since the old brick was replaced.
        if candidate.rejected or device_choice.unwanted(candidate.device, rules):
            continue
        needed = sum(cost(candidate.device, brick.size, rules.snapshot_factor))
        for space in devices.spaces(view, candidate.device.id):
            is_predecessor = (space.volume, space.kept_for) == (volume.name, brick.index)
            if is_predecessor and candidate.free + space.taken >= needed:
                sizes = {"size": space.size, "pool": space.pool, "metadata": space.metadata}
                return Spot(brick=space.brick, device=candidate.device, arbiter=False, **sizes)
    return None


def is_progressing(
    view: model.View, volume: model.Volume, brick: model.Brick, online: AbstractSet[str]
) -> bool:
    """Return whether self-heal can fill the brick now, for which it needs the whole set."""
    faults = stored_faults(view, volume.subvol_of(brick).bricks, online)
    return can_move(volume) and all(fault.serving for fault in faults.values())


def count_refills(
    view: model.View, filling: Iterable[devices.Space], online: AbstractSet[str]
) -> Counter[str]:
    """Count the refills by peer id, except those that wait for an absent brick."""
    counts = Counter[str]()
    for space in filling:
        if (found := find_brick(view, space)) is None:
            continue
        volume, brick = found
        if is_progressing(view, volume, brick, online):
            counts[brick.peer_id] += 1
    return counts


def preview(view: model.View, device_id: str, online: AbstractSet[str]) -> Iterator[Move]:
    """Yield where the bricks of a device would move now, each after the ones before it."""
    successors = device_choice.Successors(view, device_choice.candidates(view, online))
    for space in devices.spaces(view, device_id):
        if (found := find_brick(view, space)) is None:
            continue
        volume, brick = found
        target = None if volume.kind == "distribute" else successors.find(volume, brick)
        if target is not None:
            successors.take(target)
        yield Move(volume, brick, target)
