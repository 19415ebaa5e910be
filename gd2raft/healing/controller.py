"""Starts passes of self-heal for as long as a brick of this peer has work for it.

GlusterFS starts a pass when a brick connects, and then only every ten minutes. That leaves the writes
of a client that reconnects later, the files that two daemons take from each other, and the names that
self-heal has hidden. The rule here depends on the disk alone, so it needs no event and no memory.

GlusterFS only logs a file that it fails to heal. The controller counts the passes that each entry
survives, so that health can name such files.
"""

import asyncio
import contextlib
import random
import time
from dataclasses import dataclass
from typing import NamedTuple

from gd2raft.core import model
from gd2raft.core.copies import heal_blockers, heal_progress
from gd2raft.core.copies.heal_progress import Progress, StuckFiles
from gd2raft.core.volumes import known_damage
from gd2raft.feature_context import FeatureContext
from gd2raft.healing import (
    fragment_times,
    half_created,
    marking,
    missing_links,
    passes,
    special_files,
    stalled_files,
    xfs_acls,
)
from gd2raft.observe.bricks.brick_disk import Disk
from gd2raft.observe.bricks.local_watch import LocalWatch
from gd2raft.process.disk_calls import DISKS
from gd2raft.queries.built_in import HEAL_STATISTICS, Nothing

NAME = "self-heal"
FIRST_S = 1.0
"""The first pause between passes. It doubles while the passes achieve nothing."""
RETRY_S = 60.0
"""The longest pause between passes."""
BLOCKED_S = 600.0
"""The longest pause between passes in a set that cannot finish."""
INTERVAL_S = 10.0
"""The counted passes together must outlast the locks of a dead client, which last up to 42 seconds."""
DISK_S = 20.0
JITTER_S = 1.0
QUERIES_AT_ONCE = 8


class Unhealed(NamedTuple):
    """A brick of the set with this `number`. `present` has the ids of the bricks that take part."""

    volume: model.Volume
    number: int
    brick: model.Brick
    present: frozenset[str]


@dataclass
class Work:
    """The heal of one brick. `pending` has the gfids that were waiting at the last look."""

    pass_at: float
    present: frozenset[str]
    pause_s: float = FIRST_S
    pending: frozenset[str] = frozenset()
    launched_at: float = 0.0
    read_at: float = 0.0
    progress: Progress = Progress()  # noqa: RUF009 (It is immutable.)
    stalled: StuckFiles = StuckFiles()  # noqa: RUF009 (It is immutable.)
    links: missing_links.Search = missing_links.Search()  # noqa: RUF009 (It is immutable.)


class Healing:
    def __init__(self, context: FeatureContext, local: LocalWatch) -> None:
        self._context = context
        self._local = local
        self._work: dict[str, Work] = {}  # By a brick's path.
        self._stalled: dict[str, StuckFiles] = {}
        self._launching = asyncio.Lock()  # A burst of requests could make self-heal seem to hang.
        self._queries = asyncio.Semaphore(QUERIES_AT_ONCE)

    def unhealed(self, name: str) -> dict[str, Unhealed]:
        """Return this peer's bricks of a volume on which self-heal has work, by path."""
        view = self._context.view()
        if (volume := view.volume(name)) is None or volume.state is not model.VolumeState.STARTED:
            return {}
        found = {}
        for number, subvol in enumerate(volume.subvols):
            for brick in subvol.bricks:
                is_own = brick.peer_id == self._context.peer_id
                if is_own and self._local.disk(brick.path).needs_pass:
                    present = heal_blockers.taking_part(view, volume, subvol)
                    found[brick.path] = Unhealed(volume, number, brick, present)
        return found

    async def reconcile(self, name: str, path: str) -> float | None:
        if (found := self.unhealed(name).get(path)) is None:
            return None
        volume, number, brick, present = found
        if path in self._work and self._work[path].present != present:
            self.forget(path)  # The heal starts over with each arrival.
        if brick.id not in present:
            return RETRY_S
        if self._waits_for_repair(found):
            return INTERVAL_S
        work = self._work.setdefault(path, Work(time.monotonic() + FIRST_S, present))
        due = await self._tend(volume, number, brick, self._local.disk(path), work)
        self._report(path, work.stalled)
        # The passes of two peers can each get one of a file's locks, and then both skip the file.
        return max(0.0, due - time.monotonic()) + random.uniform(0, JITTER_S)

    def _waits_for_repair(self, found: Unhealed) -> bool:
        """Return whether a pass could only guess, in a set with copies that are known to be wrong.

        No mark names the stale copy of an interrupted change, so self-heal takes the newest one. A
        repair names the right one first. GlusterFS's own pass still comes every ten minutes.
        """
        disk = self._local.disk(found.brick.path)
        if disk.heals or disk.hidden:
            return False
        subvol = found.volume.subvols[found.number]
        return known_damage.could_spread(self._context.view(), found.volume, subvol)

    def forget(self, path: str) -> None:
        self._work.pop(path, None)
        self._report(path, StuckFiles())

    def _report(self, path: str, stalled: StuckFiles) -> None:
        if self._stalled.get(path, StuckFiles()) != stalled:
            self._stalled = self._stalled | {path: stalled}
            if not any(stalled):
                del self._stalled[path]
            self._local.report_stalled(self._stalled)

    async def _tend(
        self, volume: model.Volume, number: int, brick: model.Brick, disk: Disk, work: Work
    ) -> float:
        """Start a pass if one is due, and return the time at which to look again."""
        now = time.monotonic()
        can_heal = heal_blockers.can_heal(self._context.view(), volume, volume.subvols[number])
        pending = disk.hidden.union(gfid for gfid, due_at in disk.due.items() if due_at <= now)
        has_progressed = bool(work.pending - pending)
        has_new_work = can_heal and pending != work.pending
        if has_progressed or has_new_work:
            work.pause_s = FIRST_S
            work.pass_at = min(work.pass_at, now + FIRST_S)
        work.pending = pending
        if not can_heal:
            work.progress = Progress()
            work.stalled = StuckFiles()
            work.read_at = now
        elif now >= work.read_at + INTERVAL_S:
            with contextlib.suppress(OSError):  # Health reports a disk that fails or hangs.
                await self._count_pass(volume, number, brick, work)
            if work.progress.needs_passes:
                work.pass_at = now
        if now >= work.pass_at:
            async with self._launching:
                if await passes.start_here(self._context, volume, number):
                    work.launched_at = time.monotonic()
            work.pause_s = min(2 * work.pause_s, RETRY_S if can_heal else BLOCKED_S)
            work.pass_at = time.monotonic() + work.pause_s
        return min(work.pass_at, work.read_at + INTERVAL_S)

    async def _count_pass(
        self, volume: model.Volume, number: int, brick: model.Brick, work: Work
    ) -> None:
        """Read the index, and count a pass against the entries that have survived it."""
        since = work.read_at
        work.read_at = time.monotonic()
        dispersed = volume.kind == "disperse"
        passed = work.launched_at > since and (dispersed or await self._is_idle(volume, number))
        pid = self._context.processes.status(brick.path).pid
        async with asyncio.timeout(DISK_S):
            reading = await DISKS.run(brick.path, stalled_files.read, volume, brick, pid)
            survivors = reading.files.keys() & work.progress.reading.files.keys()
            work.progress = heal_progress.advance(
                work.progress, reading, passed=passed, sequential=dispersed
            )
            await marking.mark_unrecorded(self._context, volume, brick, survivors)
            await half_created.remove_from_accused(self._context, volume, brick, reading.files)
            await special_files.unblock(self._context, volume, brick, reading.files)
            await xfs_acls.unblock(self._context, volume, brick, work.progress)
            work.stalled = await DISKS.run(
                brick.path, stalled_files.names, brick.path, work.progress
            )
            # A failure must not leave a search whose marks have already been subtracted.
            earlier = work.links
            work.links = missing_links.Search()
            work.links = await missing_links.unblock(self._context, volume, brick, earlier)
            if await fragment_times.unblock(self._context, volume, brick, survivors):
                work.pass_at = time.monotonic()

    async def _is_idle(self, volume: model.Volume, number: int) -> bool:
        """Return whether all self-heal daemons of a replica set have finished their passes."""
        bricks = volume.subvols[number].bricks
        peers = sorted({brick.peer_id for brick in bricks})
        async with self._queries:
            replies = await HEAL_STATISTICS.send(self._context, volume, Nothing(), peers=peers)
        found = replies.merged()
        crawls: list[dict[str, str]] = []
        for brick in bricks:
            crawls += found.get(brick.id, {}).get("crawls", ())
        return not replies.failures and all(crawl["in-progress"] != "1" for crawl in crawls)
