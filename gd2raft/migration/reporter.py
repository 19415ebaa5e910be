"""Reports the worker's progress to its daemon, and ends a worker that hangs."""

from __future__ import annotations

import contextlib
import os
import select
import signal
import sys
import time
from collections import Counter
from collections.abc import Iterator

import msgspec

from gd2raft.core.volumes.jobs import Progress, Status
from gd2raft.migration.messages import Report

HANGS_S = 120
REPORT_S = 1.0


class Stopped(Exception):
    """The daemon has closed the worker's input, or has died."""


class Reporter:
    def __init__(self) -> None:
        self.counts = Counter[str]()
        """Its keys are fields of Progress."""
        self.note = ""
        self.fraction_done = 0.0
        self.waits_for_heal = False
        self.endangered_files = 0
        self.refusal = ""
        self._began_at = time.monotonic()
        self._reported_at = 0.0

    def tick(self) -> None:
        """Call this wherever the work can stop. Raises Stopped.

        The kernel kills a worker that no longer gets here, which releases its locks.
        """
        readable, _, _ = select.select([sys.stdin], [], [], 0)
        if readable:
            raise Stopped
        if time.monotonic() - self._reported_at >= REPORT_S:
            signal.alarm(HANGS_S)
            self.report(Status.RUNNING)

    def sleep(self, seconds: float) -> None:
        select.select([sys.stdin], [], [], seconds)
        self.tick()

    def report(self, status: Status) -> None:
        self._reported_at = time.monotonic()
        spent_s = self._reported_at - self._began_at
        left_s = 0.0
        if self.fraction_done:
            left_s = spent_s * (1 - self.fraction_done) / self.fraction_done
        progress = Progress(
            status=status,
            note=self.note,
            last_error="",
            run_time_s=round(spent_s),
            time_left_s=round(left_s),
            **self.counts,
        )
        line = msgspec.json.encode(
            Report(progress, self.waits_for_heal, self.endangered_files, self.refusal)
        )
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


def kill_worker() -> None:
    """End this process at once, in the same way as the kernel ends a worker that hangs."""
    signal.raise_signal(signal.SIGALRM)


def log(path: bytes, what: object) -> None:
    with contextlib.suppress(OSError):  # A full disk must not interrupt a move.
        now = time.strftime("%F %T", time.gmtime())
        print(f"[{now} +0000] {os.fsdecode(path)!r}: {what}", file=sys.stderr)
