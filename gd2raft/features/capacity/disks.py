"""Measures this peer's bricks and file systems. A disk that hangs is reported without sizes."""

import asyncio
import contextlib
from collections.abc import Iterable

import msgspec

from gd2raft import mount_table
from gd2raft.core import model
from gd2raft.core.volumes.brick_facts import BrickFacts, SizeInfo
from gd2raft.feature_context import FeatureContext
from gd2raft.features.capacity.history import History, Sample
from gd2raft.features.capacity.snapshot_space import Held, SnapshotSpace
from gd2raft.gluster.brick_status import DISK_TIMEOUT_S, space_of
from gd2raft.gluster.diagnostics.query import PeerQuery

QUERY_S = 5.0
ONLY_BRICKS = {"file_systems": False}
BRICK_FILE_SYSTEMS = ("xfs", "ext4", "ext3", "btrfs", "zfs", "bcachefs")
SYSTEM_DIRECTORIES = ("/boot/", "/run/", "/snap/", "/etc/", "/var/lib/docker/")


class FileSystem(msgspec.Struct, frozen=True, kw_only=True, rename="kebab"):
    """A mounted file system that holds bricks or could hold them. `bricks` are brick ids."""

    path: str
    fs_type: str
    size: SizeInfo
    bricks: list[str]


class Wanted(msgspec.Struct, frozen=True, kw_only=True):
    file_systems: bool = True


class Measured(msgspec.Struct, frozen=True, kw_only=True):
    """`oldest` has the first daily sample of each brick, by id."""

    bricks: dict[str, BrickFacts] = {}
    file_systems: list[FileSystem] = []
    held: list[Held] = []
    oldest: dict[str, Sample] = {}


class Reported:
    """The answers of all peers together. `held` is by volume, and the others are by brick id."""

    def __init__(self, answers: Iterable[Measured]) -> None:
        self.facts: dict[str, BrickFacts] = {}
        self.oldest: dict[str, Sample] = {}
        self.held: dict[str, list[Held]] = {}
        for measured in answers:
            self.facts |= measured.bricks
            self.oldest |= measured.oldest
            for each in measured.held:
                self.held.setdefault(each.volume, []).append(each)

    def facts_of(self, volume: model.Volume) -> dict[str, BrickFacts]:
        return {brick.id: self.facts.get(brick.id) or BrickFacts() for brick in volume.bricks()}


def own_volumes(context: FeatureContext) -> list[model.Volume]:
    """Return the volumes that have a brick on this peer, whether or not they are started."""
    view = context.view()
    names = sorted({claim.volume for claim in view.brick_claims(context.peer_id).values()})
    return [volume for volume in map(view.volume, names) if volume is not None]


def own_bricks(context: FeatureContext) -> list[model.Brick]:
    return [brick for volume in own_volumes(context) for brick in context.bricks(volume)]


def _spaces_of(paths: list[str]) -> dict[str, BrickFacts]:
    """Measure every path, because project quotas give directories of one disk their own sizes."""
    found = {}
    for path in paths:
        with contextlib.suppress(OSError):
            found[path] = space_of(path)
    return found


async def _spaces(context: FeatureContext, paths: list[str]) -> dict[str, BrickFacts]:
    try:
        return await context.disks.run(paths[0], _spaces_of, paths, timeout_s=DISK_TIMEOUT_S)
    except OSError:
        return {}


async def measure(context: FeatureContext, bricks: list[model.Brick]) -> dict[str, BrickFacts]:
    """Return the space and the state of each brick, by id. Each file system takes one thread."""
    claims = context.view().brick_claims(context.peer_id)
    by_disk: dict[object, list[str]] = {}
    for brick in bricks:
        claim = claims.get(brick.path)
        disk = claim.file_system if claim and claim.fsid else brick.path
        by_disk.setdefault(disk, []).append(brick.path)
    spaces: dict[str, BrickFacts] = {}
    for found in await asyncio.gather(*(_spaces(context, paths) for paths in by_disk.values())):
        spaces |= found
    return {
        brick.id: msgspec.structs.replace(
            spaces.get(brick.path) or BrickFacts(),
            online=context.processes.status(brick.path).online,
        )
        for brick in bricks
    }


async def _answer(context: FeatureContext, wanted: Wanted) -> Measured:
    bricks = own_bricks(context)
    facts, held, oldest, file_systems = await asyncio.gather(
        measure(context, bricks),
        context.instance(SnapshotSpace).held(),
        context.instance(History).oldest(),
        _file_systems(context, bricks) if wanted.file_systems else asyncio.sleep(0, []),
    )
    return Measured(bricks=facts, file_systems=file_systems, held=held, oldest=oldest)


async def _file_systems(context: FeatureContext, bricks: list[model.Brick]) -> list[FileSystem]:
    """List each file system once, even if it is mounted in several places as btrfs often is."""
    table = await asyncio.to_thread(mount_table.mounts)
    mounts = {mount.point: mount for mount in table}
    held: dict[str, list[model.Brick]] = {}
    for brick in bricks:
        held.setdefault(mount_table.holding(table, brick.path).point, []).append(brick)
    by_source: dict[str, tuple[str, list[str]]] = {}
    for point, mount in sorted(mounts.items(), key=lambda item: len(item[0])):
        here = held.get(point, [])
        usable = mount.fstype in BRICK_FILE_SYSTEMS and "ro" not in mount.options.split(",")
        if any(brick.device for brick in here):
            continue  # The pool made this file system, and it is counted with its device.
        if here or (usable and not f"{point}/".startswith(SYSTEM_DIRECTORIES)):
            source = mount.source if mount.source.startswith("/") else point
            by_source.setdefault(source, (point, []))[1].extend(brick.id for brick in here)
    points = [point for point, _ in by_source.values()]
    found = await asyncio.gather(*(_spaces(context, [point]) for point in points))
    spaces = [each.get(point) or BrickFacts() for point, each in zip(points, found, strict=True)]
    return [
        FileSystem(path=point, fs_type=mounts[point].fstype, size=space.size, bricks=ids)
        for (point, ids), space in zip(by_source.values(), spaces, strict=True)
    ]


QUERY = PeerQuery("capacity", _answer, Wanted, relayed=True)
