"""Repeats an action in a thread, at a pace that the operation under test chooses."""

import threading
import time
from abc import ABC, abstractmethod
from typing import TextIO

SLOWDOWN, SLOWDOWN_MAX = 1.05, 10
"""A writer slows down during an operation, so that it cannot starve a slow machine."""
AFTER_ERROR_S = 1.5
"""Each failed change retires its file, so a writer slows down during an outage."""
DEADLINE_S = 180.0


class Stuck(Exception):
    """A writer makes no progress."""


class Paced(ABC):
    """A thread that makes one change at a time. It begins in the paused state."""

    def __init__(self, journal: TextIO) -> None:
        self.errors: list[str] = []
        self._journal = journal
        self._pace_s: float | None = None
        self._slowest_s = 0.0
        self._owed = 0
        self._busy = False
        self._state = threading.Condition()
        threading.Thread(target=self._run, daemon=True).start()

    @abstractmethod
    def change(self) -> bool:
        """Make the next change, and return whether it succeeded."""

    @abstractmethod
    def close(self) -> None:
        """Close all files. The next change opens them again."""

    def set_pace(self, pace_s: float | None) -> None:
        """Set the time between two changes. None pauses the writer."""
        with self._state:
            if self._pace_s is None or not pace_s:
                self._state.notify_all()
            self._pace_s, self._slowest_s = pace_s, (pace_s or 0) * SLOWDOWN_MAX

    def owe(self, count: int) -> None:
        """Make this many successful changes without a delay."""
        with self._state:
            self._owed = count
            self._state.notify_all()

    def wait(self) -> None:
        """Wait for the changes that are owed, and for the current one if the writer is paused."""
        with self._state:
            if not self._state.wait_for(
                lambda: not (self._owed or (self._busy and self._pace_s is None)), DEADLINE_S
            ):
                raise Stuck(f"the workload makes no progress; last errors: {self.errors[-2:]}")

    def note(self, what: str, error: str) -> None:
        now = time.time()
        clock = f"{time.strftime('%T', time.gmtime(now))}.{int(now % 1 * 1000):03}"
        self._journal.write(f"{clock} {what}: {error or 'ok'}\n")

    def _run(self) -> None:
        while True:
            with self._state:
                if not self._owed:
                    self._state.wait(self._pace_s)
                if self._pace_s is None and not self._owed:
                    continue
                self._busy = True
            succeeded = self.change()
            with self._state:
                self._busy = False
                if self._pace_s and not self._owed:
                    self._pace_s = min(self._pace_s * SLOWDOWN, self._slowest_s)
                self._owed = max(0, self._owed - succeeded)
                self._state.notify_all()
            if not succeeded:
                time.sleep(AFTER_ERROR_S)
