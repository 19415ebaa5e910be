"""Computes the space that users can fill in all volumes together. This module performs no I/O."""

from collections import Counter
from collections.abc import Hashable, Iterable, Mapping, Sequence

from gd2raft.core import model
from gd2raft.core.volumes.brick_facts import SizeInfo
from gd2raft.core.volumes.shared_storage import is_for_peers_only
from gd2raft.gluster.brick_status import DEFAULT_RESERVE, RESERVE, copy_sets, for_clients


def usable_space(
    volumes: Iterable[model.Volume], sizes: Mapping[str, SizeInfo], disks: Mapping[str, Hashable]
) -> SizeInfo:
    """Add up the volumes except shared storage, and count a disk that they share only once.

    `sizes` and `disks` describe and identify the file system of each brick that has reported.
    """
    sets, of_disk = list[tuple[list[Hashable], int]](), dict[Hashable, SizeInfo]()
    for volume in (each for each in volumes if not is_for_peers_only(each.name)):
        reserve = volume.options.get(RESERVE, DEFAULT_RESERVE)
        for bricks, data in copy_sets(volume):
            if ids := [b.id for b in bricks if b.type is model.BrickType.BRICK and b.id in sizes]:
                sets.append(([disks.get(each, each) for each in ids], data))
                of_disk |= {
                    disks.get(each, each): for_clients(sizes[each], reserve) for each in ids
                }
    sets.sort(key=lambda each: each[1] / len(each[0]))  # The most redundant ones are filled first.
    counted = [(Counter(on_disks), data) for on_disks, data in sets]
    capacity = _fill(counted, {disk: size.capacity for disk, size in of_disk.items()})
    free = _fill(counted, {disk: size.free for disk, size in of_disk.items()})
    # As in df, the blocks that a file system reserves for root are neither used nor free.
    fillable = _fill(counted, {disk: size.used + size.free for disk, size in of_disk.items()})
    return SizeInfo(capacity=capacity, used=max(0, fillable - free), free=free)


def _fill(sets: Sequence[tuple[Counter[Hashable], int]], room: dict[Hashable, int]) -> int:
    """Return the bytes that fit into the sets, each with its bricks per disk and its data bricks."""
    total = 0
    for disks, data in sets:
        share = min([room[disk] // bricks for disk, bricks in disks.items()])
        for disk, bricks in disks.items():
            room[disk] -= share * bricks
        total += share * data
    return total
