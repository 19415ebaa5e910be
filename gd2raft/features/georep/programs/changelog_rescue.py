"""Saves the changelogs that a brick overwrites before the worker has read them."""

from __future__ import annotations

import contextlib
import ctypes
import os
import select
import threading
from pathlib import Path
from typing import BinaryIO

from .changelog_files import CHANGELOGS

HOLD_S = 1.0
RECENT_FILES, OVERWRITTEN_MAX = 3, 100
IN_CREATE = 0x100


class Rescue:
    """Keeps the brick's latest changelogs open, so that they can be read after an overwrite.

    A brick closes its changelog whenever an option changes. If it has already closed one in that
    second, the new file replaces the old one. The old contents are then saved in `directory`, under
    the time of the overwrite, because the same command may also restart the worker.
    """

    def __init__(self, brick: str, directory: Path) -> None:
        self._path = f"{brick}/{CHANGELOGS}/CHANGELOG"
        self._lock = threading.Lock()
        self._recent: list[BinaryIO] = []
        self._directory = directory

    def run(self) -> None:
        """Hold each changelog as soon as it is created. Without inotify, short ones are missed."""
        libc = ctypes.CDLL(None)
        events = libc.inotify_init1(os.O_CLOEXEC)
        libc.inotify_add_watch(events, os.fsencode(os.path.dirname(self._path)), IN_CREATE)
        while True:
            self.hold()
            if select.select([events] if events >= 0 else [], [], [], HOLD_S)[0]:
                os.read(events, 4096)

    def hold(self) -> None:
        """Open the changelog that the brick is writing, and save those that have lost their name."""
        with self._lock, contextlib.suppress(FileNotFoundError):
            for file in list(self._recent):
                if not (status := os.fstat(file.fileno())).st_nlink:
                    self._recent.remove(file)
                    with file:
                        if (content := file.read()).partition(b"\n")[2]:
                            self._save(status, content)
            current = os.stat(self._path)
            if not any(os.path.samestat(current, os.fstat(f.fileno())) for f in self._recent):
                self._recent.append(open(self._path, "rb"))  # noqa: SIM115
            if len(self._recent) > RECENT_FILES:
                self._recent.pop(0).close()

    def overwritten(self, since: float, until: float) -> dict[tuple[int, int], bytes]:
        """Return the changelogs that were overwritten in a period, by inode and time, oldest first."""
        self.hold()
        found = {}
        with self._lock:
            for path in self._saved():
                overwritten_ns, modified_ns, inode = map(int, path.name.split("."))
                if since <= overwritten_ns / 1e9 <= until:
                    found[inode, modified_ns] = path.read_bytes()
        return found

    def _saved(self) -> list[Path]:
        return sorted(self._directory.glob("[0-9]*"))

    def _save(self, status: os.stat_result, content: bytes) -> None:
        with contextlib.suppress(OSError):  # The reader reports a changelog that is missing.
            self._directory.mkdir(mode=0o700, exist_ok=True)
            with (draft := self._directory / "new").open("wb") as file:
                file.write(content)
                file.flush()
                os.fsync(file.fileno())
            earlier = self._saved()
            draft.replace(
                self._directory / f"{status.st_ctime_ns}.{status.st_mtime_ns}.{status.st_ino}"
            )
            for old in earlier[:-OVERWRITTEN_MAX]:
                old.unlink()
