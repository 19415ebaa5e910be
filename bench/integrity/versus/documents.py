"""A program that saves a document by renaming, and one that reads it through another mount."""

from __future__ import annotations

import os
from collections.abc import Callable
from pathlib import Path
from typing import TextIO

from bench.integrity.pacing import Paced
from bench.integrity.versus.contest import line

SUBDIRECTORY = "stacks/blog/data"
NEIGHBOURS = 20
"""Each parent has this many other names, so that self-heal does not get there at once."""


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
    """It is saved through `subdirectory`, a mount of SUBDIRECTORY, and read through `root`."""

    def __init__(self, root: str, subdirectory: str, journal: TextIO) -> None:
        self._root, self._directory = root, Path(subdirectory)
        self._saved = self._begun = 0
        self._wrong_reads: list[str] = []
        self._save()
        self.saver = Repeated("save the document", self._save, journal)
        self.reader = Repeated("read the document", self._read, journal)

    def _save(self) -> None:
        self._begun += 1
        with (draft := self._directory / "draft").open("wb", buffering=0) as file:
            file.write(line(self._begun))
            os.fsync(file.fileno())
        draft.rename(self._directory / "document")
        self._saved = self._begun

    def _read(self) -> None:
        """A client's cache may return any earlier version, but nothing else."""
        self._wrong_reads += self._unless_since(1, self._root)

    def _unless_since(self, version: int, root: str) -> list[str]:
        found = Path(root, SUBDIRECTORY, "document").read_bytes()
        is_right = found in map(line, range(version, self._begun + 1))
        return [] if is_right else [f"the document has {found[:12]!r} after save {self._saved}"]

    def faults(self, root: str) -> list[str]:
        try:
            return self._wrong_reads + self._unless_since(self._saved, root)
        except OSError as error:
            return [*self._wrong_reads, f"the document cannot be read: {error.strerror}"]
