"""Queries the space, format and durability of directories that are bricks or are about to become bricks."""

import asyncio
import os
from collections.abc import Callable, Iterable
from pathlib import Path

import msgspec

from gd2raft import mount_table
from gd2raft.brick import format_traces, own_space, root_attributes, sample
from gd2raft.core import model
from gd2raft.core.volumes.brick_layout import HELD, KEPT, PURGED, SET_ASIDE_DIRECTORY
from gd2raft.core.volumes.free_space import Bounds, Usage
from gd2raft.core.volumes.stored_format import Traces
from gd2raft.devices import durable_names
from gd2raft.gluster.diagnostics.query import DiskQuery, QueryFailed
from gd2raft.process.disk_calls import DISKS
from gd2raft.queries.kind import Sender

DISK_S, QUERY_S, QUERIES_AT_ONCE = 3.0, 4.0, 32
FRAGMENTS_MAX, SAMPLE_S = 1000, 1.0
WALK_S = 5.0
"""A later walk gets further in this time, because the kernel has cached what the last one read."""
OVERHEAD = {"xfs": (0.025, 33 << 20), "ext4": (0.001, 4 << 20), "tmpfs": (0.0, 0)}
"""The file systems whose used space is that of their files, apart from at most this share of their
capacity and these bytes. Others may compress files or keep snapshots."""
OWN_INODES = 32
"""An allowance for the inodes that the file system itself uses."""


class BrickDiskQuery(msgspec.Struct, frozen=True):
    """`existing` means that a directory which is not a brick has lost its disk."""

    path: str
    existing: bool = False
    dispersed: bool = False


async def of_bricks[T](
    context: Sender,
    query: DiskQuery[BrickDiskQuery, T],
    bricks: Iterable[model.Brick],
    volume: model.Volume | None = None,
    timeout_s: float = QUERY_S,
) -> dict[str, T]:
    """Return the answers by brick id. `volume` has the bricks that must already exist."""
    found, few = dict[str, T](), asyncio.Semaphore(QUERIES_AT_ONCE)
    existing = {brick for brick in volume.bricks() if not brick.reset} if volume else set()
    dispersed = volume is not None and volume.kind == "disperse"

    async def ask(brick: model.Brick) -> None:
        wanted, peers = BrickDiskQuery(brick.path, brick in existing, dispersed), [brick.peer_id]
        async with few:
            replies = await query.send(context, None, wanted, peers=peers, timeout_s=timeout_s)
        if replies.values:
            found[brick.id] = replies.values[brick.peer_id]

    await asyncio.gather(*map(ask, set(bricks)))
    return found


def usage_of(wanted: BrickDiskQuery) -> Usage:
    """Measure a directory's file system. This blocks and raises OSError."""
    path = Path(os.path.realpath(wanted.path))
    found = os.statvfs(next(each for each in (path, *path.parents) if each.exists()))
    mount = mount_table.holding(mount_table.mounts(), str(path))
    usage = Usage(
        disk=mount.device,
        capacity=found.f_blocks * found.f_frsize,
        free=found.f_bavail * found.f_frsize,
        inodes_free=found.f_favail if found.f_files else None,
        compresses=mount.fstype == "zfs" or "compress" in mount.options,
        mount_point=mount.point,
    )
    if not (path / ".glusterfs").is_dir():
        return usage
    size, inodes = (found.f_blocks - found.f_bfree) * found.f_frsize, found.f_files - found.f_ffree
    least_size = least_inodes = 0
    if mount.fstype in OVERHEAD and _is_alone(path, mount):
        (share, fixed), branches = OVERHEAD[mount.fstype], sample.branch_count(str(path))
        least_size = size - int(share * usage.capacity) - fixed - branches * found.f_frsize
        least_inodes = inodes - branches - OWN_INODES
    return msgspec.structs.replace(
        usage,
        size=Bounds(max(0, least_size), size),
        inodes=Bounds(max(0, least_inodes), inodes),
        lengths=_lengths(str(path)) if wanted.dispersed else Bounds(),
    )


def own_usage_of(wanted: BrickDiskQuery) -> Usage:
    """Like `usage_of`, but lower the upper bounds to the brick's own files, if it is small enough."""
    found = own_space.measure(wanted.path, WALK_S)
    usage = usage_of(wanted)
    if found is None:
        return usage
    return msgspec.structs.replace(
        usage, size=usage.size.at_most(found.size), inodes=usage.inodes.at_most(found.inodes)
    )


def _is_alone(brick: Path, mount: mount_table.Mount) -> bool:
    """Return whether the file system holds nothing but the files that a copy of the brick gets."""
    below = (each for each in (brick, *brick.parents) if Path(mount.point) in each.parents)
    uncopied = (SET_ASIDE_DIRECTORY, PURGED, KEPT, HELD, ".glusterfs/changelogs/htime")
    return (
        mount.root == "/"
        and not any(_has_other(each.parent, each.name, "lost+found") for each in below)
        and not any(_has_other(brick / name) for name in uncopied)
    )


def _has_other(directory: Path, *expected: str) -> bool:
    try:
        with os.scandir(directory) as entries:
            return any(entry.name not in expected for entry in entries)
    except FileNotFoundError:
        return False


def _lengths(brick: str) -> Bounds:
    found = sample.first_files(brick, FRAGMENTS_MAX, SAMPLE_S)
    total = sum(status.st_size for status in found.files.values())
    return Bounds(total, round(total * found.scale))


async def _read[T](wanted: BrickDiskQuery, read: Callable[[], T], walk_s: float = 0.0) -> T:
    def if_mounted() -> T:
        if wanted.existing:
            os.stat(f"{wanted.path}/.glusterfs")
        return read()

    try:
        return await DISKS.run(wanted.path, if_mounted, timeout_s=DISK_S + walk_s)
    except OSError as error:
        raise QueryFailed(f"cannot read {wanted.path}; check its disk") from error


async def _usage(wanted: BrickDiskQuery) -> Usage:
    return await _read(wanted, lambda: usage_of(wanted))


async def _own_usage(wanted: BrickDiskQuery) -> Usage:
    return await _read(wanted, lambda: own_usage_of(wanted), WALK_S)


async def _traces(wanted: BrickDiskQuery) -> Traces:
    return await _read(wanted, lambda: format_traces.read(wanted.path))


async def _names(wanted: BrickDiskQuery) -> durable_names.Disk:
    return await _read(wanted, lambda: durable_names.disk_of(wanted.path))


async def _root(wanted: BrickDiskQuery) -> root_attributes.Root:
    return await _read(wanted, lambda: root_attributes.read(wanted.path))


NAMES = DiskQuery("brick-names", _names, BrickDiskQuery)
USAGE = DiskQuery("brick-usage", _usage, BrickDiskQuery)
OWN_USAGE = DiskQuery("brick-own-usage", _own_usage, BrickDiskQuery)
TRACES = DiskQuery("brick-traces", _traces, BrickDiskQuery)
ROOT = DiskQuery("brick-root", _root, BrickDiskQuery)
