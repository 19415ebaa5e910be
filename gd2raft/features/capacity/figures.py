"""Derives a volume's growth and the space of its snapshots from those of its bricks. No I/O."""

from collections.abc import Iterable, Mapping

from gd2raft.core import model
from gd2raft.core.volumes.brick_facts import BrickFacts, SizeInfo
from gd2raft.features.capacity.history import DAY_S, Sample
from gd2raft.features.capacity.snapshot_space import Held
from gd2raft.gluster.brick_status import copy_sets


def held_by_snapshots(volume: model.Volume, held: Iterable[Held]) -> int | None:
    """Return the bytes that snapshots hold, counted once like the volume's files, or None.

    A set counts with its fullest brick. A brick that has replaced another one has no snapshots.
    """
    sizes = {each.brick: each.size for each in held}
    total = None
    for bricks, data in copy_sets(volume):
        own = [sizes[b.id] for b in bricks if b.type is model.BrickType.BRICK and b.id in sizes]
        if known := [size for size in own if size is not None]:
            total = (total or 0) + data * max(known)
        elif own:
            return None
    return total


def growth_per_day(
    volume: model.Volume,
    facts: Mapping[str, BrickFacts],
    shares: Mapping[str, SizeInfo],
    oldest: Mapping[str, Sample],
    now: float,
) -> int | None:
    """Return the average daily change of the used bytes, or None before a day of samples.

    Each set is judged by the brick with the longest history, so refilling a new one is no growth.
    """
    total = None
    for bricks, data in copy_sets(volume):
        ids = [b.id for b in bricks if b.type is model.BrickType.BRICK and b.id in shares]
        if not ids:
            return None
        sampled = [each for each in ids if each in oldest and now - oldest[each].at >= DAY_S]
        if not sampled:
            continue  # The set is new.
        brick = min(sampled, key=lambda each: oldest[each].at)
        size, then = facts[brick].size, oldest[brick]
        share = shares[brick].capacity / size.capacity
        total = (total or 0) + round(
            data * share * (size.used - then.used) * DAY_S / (now - then.at)
        )
    return total
