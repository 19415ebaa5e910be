"""What files say of this peer's bricks: disks that are nearly full, files that wait to be healed,
certificates that end.

The kernel tells when a heal index or a certificate changes, and a timer when one begins to end
soon. Free space is polled, and the rest with it. All reading is done in a thread. Without bricks
it sleeps.
"""

from __future__ import annotations

import asyncio
import itertools
import math
import os
import time
from collections.abc import Awaitable, Callable, Mapping, Sequence
from typing import NamedTuple

from gd2raft.process.inotify import FolderWatch
from gd2raft.rpc.methods import Notice
from gd2raft.tasks import wait_event

POLL_S = 20.0
PAUSE_S = 0.2
SHARE_MAX = 0.05
"""Of a core, while indexes change all the time."""
FULL_SHARE = 0.90
ROOM_SHARE = 0.88
"""Below that it has space again: a disk at the edge isn't told of all the time."""
SOON_S = 21 * 86400.0
INDEX = ".glusterfs/indices/xattrop"
INDEX_READ_MAX = 1000
CertificateEnds = Callable[[Mapping[str, str]], float]
"""Options of a volume -> when its certificate here ends, epoch seconds, 0: it has none. Blocks."""
Notices = Callable[[], Awaitable[Sequence[Notice]]]
"""What is wrong with this machine."""


class WatchedBrick(NamedTuple):
    """`online`: its index exists only once it has run. `lists_writes`: the index also names files
    that are merely being written, as in a dispersed set that has all its bricks.
    """

    path: str
    volume: str
    options: Mapping[str, str]
    online: bool
    lists_writes: bool


class Disk(NamedTuple):
    """`percent`: how much is used; 0 unless it is nearly full. `due`: the first files of its index,
    and from when each counts as waiting to be healed.
    """

    percent: int = 0
    heals: bool = False
    due: Mapping[str, float] = {}


class DiskWatch:
    """`on_change` is called when `disks`, `ending` or `notices` say something new."""

    def __init__(
        self, certificate_ends: CertificateEnds, notices: Notices, on_change: Callable[[], None]
    ) -> None:
        self.disks: dict[str, Disk] = {}
        self.ending: dict[str, str] = {}  # volume -> when its certificate ends, "" when not soon
        self.notices: Sequence[Notice] = ()
        self._bricks: list[WatchedBrick] = []
        self._certificate_ends = certificate_ends
        self._ask_notices = notices
        self._on_change = on_change
        self._wake = asyncio.Event()

    def watch(self, bricks: list[WatchedBrick]) -> None:
        if bricks != self._bricks:
            self._bricks = bricks
            self._wake.set()

    async def run(self) -> None:
        await self._wake.wait()
        files, poll_at = FolderWatch(self._wake.set), 0.0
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

    def _summary(self) -> object:
        return {p: (d.percent, d.heals) for p, d in self.disks.items()}, self.ending, self.notices

    def _look(self, files: FolderWatch, bricks: Sequence[WatchedBrick]) -> tuple[float, float]:
        """Blocks. When time alone changes what it found, and the processor time that it took."""
        disks, due, now, began = {}, math.inf, time.monotonic(), time.thread_time()
        for brick in bricks:
            before = self.disks.get(brick.path, Disk())
            if before.heals or not brick.lists_writes:
                files.watch_once(f"{brick.path}/{INDEX}")
            disk = disks[brick.path] = look_at(brick, before, now)
            if not (disk.heals or brick.lists_writes):
                due = min([due, *disk.due.values()])
        self.disks = disks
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


def look_at(brick: WatchedBrick, before: Disk, now: float) -> Disk:
    """A file waits to be healed when it stays in the index for longer than a write explains."""
    try:
        found = os.statvfs(brick.path)
    except OSError:
        return before._replace(due={})
    share = 1 - found.f_bavail / max(1, found.f_blocks - found.f_bfree + found.f_bavail)
    full = share >= (ROOM_SHARE if before.percent else FULL_SHARE)
    comparable = 0 < len(before.due) < INDEX_READ_MAX  # no names are known after a restart
    same_heal = before.heals and not (brick.lists_writes and comparable)
    write_s = POLL_S - PAUSE_S if brick.lists_writes else PAUSE_S
    latest = now if same_heal else now + write_s
    due = {name: min(latest, before.due.get(name, latest)) for name in _index_of(brick.path)}
    heals = any(at <= now for at in due.values())
    return Disk(round(share * 100) if full else 0, heals, due)


def _index_of(path: str) -> list[str]:
    """Ids of files that replicas or fragments of this brick miss changes of, the first ones."""
    try:
        with os.scandir(f"{path}/{INDEX}") as entries:
            names = (entry.name for entry in entries if not entry.name.startswith("xattrop-"))
            return list(itertools.islice(names, INDEX_READ_MAX))
    except OSError:
        return []
