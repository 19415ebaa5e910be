"""What files say of this peer's bricks: disks that are nearly full, files that wait to be healed,
certificates that end, processes that hang.

The kernel tells when a disk is written to, or a heal index or a certificate changes, and a timer
when one begins to end soon. All is polled too, for where the kernel doesn't tell. All reading is
done in a thread. Without bricks it sleeps.
"""

from __future__ import annotations

import asyncio
import contextlib
import math
import time
from collections.abc import Awaitable, Callable, Mapping, Sequence

from gd2raft.core.volumes.brick_layout import INDEX
from gd2raft.observe.brick_disk import Disk, WatchedBrick, look_at, percent_if_full
from gd2raft.observe.brick_pulse import Pulse, pulse_of
from gd2raft.process.file_watch import FolderWatch, WriteWatch
from gd2raft.rpc.methods import Notice
from gd2raft.tasks import cancel_tasks, start_supervised, wait_event

POLL_S = 20.0
PAUSE_S = 0.2
WRITTEN_S = 0.5
"""Between two looks at what is being written."""
SHARE_MAX = 0.05
"""Of a core, while disks or indexes change all the time."""
SOON_S = 21 * 86400.0
CertificateEnds = Callable[[Mapping[str, str]], float]
"""Options of a volume -> when its certificate here ends, epoch seconds, 0: it has none. Blocks."""
Notices = Callable[[], Awaitable[Sequence[Notice]]]
"""What is wrong with this machine."""


class DiskWatch:
    """`on_change` is called when `disks`, `pulses`, `ending` or `notices` say something new."""

    def __init__(
        self, certificate_ends: CertificateEnds, notices: Notices, on_change: Callable[[], None]
    ) -> None:
        self.disks: dict[str, Disk] = {}
        self.pulses: dict[str, Pulse] = {}
        self.ending: dict[str, str] = {}  # volume -> when its certificate ends, "" when not soon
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
        files, poll_at = FolderWatch(self._wake.set), 0.0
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
        """A write costs a statvfs; the whole look only follows when that has news."""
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
        """Blocks. Whether a disk has crossed the mark, and the processor time that it took."""
        crossed, began = False, time.thread_time()
        for brick in self._bricks:
            # a brick at rest writes its health check there
            writes.watch_once(brick.path, ignored=f"{brick.path}/.glusterfs")
            before = self.disks.get(brick.path, Disk())
            with contextlib.suppress(OSError):
                crossed |= bool(percent_if_full(brick.path, before)) != bool(before.percent)
        return crossed, time.thread_time() - began

    def _summary(self) -> object:
        disks = {path: (d.percent, d.heals, d.split) for path, d in self.disks.items()}
        hanging = {path for path, pulse in self.pulses.items() if pulse.hangs}
        return disks, hanging, self.ending, self.notices

    def _look(self, files: FolderWatch, bricks: Sequence[WatchedBrick]) -> tuple[float, float]:
        """Blocks. When time alone changes what it found, and the processor time that it took."""
        disks, due, now, began = {}, math.inf, time.monotonic(), time.thread_time()
        for brick in bricks:
            before = self.disks.get(brick.path, Disk())
            files.watch_once(f"{brick.path}/{INDEX}")
            disk = disks[brick.path] = look_at(brick, before, now)
            if disk.due and not disk.heals:  # the marks of a file change without the index
                due = min(due, now + WRITTEN_S, *disk.due.values())
        self.disks = disks
        self.pulses = {b.path: pulse_of(b, self.pulses.get(b.path, Pulse()), now) for b in bricks}
        due = min([due, *(pulse.due for pulse in self.pulses.values())])
        cpu_s = time.thread_time() - began  # without the import that the first certificate needs
        return min(due, self._look_at_certificates(files, bricks)), cpu_s

    def _look_at_certificates(self, files: FolderWatch, bricks: Sequence[WatchedBrick]) -> float:
        """When the next one begins to end soon, on the monotonic clock."""
        ending, next_s = {}, math.inf
        for name, options in {brick.volume: brick.options for brick in bricks}.items():
            if path := options.get("ssl.own-cert"):
                files.watch_once(path)
            if not (ends := self._certificate_ends(options)):
                continue
            if (left_s := ends - SOON_S - time.time()) > 0:
                ending[name], next_s = "", min(next_s, left_s)
            else:
                ending[name] = f"it ends on {time.strftime('%Y-%m-%d', time.gmtime(ends))}"
        self.ending = ending
        return time.monotonic() + next_s
