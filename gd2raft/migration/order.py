"""What the daemon and its worker tell each other, as lines of JSON."""

from __future__ import annotations

import contextlib
import os
import select
import signal
import sys
import time
from collections import Counter
from collections.abc import Iterator
from typing import Literal

import msgspec

from gd2raft.core.volumes.jobs import How, Progress, Status
from gd2raft.sunrpc.brick_access import Login

Task = Literal["prepare", "move", "settle"]
"""To settle is to finish or undo the move that was interrupted, and to begin no other."""
HANGS_S = 120
REPORT_S = 1.0


class Place(msgspec.Struct, frozen=True, kw_only=True):
    """A brick. `path` is empty unless it is on this peer, and `mark` accuses it on its replicas."""

    login: Login
    path: str
    mark: str
    is_arbiter: bool
    is_leaving: bool


class Order(msgspec.Struct, frozen=True, kw_only=True):
    """`fragments` is the number of a dispersed set's data bricks, and otherwise 1."""

    task: Task
    how: How
    careful: bool
    volfile: str
    options: dict[str, str]
    sets: list[list[Place]]
    fragments: int
    journal: str


class Report(msgspec.Struct, frozen=True):
    progress: Progress
    waits_for_heal: bool = False


class Stopped(Exception):
    """The daemon has closed the worker's input, or has died."""


class Reporter:
    def __init__(self) -> None:
        self.counts = Counter[str]()
        """Its keys are fields of Progress."""
        self.note, self.done, self.waits_for_heal = "", 0.0, False
        self._began, self._reported = time.monotonic(), 0.0

    def tick(self) -> None:
        """Call this wherever the work can stop. Raises Stopped.

        The kernel kills a worker that no longer gets here, which releases its locks.
        """
        if select.select([sys.stdin], [], [], 0)[0]:
            raise Stopped
        if time.monotonic() - self._reported >= REPORT_S:
            signal.alarm(HANGS_S)
            self.report(Status.RUNNING)

    def sleep(self, seconds: float) -> None:
        select.select([sys.stdin], [], [], seconds)
        self.tick()

    def report(self, status: Status) -> None:
        self._reported = time.monotonic()
        spent_s = self._reported - self._began
        left_s = spent_s * (1 - self.done) / self.done if self.done else 0
        progress = Progress(
            status=status,
            note=self.note,
            last_error="",
            run_time_s=round(spent_s),
            time_left_s=round(left_s),
            **self.counts,
        )
        line = msgspec.json.encode(Report(progress, self.waits_for_heal))
        self.waits_for_heal = False
        with contextlib.suppress(BrokenPipeError):
            os.write(sys.stdout.fileno(), line + b"\n")


@contextlib.contextmanager
def killed_after(seconds: int) -> Iterator[None]:
    signal.alarm(seconds)
    try:
        yield
    finally:
        signal.alarm(HANGS_S)


def log(path: bytes, what: object) -> None:
    with contextlib.suppress(OSError):  # A full disk must not interrupt a move.
        now = time.strftime("%F %T", time.gmtime())
        print(f"[{now} +0000] {os.fsdecode(path)!r}: {what}", file=sys.stderr)
