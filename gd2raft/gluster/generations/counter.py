"""Raises the generation of each brick that is in use, and reports it to the brick's witnesses.

A rollback is detected if the brick reached a new generation after the backup. A brick counts as in
use if its process has written anything, which includes every reply to a client. An idle brick
therefore costs no disk I/O beyond its own health check.
"""

from __future__ import annotations

import asyncio
import contextlib
import time
from collections.abc import Iterator
from pathlib import Path

import structlog

from gd2raft.core.pool.feature_levels import enabled
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster.generations.exchange import Exchange
from gd2raft.gluster.generations.local_brick import LocalBrick, LocalBricks
from gd2raft.tasks import Tasks, Worker, cancel_tasks, loop_time, wait_event

LOOK_S = 0.25
SHARE_MAX, DISK_SHARE_MAX = 0.02, 0.04
"""The shares of the daemon's time and of a disk's time that counting may take."""
PAUSE_MAX_S = 2.0
"""A brick on a slow disk still gets a new generation this often."""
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
        self._wake = asyncio.Event()
        self._tasks = Tasks()
        self._activity: dict[str, bytes] = {}  # As of the latest generation, by brick id.
        self._due: dict[str, float] = {}  # When each brick may be written again, by id.
        self._talking: set[str] = set()  # The peers with a query under way.

    def wake(self) -> None:
        self._wake.set()

    async def close(self) -> None:
        await super().close()
        await cancel_tasks(*self._tasks)
        await self._bricks.close()

    async def _run(self) -> None:
        while True:
            self._wake.clear()
            began, running = time.thread_time(), list(self._running())
            if enabled(self._context.view(), "brick-generations"):
                self._count(running)
                self._report(running)
            await asyncio.sleep(max(LOOK_S, (time.thread_time() - began) / SHARE_MAX))
            if not running and not self._context.processes.keys():
                self._activity.clear()
                self._due.clear()
                await wait_event(self._wake, None)

    def _running(self) -> Iterator[LocalBrick]:
        for volume in self._context.started_volumes():
            volume = volume.with_joining()
            for brick in self._context.bricks(volume):
                if self._context.processes.status(brick.path).online:
                    yield self._bricks.of(volume, brick)

    def _count(self, running: list[LocalBrick]) -> None:
        now, by_pid = loop_time(), dict[int, bytes]()
        for local in running:
            if local.lock.locked() or now < self._due.get(local.brick.id, 0.0):
                continue
            pid = self._context.processes.status(local.brick.path).pid
            activity = by_pid[pid] = by_pid.get(pid) or _activity_of(pid)
            used = activity != self._activity.get(local.brick.id)
            if used or local.seen or local.stamp is None or local.held:
                self._activity[local.brick.id] = activity
                self._tasks.spawn(self._store(local, used, len(running) * PAUSE_PER_BRICK_S))

    async def _store(self, local: LocalBrick, advance: bool, pause_min_s: float) -> None:
        began = loop_time()
        async with local.lock:
            try:
                if await self._may_continue(local):
                    await local.store(advance=advance)
                    self._report([local])
            except OSError as error:  # Health reports full and failed disks.
                log.debug("cannot store a generation", brick=local.brick.path, error=str(error))
                self._activity.pop(local.brick.id, None)
                pause_min_s = max(pause_min_s, PAUSE_MAX_S)
        pause_s = min(PAUSE_MAX_S, (loop_time() - began) / DISK_SHARE_MAX)
        self._due[local.brick.id] = began + max(pause_s, pause_min_s)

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
            local.begin(found)
        if replaced or local.held:
            self._context.processes.withdraw(local.brick.path)
            return False
        return True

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
            for first in range(0, len(bricks), REPORTS_MAX):
                batch = bricks[first : first + REPORTS_MAX]
                stamps = [(local, local.stamp) for local in batch if local.stamp is not None]
                if await self._exchange.with_peer(peer_id, stamps) is None:
                    await asyncio.sleep(RETRY_S)
                    return
        finally:
            self._talking.discard(peer_id)


def _activity_of(pid: int) -> bytes:
    """Return a value that changes whenever the process writes to a file or a socket.

    Without the kernel's I/O accounting, the value always changes.
    """
    with contextlib.suppress(OSError, IndexError):
        return b"%d %s" % (pid, Path(f"/proc/{pid}/io").read_bytes().splitlines()[1])
    return b"%d" % time.monotonic_ns()
