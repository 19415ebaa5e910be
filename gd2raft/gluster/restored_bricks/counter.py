"""Raises the generation of each brick that changes, and reports it to the brick's witnesses.

A rollback is detected if the brick reached a new generation after the backup. A change raises the
generation at once, and any other use only after READ_S. Each write of a stamp flushes the disk, so
a brick that keeps changing is written only every STEADY_S.
"""

import asyncio
import itertools
import time
from collections.abc import Iterator

import structlog

from gd2raft.core import model
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster.restored_bricks import stamp_file
from gd2raft.gluster.restored_bricks.exchange import Exchange
from gd2raft.gluster.restored_bricks.local_brick import LocalBrick, LocalBricks
from gd2raft.gluster.restored_bricks.usage import Usage, Use
from gd2raft.process.disk_calls import BRIEF, DISKS
from gd2raft.tasks import Tasks, Worker, cancel_tasks, loop_time, wait_event

LOOK_S = 0.25
IDLE_LOOK_S = 2.0
"""Changes wake the counter. It polls only to notice that clients have begun to read."""
READ_S = 60.0
"""A brick that is used gets a generation at least this often, in case a change went unreported."""
PROBE_S = 2.0
"""A brick that is only read has its stamp read from the disk this often, which reveals a hang."""
SHARE_MAX, DISK_SHARE_MAX = 0.02, 0.04
"""The shares of the daemon's time and of a disk's time that counting may take."""
PAUSE_MAX_S = 2.0
"""A slow disk lengthens the pause between two writes of a stamp up to this time."""
STEADY_S, BURST = 4.0, 8
"""A stamp is written once in STEADY_S on average. A quiet brick saves up to BURST writes."""
PAUSE_PER_BRICK_S = 0.02
"""Limits a peer with many bricks to 50 generations a second."""
RETRY_S = 0.5
REPORTS_MAX = 50

log = structlog.get_logger("generations")


class Counter(Worker):
    """Call `wake` whenever a process starts."""

    task_name = "brick generations"

    def __init__(self, context: FeatureContext, bricks: LocalBricks, exchange: Exchange) -> None:
        self._context, self._bricks, self._exchange = context, bricks, exchange
        self._wake = bricks.news
        self._tasks = Tasks()
        self._usage = Usage(self.wake)
        self._read: set[str] = set()  # The bricks that were read after their latest generation.
        self._advanced: dict[str, float] = {}  # When each brick got its latest generation, by id.
        self._probed: dict[str, float] = {}
        self._due: dict[str, float] = {}  # When each brick may be written again, by id.
        self._paid_until: dict[str, float] = {}  # How far each brick has used up its writes, by id.
        self._idle: set[str] = set()  # The bricks that were found idle since the latest poll.
        self._talking: set[str] = set()  # The peers with a query under way.

    def wake(self) -> None:
        self._wake.set()

    async def close(self) -> None:
        await super().close()
        await cancel_tasks(*self._tasks)
        await self._bricks.close()
        self._usage.close()

    async def _run(self) -> None:
        poll_at = 0.0
        while True:
            self._wake.clear()
            if loop_time() >= poll_at:
                self._idle, poll_at = set(), loop_time() + IDLE_LOOK_S
            began, running, busy = time.thread_time(), list(self._running()), False
            busy = self._count(running)
            self._report(running)
            await asyncio.sleep(max(LOOK_S, (time.thread_time() - began) / SHARE_MAX))
            if not running and not self._context.processes.keys():
                for known in (self._advanced, self._probed, self._due, self._paid_until):
                    known.clear()
                self._read.clear()
                await wait_event(self._wake, None)
            elif not busy:
                await wait_event(self._wake, poll_at + LOOK_S - loop_time())

    def _running(self) -> Iterator[LocalBrick]:
        for volume in self._context.started_volumes():
            volume = volume.with_joining()
            for brick in self._context.bricks(volume):
                if self._context.processes.status(brick.path).online:
                    yield self._bricks.of(volume, brick)

    def _count(self, running: list[LocalBrick]) -> bool:
        """Begin to store the generations that are due. Return whether to look again soon."""
        now, busy, status = loop_time(), False, self._context.processes.status
        self._usage.look({local.brick.path: status(local.brick.path).pid for local in running})
        for local in running:
            brick = local.brick
            if brick.id in self._idle and not (local.seen or self._usage.has_changed(brick.path)):
                continue  # Another process has written to the disk.
            self._idle.discard(brick.id)
            # A new process must record its run at once.
            must_pause = now < self._due.get(brick.id, 0.0) and not self._usage.is_new(brick.path)
            if local.lock.locked() or must_pause:
                busy = True
                continue
            if use := self._usage.take(local.volume, brick.path):
                self._read.add(brick.id)
            overdue = brick.id in self._read and now - self._advanced.get(brick.id, 0.0) >= READ_S
            is_reported = self._usage.is_reported(local.volume, brick.path)
            needs_look = local.stamp is None or local.held or local.lacks_brick_list
            if overdue or use or local.seen or needs_look:
                pause_min_s = len(running) * PAUSE_PER_BRICK_S
                changed = use is Use.CHANGED
                self._tasks.spawn(self._store(local, changed, overdue, pause_min_s))
            elif is_reported:
                self._idle.add(brick.id)
            busy |= bool(use) or not is_reported
        return busy

    async def _store(
        self, local: LocalBrick, changed: bool, overdue: bool, pause_min_s: float
    ) -> None:
        began, path = loop_time(), local.brick.path
        async with local.lock:
            try:
                if self._usage.is_new(path):
                    changed = True
                    await DISKS.run(path, self._usage.watch, path, budget=BRIEF)
                advance = changed or overdue
                if await self._may_continue(local):
                    await local.store_brick_list()
                    if not (advance or local.has_news):
                        await self._probe(local.brick)
                        return
                    await local.store(advance=advance, changed=changed)
                    self._report([local])
                    if advance:
                        self._advanced[local.brick.id] = began
                        self._read.discard(local.brick.id)
            except OSError as error:  # Health reports full and failed disks.
                log.debug("cannot store a generation", brick=path, error=str(error))
                self._usage.assume_change(path)
                pause_min_s = max(pause_min_s, PAUSE_MAX_S)
        self._pause(local.brick.id, began, pause_min_s)

    def _pause(self, brick_id: str, began: float, pause_min_s: float) -> None:
        """Set the time of a brick's next write, after one that `began` at that time."""
        for_disk_s = min(PAUSE_MAX_S, (loop_time() - began) / DISK_SHARE_MAX)
        paid_until = max(began, self._paid_until.get(brick_id, 0.0)) + STEADY_S
        self._paid_until[brick_id] = min(paid_until, began + BURST * STEADY_S)
        affordable_at = self._paid_until[brick_id] - (BURST - 1) * STEADY_S
        self._due[brick_id] = max(began + for_disk_s, began + pause_min_s, affordable_at)

    async def _probe(self, brick: model.Brick) -> None:
        if (now := loop_time()) - self._probed.get(brick.id, 0.0) >= PROBE_S:
            self._probed[brick.id] = now
            await DISKS.run(brick.path, stamp_file.read_uncached, brick.path, budget=BRIEF)

    async def _may_continue(self, local: LocalBrick) -> bool:
        """Check that the disk still has the brick's history, and stop the brick if it must."""
        if (found := await local.read()) is None or not local.running:
            return False
        known = local.stamp
        replaced = known is not None and bool(known.runs) and not found.includes(known.own)
        if replaced:
            log.warning("a running brick's directory was replaced", brick=local.brick.path)
        elif known is None or known.own.epoch < local.brick.valid_from:
            # The process is older than this daemon, or than the decision to trust the brick.
            local.judge(found, heard=False)
            if not local.has_wrong_directory:
                local.begin(found)
        if replaced or local.held:
            self._context.processes.withdraw(local.brick.path)
            return False
        return not local.has_wrong_directory

    def _report(self, bricks: list[LocalBrick]) -> None:
        by_peer: dict[str, dict[LocalBrick, None]] = {}
        for local in bricks:
            for witness in local.witnesses:
                if local.stamp is not None and local.reported.get(witness.id) != local.stamp.own:
                    by_peer.setdefault(witness.peer_id, {})[local] = None
        for peer_id in by_peer.keys() - self._talking:
            self._talking.add(peer_id)
            self._tasks.spawn(self._report_to(peer_id, list(by_peer[peer_id])))

    async def _report_to(self, peer_id: str, bricks: list[LocalBrick]) -> None:
        try:
            for batch in itertools.batched(bricks, REPORTS_MAX, strict=False):
                stamps = [(local, local.stamp) for local in batch if local.stamp is not None]
                if await self._exchange.with_peer(peer_id, stamps) is None:
                    await asyncio.sleep(RETRY_S)
                    return
        finally:
            self.wake()  # A brick may have advanced meanwhile.
            self._talking.discard(peer_id)
