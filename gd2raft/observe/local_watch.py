"""What is wrong on this peer: bricks and services that should run and don't, disks that are nearly
full, files that wait to be healed.

Processes are looked at when one changes, disks now and then, in a thread. Without bricks it sleeps.
"""

from __future__ import annotations

import asyncio
import os
import time
from collections.abc import Awaitable, Callable, Iterator, Mapping, Sequence

import msgspec

from gd2raft.core import model
from gd2raft.core.conditions import MACHINE, Condition
from gd2raft.membership import Membership
from gd2raft.observe.notebook import Notebook
from gd2raft.process import ProcessManager
from gd2raft.rpc.methods import Notice
from gd2raft.tasks import cancel_tasks

SHARE_MAX = 0.05
"""Of the daemon's time: a look goes through all its volumes, and each change asks for one."""
LOOK_S = 2.0
DISKS_S = 20.0
START_S = 5.0
"""A process that has not failed yet may take so long to come up."""
FULL_SHARE = 0.90
ROOM_SHARE = 0.88
"""Below that it has space again: a disk at the edge isn't told of all the time."""
SOON_S = 21 * 86400.0
CertificateEnds = Callable[[Mapping[str, str]], float]
"""Options of a volume -> when its certificate here ends, epoch seconds, 0: it has none. Blocks."""
Notices = Callable[[], Awaitable[Sequence[Notice]]]
"""What is wrong with this machine."""
INDEX = ".glusterfs/indices/xattrop"


class LocalWatch:
    """start(), then changed() whenever a process or the state may have changed."""

    def __init__(
        self,
        membership: Membership,
        processes: ProcessManager,
        notebook: Notebook,
        certificate_ends: CertificateEnds,
        notices: Notices,
    ) -> None:
        self._ask_notices = notices
        self._notices: Sequence[Notice] = ()
        self._has_bricks = asyncio.Event()
        self._certificate_ends = certificate_ends
        self._ending: dict[str, str] = {}  # volume -> when its certificate ends, "" when not soon
        self._membership = membership
        self._processes = processes
        self._notebook = notebook
        self._missed: dict[str, float] = {}  # key of a process -> since when it isn't online
        self._disks: dict[str, _Disk] = {}
        self._wake = asyncio.Event()
        self._tasks: list[asyncio.Task[None]] = []

    def start(self) -> None:
        self._tasks = [asyncio.create_task(work) for work in (self._run(), self._look_at_disks())]

    async def close(self) -> None:
        await cancel_tasks(*self._tasks)

    def changed(self) -> None:
        self._wake.set()

    async def _run(self) -> None:
        while True:
            began = time.thread_time()
            if self._membership.current:
                self._look()
            self._wake.clear()
            await asyncio.sleep(min(LOOK_S, (time.thread_time() - began) / SHARE_MAX))
            try:
                async with asyncio.timeout(
                    LOOK_S if self._missed or not self._membership.current else None
                ):
                    await self._wake.wait()
            except TimeoutError:
                pass

    def _look(self) -> None:
        found, well = [], set()
        for condition, wrong in self._all():
            if wrong:
                found.append(condition)
            else:
                well.add(condition.key)
        self._notebook.conditions(self._membership.peer_id, found, well)

    def _all(self) -> Iterator[tuple[Condition, bool]]:
        """Everything that could be wrong, and whether it is."""
        seen = set()
        for volume, brick in self._bricks():
            self._has_bricks.set()
            key = brick.path
            seen.add(key)
            down = Condition(
                code="BRICK_OFFLINE",
                name=key,
                volume=volume.name,
                brick=brick.id,
                why=self._processes.status(key).last_error,
            )
            yield down, self._is_down(key)
            if (disk := self._disks.get(key)) is not None:
                plain = msgspec.structs.replace(down, why="")
                used = f"{disk.percent} % used"
                yield msgspec.structs.replace(plain, code="BRICK_FULL", why=used), disk.full
                yield msgspec.structs.replace(plain, code="HEAL_PENDING"), disk.heals
        for notice in self._notices:
            yield Condition(code=notice.code, name=MACHINE, why=notice.what), True
        for name, ends in self._ending.items():
            condition = Condition(code="CERTIFICATE_ENDS", name=name, volume=name, why=ends)
            yield condition, bool(ends)
        for status in self._processes.services_status():
            if status.finished or status.key.startswith("rebalance"):
                continue  # what becomes of those their job tells
            seen.add(status.key)
            condition = Condition(code="SERVICE_OFFLINE", name=status.key, why=status.last_error)
            yield condition, self._is_down(status.key)
        for key in self._missed.keys() - seen:
            del self._missed[key]

    def _bricks(self) -> Iterator[tuple[model.Volume, model.Brick]]:
        view, me = self._membership.view(), self._membership.peer_id
        for name in sorted(view.bricks_of(me).volumes):
            volume = view.volume(name)
            if volume is not None and volume.state is model.VolumeState.STARTED:
                yield from ((volume, b) for b in volume.bricks() if b.peer_id == me)

    def _is_down(self, key: str) -> bool:
        status = self._processes.status(key)
        if status.online:
            self._missed.pop(key, None)
            return False
        now = asyncio.get_running_loop().time()
        since = self._missed.setdefault(key, now)
        return bool(status.last_error) or now - since >= START_S

    async def _look_at_disks(self) -> None:
        while True:
            await self._has_bricks.wait()
            if not (bricks := list(self._bricks())):
                self._has_bricks.clear()
            before = self._disks, self._ending, self._notices
            paths = [brick.path for _, brick in bricks]
            volumes = {volume.name: volume.options for volume, _ in bricks}
            self._disks = await asyncio.to_thread(look_at_all, paths, self._disks)
            self._ending = await asyncio.to_thread(self._ending_of, volumes)
            self._notices = await self._ask_notices() if bricks else ()
            if (self._disks, self._ending, self._notices) != before:
                self.changed()
            await asyncio.sleep(DISKS_S)

    def _ending_of(self, volumes: Mapping[str, Mapping[str, str]]) -> dict[str, str]:
        found = {}
        for name, options in volumes.items():
            if ends := self._certificate_ends(options):
                soon = ends - time.time() < SOON_S
                found[name] = f"it ends on {time.strftime('%Y-%m-%d', time.gmtime(ends))}" * soon
        return found


class _Disk:
    """What was seen of a brick's disk. `waiting`: some of the files that its index names.
    `percent`: how much is used; 0 unless it is full, so that a disk with space changes nothing.
    """

    def __init__(
        self, percent: int = 0, heals: bool = False, waiting: frozenset[str] = frozenset()
    ) -> None:
        self.percent = percent
        self.full = percent > 0
        self.heals = heals
        self.waiting = waiting

    def __eq__(self, other: object) -> bool:
        return (
            isinstance(other, _Disk) and self.percent == other.percent and self.heals == other.heals
        )


def look_at_all(paths: Sequence[str], before: Mapping[str, _Disk]) -> dict[str, _Disk]:
    return {path: look_at(path, before.get(path, _Disk())) for path in paths}


def look_at(path: str, before: _Disk) -> _Disk:
    """A file that is being written stands in the index for a moment: one that still does the next
    time waits to be healed.
    """
    try:
        found = os.statvfs(path)
    except OSError:
        return before
    share = 1 - found.f_bavail / max(1, found.f_blocks - found.f_bfree + found.f_bavail)
    waiting = frozenset(_index_of(path))
    heals = bool(waiting & before.waiting) if waiting else False
    full = share >= (ROOM_SHARE if before.full else FULL_SHARE)
    return _Disk(round(share * 100) if full else 0, heals, waiting)


INDEX_READ_MAX = 1000


def _index_of(path: str) -> Iterator[str]:
    """Ids of files that replicas or fragments of this brick miss changes of, the first ones."""
    try:
        with os.scandir(f"{path}/{INDEX}") as entries:
            for entry, _ in zip(entries, range(INDEX_READ_MAX), strict=False):
                if not entry.name.startswith("xattrop-"):
                    yield entry.name
    except OSError:
        return
