"""A program that saves documents by renaming, and one that reads them through another mount."""

import itertools
import os
import threading
import time
from collections.abc import Callable
from pathlib import Path
from typing import TextIO

from bench.integrity.pacing import Paced
from bench.integrity.versus.ledgers import line

SUBDIRECTORY = "stacks/blog/data"
NEIGHBOURS = 20
"""Each parent has this many other names, so that self-heal does not get there at once."""
DOCUMENTS = 10
CACHED_S = 2.1
"""The kernel keeps a name for a second, and may have got it from GlusterFS's cache of a second."""
RACES_COUNT = 40
RACE_INTERVAL_S = 17 / RACES_COUNT
RACE_S = 0.25
"""The time between the two reads of a race."""


def create_subdirectory(root: str) -> None:
    for parent in reversed(Path(SUBDIRECTORY).parents[:-1]):
        Path(root, parent).mkdir()
        for number in range(NEIGHBOURS):
            Path(root, parent, str(number)).touch()
    Path(root, SUBDIRECTORY).mkdir()


class Repeated(Paced):
    def __init__(self, what: str, action: Callable[[], None], journal: TextIO) -> None:
        super().__init__(journal)
        self._what, self._action = what, action

    def change(self) -> bool:
        try:
            self._action()
        except OSError as error:
            self.errors.append(f"{self._what}: {error.strerror}")
            self.note(self._what, str(error.strerror))
            return False
        self.note(self._what, "")
        return True

    def close(self) -> None:
        """No file stays open."""


class Document:
    """A file in SUBDIRECTORY, which is saved through the mount that shows that as `directory`."""

    def __init__(self, directory: Path, name: str) -> None:
        self.wrong_reads: list[str] = []
        self.in_use = threading.Lock()
        self.read_at = 0.0
        self._directory = directory
        self._name = name
        self._saved = 0
        self._begun = 0

    def save(self) -> None:
        self.write_draft()
        self.rename_draft()

    def write_draft(self) -> None:
        self._begun += 1
        with (self._directory / f"{self._name}.draft").open("wb", buffering=0) as file:
            file.write(line(self._begun))
            os.fsync(file.fileno())

    def rename_draft(self) -> None:
        (self._directory / f"{self._name}.draft").rename(self._directory / self._name)
        self._saved = self._begun

    def read(self, root: str) -> None:
        """Read it. A client's cache may return any earlier version, but nothing else."""
        self.wrong_reads += self._unless_since(1, root)

    def faults(self, root: str) -> list[str]:
        try:
            return self._unless_since(self._saved, root)
        except OSError as error:
            return [f"{self._name} cannot be read: {error.strerror}"]

    def _unless_since(self, version: int, root: str) -> list[str]:
        found = Path(root, SUBDIRECTORY, self._name).read_bytes()
        is_right = found in map(line, range(version, self._begun + 1))
        return [] if is_right else [f"{self._name} has {found[:12]!r} after save {self._saved}"]


class Documents:
    """They are saved through `directory` and read through `root`, one after the other.

    A read fails by chance if the mount has cached a file that has just been replaced. The reader
    avoids that race, so that each of its failures is the work of a fault. `Race` measures the race.
    """

    def __init__(self, root: str, directory: str, journal: TextIO) -> None:
        self._root = root
        self.all = [Document(Path(directory), f"document{n}") for n in range(DOCUMENTS)]
        for document in self.all:
            document.save()
        self._to_save = itertools.cycle(self.all)
        self._to_read = itertools.cycle(self.all)
        self.saver = Repeated("save a document", self._save, journal)
        self.reader = Repeated("read a document", self._read, journal)

    def _save(self) -> None:
        document = next(self._to_save)
        with document.in_use:
            document.save()

    def _read(self) -> None:
        document = next(self._to_read)
        _sleep_until(document.read_at + CACHED_S)
        with document.in_use:
            try:
                document.read(self._root)
            finally:
                document.read_at = time.monotonic()


class Race:
    """One mount reads a document, another one saves it, and the first one reads it again.

    The second read fails if the clock's second has changed in between. The races therefore begin
    at evenly spread fractions of a second, which keeps chance out of the count. The draft is
    written beforehand, because the reader's cache can expire during a slow sync.
    """

    def __init__(self, saving_root: str, reading_root: str, journal: TextIO) -> None:
        self.documents: list[Document] = []
        self._directory = Path(saving_root, SUBDIRECTORY)
        self.drafter = Repeated("write before a race", lambda: self._current.write_draft(), journal)
        self.saver = Repeated("save in a race", lambda: self._current.rename_draft(), journal)
        self.first_reader = Repeated("read before a race", self._read, journal)
        self.second_reader = Repeated("read in a race", self._read, journal)
        self._reading_root = reading_root

    def run(self) -> None:
        self.documents = [Document(self._directory, f"raced{n}") for n in range(DOCUMENTS)]
        for document in self.documents:
            self._current = document
            self.drafter.change()
            self.saver.change()
        began = time.monotonic()
        for number in range(RACES_COUNT):
            self._current = self.documents[number % DOCUMENTS]
            self.drafter.change()
            _sleep_until(began + number * RACE_INTERVAL_S)
            self.first_reader.change()
            read_at = time.monotonic()
            self.saver.change()
            _sleep_until(read_at + RACE_S)
            self.second_reader.change()

    def _read(self) -> None:
        self._current.read(self._reading_root)


def _sleep_until(moment: float) -> None:
    time.sleep(max(0.0, moment - time.monotonic()))
