"""Reports the status of this peer's bricks: their processes and their file systems.

Blocking calls run in a thread.
"""

from __future__ import annotations

import asyncio
import os
from collections import Counter

import msgspec

from gd2raft.core import model
from gd2raft.process import ProcessManager
from gd2raft.rest.backend import BrickFacts, SizeInfo

DISK_TIMEOUT_S = 2.0


async def brick_facts(
    volume: model.Volume, peer_id: str, processes: ProcessManager
) -> dict[str, BrickFacts]:
    """Return the status of the volume's bricks on this peer, by brick id."""
    mine = [b for b in volume.bricks() if b.peer_id == peer_id]
    try:
        disks = await asyncio.wait_for(
            asyncio.to_thread(lambda: {b.id: disk_of(b.path) for b in mine}), DISK_TIMEOUT_S
        )
    except TimeoutError:  # Report the processes even if a disk is dead.
        disks = {}
    return {b.id: _facts(b, processes, disks.get(b.id, BrickFacts())) for b in mine}


def _facts(brick: model.Brick, processes: ProcessManager, disk: BrickFacts) -> BrickFacts:
    status = processes.status(brick.path)
    return msgspec.structs.replace(
        disk,
        online=status.online,
        pid=status.pid if status.online else 0,
        port=status.port if status.online else 0,
        error="" if status.online else status.last_error,
    )


def disk_of(path: str) -> BrickFacts:
    """Return the size and file system of a path, or empty facts if it is not accessible."""
    import psutil  # Imported late to speed up the daemon's start.

    try:
        found = os.statvfs(path)
    except OSError:
        return BrickFacts()
    size = SizeInfo(
        capacity=found.f_blocks * found.f_frsize,
        used=(found.f_blocks - found.f_bfree) * found.f_frsize,
        free=found.f_bavail * found.f_frsize,
    )
    mounts = [
        p
        for p in psutil.disk_partitions(all=True)
        if path == p.mountpoint or path.startswith(p.mountpoint.rstrip("/") + "/")
    ]
    known = BrickFacts(
        size=size, inodes=found.f_files, inodes_free=found.f_ffree, block_size=found.f_bsize
    )
    if not mounts:
        return known
    best = max(mounts, key=lambda p: len(p.mountpoint))
    return msgspec.structs.replace(
        known, fs_type=best.fstype, device=best.device, mount_opts=best.opts
    )


def _shares(
    view: model.View, volume: model.Volume, facts: dict[str, BrickFacts]
) -> dict[str, SizeInfo]:
    """Return each brick's share of a file system that the volume's bricks may share, by id."""
    disks = {
        claim.brick: (peer_id, claim.file_system)
        for peer_id in volume.peer_ids()
        for claim in view.brick_claims(peer_id).values()
        if claim.volume == volume.name and claim.fsid and not claim.leaving
    }
    sharing, shares = Counter(disks.values()), {}
    for brick, fact in facts.items():
        size, count = fact.size, sharing[disks[brick]] if brick in disks else 1
        if size.capacity:
            shares[brick] = SizeInfo(
                capacity=size.capacity // count, used=size.used // count, free=size.free // count
            )
    return shares


def volume_size(view: model.View, volume: model.Volume, facts: dict[str, BrickFacts]) -> SizeInfo:
    """Return the size that `df` would show on a client.

    Each subvolume contributes the size of its smallest brick times its number of data bricks.
    """
    total, shares = SizeInfo(), _shares(view, volume, facts)
    for subvol in volume.subvols:
        sets = (
            [(b,) for b in subvol.bricks]
            if subvol.type is model.SubvolumeType.DISTRIBUTE
            else [subvol.bricks]
        )
        data = subvol.data_count
        for bricks in sets:
            sizes = [
                shares[b.id] for b in bricks if b.type is model.BrickType.BRICK and b.id in shares
            ]
            if sizes:
                total = SizeInfo(
                    capacity=total.capacity + data * min(s.capacity for s in sizes),
                    used=total.used + data * max(s.used for s in sizes),
                    free=total.free + data * min(s.free for s in sizes),
                )
    return total
