"""Reports the worker's progress to its daemon, and ends a worker that hangs."""

import contextlib
import math
import os
import select
import signal
import sys
import threading
import time
from collections import Counter
from collections.abc import Iterator

import msgspec

from gd2raft.core.volumes.jobs import Progress, Status
from gd2raft.migration.messages import Need, Question, Report

HANGS_S = 120
REPORT_S = 1.0
ANSWERS_BYTES = 4096
_deadlines: dict[int, float] = {}
"""By thread, the time at which the kernel is to kill the worker."""
_deadlines_lock = threading.Lock()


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
        self._asked = 0
        self._answered = 0
        self._began_at = time.monotonic()
        self._reported_at = 0.0
        self._reporting_thread = threading.get_ident()

    def tick(self) -> None:
        """Call this wherever the work can stop. Raises Stopped.

        The kernel kills the worker if one of its threads no longer gets here, which releases its
        locks. Only the thread that changes the counts reports them.
        """
        readable, _, _ = select.select([sys.stdin], [], [], 0)
        if readable:
            self._read_answers()
        set_deadline(HANGS_S)
        is_due = time.monotonic() - self._reported_at >= REPORT_S
        if is_due and threading.get_ident() == self._reporting_thread:
            self.report(Status.RUNNING)

    def sleep(self, seconds: float) -> None:
        select.select([sys.stdin], [], [], seconds)
        self.tick()

    def ask(self, need: Need, patience_s: float = math.inf) -> None:
        """Wait until the daemon has met the need, or until the patience has run out."""
        self._asked += 1
        self.report(Status.RUNNING, Question(self._asked, need))
        deadline = time.monotonic() + patience_s
        while self._answered < self._asked and (left_s := deadline - time.monotonic()) > 0:
            self.sleep(min(left_s, REPORT_S))

    def _read_answers(self) -> None:
        """Raise Stopped at the end of the input."""
        numbers = os.read(sys.stdin.fileno(), ANSWERS_BYTES).split()
        if not numbers:
            raise Stopped
        self._answered = max(self._answered, *map(int, numbers))

    def report(self, status: Status, question: Question | None = None) -> None:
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
            Report(progress, self.waits_for_heal, self.endangered_files, self.refusal, question)
        )
        self.waits_for_heal = False
        with contextlib.suppress(BrokenPipeError):
            os.write(sys.stdout.fileno(), line + b"\n")


def set_deadline(seconds: int | None) -> None:
    """Give this thread so long until its next call. None means that it may rest for ever."""
    with _deadlines_lock:
        now = time.monotonic()
        _deadlines.pop(threading.get_ident(), None)
        if seconds is not None:
            _deadlines[threading.get_ident()] = now + seconds
        if not _deadlines:
            signal.alarm(0)
        elif (left_s := min(_deadlines.values()) - now) > 0:
            signal.alarm(math.ceil(left_s))  # A process has only one alarm.
        else:
            kill_worker()


@contextlib.contextmanager
def hang_limit() -> Iterator[None]:
    """Apply the limit of `Reporter.tick` to a thread that rests outside this block."""
    set_deadline(HANGS_S)
    try:
        yield
    finally:
        set_deadline(None)


@contextlib.contextmanager
def killed_after(seconds: int) -> Iterator[None]:
    set_deadline(seconds)
    try:
        yield
    finally:
        set_deadline(HANGS_S)


def kill_worker() -> None:
    """End this process at once, in the same way as the kernel ends a worker that hangs."""
    signal.raise_signal(signal.SIGALRM)


def log(path: bytes, what: object) -> None:
    with contextlib.suppress(OSError):  # A full disk must not interrupt a move.
        now = time.strftime("%F %T", time.gmtime())
        print(f"[{now} +0000] {os.fsdecode(path)!r}: {what}", file=sys.stderr)
