"""A client that writes continuously, times each write, and can verify what was acknowledged."""

import contextlib
import os
import threading
import time
from collections.abc import Iterator
from pathlib import Path

from bench.rig.sides import NotDone

INTERVAL_S, FINISH_S = 0.1, 120.0
BLOCK_BYTES = 4096
JOURNAL = "journal"


class Writer(threading.Thread):
    """Alternately appends to a file that stays open, and creates a new file. Each write is synced."""

    def __init__(self, mount: Path) -> None:
        super().__init__(daemon=True)
        self._mount = mount
        self._stop_requested = threading.Event()
        self._acknowledged: list[tuple[str, int, bytes]] = []
        self.durations_s: list[float] = []
        self.errors: list[str] = []

    def run(self) -> None:
        with open(self._mount / JOURNAL, "wb", buffering=0) as journal:
            number = 0
            while not self._stop_requested.wait(INTERVAL_S):
                with self._timed(JOURNAL):
                    self._write(journal.fileno(), JOURNAL, number * BLOCK_BYTES)
                name = f"file{number}"
                with self._timed(name), open(self._mount / name, "wb", buffering=0) as file:
                    self._write(file.fileno(), name, 0)
                number += 1

    def finish(self) -> None:
        self._stop_requested.set()
        self.join(FINISH_S)
        if self.is_alive():
            raise NotDone(f"a write has not returned after {FINISH_S:g} s")

    def missing_in(self, directory: Path) -> list[str]:
        """List the acknowledged writes that a mount or a brick does not have."""
        return [
            f"{directory / name} lacks the acknowledged block at offset {offset}"
            for name, offset, data in self._acknowledged
            if _read(directory / name, offset) != data
        ]

    def _write(self, descriptor: int, name: str, offset: int) -> None:
        data = os.urandom(BLOCK_BYTES)
        os.pwrite(descriptor, data, offset)
        os.fsync(descriptor)
        self._acknowledged.append((name, offset, data))

    @contextlib.contextmanager
    def _timed(self, name: str) -> Iterator[None]:
        began = time.monotonic()
        try:
            yield
        except OSError as error:
            self.errors.append(f"writing {name} failed: {error.strerror}")
        self.durations_s.append(time.monotonic() - began)


def _read(path: Path, offset: int) -> bytes | None:
    try:
        with open(path, "rb") as file:
            return os.pread(file.fileno(), BLOCK_BYTES, offset)
    except OSError:
        return None
