"""The programs that use one volume through several mounts, and the harm that they suffer.

They run outside the machines, so that what a client was promised survives its power cut. Like the
other workloads, they need a process that starts no commands.
"""

import contextlib
import os
import re
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import TextIO

from bench.integrity import model
from bench.integrity.changes import DIRECTORIES, Changes, Steps
from bench.integrity.pacing import DEADLINE_S, Paced, Stuck
from bench.integrity.tree import Tree, read_entry, read_tree
from bench.integrity.versus.contest import Contender, Contest
from bench.integrity.versus.documents import SUBDIRECTORY, Document, Documents, Race, Repeated
from bench.integrity.versus.ledgers import Keeper
from bench.integrity.versus.records import (
    BYTES,
    CALLS,
    LOCKS,
    NAMES,
    OTHER,
    RACES,
    READS,
    SAVES,
    SPOILED,
)
from bench.integrity.versus.space import LargeFiles
from bench.integrity.volume_types import VolumeType
from bench.integrity.workload import HIDDEN
from bench.integrity.writer import Writer
from bench.rig.waiting import wait_for

PACE_S = 0.7
KEPT_LEDGERS, KEEPER_PACE_S = 16, 0.3
"""A mount gives up the lock of a dispersed file after a second without a write."""
NEW_FILES = 8
SAMPLED = DIRECTORIES[:2]
"""A lookup can heal a name and so hide a fault. The first reading therefore spares the others."""


class SmallChanges(Changes):
    """The mixed workload without large files, next to old files that nobody changes."""

    def fill(self, old_files: int) -> Steps:
        old = [f"{self.top}/{DIRECTORIES[n % len(DIRECTORIES)]}/old{n}" for n in range(old_files)]
        for path in (self.top, *(f"{self.top}/{name}" for name in (*DIRECTORIES, "moving"))):
            yield self._mkdir(path)
        for path in (*old, f"{self.top}/moving/inside"):
            yield self._create(path, 5000)
        self.frozen |= set(old)
        for _ in range(NEW_FILES):
            yield from self.create("")

    def change_large(self, _: str) -> Steps:
        yield from self.create("")

    def change_names(self) -> Steps:
        """Change every directory. No file is synced, so a brick's journal stays in memory."""
        for directory in DIRECTORIES:
            yield self._symlink(f"{self.top}/{directory}/new{next(self.numbers)}", "target")
        for path in self._small_files()[:NEW_FILES]:
            yield from self.rename(path)


class Client:
    def __init__(self, changes: SmallChanges, contest: Contest, journal: TextIO) -> None:
        self.changes = changes
        self.writer = Writer(changes, changes.mixed, journal)
        self.contender = Contender(changes.top, changes.root, contest, journal)
        self.programs = (self.writer, self.contender)
        self.errors_at_death: list[str] | None = None

    def errors(self) -> list[str]:
        if self.errors_at_death is not None:
            return self.errors_at_death
        return self.writer.errors + self.contender.errors

    def uncertain(self) -> set[str]:
        return {path for change in self.writer.failed for path in change.paths()}

    def right_paths(self, found: Tree) -> set[str]:
        wanted = self.changes.tree
        paths = (wanted.keys() & found.keys()) - self.uncertain()
        return {path for path in paths if found[path][1:5] == wanted[path][1:5]}

    def differences(self, found: Tree) -> list[str]:
        own = {p: entry for p, entry in found.items() if p.partition("/")[0] == self.changes.top}
        return model.differences(own, [self.changes.tree], self.writer.failed)


class Clients:
    """Each client changes a tree of its own and takes part in the contest.

    The last of the `roots` is on a machine that never fails, as is `subdirectory`.
    """

    def __init__(
        self,
        roots: Sequence[str],
        subdirectory: str,
        seed: str,
        journal: str,
        kind: VolumeType,
        old_files: int,
    ) -> None:
        log = open(journal, "a", buffering=1)  # noqa: SIM115 (it is open until the process exits)
        self._log = log
        self._keepers: list[Keeper] = []
        self._contest = Contest()
        self._contest.create(roots[-1])
        self._documents = Documents(roots[-1], subdirectory, log)
        self._last_saved = Document(Path(roots[-1], SUBDIRECTORY), "last-saved")
        self._last_saved.save()
        self._last_draft = Repeated("write the last draft", self._last_saved.write_draft, log)
        self._last_rename = Repeated("rename the last draft", self._last_saved.rename_draft, log)
        self._race = Race(roots[0], roots[-1], log)
        self._large = LargeFiles(roots[-1])
        self._all = [
            Client(SmallChanges(root, f"client{n}", f"{seed}/{n}", kind), self._contest, log)
            for n, root in enumerate(roots)
        ]
        self._were_right: set[str] = set()
        for client in self._all:
            if not client.writer.perform(client.changes.fill(old_files)):
                raise Stuck(f"the first files cannot be written: {client.errors()}")
            self._were_right |= client.right_paths(_by_name(roots[-1], client.changes.frozen))

    def _alive(self) -> list[Client]:
        return [client for client in self._all if client.errors_at_death is None]

    def run(self, holder: int | None = None) -> None:
        """Start all programs. The client `holder` first takes the lock, and keeps it."""
        if holder is not None:
            contender = self._all[holder].contender
            contender.keeps_lock = True
            contender.set_pace(PACE_S)
            wait_for("the lock is granted", lambda: contender in self._contest.holders, every=0.1)
        for client in self._alive():
            for program in client.programs:
                program.set_pace(PACE_S)
        self._documents.saver.set_pace(PACE_S)
        self._documents.reader.set_pace(PACE_S / 3)

    def keep_ledgers(self, number: int) -> None:
        """Let that client write to files of its own, so that a break meets a write to each."""
        root = self._all[number].changes.root
        self._keepers = [Keeper(root, f"ledger{n}", self._log) for n in range(KEPT_LEDGERS)]
        for keeper in self._keepers:
            keeper.owe(8)
            keeper.set_pace(KEEPER_PACE_S)
        for keeper in self._keepers:
            keeper.wait()

    def work(self, turns: int) -> None:
        """Wait until each running writer has tried this many more changes."""
        goals = {client.writer: len(client.writer.records) + turns for client in self._alive()}
        wait_for(
            "the clients continue",
            lambda: all(len(writer.records) >= goal for writer, goal in goals.items()),
            DEADLINE_S,
            every=0.2,
        )

    def work_exactly(self, turns: int) -> None:
        """Let each program make this many changes and no more, so that the seed decides the files."""
        for program in self._programs():
            program.owe(turns)
        self.pause()

    def race(self) -> None:
        self._race.run()

    def _programs(self) -> list[Paced]:
        programs: list[Paced] = [program for client in self._all for program in client.programs]
        return [*programs, *self._keepers, self._documents.saver, self._documents.reader]

    def pause(self) -> None:
        programs = self._programs()
        for program in programs:
            program.set_pace(None)
        for program in programs:
            program.wait()
        for program in programs:
            program.close()

    def write_last_draft(self) -> None:
        self._last_draft.change()

    def change_names(self) -> None:
        """Rename files and the last draft, without any sync."""
        for client in self._alive():
            client.writer.perform(client.changes.change_names())
        if not self._last_draft.errors:
            self._last_rename.change()

    def read_some_old_files(self) -> None:
        """Read half of the old files, which makes the mount create them on a new brick."""
        for client in self._all:
            paths = [p for p in client.changes.frozen if os.path.dirname(p).endswith(SAMPLED)]
            _by_name(client.changes.root, paths)

    def add_ballast(self) -> None:
        self._large.add_ballast()

    def delete_ballast(self, root: str) -> None:
        self._large.delete_ballast(root)

    def lose(self, numbers: Sequence[int]) -> None:
        """Stop counting the errors and the lock of clients that are about to lose power."""
        for client in (self._all[number] for number in numbers):
            client.errors_at_death = client.errors()
            for program in client.programs:
                program.set_pace(None)
            self._contest.dead.add(client.contender)

    def sample(self, root: str) -> None:
        """Remember which files of some directories are right in a mount."""
        for client in self._all:
            paths = [p for p in client.changes.tree if os.path.dirname(p).endswith(SAMPLED)]
            self._were_right |= client.right_paths(_by_name(root, paths))

    def changes(self) -> int:
        made = sum(record.succeeded for client in self._all for record in client.writer.records)
        return made + len(self._contest.ledger.synced)

    def harm(self, root: str) -> dict[str, list[str]]:
        """Open every file of a fresh mount by name, then list it, and return the harm by kind."""
        named = _by_name(root, (p for c in self._all for p in {*c.changes.tree, *c.uncertain()}))
        right = {path for client in self._all for path in client.right_paths(named)}
        documents = [*self._documents.all, *self._race.documents]
        with contextlib.suppress(OSError):  # That counts as an undone save.
            self._last_saved.read(root)
        savers = [self._documents.saver, self._race.drafter, self._race.saver]
        savers += [self._last_draft, self._last_rename]
        found = {
            NAMES: [],
            BYTES: self._contest.ledger.faults(root)
            + [fault for keeper in self._keepers for fault in keeper.ledger.faults(root)]
            + [fault for each in documents for fault in (*each.wrong_reads, *each.faults(root))]
            + self._last_saved.wrong_reads
            + self._large.faults(root)
            + [f for c in self._all for f in c.writer.wrong_reads],
            CALLS: [error for client in self._all for error in client.errors()]
            + [error for saver in savers for error in saver.errors]
            + [error for keeper in self._keepers for error in keeper.errors]
            + self._large.errors,
            READS: self._documents.reader.errors + self._race.first_reader.errors,
            RACES: self._race.second_reader.errors,
            SAVES: self._last_saved.faults(root),
            LOCKS: self._contest.granted_twice,
            SPOILED: [f"{path!r} was right before" for path in sorted(self._were_right - right)],
        }
        listed, errors = read_tree(root, HIDDEN)
        found[OTHER] = [f"{path!r} is listed, but: {error}" for path, error in errors.items()]
        faults = {f for c in self._all for tree in (named, listed) for f in c.differences(tree)}
        for fault in sorted(faults):
            found[_kind_of(fault)].append(fault)
        return {kind: faults for kind, faults in found.items() if faults}


def _by_name(root: str, paths: Iterable[str]) -> Tree:
    """Read the paths without listing a directory. One that cannot be read is left out."""
    found: Tree = {}
    for path in sorted(paths):
        with contextlib.suppress(OSError):
            found[path] = read_entry(f"{root}/{path}")
    return found


def _kind_of(fault: str) -> str:
    if re.search("is missing$|is lost under both names", fault):
        return NAMES
    return BYTES if re.search(r"\d (wrong )?bytes", fault) else OTHER
