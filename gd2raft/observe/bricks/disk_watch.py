"""Watches this peer's bricks for full disks, pending heals and expiring certificates.

The kernel reports writes to a disk and changes to a heal index or a certificate, and a timer fires
when a certificate nears its expiry. Everything is also polled, in case kernel notifications are
unavailable. Each disk is checked separately, so a hung disk hides nothing about the others.
The task sleeps while there are no bricks.
"""

import asyncio
import contextlib
import math
import os
import time
from collections.abc import Awaitable, Callable, Mapping, Sequence

from gd2raft.core.copies.heal_blockers import NO_ROOM_PERCENT
from gd2raft.core.monitoring.bricks.full_sets import OVERRUN_PERCENT
from gd2raft.core.volumes.brick_layout import INDEX
from gd2raft.observe.bricks.brick_disk import (
    EXHAUSTED_PERCENT,
    Disk,
    WatchedBrick,
    look_at,
    percent_if_full,
)
from gd2raft.process.disk_calls import DISKS, Budget
from gd2raft.process.file_watch import NextChange, WriteWatch
from gd2raft.rpc.methods import Notice
from gd2raft.tasks import KeyedQueue, cancel_tasks, start_supervised

POLL_S = 20.0
PAUSE_S = 0.2
WRITTEN_S = 0.5
"""Minimum interval between checks of a disk or index that is being written."""
SHARE_MAX = 0.05
"""Maximum share of a core that is used while disks or indices change constantly."""
REST_FACTOR, REST_MAX_S = 5, 5.0
CALL_CPU_S = 0.0002
"""An allowance for the CPU time that it takes to pass one call to a thread."""
WATCH = Budget("disk watch", 2)
CERTIFICATES, NOTICES = "certificates", "notices"
SOON_S = 21 * 86400.0
CertificateEnds = Callable[[Mapping[str, str]], float]
"""Returns the expiry (epoch seconds, or 0) of the certificate for a volume's options. Blocks."""
Notices = Callable[[], Awaitable[Sequence[Notice]]]
"""Returns this machine's health notices."""


class DiskWatch:
    """Calls `on_change` when `disks`, `ending` or `notices` change."""

    def __init__(
        self, certificate_ends: CertificateEnds, notices: Notices, on_change: Callable[[], None]
    ) -> None:
        self.disks: dict[str, Disk] = {}
        self.ending: dict[str, str] = {}  # An expiry text by volume, or "" if it is not near.
        self.notices: Sequence[Notice] = ()
        self._bricks: dict[str, WatchedBrick] = {}
        self._certificate_ends = certificate_ends
        self._ask_notices = notices
        self._on_change = on_change
        self._wake = asyncio.Event()
        self._written = asyncio.Event()
        self._looks = KeyedQueue("disk watch", self._look)
        self._spaces = KeyedQueue("disk space watch", self._look_at_space)
        self._devices: dict[str, int] = {}  # The file system of each brick, where it is known.
        self._neighbours: dict[str, list[str]] = {}  # The bricks of a file system, by the first.
        self._rest_until = 0.0

    def watch(self, bricks: list[WatchedBrick]) -> None:
        if (by_path := {brick.path: brick for brick in bricks}) != self._bricks:
            self._bricks = by_path
            self._wake.set()
            self._written.set()

    async def run(self) -> None:
        if not self._bricks:
            await self._wake.wait()
        self._files, self._writes = NextChange(self._file_changed), WriteWatch(self._written.set)
        space = start_supervised("disk space watch", self._watch_space)
        machine = KeyedQueue("watch for this machine's problems", self._look_at_machine)
        known: dict[str, WatchedBrick] = {}
        try:
            while True:
                self._wake.clear()
                self._follow(known)
                if bool(known) != bool(self._bricks):
                    machine.wake(NOTICES)
                machine.wake(CERTIFICATES)
                known = self._bricks
                await self._wake.wait()
        finally:
            self._files.close()
            self._writes.close()
            await cancel_tasks(space)
            await asyncio.gather(self._looks.close(), self._spaces.close(), machine.close())

    def _follow(self, known: Mapping[str, WatchedBrick]) -> None:
        for path in (known.keys() | self.disks.keys()) - self._bricks.keys():
            self._looks.drop(path)
            self._spaces.drop(path)
            self.disks.pop(path, None)
            self._devices.pop(path, None)
        for path, brick in self._bricks.items():
            if brick != known.get(path):
                self._devices.pop(path, None)  # A brick may restart on another disk.
                self._looks.wake(path)

    def _file_changed(self, key: str | None) -> None:
        if key in (None, CERTIFICATES):
            self._wake.set()
        for path in self._bricks if key is None else self._bricks.keys() & {key}:
            self._looks.wake(path)

    async def _look(self, path: str) -> float | None:
        await asyncio.sleep(self._rest_until - time.monotonic())
        if (brick := self._bricks.get(path)) is None:
            return None
        before, began = self.disks.get(path), time.monotonic()
        disk, cpu_s = await DISKS.run(path, self._read, brick, before or Disk(), budget=WATCH)
        self._rest_until = max(self._rest_until, time.monotonic()) + cpu_s / SHARE_MAX
        self.disks[path] = disk
        if before is None or disk._replace(due={}) != before._replace(due={}):
            self._on_change()
        # An overloaded machine may give the whole daemon less than SHARE_MAX, so also rest by the
        # clock once a heal has been reported.
        took_s = time.monotonic() - began if disk.heals else 0.0
        await asyncio.sleep(min(max(PAUSE_S, REST_FACTOR * took_s), REST_MAX_S))
        return _next_look(brick, disk, began) - time.monotonic()

    def _read(self, brick: WatchedBrick, before: Disk) -> tuple[Disk, float]:
        """Return the state of a brick's disk, and the CPU time used. This blocks."""
        began = time.thread_time()
        for directory in filter(None, (f"{brick.path}/{INDEX}", brick.hidden)):
            self._files.watch(directory, brick.path)
        return look_at(brick, before, time.monotonic()), time.thread_time() - began

    async def _watch_space(self) -> None:
        """Run statvfs after writes, and trigger a full check only if a disk crosses the mark."""
        while True:
            await self._written.wait()
            await asyncio.sleep(max(WRITTEN_S, len(self._bricks) * CALL_CPU_S / SHARE_MAX))
            self._written.clear()
            groups: dict[int | str, list[str]] = {}
            for path in self._bricks:
                # `pop` separates the bricks again if their shared call does not return.
                groups.setdefault(self._devices.pop(path, path), []).append(path)
            self._neighbours = {paths[0]: paths for paths in groups.values()}
            for first in self._neighbours:
                self._spaces.wake(first)

    async def _look_at_space(self, first: str) -> None:
        """Check the bricks of one file system in one call, because they can only hang together."""
        before = {path: self.disks.get(path, Disk()) for path in self._neighbours.get(first, ())}
        for path, device, percent in await DISKS.run(first, self._read_space, before, budget=WATCH):
            if path in self._bricks:
                self._devices[path] = device
                if percent != (old := before[path].percent) and _level(percent) != _level(old):
                    self._looks.wake(path)

    def _read_space(self, before: Mapping[str, Disk]) -> list[tuple[str, int, int]]:
        """Return the path, device and percentage of each readable brick. This blocks.

        Each brick needs its own statvfs, because a project quota gives it its own size.
        """
        found = []
        for path, disk in before.items():
            # Ignore the health check file, which even an idle brick writes.
            self._writes.watch_once(path, ignored=f"{path}/.glusterfs")
            with contextlib.suppress(OSError):
                found.append((path, os.stat(path).st_dev, percent_if_full(path, disk)[0]))
        return found

    async def _look_at_machine(self, key: str) -> float | None:
        before, next_s = (self.ending, self.notices), math.inf
        if key == CERTIFICATES:
            bricks = list(self._bricks.values())
            self.ending, next_s = await DISKS.run(key, self._read_certificates, bricks)
        else:
            self.notices = await self._ask_notices() if self._bricks else ()
        if (self.ending, self.notices) != before:
            self._on_change()
        await asyncio.sleep(PAUSE_S)
        return min(next_s, POLL_S) if self._bricks else None

    def _read_certificates(self, bricks: Sequence[WatchedBrick]) -> tuple[dict[str, str], float]:
        """Return the expiry texts, and the seconds until the next certificate nears its expiry."""
        ending, next_s = {}, math.inf
        for name, options in {brick.volume: brick.options for brick in bricks}.items():
            if path := options.get("ssl.own-cert"):
                self._files.watch(path, CERTIFICATES)
            if not (ends := self._certificate_ends(options)):
                continue
            if (left_s := ends - SOON_S - time.time()) > 0:
                ending[name], next_s = "", min(next_s, left_s)
            else:
                ending[name] = f"it expires on {time.strftime('%Y-%m-%d', time.gmtime(ends))}"
        return ending, next_s


def _next_look(brick: WatchedBrick, disk: Disk, now: float) -> float:
    if disk.due and not disk.heals:  # A file's markers can change while the index does not.
        return min(now + WRITTEN_S, *disk.due.values())
    is_busy = disk.searches or disk.interrupted or (disk.due and brick.lists_writes)
    return now + (WRITTEN_S if is_busy else POLL_S)


def _level(percent: int) -> int:
    """Count the thresholds that a disk has reached. `percent` is 0 unless it is nearly full."""
    return sum(percent >= each for each in (1, OVERRUN_PERCENT, NO_ROOM_PERCENT, EXHAUSTED_PERCENT))
