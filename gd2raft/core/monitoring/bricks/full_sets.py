"""Decides whether a nearly full brick is a problem for a volume that has several sets.

Clients create no files on a set that has reached cluster.min-free-disk while another set has room.
The old sets of a volume that has grown therefore stay about 90 % full, which is normal.
"""

from gd2raft.core import model
from gd2raft.core.monitoring.conditions import Condition
from gd2raft.core.monitoring.observations import ObservedView
from gd2raft.core.options import option_values
from gd2raft.core.volumes import free_space

OVERRUN_PERCENT = 95
"""Half of the default reserve is left. The other half is for files that were still being written."""


def has_room_elsewhere(volume: model.Volume, view: ObservedView, full: Condition) -> bool:
    """Return whether another set is known to have room for the files of a nearly full brick."""
    if not any(b.id == full.brick and b.type is model.BrickType.BRICK for b in volume.bricks()):
        return False  # Clients ignore the free space of an arbiter.
    unfit = view.absent(volume) | {b.id for b in volume.bricks() if view.of_brick(full.code, b.id)}
    return any(
        not any(brick.id in unfit or brick.decommissioned for brick in bricks)
        for bricks in free_space.sets_of(volume)
    )


def is_at_reserve(volume: model.Volume, full: Condition) -> bool:
    """Return whether clients avoid the brick, and enough of its reserve is left.

    No reserve protects the inodes, because a file that goes elsewhere still needs a link file here.
    """
    try:
        reserve = option_values.percentage(volume.options.get(*free_space.MIN_FREE))
    except option_values.ValueRefused:
        return False  # The reserve is a size, and the size of the disk is not stored.
    is_avoided = option_values.percentage(free_space.MIN_FREE[1]) <= reserve < 100
    return is_avoided and full.reason != "inodes" and 0 < full.percent < OVERRUN_PERCENT
