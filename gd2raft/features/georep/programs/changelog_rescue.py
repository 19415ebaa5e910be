"""Saves the changelogs that a brick overwrites before the worker has read them."""

from __future__ import annotations

import contextlib
import ctypes
import os
import select
import threading
from typing import BinaryIO

from .changelog_files import CHANGELOGS

HOLD_S = 1.0
RECENT_FILES, OVERWRITTEN_MAX = 3, 100
IN_CREATE = 0x100


class Rescue:
    """Keeps the brick's latest changelogs open, so that they can be read after an overwrite.

    A brick closes its changelog whenever an option changes. If it has already closed one in that
    second, the new file replaces the old one.
    """

    def __init__(self, brick: str) -> None:
        self._path = f"{brick}/{CHANGELOGS}/CHANGELOG"
        self._lock = threading.Lock()
        self._recent: list[BinaryIO] = []
        self._overwritten: list[tuple[os.stat_result, bytes]] = []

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
                            self._overwritten.append((status, content))
            del self._overwritten[:-OVERWRITTEN_MAX]
            current = os.stat(self._path)
            if not any(os.path.samestat(current, os.fstat(f.fileno())) for f in self._recent):
                self._recent.append(open(self._path, "rb"))  # noqa: SIM115
            if len(self._recent) > RECENT_FILES:
                self._recent.pop(0).close()

    def overwritten(self, since: float, until: float) -> list[tuple[os.stat_result, bytes]]:
        """Return the changelogs that were overwritten between two times, oldest first."""
        self.hold()
        with self._lock:
            return [old for old in self._overwritten if since <= old[0].st_ctime <= until]
