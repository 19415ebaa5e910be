"""Reports the status of this peer's bricks: their processes and their file systems.

Blocking calls run in a thread.
"""

import asyncio
import os
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence

import msgspec

from gd2raft import mount_table
from gd2raft.core import model
from gd2raft.core.volumes import free_space
from gd2raft.core.volumes.brick_facts import BrickFacts, SizeInfo
from gd2raft.process import ProcessManager
from gd2raft.process.disk_calls import DISKS

DISK_TIMEOUT_S = 2.0
RESERVE, DEFAULT_RESERVE = free_space.RESERVE


async def brick_facts(
    volume: model.Volume, peer_id: str, processes: ProcessManager
) -> dict[str, BrickFacts]:
    """Return the status of the volume's bricks on this peer, by brick id."""
    mine = [b for b in volume.bricks() if b.peer_id == peer_id]
    found = await asyncio.gather(*(_facts(brick, processes) for brick in mine))
    return {brick.id: facts for brick, facts in zip(mine, found, strict=True)}


async def _facts(brick: model.Brick, processes: ProcessManager) -> BrickFacts:
    try:
        disk = await DISKS.run(brick.path, disk_of, brick.path, timeout_s=DISK_TIMEOUT_S)
    except TimeoutError:  # Report the process even if its disk is dead.
        disk = BrickFacts()
    status = processes.status(brick.path)
    return msgspec.structs.replace(
        disk,
        online=status.online,
        pid=status.pid if status.online else 0,
        port=status.port if status.online else 0,
        error="" if status.online else status.last_error,
    )


def space_of(path: str) -> BrickFacts:
    """Return the space and the inodes of a path's file system. Raises OSError."""
    found = os.statvfs(path)
    size = SizeInfo(
        capacity=found.f_blocks * found.f_frsize,
        used=(found.f_blocks - found.f_bfree) * found.f_frsize,
        free=found.f_bavail * found.f_frsize,
    )
    return BrickFacts(
        size=size, inodes=found.f_files, inodes_free=found.f_ffree, block_size=found.f_bsize
    )


def disk_of(path: str) -> BrickFacts:
    """Return the size and file system of a path, or empty facts if it is not accessible."""
    try:
        known = space_of(path)
    except OSError:
        return BrickFacts()
    mount = mount_table.holding(mount_table.mounts(), path)
    options = mount.options.split(",")
    access = "ro" if "ro" in options else "rw"  # The mount and its file system can differ.
    shown = ",".join([access, *(each for each in options if each not in ("ro", "rw"))])
    return msgspec.structs.replace(
        known, fs_type=mount.fstype, device=mount.source, mount_opts=shown
    )


def shares_of(
    view: model.View, volume: model.Volume, facts: dict[str, BrickFacts]
) -> dict[str, SizeInfo]:
    """Return each brick's share of a file system that the volume's bricks may share, by id."""
    reserve = volume.options.get(RESERVE, DEFAULT_RESERVE)
    sharing = _sharing(view, volume)
    shares = {}
    for brick, fact in facts.items():
        if not fact.size.capacity:
            continue
        size = for_clients(fact.size, reserve)
        if count := sharing.get(brick):
            size = SizeInfo(
                capacity=size.capacity // count, used=size.used // count, free=size.free // count
            )
        shares[brick] = size
    return shares


def _sharing(view: model.View, volume: model.Volume) -> dict[str, int]:
    """Return the number of the volume's bricks on each brick's file system, unless it is alone."""
    sharing = {}
    for peer_id in volume.peer_ids():
        index = view.brick_index(peer_id)
        paths = index.by_volume.get(volume.name, ())
        if len(paths) < 2:
            continue
        claims = [index.bricks.claims[path] for path in paths]
        claims = [claim for claim in claims if claim.fsid and not claim.leaving]
        counts = Counter(claim.file_system for claim in claims)
        for claim in claims:
            if counts[claim.file_system] > 1:
                sharing[claim.brick] = counts[claim.file_system]
    return sharing


def for_clients(size: SizeInfo, reserve: str) -> SizeInfo:
    """Count the reserve as used, as a brick does, because clients cannot write to it.

    >>> disk = SizeInfo(capacity=1000, used=100, free=850)
    >>> [for_clients(disk, reserve).free for reserve in ("0", "1", "20%", "300", "1KB")]
    [850, 850, 700, 600, 0]
    """
    used = min(size.capacity, size.used + free_space.reserved(size.capacity, reserve))
    return SizeInfo(capacity=size.capacity, used=used, free=min(size.free, size.capacity - used))


def copy_sets(volume: model.Volume) -> Iterator[tuple[Sequence[model.Brick], int]]:
    """Yield each set of bricks that hold the same files, with its number of data bricks."""
    for subvol in volume.subvols:
        if subvol.type is model.SubvolumeType.DISTRIBUTE:
            yield from (((brick,), 1) for brick in subvol.bricks)
        else:
            yield subvol.bricks, subvol.data_count


def set_size(bricks: Sequence[model.Brick], data: int, shares: dict[str, SizeInfo]) -> SizeInfo:
    """Return the size of a set, which is that of its smallest brick times its data bricks."""
    sizes = [shares[b.id] for b in bricks if b.type is model.BrickType.BRICK and b.id in shares]
    if not sizes:
        return SizeInfo()
    return SizeInfo(
        capacity=data * min([size.capacity for size in sizes]),
        used=data * max([size.used for size in sizes]),
        free=data * min([size.free for size in sizes]),
    )


def total_size(sizes: Iterable[SizeInfo]) -> SizeInfo:
    capacity = used = free = 0
    for size in sizes:
        capacity += size.capacity
        used += size.used
        free += size.free
    return SizeInfo(capacity=capacity, used=used, free=free)


def volume_size(view: model.View, volume: model.Volume, facts: dict[str, BrickFacts]) -> SizeInfo:
    """Return the size that `df` would show on a client."""
    shares = shares_of(view, volume, facts)
    return total_size(set_size(bricks, data, shares) for bricks, data in copy_sets(volume))
