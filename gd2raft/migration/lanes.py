"""Overlaps the moves of small files, which spend most of their time waiting for disks to flush.

Each move keeps the order of its own steps. A file system stores the changes of all waiting moves
with one flush. A brick ties locks and notices to a connection, so each lane has its own.
"""

import stat
from collections.abc import Callable
from concurrent.futures import FIRST_COMPLETED, Future, ThreadPoolExecutor, wait
from pathlib import Path
from typing import NamedTuple

from gd2raft.migration import messages
from gd2raft.migration.connection import BRICK_LOST, Postponed, VolumeConnection
from gd2raft.migration.lane import Lane, Order
from gd2raft.migration.reporter import REPORT_S, Reporter, hang_limit

SMALL_BYTES = 1 << 20
"""Larger copies would only make a rotating disk seek between them."""
SETTLE_S = 120.0


class Outcome(NamedTuple):
    order: Order
    size: int
    error: Postponed | OSError | None
    is_settled: bool


class Lanes:
    """`count` receives the outcome of each order, in the thread that gave the order."""

    def __init__(
        self, volume: VolumeConnection, reporter: Reporter, count: Callable[[Outcome], None]
    ) -> None:
        self._volume = volume
        self._reporter = reporter
        self._count = count
        self._journal = Path(volume.config.journal)
        self._main = Lane(volume, reporter, self._journal)
        self._idle: list[Lane] = []
        self._threads = ThreadPoolExecutor(volume.config.lanes)
        self._running: dict[Future[Outcome], Lane] = {}

    def settle_journals(self, patience_s: float) -> int:
        """Settle what earlier workers have left, and return how many moves stay unsettled."""
        unsettled = 0
        for journal in messages.journals(self._journal):
            if not Lane(self._volume, self._reporter, journal).settle(patience_s):
                unsettled += 1
        return unsettled

    def start(self, order: Order) -> None:
        """Begin a move as soon as a lane is free. A move that may not overlap ends here too."""
        lanes_max = self._volume.config.lanes
        if lanes_max == 1 or not _may_overlap(order):
            self.finish()
            self._count(_carry_out(self._main, order))
            return
        self._wait_until_running(lanes_max - 1)
        lane = self._idle.pop() if self._idle else self._open_lane()
        self._running[self._threads.submit(_carry_out_in_thread, lane, order)] = lane

    def finish(self) -> None:
        """Wait for all moves. Raise what has ended a lane, such as the loss of a brick."""
        self._wait_until_running(0)

    def close(self) -> None:
        """Let the running moves end, because the worker's exit would interrupt them."""
        self._threads.shutdown()
        for future in self._running:
            if future.exception() is None:
                self._count(future.result())

    def _wait_until_running(self, count: int) -> None:
        while len(self._running) > count:
            done, _ = wait(self._running, REPORT_S, FIRST_COMPLETED)
            for future in done:
                lane = self._running.pop(future)
                self._count(future.result())
                self._idle.append(lane)
            self._reporter.tick()

    def _open_lane(self) -> Lane:
        journal = messages.lane_journal(self._journal, len(self._running) + 1)
        return Lane(self._volume.another(), self._reporter, journal)


def _may_overlap(order: Order) -> bool:
    """Two names of one file must not move at once, and no client is to wait for other moves."""
    status = order.file.status
    has_one_name = status.st_nlink <= 2  # The brick's handle is one more link.
    is_small = stat.S_ISREG(status.st_mode) and status.st_size <= SMALL_BYTES
    return is_small and has_one_name and not order.insists


def _carry_out_in_thread(lane: Lane, order: Order) -> Outcome:
    with hang_limit():
        return _carry_out(lane, order)


def _carry_out(lane: Lane, order: Order) -> Outcome:
    size = 0
    failure = None
    try:
        size = lane.move(order)
    except BRICK_LOST:
        raise
    except (Postponed, OSError) as error:
        failure = error
    return Outcome(order, size, failure, lane.settle(SETTLE_S))
