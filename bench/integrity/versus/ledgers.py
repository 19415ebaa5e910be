"""Files to which programs write numbered lines, and sync each one."""

import contextlib
import itertools
import os
from pathlib import Path
from typing import TextIO

from bench.integrity.pacing import Paced

LINE_BYTES = 32


def line(number: int) -> bytes:
    return f"line {number}".ljust(LINE_BYTES - 1).encode() + b"\n"


class Ledger:
    """A line has its own offset, because O_APPEND is not atomic across GlusterFS's clients."""

    def __init__(self, path: str) -> None:
        self.path = path
        self.synced: list[int] = []
        self._numbers = itertools.count()

    def write_line(self, fd: int) -> None:
        number = next(self._numbers)
        os.pwrite(fd, line(number), number * LINE_BYTES)
        os.fsync(fd)
        self.synced.append(number)

    def faults(self, root: str) -> list[str]:
        try:
            found = Path(root, self.path).read_bytes()
        except OSError as error:
            return [f"{self.path!r} cannot be read: {error.strerror}"]
        lost = [n for n in self.synced if not found.startswith(line(n), n * LINE_BYTES)]
        return [f"{self.path!r} lacks {len(lost)} synced lines"] if lost else []


class Keeper(Paced):
    """The only writer of a ledger. Its mount therefore keeps the file's lock between two lines."""

    def __init__(self, root: str, path: str, journal: TextIO) -> None:
        super().__init__(journal)
        self.ledger = Ledger(path)
        self._file = Path(root, path)
        self._file.touch()
        self._fd: int | None = None

    def change(self) -> bool:
        try:
            if self._fd is None:
                self._fd = os.open(self._file, os.O_RDWR)
            self.ledger.write_line(self._fd)
        except OSError as error:
            self.errors.append(f"write a line to {self.ledger.path!r}: {error.strerror}")
            self.note(f"write a line to {self.ledger.path!r}", str(error.strerror))
            return False
        return True

    def close(self) -> None:
        if self._fd is not None:
            with contextlib.suppress(OSError):
                os.close(self._fd)
            self._fd = None
