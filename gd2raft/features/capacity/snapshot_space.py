"""Keeps the latest measurement of the space that snapshots hold on this peer.

Measuring runs LVM or reads the extents of images, which can take long. It therefore runs at most
once at a time and for a bounded share of the time, and a caller waits only for a quick one.
"""

import asyncio
import contextlib
import time

import msgspec

from gd2raft.core import model
from gd2raft.core.storage import disk_copies
from gd2raft.core.storage.devices import hex_of
from gd2raft.core.storage.disk_copies import DiskCopy, Location
from gd2raft.devices import lvm_report
from gd2raft.devices.run_command import ProvisionFailed
from gd2raft.devices.snapshots import backends, held_space
from gd2raft.feature_context import FeatureContext
from gd2raft.process.disk_calls import Budget
from gd2raft.tasks import cancel_tasks, loop_time, start_supervised

WAIT_S = 1.5
"""A caller waits for a measurement unless the previous one took longer than this."""
SHARE_MAX = 0.1
"""A result is reused until measuring has taken no more than this share of the time."""
DISK_S = 60.0
MAPS = Budget("maps of blocks", 1)
"""Reading them must not take the threads that commands need."""

Source = tuple[str, str]
"""The volume and the path of a brick that was copied."""


class Held(msgspec.Struct, frozen=True, kw_only=True):
    """What the snapshots of one brick hold. `size` is None if that cannot be measured.

    `brick` is empty if the brick has left its volume, and `device` if it is not on a device.
    """

    volume: str
    path: str
    brick: str = ""
    device: str = ""
    size: int | None = None
    measured: float = 0.0


class SnapshotSpace:
    def __init__(self, context: FeatureContext) -> None:
        self._context = context
        self._latest: dict[Source, Held] = {}
        self._measuring: asyncio.Task[None] | None = None
        self._took_s = 0.0
        self._due = 0.0
        self._wait_until = 0.0

    async def held(self) -> list[Held]:
        """Return an entry for each brick that has snapshots."""
        if not (sources := self._sources()):
            self._latest = {}
            return []
        is_idle = self._measuring is None or self._measuring.done()
        if is_idle and loop_time() >= self._due:
            self._measuring = start_supervised("measuring of snapshots", self._measure)
            self._wait_until = loop_time() + (WAIT_S if self._took_s < WAIT_S else 0.0)
        if self._measuring is not None and (left_s := self._wait_until - loop_time()) > 0:
            await asyncio.wait([self._measuring], timeout=left_s)
        return [self._latest.get(each) or self._unmeasured(sources[each]) for each in sources]

    async def close(self) -> None:
        if self._measuring is not None:
            await cancel_tasks(self._measuring)

    def _sources(self) -> dict[Source, list[DiskCopy]]:
        found: dict[Source, list[DiskCopy]] = {}
        for copy in self._context.view().records(
            disk_copies.prefix(self._context.peer_id), DiskCopy
        ):
            is_snapshot = not copy.is_brick and not copy.lost
            if is_snapshot and copy.location and copy.location.backend != "directory":
                found.setdefault((copy.volume, copy.source), []).append(copy)
        return found

    def _brick(self, copy: DiskCopy) -> model.Brick | None:
        volume = self._context.view().volume(copy.volume)
        bricks = self._context.bricks(volume) if volume else []
        return next((brick for brick in bricks if brick.path == copy.source), None)

    def _unmeasured(self, copies: list[DiskCopy]) -> Held:
        copy, brick = copies[0], self._brick(copies[0])
        device = copy.space.removeprefix(model.SPACES).partition("/")[0]
        return Held(
            volume=copy.volume, path=copy.source, brick=brick.id if brick else "", device=device
        )

    async def _measure(self) -> None:
        began, sources = loop_time(), self._sources()
        thin: list[lvm_report.Volume] = []
        if any(backends.location_of(copies[0]).backend == "lvm" for copies in sources.values()):
            with contextlib.suppress(ProvisionFailed):
                thin = await lvm_report.volumes()
        found = {}
        for source, copies in sources.items():
            size = None
            with contextlib.suppress(OSError):  # A disk hangs, or a snapshot was just deleted.
                size = await self._size(copies, thin)
            known = self._unmeasured(copies)
            found[source] = msgspec.structs.replace(known, size=size, measured=time.time())
        self._latest, self._took_s = found, loop_time() - began
        self._due = began + self._took_s / SHARE_MAX

    async def _size(self, copies: list[DiskCopy], thin: list[lvm_report.Volume]) -> int | None:
        disks, brick = self._context.disks, self._brick(copies[0])
        locations = list(map(backends.location_of, copies))
        first, names = locations[0], [each.name for each in locations]
        occupied = None
        if first.backend == "lvm":
            occupied = held_space.in_thin_pool(thin, first, names)
        elif first.backend == "loop":
            image = self._image(brick, first) if brick else ""
            occupied = await disks.run(
                copies[0].source, held_space.in_images, image, names, timeout_s=DISK_S, budget=MAPS
            )
        if occupied is None:
            return None
        if brick is None:
            return occupied.with_copies
        path = brick.path
        return occupied.held(
            await disks.run(path, held_space.free_bytes, path, timeout_s=DISK_S, budget=MAPS)
        )

    def _image(self, brick: model.Brick, copy: Location) -> str:
        if (clone := disk_copies.under(self._context.view(), brick)) and clone.location:
            return clone.location.name
        return backends.IMAGES.image_of(copy, hex_of(brick.id)).name
