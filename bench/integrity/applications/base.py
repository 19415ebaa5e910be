"""What all applications share: the list of acknowledged commits, and the verdict."""

import os
import sqlite3
import stat
import tempfile
from abc import abstractmethod
from pathlib import Path
from typing import ClassVar, NamedTuple, TextIO

from bench.integrity.applications.programs import Failed, Programs
from bench.integrity.pacing import Paced
from bench.integrity.tree import Tree

ERRORS = (Failed, OSError, sqlite3.Error)


class Promise(NamedTuple):
    """A copy must have all `acknowledged` commits, and none with a number above `begun`."""

    acknowledged: frozenset[int]
    begun: int


class Application(Paced):
    """Makes numbered commits below the directory `name` of the mount at `root`."""

    name: ClassVar[str]
    pace_s: ClassVar[float]

    def __init__(self, root: str, journal: TextIO, programs: Programs) -> None:
        super().__init__(journal)
        self.root = root
        self.promise = Promise(frozenset(), 0)
        self._programs = programs

    @abstractmethod
    def create(self) -> None:
        """Create the empty database."""

    @abstractmethod
    def commit(self, number: int) -> None:
        """Return when the application has called this commit durable."""

    @abstractmethod
    def verify(self, copy: Path) -> set[int]:
        """Run the application's own check on a copy of its directory, and return its commits."""

    def leftovers(self) -> list[str]:
        """Return the paths that must not exist while the application is paused."""
        return []

    @property
    def directory(self) -> Path:
        return Path(self.root, self.name)

    def populate(self) -> None:
        """Create the database and sync it, because not every application syncs its first files."""
        self.create()
        self._programs.run("find", str(self.directory), "-exec", "sync", "{}", "+")

    def change(self) -> bool:
        number, failure = self.promise.begun + 1, ""
        self.promise = self.promise._replace(begun=number)
        try:
            self.commit(number)
            self.promise = Promise(self.promise.acknowledged | {number}, number)
        except ERRORS as error:
            failure = str(error)
            self.errors.append(f"{self.name} commit {number}: {failure}")
            self.close()
        self.note(f"{self.name} commit {number}", failure)
        return not failure

    def faults(self, found: Tree, promise: Promise) -> list[str]:
        """Judge the bytes that a mount showed.

        The check runs on a local copy, because recovery writes, and a snapshot is read-only.
        """
        with tempfile.TemporaryDirectory(prefix="gd2-application-") as scratch:
            os.chmod(scratch, 0o711)
            _write_out(found, Path(scratch))
            try:
                commits = self.verify(Path(scratch, self.name))
            except ERRORS as error:
                return [f"{self.name} fails its own check: {error}"]
        faults = []
        if lost := sorted(promise.acknowledged - commits):
            faults.append(f"{self.name} has lost the acknowledged commits {lost}")
        if later := sorted(number for number in commits if number > promise.begun):
            faults.append(f"{self.name} has the later commits {later}")
        return faults


def _write_out(tree: Tree, root: Path) -> None:
    for path, entry in sorted(tree.items()):
        if stat.S_ISDIR(entry.mode):
            (root / path).mkdir(mode=0o700)
        else:
            (root / path).write_bytes(entry.content)
