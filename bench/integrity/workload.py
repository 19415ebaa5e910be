"""Runs the writers of one volume, and records what they were promised.

The workloads run in a process of their own on the client machine. A process that starts commands
cannot hold their files open, because each child would flush them and block while a brick is down.
"""

from __future__ import annotations

import os
import sys
import threading
import time
from collections.abc import Callable, Collection
from multiprocessing.managers import BaseManager
from typing import NamedTuple, TextIO

from bench.integrity import model
from bench.integrity.changes import Changes, Effect, Step, Steps, WrongData
from bench.integrity.model import Change
from bench.integrity.tree import Tree, read_tree
from bench.integrity.volume_types import VolumeType

PACE_S, SLOWDOWN, SLOWEST_S = 0.2, 1.05, 2.0
"""A writer slows down during an operation, so that it cannot starve a slow machine."""
AFTER_ERROR_S = 1.5
"""Each failed change retires its file, so a writer slows down during an outage."""
DEADLINE_S = 120.0
HIDDEN = (".glusterfs-anonymous-inode-", ".gd2-georep-check-")
"""Names that self-heal and geo-replication are documented to create in a volume's root."""


class Stuck(Exception):
    """A writer makes no progress."""


class Totals(NamedTuple):
    steps: int
    errors: list[str]
    wrong_reads: list[str]


class Record(NamedTuple):
    """What one step changed, or tried to change."""

    effect: Effect
    paths: set[str]
    inodes: set[int]
    succeeded: bool


class Writer:
    """A thread that makes one change at a time. It begins in the paused state."""

    def __init__(self, changes: Changes, choose: Callable[[], Steps], journal: TextIO) -> None:
        self.changes = changes
        self.failed: list[Change] = []
        self.errors: list[str] = []
        self.wrong_reads: list[str] = []
        self.records: list[Record] = []
        self.recording: list[Tree] | None = None
        self._choose = choose
        self._journal = journal
        self._pending: Tree | None = None
        self._pace_s: float | None = None
        self._owed = 0
        self._busy = False
        self._state = threading.Condition()
        threading.Thread(target=self._run, daemon=True).start()

    def set_pace(self, pace_s: float | None) -> None:
        """Set the time between two changes. None pauses the writer."""
        with self._state:
            self._pace_s = pace_s
            self._state.notify_all()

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

    def start_recording(self) -> None:
        with self._state:
            self.recording = [self.changes.tree, *([self._pending] if self._pending else [])]

    def stop_recording(self) -> list[Tree]:
        with self._state:
            history, self.recording = self.recording, None
        assert history
        return history

    def perform(self, steps: Steps) -> bool:
        return all(self._perform(step) for step in steps)

    def _run(self) -> None:
        while True:
            with self._state:
                if not self._owed:
                    self._state.wait(self._pace_s)
                if self._pace_s is None and not self._owed:
                    continue
                self._busy = True
            succeeded = self.perform(self._choose())
            with self._state:
                self._busy = False
                if self._pace_s and not self._owed:
                    self._pace_s = min(self._pace_s * SLOWDOWN, SLOWEST_S)
                self._owed = max(0, self._owed - succeeded)
                self._state.notify_all()
            if not succeeded:
                time.sleep(AFTER_ERROR_S)

    def _perform(self, step: Step) -> bool:
        with self._state:
            self._pending = step.after
            if self.recording:
                self.recording.append(step.after)
        outcome = self._attempt(step)
        now = time.time()
        clock = f"{time.strftime('%T', time.gmtime(now))}.{int(now % 1 * 1000):03}"
        self._journal.write(f"{clock} {step.what}: {outcome or 'ok'}\n")
        change = Change(self.changes.tree, step.after)
        paths = change.paths()
        inodes = {tree[path].inode for tree in change for path in paths if path in tree}
        with self._state:
            self._pending = None
            self.records.append(Record(step.effect, paths, inodes, not outcome))
            if outcome:
                self.failed.append(change)
                self.changes.frozen |= paths
            else:
                self.changes.tree = step.after
        return not outcome

    def _attempt(self, step: Step) -> str:
        try:
            step.perform()
        except WrongData as error:
            self.wrong_reads.append(str(error))
            return str(error)
        except OSError as error:
            self.errors.append(f"{step.what[:60]}: {error.strerror}")
            return str(error.strerror)
        return ""


class Workload:
    """One writer of mixed changes, and one that overwrites a file which it keeps open."""

    def __init__(self, root: str, seed: str, journal: str, kind: VolumeType) -> None:
        log = open(journal, "a", buffering=1)  # noqa: SIM115 (it is open until the process exits)
        mixed, hot = (Changes(root, top, f"{seed}/{top}", kind) for top in ("mixed", "hot"))
        self._mixed, self._hot = Writer(mixed, mixed.mixed, log), Writer(hot, hot.hot, log)
        self._writers = (self._mixed, self._hot)
        self._recordings: list[list[list[Tree]]] = []

    def populate(self) -> None:
        mixed, hot = self._writers
        if not (
            mixed.perform(mixed.changes.populate()) and hot.perform(hot.changes.populate_hot())
        ):
            raise Stuck(f"the first files cannot be written: {self.totals().errors}")

    def run(self, flat_out: bool = False) -> None:
        """Keep writing in the background. With `flat_out`, a write is always in flight."""
        self._mixed.set_pace(PACE_S)
        self._hot.changes.hot_writes = 64 if flat_out else 4
        self._hot.set_pace(0 if flat_out else 2 * PACE_S)

    def work(self, count: int) -> None:
        """Make `count` changes as quickly as possible, and return when they are synced."""
        self._mixed.owe(count)
        self._hot.owe(1 + count // 8)
        for writer in self._writers:
            writer.wait()

    def add_file(self, size: int) -> None:
        """Create one file of this size. The workload must be paused."""
        if not self._mixed.perform(self._mixed.changes.create("", size)):
            raise Stuck(f"a file cannot be created: {self.totals().errors[-1:]}")

    def pause(self) -> None:
        """Finish the current changes, and close all files."""
        for writer in self._writers:
            writer.set_pace(None)
        for writer in self._writers:
            writer.wait()
            writer.changes.close()

    def move_to(self, root: str) -> None:
        """Continue on another mount. The workload must be paused."""
        for writer in self._writers:
            writer.changes.root = root

    def start_recording(self) -> None:
        for writer in self._writers:
            writer.start_recording()

    def stop_recording(self) -> int:
        """Return a number that stands for all the states since `start_recording`."""
        self._recordings.append([writer.stop_recording() for writer in self._writers])
        return len(self._recordings) - 1

    def inspect(self, root: str, recording: int | None = None) -> tuple[Tree, list[str]]:
        """Read a mount, and compare it with a recording or with the paused workload."""
        found, errors = read_tree(root, HIDDEN)
        faults = [f"{path!r} cannot be read: {error}" for path, error in sorted(errors.items())]
        tops = [writer.changes.top for writer in self._writers]
        faults += [f"{p!r} should not exist" for p in found if p.partition("/")[0] not in tops]
        for index, writer in enumerate(self._writers):
            now = [writer.changes.tree]
            history = now if recording is None else self._recordings[recording][index]
            part = {p: entry for p, entry in found.items() if p.partition("/")[0] == tops[index]}
            faults += model.differences(part, history, writer.failed)
        return found, faults

    def position(self) -> int:
        """Return the number of mixed changes that have ended."""
        return len(self._mixed.records)

    def changed_paths(self, first: int, last: int, effects: Collection[Effect]) -> set[str]:
        """Return all names that files have had since certain changes between two positions."""
        paths: set[str] = set()
        inodes: set[int] = set()
        for position, record in enumerate(self._mixed.records[first:], first):
            chosen = position <= last and (record.effect in effects or not record.succeeded)
            if chosen or record.inodes & inodes:
                paths |= record.paths
                inodes |= record.inodes
        return paths

    def linked_paths(self) -> set[str]:
        """Return all names that hard-linked files have ever had."""
        linked = self._mixed.changes.linked
        return {path for one in self._mixed.records if one.inodes & linked for path in one.paths}

    def interrupted_paths(self) -> set[str]:
        return {path for writer in self._writers for one in writer.failed for path in one.paths()}

    def totals(self) -> Totals:
        return Totals(
            sum(record.succeeded for writer in self._writers for record in writer.records),
            [error for writer in self._writers for error in writer.errors],
            [fault for writer in self._writers for fault in writer.wrong_reads],
        )


class Workloads(BaseManager):
    """Creates workloads in the client's process, and forwards calls to them."""


Workloads.register("Workload", Workload)
AUTHKEY = b"integrity"
"""It need not be secret, because the socket is in a directory that only root can enter."""


def serve() -> None:
    os.umask(0o022)
    Workloads(sys.argv[1], AUTHKEY).get_server().serve_forever()
