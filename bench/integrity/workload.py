"""Runs the writers of one volume, and records what they were promised.

The workloads run in a process of their own on the client machine. A process that starts commands
cannot hold their files open, because each child would flush them and block while a brick is down.
"""

import contextlib
import os
import sys
from collections.abc import Collection, Sequence
from multiprocessing.managers import BaseManager
from typing import NamedTuple

from bench.integrity import excuses, fragments, limits, model
from bench.integrity.applications import programs
from bench.integrity.applications.base import Application, Promise
from bench.integrity.applications.git import Git
from bench.integrity.applications.postgres import Postgres
from bench.integrity.applications.sqlite import Sqlite
from bench.integrity.changes import Changes, Effect, Steps
from bench.integrity.crowd import Crowd
from bench.integrity.late_writes import LateWrites
from bench.integrity.pacing import Paced, Stuck
from bench.integrity.tree import Tree, list_names, read_by_name, read_tree
from bench.integrity.volume_types import VolumeType
from bench.integrity.writer import Writer

PACE_S = 0.2
HIDDEN = (".glusterfs-anonymous-inode-", ".gd2-georep-check-", ".gd2-georep-kept")
"""Names that self-heal and geo-replication are documented to create in a volume's root."""
APPLICATIONS: dict[str, type[Application]] = {"sqlite": Sqlite, "git": Git, "postgres": Postgres}


class Totals(NamedTuple):
    steps: int
    commits: int
    errors: list[str]
    wrong_reads: list[str]


class Recording(NamedTuple):
    """The states that a copy may hold: a history for each writer, a promise for each application."""

    histories: list[list[Tree]]
    promises: list[Promise]


class Workload:
    """A writer of mixed changes, a writer that keeps its file open, and real applications."""

    def __init__(
        self, root: str, seed: str, journal: str, kind: VolumeType, applications: Sequence[str] = ()
    ) -> None:
        log = open(journal, "a", buffering=1)  # noqa: SIM115 (it is open until the process exits)
        mixed, hot = (Changes(root, top, f"{seed}/{top}", kind) for top in ("mixed", "hot"))
        self._kind = kind
        self._mixed, self._hot = Writer(mixed, mixed.mixed, log), Writer(hot, hot.hot, log)
        self._late_writes = LateWrites(root, "late", f"{seed}/late", kind)
        self._late = Writer(self._late_writes, self._late_writes.write_for_heal, log)
        self._unsynced: list[Steps] = []
        self._writers = (self._mixed, self._hot, self._late)
        self._applications = [
            APPLICATIONS[name](root, log, programs.in_own_process()) for name in applications
        ]
        self._all: list[Paced] = [*self._writers, *self._applications]
        self._recordings: list[Recording] = []
        self._promised: list[Promise] = []
        self._crowd = Crowd()

    def crowd_top(self) -> None:
        self._crowd = Crowd.create(self._mixed.changes.root, sharded=self._kind.sharded)

    def populate(self) -> None:
        mixed, hot = self._mixed, self._hot
        if not (
            mixed.perform(mixed.changes.populate()) and hot.perform(hot.changes.populate_hot())
        ):
            raise Stuck(f"the first files cannot be written: {self.totals().errors}")
        for application in self._applications:
            application.populate()

    def run(self, flat_out: bool = False) -> None:
        """Keep writing in the background. With `flat_out`, a write is always in flight."""
        self._mixed.set_pace(PACE_S)
        self._hot.changes.hot_writes = 64 if flat_out else 4
        self._hot.set_pace(0 if flat_out else 2 * PACE_S)
        for application in self._applications:
            application.set_pace(PACE_S if flat_out else application.pace_s)

    def work(self, count: int) -> None:
        """Make `count` changes as quickly as possible, and return when they are synced."""
        self._mixed.owe(count)
        self._hot.owe(1 + count // 8)
        for application in self._applications:
            application.owe(1 + int(count * PACE_S / application.pace_s))
        for writer in self._all:
            writer.wait()

    def add_file(self, size: int) -> None:
        """Create one file of this size. The workload must be paused."""
        if not self._mixed.perform(self._mixed.changes.create("", size)):
            raise Stuck(f"a file cannot be created: {self.totals().errors[-1:]}")

    def add_late_files(self) -> None:
        """Create the files for `write_unsynced`, unless they exist."""
        if not self._late.perform(self._late_writes.populate()):
            raise Stuck(f"a file cannot be created: {self._late.errors[-1:]}")

    def write_unsynced(self) -> None:
        self._unsynced = self._late_writes.write_unsynced()

    def sync_late(self) -> None:
        """Sync what `write_unsynced` wrote. If that fails, a file may have old or new bytes."""
        while self._unsynced:
            self._late.perform(self._unsynced.pop())

    def write_for_heal(self) -> None:
        self._late.change()

    def read_late(self, root: str) -> list[str]:
        """Return what is wrong with the late files on another mount."""
        faults, errors = self._late_writes.read(root)
        self._late.errors += errors
        return faults

    def prune(self) -> None:
        """Keep the tree from growing in a long run. The workload must be paused."""
        self._mixed.perform(self._mixed.changes.prune())

    def separate_symlinks(self) -> None:
        """Follow the manual for links that GlusterFS cannot move. The workload must be paused."""
        if not self._mixed.perform(self._mixed.changes.separate_symlinks()):
            raise Stuck(f"a symbolic link cannot be replaced: {self.totals().errors[-1:]}")

    def pause(self) -> None:
        """Finish the current changes, and close all files."""
        _pause(self._all)

    def stop_applications(self) -> None:
        _pause(self._applications)

    def move_to(self, root: str) -> None:
        """Continue on another mount. The workload must be paused."""
        for writer in self._writers:
            writer.changes.root = root
        for application in self._applications:
            application.root = root

    def set_moving(self, files_are_moving: bool) -> None:
        """Mark the start or the end of a rebalance."""
        self._mixed.files_are_moving = files_are_moving

    def start_recording(self) -> None:
        self._promised = self._promises()
        for writer in self._writers:
            writer.start_recording()

    def stop_recording(self) -> int:
        """Return a number that stands for all the states since `start_recording`."""
        pairs = zip(self._promised, self._promises(), strict=True)
        promises = [Promise(first.acknowledged, last.begun) for first, last in pairs]
        self._recordings.append(Recording([w.stop_recording() for w in self._writers], promises))
        return len(self._recordings) - 1

    def list_names(self, root: str) -> set[str]:
        return list_names(root, HIDDEN)

    def read_at(self, root: str, places: Sequence[tuple[str, int]]) -> None:
        """Read a byte of each file at its offset. `inspect` reports the files that cannot be read."""
        for path, offset in places:
            with contextlib.suppress(OSError), open(f"{root}/{path}", "rb", buffering=0) as file:
                os.pread(file.fileno(), 1, offset)

    def unlisted_at_top(self, root: str) -> list[str]:
        """Return the names at the top that a listing lacks. This looks no name up."""
        tops = {w.changes.top for w in self._writers if w.changes.top in w.changes.tree}
        tops.update(path for path in self._crowd.entries if "/" not in path)
        return [f"{name!r} is not listed" for name in sorted(tops - set(os.listdir(root)))]

    def inspect(
        self, root: str, recording: int | None = None, names: Collection[str] = ()
    ) -> tuple[Tree, list[str]]:
        """Read a mount, and compare it with a recording or with the paused workload.

        The model's files and `names` are first opened by name, because a listing can heal them.
        """
        known = {path for writer in self._writers for path in writer.changes.tree}
        known.update(self._crowd.entries)
        unlisted = read_by_name(root, sorted(known.union(names)))
        found, errors = read_tree(root, HIDDEN)
        faults = [f"{path!r} cannot be read: {error}" for path, error in sorted(errors.items())]
        faults += [
            f"{path!r} gave {got if isinstance(got, str) else 'other bytes'} before it was listed"
            for path, got in unlisted.items()
            if path in found and got != found[path].content
        ]
        tops = [w.changes.top for w in self._writers] + [a.name for a in self._applications]
        surplus = [path for path in found if path.partition("/")[0] not in tops]
        surplus = [path for path in surplus if path not in self._crowd.entries]
        faults += self._crowd.faults(found)
        if recording is None:
            states = Recording([[w.changes.tree] for w in self._writers], self._promises())
            surplus += [p for each in self._applications for p in each.leftovers() if p in found]
        else:
            states = self._recordings[recording]
        faults += [f"{path!r} should not exist" for path in surplus]
        for writer, history in zip(self._writers, states.histories, strict=True):
            faults += self._differences(writer, _below(found, writer.changes.top), history)
        for application, promise in zip(self._applications, states.promises, strict=True):
            faults += application.faults(_below(found, application.name), promise)
        return found, faults

    def _differences(self, writer: Writer, found: Tree, history: list[Tree]) -> list[str]:
        """Compare a tree with the model, and label the differences that a limit could cause."""
        if not (faults := model.differences(found, history, writer.failed)):
            return []
        appends = [change for effect, change in writer.while_moving if effect is Effect.APPEND]
        others = [change for effect, change in writer.while_moving if effect is not Effect.APPEND]
        stripe_bytes = fragments.CHUNK * self._kind.data_bricks
        labels = {
            limits.EARLIER: excuses.undone(found, history[-1], others),
            limits.TWICE: excuses.repeated(found, history[-1], appends),
            limits.TORN: excuses.torn(found, writer.failed if stripe_bytes else [], stripe_bytes),
        }
        return [limits.labelled(fault, labels) for fault in faults]

    def _promises(self) -> list[Promise]:
        return [application.promise for application in self._applications]

    def renamed_while_moving(self) -> set[str]:
        changes = (change for effect, change in self._mixed.while_moving if effect is Effect.NAMES)
        return {path for change in changes for path in change.paths()}

    def linked_paths(self) -> set[str]:
        """Return all names that hard-linked files have ever had."""
        linked = self._mixed.changes.linked
        return {path for one in self._mixed.records if one.inodes & linked for path in one.paths}

    def interrupted_paths(self) -> set[str]:
        return {path for writer in self._writers for one in writer.failed for path in one.paths()}

    def totals(self) -> Totals:
        return Totals(
            sum(record.succeeded for writer in self._writers for record in writer.records),
            sum(len(promise.acknowledged) for promise in self._promises()),
            [error for writer in self._all for error in writer.errors],
            [fault for writer in self._writers for fault in writer.wrong_reads],
        )


def _pause(writers: Sequence[Paced]) -> None:
    for writer in writers:
        writer.set_pace(None)
    for writer in writers:
        writer.wait()
        writer.close()


def _below(tree: Tree, top: str) -> Tree:
    return {path: entry for path, entry in tree.items() if path.partition("/")[0] == top}


class Workloads(BaseManager):
    """Creates workloads in the client's process, and forwards calls to them."""


Workloads.register("Workload", Workload)
AUTHKEY = b"integrity"
"""It need not be secret, because the socket is in a directory that only root can enter."""


def serve() -> None:
    os.umask(0o022)
    programs.in_own_process()
    Workloads(sys.argv[1], AUTHKEY).get_server().serve_forever()
