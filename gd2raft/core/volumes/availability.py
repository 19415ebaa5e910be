"""Decides whether clients can use a volume when some of its bricks are lost.

This mirrors the clients' own rule. A replica set needs a quorum (cluster.quorum-type), and without
it refuses reads as well as writes.
"""

from __future__ import annotations

from collections.abc import Set as AbstractSet

from gd2raft.core import model

TYPE, COUNT = "cluster.quorum-type", "cluster.quorum-count"


def usable(volume: model.Volume, lost: AbstractSet[str]) -> bool:
    """Return whether every file can be read and written without the bricks whose ids are `lost`."""
    return all(_usable(volume, subvol, lost) for subvol in volume.subvols)


def mountable(volume: model.Volume, lost: AbstractSet[str]) -> bool:
    """Return whether a client can mount the volume without the `lost` bricks.

    One usable replica or disperse set is enough. A distribute volume needs all of its bricks,
    because otherwise the mount would be missing files.
    """
    return any(_usable(volume, subvol, lost) for subvol in volume.subvols)


def can_spare(volume: model.Volume, lost: AbstractSet[str], leaving: AbstractSet[str]) -> bool:
    """Return whether clients can work without `lost` and `leaving`, with no risk of split-brain.

    Exactly half of the copies is not enough, because the other half could be the only one later.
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
    if kind == "auto":  # Exactly half is a quorum only if it includes the first brick.
        return 2 * len(up) > len(bricks) or (2 * len(up) == len(bricks) and bricks[0] in up)
    count = volume.options.get(COUNT, "")
    return kind != "fixed" or not count.isdigit() or len(up) >= int(count)
