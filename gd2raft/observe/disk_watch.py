"""Watches this peer's bricks for full disks, pending heals and expiring certificates.

The kernel reports writes to a disk and changes to a heal index or a certificate, and a timer fires
when a certificate nears its expiry. Everything is also polled, in case kernel notifications are
unavailable. All reads run in a thread. The task sleeps while there are no bricks.
"""

from __future__ import annotations

import asyncio
import contextlib
import math
import time
from collections.abc import Awaitable, Callable, Mapping, Sequence

from gd2raft.core.volumes.brick_layout import INDEX
from gd2raft.core.volumes.heal_blockers import NO_ROOM_PERCENT
from gd2raft.observe.brick_disk import (
    EXHAUSTED_PERCENT,
    Disk,
    WatchedBrick,
    look_at,
    percent_if_full,
)
from gd2raft.process.file_watch import DirectoryWatch, WriteWatch
from gd2raft.rpc.methods import Notice
from gd2raft.tasks import cancel_tasks, start_supervised, wait_event

POLL_S = 20.0
PAUSE_S = 0.2
WRITTEN_S = 0.5
"""Minimum interval between checks of a disk or index that is being written."""
SHARE_MAX = 0.05
"""Maximum share of a core that is used while disks or indices change constantly."""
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
        self._bricks: list[WatchedBrick] = []
        self._certificate_ends = certificate_ends
        self._ask_notices = notices
        self._on_change = on_change
        self._wake = asyncio.Event()
        self._written = asyncio.Event()

    def watch(self, bricks: list[WatchedBrick]) -> None:
        if bricks != self._bricks:
            self._bricks = bricks
            self._wake.set()
            self._written.set()

    async def run(self) -> None:
        if not self._bricks:
            await self._wake.wait()
        files, poll_at = DirectoryWatch(self._wake.set), 0.0
        space = start_supervised("disk space watch", self._watch_space)
        try:
            while True:
                self._wake.clear()
                before, bricks = self._summary(), self._bricks
                due, cpu_s = await asyncio.to_thread(self._look, files, bricks)
                if not bricks:
                    self.notices, poll_at = (), 0.0
                elif time.monotonic() >= poll_at - PAUSE_S:
                    self.notices = await self._ask_notices()
                    poll_at = time.monotonic() + POLL_S
                if self._summary() != before:
                    self._on_change()
                now = time.monotonic()
                await wait_event(self._wake, min(due, poll_at) - now if bricks else None)
                await asyncio.sleep(now + max(PAUSE_S, cpu_s / SHARE_MAX) - time.monotonic())
        finally:
            files.close()
            await cancel_tasks(space)

    async def _watch_space(self) -> None:
        """Run statvfs after writes, and trigger a full check only if a disk crosses the mark."""
        writes, cpu_s = WriteWatch(self._written.set), 0.0
        try:
            while True:
                await self._written.wait()
                await asyncio.sleep(max(WRITTEN_S, cpu_s / SHARE_MAX))
                self._written.clear()
                crossed, cpu_s = await asyncio.to_thread(self._look_at_space, writes)
                if crossed:
                    self._wake.set()
        finally:
            writes.close()

    def _look_at_space(self, writes: WriteWatch) -> tuple[bool, float]:
        """Return whether a disk has crossed the mark, and the CPU time used. This blocks."""
        crossed, began = False, time.thread_time()
        for brick in self._bricks:
            # Ignore the health check file, which even an idle brick writes.
            writes.watch_once(brick.path, ignored=f"{brick.path}/.glusterfs")
            before = self.disks.get(brick.path, Disk())
            with contextlib.suppress(OSError):
                crossed |= _level(percent_if_full(brick.path, before)[0]) != _level(before.percent)
        return crossed, time.thread_time() - began

    def _summary(self) -> object:
        disks = {path: d._replace(due={}) for path, d in self.disks.items()}
        return disks, self.ending, self.notices

    def _look(self, files: DirectoryWatch, bricks: Sequence[WatchedBrick]) -> tuple[float, float]:
        """Check all bricks. Return when to check again, and the CPU time used. This blocks."""
        disks, due, now, began = {}, math.inf, time.monotonic(), time.thread_time()
        for brick in bricks:
            before = self.disks.get(brick.path, Disk())
            files.watch_once(f"{brick.path}/{INDEX}")
            if brick.hidden:
                files.watch_once(brick.hidden)
            disk = disks[brick.path] = look_at(brick, before, now)
            if disk.due and not disk.heals:  # A file's markers can change while the index does not.
                due = min(due, now + WRITTEN_S, *disk.due.values())
            elif disk.searches or disk.interrupted or (disk.due and brick.lists_writes):
                due = min(due, now + WRITTEN_S)
        self.disks = disks
        cpu_s = time.thread_time() - began  # Excludes the slow import for the first certificate.
        return min(due, self._look_at_certificates(files, bricks)), cpu_s

    def _look_at_certificates(self, files: DirectoryWatch, bricks: Sequence[WatchedBrick]) -> float:
        """Check the certificates. Return the monotonic time at which the next one nears expiry."""
        ending, next_s = {}, math.inf
        for name, options in {brick.volume: brick.options for brick in bricks}.items():
            if path := options.get("ssl.own-cert"):
                files.watch_once(path)
            if not (ends := self._certificate_ends(options)):
                continue
            if (left_s := ends - SOON_S - time.time()) > 0:
                ending[name], next_s = "", min(next_s, left_s)
            else:
                ending[name] = f"it expires on {time.strftime('%Y-%m-%d', time.gmtime(ends))}"
        self.ending = ending
        return time.monotonic() + next_s


def _level(percent: int) -> tuple[bool, bool, bool]:
    """Return whether a disk is nearly full, too full for self-heal, and completely full."""
    return percent > 0, percent >= NO_ROOM_PERCENT, percent >= EXHAUSTED_PERCENT
