"""Finds the files whose contents changed without a record, as after `fallocate` or a punched hole.

The marker xlator notes the time of every change on the file and on all directories above it, so
only the directories that have changed need to be listed.
"""

from __future__ import annotations

import contextlib
import os
import stat
import time
from collections.abc import Callable, Iterator

from .brick_files import Brick

PAUSE_FACTOR = 20
"""A search is followed by a pause that is this many times as long, which limits its cost."""


class Unlogged:
    def __init__(self, brick: Brick, xattr_prefix: str, note: Callable[..., None]) -> None:
        self._brick, self._note = brick, note
        self._xtime = f"{xattr_prefix.rpartition('.')[0]}.xtime"
        self._searched = self._read_until = 0
        self._not_before = 0.0
        self._compared: dict[str, float] = {}
        """When the data records of each file were last read. Its earlier changes are being sent."""

    def records(self, start: int, end: int, written: set[str]) -> list[str]:
        """Return the gfids to add to the changelogs of a period, which name the files `written`."""
        if not self._read_until or start > self._read_until + 1:
            self._searched = start  # Another brick, or an earlier worker, has sent the rest.
        self._read_until = end
        self._compared.update(dict.fromkeys(written, time.time()))
        if end <= self._searched or (began := time.monotonic()) < self._not_before:
            return []
        changed = self._changed(self._brick.path, self._searched, end)
        found = [gfid for gfid, moment in changed if moment >= self._compared.get(gfid, 0)]
        self._compared = {gfid: at for gfid, at in self._compared.items() if at >= end}
        self._searched = end
        self._not_before = began + (time.monotonic() - began) * PAUSE_FACTOR
        if found:
            self._note(unlogged=end)
        return found

    def _changed(self, top: str, since: int, until: int) -> Iterator[tuple[str, float]]:
        pending = [top]
        while pending:
            with contextlib.suppress(OSError):
                directory = pending.pop()
                if int.from_bytes(os.getxattr(directory, self._xtime)[:4], "big") < since:
                    continue
                for path, status in _listing(directory):
                    name = path.removeprefix(top)
                    if stat.S_ISDIR(status.st_mode) and not name.startswith("/.glusterfs"):
                        pending.append(path)
                    elif stat.S_ISREG(status.st_mode) and since <= status.st_mtime < until:
                        gfid = self._brick.gfid_at(name)
                        if gfid and status.st_size and self._brick.status(gfid):
                            yield gfid, status.st_mtime


def _listing(directory: str) -> Iterator[tuple[str, os.stat_result]]:
    with os.scandir(directory) as entries:
        for entry in entries:
            with contextlib.suppress(FileNotFoundError):
                yield entry.path, entry.stat(follow_symlinks=False)
