"""Whether clients can use a volume, going by which of its bricks are lost. PURE.

The clients' own rule: the replicas of a file ask for a quorum (cluster.quorum-type), and refuse
reads too where it isn't met.
"""

from __future__ import annotations

from collections.abc import Set as AbstractSet

from gd2raft.core import model

TYPE, COUNT = "cluster.quorum-type", "cluster.quorum-count"


def usable(volume: model.Volume, lost: AbstractSet[str]) -> bool:
    """Whether every file can be read and written without the bricks with these ids."""
    return all(_usable(volume, subvol, lost) for subvol in volume.subvols)


def mountable(volume: model.Volume, lost: AbstractSet[str]) -> bool:
    """Whether a client can mount it without these: one set of copies or fragments that can be used
    is enough. A distribute volume needs all bricks, or a mount would lack files.
    """
    return any(_usable(volume, subvol, lost) for subvol in volume.subvols)


def can_spare(volume: model.Volume, lost: AbstractSet[str], leaving: AbstractSet[str]) -> bool:
    """Whether clients can go on without `lost` and risk no split-brain, while `leaving` go too.

    Half of the copies are not enough for that: the other half may be alone next.
    """
    gone = {*lost, *leaving}
    return all(
        _usable(volume, subvol, gone)
        and 2 * sum(brick.id in gone for brick in subvol.bricks) < len(subvol.bricks)
        for subvol in volume.subvols
        if any(brick.id in lost for brick in subvol.bricks)
    )


def _usable(volume: model.Volume, subvol: model.Subvolume, lost: AbstractSet[str]) -> bool:
    up = [brick for brick in subvol.bricks if brick.id not in lost]
    if subvol.type is not model.SubvolumeType.REPLICATE:
        return len(up) >= len(subvol.bricks) - subvol.redundancy_count
    with_data = any(brick.type is model.BrickType.BRICK for brick in up)
    return with_data and _quorum(volume, subvol, up)


def _quorum(volume: model.Volume, subvol: model.Subvolume, up: list[model.Brick]) -> bool:
    bricks = subvol.bricks
    kind = volume.options.get(TYPE, "none" if len(bricks) == 2 else "auto")
    if kind == "auto":  # exactly half of them must have the first
        return 2 * len(up) > len(bricks) or (2 * len(up) == len(bricks) and bricks[0] in up)
    count = volume.options.get(COUNT, "")
    return kind != "fixed" or not count.isdigit() or len(up) >= int(count)
