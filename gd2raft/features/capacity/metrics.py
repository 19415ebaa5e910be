"""The metrics of this peer's bricks, and of the volumes that they belong to.

No peer knows the size of a whole volume without asking others. Each one reports what its bricks
imply for their subvolumes, and the recording rules in docs/deploy/prometheus add those up.
"""

import asyncio
import contextlib
from collections.abc import Iterable

from gd2raft.brick import heal_index
from gd2raft.core import model
from gd2raft.core.monitoring.clients import throughput
from gd2raft.core.monitoring.exposition import Families
from gd2raft.core.storage import devices
from gd2raft.core.volumes.brick_facts import BrickFacts
from gd2raft.feature_context import FeatureContext
from gd2raft.features.capacity.disks import measure, own_volumes
from gd2raft.features.capacity.snapshot_space import SnapshotSpace
from gd2raft.features.snapshot import records as snapshots
from gd2raft.gluster.brick_status import DISK_TIMEOUT_S, copy_sets, set_size, shares_of
from gd2raft.process.disk_calls import Budget
from gd2raft.queries.built_in import PROFILE, ProfileWanted

PROFILE_S = 2.0
COUNTS = Budget("heal counts for metrics", 2)
"""Slow counts of a large backlog must not take the threads that commands need."""
HELP = {
    "brick_online": "1 if the brick's process is serving.",
    "brick_size_bytes": "Size of the brick's file system.",
    "brick_used_bytes": "Used space of the brick's file system.",
    "brick_free_bytes": "Space of the brick's file system that is available to users.",
    "brick_inodes": "Number of inodes of the brick's file system.",
    "brick_inodes_free": "Number of free inodes of the brick's file system.",
    "brick_heal_pending": "Number of entries on this brick that another brick may lack.",
    "brick_read_bytes_total": "Bytes that clients have read from a profiled brick.",
    "brick_written_bytes_total": "Bytes that clients have written to a profiled brick.",
    "brick_calls_total": "File operations that a profiled brick has served.",
    "brick_call_seconds_total": "Time that a profiled brick has spent on file operations.",
    "brick_snapshot_bytes": "Space that the snapshots of a brick hold in addition to its files.",
    "device_size_bytes": "Size of a device on which the pool creates bricks.",
    "device_allocated_bytes": "Space of a device that is reserved for bricks, even for empty ones.",
    "volume_snapshots": "Number of snapshots of the volume.",
    "volume_last_good_snapshot_timestamp_seconds": "When the newest complete snapshot was taken.",
    "volume_started": "1 if the volume is started.",
    "volume_bricks": "Number of bricks of the volume on all peers.",
    "volume_size_bytes": "Capacity that a subvolume adds to its volume, by this peer's bricks.",
    "volume_used_bytes": "Used space of a subvolume, by this peer's bricks.",
    "volume_free_bytes": "Free space of a subvolume, by this peer's bricks.",
}


async def collect(context: FeatureContext) -> Iterable[str]:
    found = Families("gd2raft_", HELP)
    await asyncio.gather(*(_of_volume(context, each, found) for each in own_volumes(context)))
    for held in await context.instance(SnapshotSpace).held():
        if held.size is not None:
            found.add("brick_snapshot_bytes", held.size, volume=held.volume, brick=held.path)
    view = context.view()
    for device in devices.of_peer(view, context.peer_id):
        allocated = devices.used(devices.spaces(view, device.id))
        found.add("device_size_bytes", device.size, device=device.path)
        found.add("device_allocated_bytes", allocated, device=device.path)
    return found.lines()


async def _of_volume(context: FeatureContext, volume: model.Volume, found: Families) -> None:
    bricks = context.bricks(volume)
    facts, *_ = await asyncio.gather(
        measure(context, bricks),
        _load(context, volume, found),
        *(_backlog(context, volume, brick, found) for brick in bricks),
    )
    assert facts is not None
    found.add("volume_started", volume.state is model.VolumeState.STARTED, volume=volume.name)
    found.add("volume_bricks", len(list(volume.bricks())), volume=volume.name)
    _of_snapshots(context.view(), volume.name, found)
    for brick in bricks:
        _of_brick(facts[brick.id], found, volume=volume.name, brick=brick.path)
    shares = shares_of(context.view(), volume, facts)
    for number, (copies, data) in enumerate(copy_sets(volume)):
        if (size := set_size(copies, data, shares)).capacity:
            labels = {"volume": volume.name, "subvolume": str(number)}
            found.add("volume_size_bytes", size.capacity, **labels)
            found.add("volume_used_bytes", size.used, **labels)
            found.add("volume_free_bytes", size.free, **labels)


def _of_snapshots(view: model.View, volume: str, found: Families) -> None:
    found.add("volume_snapshots", len(view.snapshot_names(volume)), volume=volume)
    if good := snapshots.last_good(view, volume):
        found.add("volume_last_good_snapshot_timestamp_seconds", good.created, volume=volume)


def _of_brick(facts: BrickFacts, found: Families, **labels: str) -> None:
    found.add("brick_online", facts.online, **labels)
    if facts.size.capacity:
        found.add("brick_size_bytes", facts.size.capacity, **labels)
        found.add("brick_used_bytes", facts.size.used, **labels)
        found.add("brick_free_bytes", facts.size.free, **labels)
    if facts.inodes:  # btrfs has no limit, and reports 0.
        found.add("brick_inodes", facts.inodes, **labels)
        found.add("brick_inodes_free", facts.inodes_free, **labels)


async def _backlog(
    context: FeatureContext, volume: model.Volume, brick: model.Brick, found: Families
) -> None:
    if volume.kind != "distribute":
        with contextlib.suppress(OSError):
            count = await context.disks.run(
                brick.path, heal_index.count, volume, brick, timeout_s=DISK_TIMEOUT_S, budget=COUNTS
            )
            found.add("brick_heal_pending", count, volume=volume.name, brick=brick.path)


async def _load(context: FeatureContext, volume: model.Volume, found: Families) -> None:
    if not throughput.is_profiled(volume):
        return
    peek = ProfileWanted(option="info-cumulative-peek")
    replies = await PROFILE.send(
        context, volume, peek, peers=[context.peer_id], timeout_s=PROFILE_S
    )
    profiles = replies.merged()
    for brick in context.bricks(volume):
        if stats := profiles.get(brick.id, {}).get("cumulative"):
            load, labels = throughput.counted(stats), {"volume": volume.name, "brick": brick.path}
            found.add("brick_read_bytes_total", load.read, **labels)
            found.add("brick_written_bytes_total", load.write, **labels)
            found.add("brick_calls_total", load.calls, **labels)
            found.add("brick_call_seconds_total", load.busy_us / 1e6, **labels)
