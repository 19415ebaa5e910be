"""Computes the space that users can fill in all volumes together. This module performs no I/O."""

from collections.abc import Hashable, Iterable, Mapping, Sequence

from gd2raft.core import model
from gd2raft.core.volumes.brick_facts import SizeInfo
from gd2raft.core.volumes.shared_storage import is_for_peers_only
from gd2raft.gluster.brick_status import DEFAULT_RESERVE, RESERVE, copy_sets, for_clients

type _CopySet = tuple[dict[Hashable, int], int]
"""The number of a set's bricks on each disk, and the number of its data bricks."""


def usable_space(
    volumes: Iterable[model.Volume], sizes: Mapping[str, SizeInfo], disks: Mapping[str, Hashable]
) -> SizeInfo:
    """Add up the volumes except shared storage, and count a disk that they share only once.

    `sizes` and `disks` describe and identify the file system of each brick that has reported.
    """
    sets: list[_CopySet] = []
    of_disk: dict[Hashable, SizeInfo] = {}
    for volume in volumes:
        if is_for_peers_only(volume.name):
            continue
        reserve = volume.options.get(RESERVE, DEFAULT_RESERVE)
        for bricks, data in copy_sets(volume):
            on_disks: dict[Hashable, int] = {}
            for brick in bricks:
                if brick.id in sizes and brick.type is model.BrickType.BRICK:
                    disk = disks.get(brick.id, brick.id)
                    on_disks[disk] = on_disks.get(disk, 0) + 1
                    of_disk[disk] = for_clients(sizes[brick.id], reserve)
            if on_disks:
                sets.append((on_disks, data))
    sets.sort(key=_data_per_brick)  # The most redundant ones are filled first.
    capacity = _fill(sets, {disk: size.capacity for disk, size in of_disk.items()})
    free = _fill(sets, {disk: size.free for disk, size in of_disk.items()})
    # As in df, the blocks that a file system reserves for root are neither used nor free.
    fillable = _fill(sets, {disk: size.used + size.free for disk, size in of_disk.items()})
    return SizeInfo(capacity=capacity, used=max(0, fillable - free), free=free)


def _data_per_brick(copy_set: _CopySet) -> float:
    on_disks, data = copy_set
    return data / sum(on_disks.values())


def _fill(sets: Sequence[_CopySet], free_space: dict[Hashable, int]) -> int:
    """Return the bytes that fit into the sets, and take them from each disk's `free_space`."""
    total = 0
    for on_disks, data in sets:
        share = min([free_space[disk] // bricks for disk, bricks in on_disks.items()])
        for disk, bricks in on_disks.items():
            free_space[disk] -= share * bricks
        total += share * data
    return total
