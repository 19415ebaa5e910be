"""Finds the files whose contents changed without a record, as after `fallocate` or a punched hole.

The marker xlator notes the time of every change on the file and on all directories above it, so
only the directories that have changed need to be listed. It follows only one name of a file, and
that name may be gone before the search. Files whose names have changed are therefore examined by
their gfid, except those that a rename has replaced (see contested.py). As a last safeguard, a planned
failover searches the whole brick.

A rebalance can move a file before its old brick is searched, and the new copy shows no trace of the
change. During a rebalance, each file that arrives on a brick is therefore compared once.
"""

from __future__ import annotations

import contextlib
import math
import os
import stat
import struct
import time
from collections.abc import Callable, Iterable, Iterator

from .brick_files import Brick

PAUSE_FACTOR = 20
"""A search is followed by a pause that is this many times as long, which limits its cost."""
LOOK_BACK_S = 60
"""How far before the progress mark a worker begins, because its predecessor may have been pausing."""
WRITE_DELAY_S = 1.0
"""How long after a client has stamped a write with its time the brick usually performs it."""
SAME_TIME_S = 1e-5


class Unlogged:
    """Changes before the time `since` are not this session's to send."""

    def __init__(
        self, brick: Brick, xattr_prefix: str, note: Callable[..., None], since: int = 0
    ) -> None:
        self._brick, self._note, self._since = brick, note, since
        self._xtime = f"{xattr_prefix.rpartition('.')[0]}.xtime"
        self._searched = self._read_until = 0
        self._not_before = 0.0
        self._noted_pause: int | None = None
        self._compared: dict[str, float] = {}
        """When the data records of each file were last read. Its earlier changes are being sent."""

    def records(self, start: int, end: int, written: set[str], moves: bool = False) -> list[str]:
        """Return the gfids to add to the changelogs of a period, which name the files `written`.

        With `moves`, a rebalance may have brought files here.
        """
        if not self._read_until or start > self._read_until + 1:
            # Another brick, or an earlier worker, has sent the rest.
            self._searched = min(start, max(start - LOOK_BACK_S, self._since))
        self._read_until = end
        self._compared.update(dict.fromkeys(written, time.time()))
        if end <= self._searched or (began := time.monotonic()) < self._not_before:
            self._note_pause(self._searched if end > self._searched else 0)
            return []
        changed = _changed(self._brick, self._searched, end, self._is_marked, self._time_of_change)
        if moves:
            changed = _changed(
                self._brick, self._searched, math.inf, lambda _: True, _time_of_arrival
            )
        found = [gfid for gfid, moment in changed if moment >= self._compared.get(gfid, 0)]
        self._compared.update(dict.fromkeys(found if moves else (), time.time()))
        self._compared = {
            gfid: at for gfid, at in self._compared.items() if at >= end - LOOK_BACK_S
        }
        since, self._searched = self._searched, end
        self._not_before = began + (time.monotonic() - began) * PAUSE_FACTOR
        if found:
            self._note(unlogged=end)
        self._note_pause(since if found else 0)  # The next call comes after they were sent.
        return found

    def among(self, gfids: Iterable[str], start: int) -> list[str]:
        """Return those of these files that a search may have missed, as their names have changed.

        A worker that is behind has searched the earlier periods when the name was already gone.
        An old change therefore counts too, unless it is a write, which sets the clients' time.
        """
        recent, found = min(start, self._searched) - LOOK_BACK_S, []
        for gfid in gfids:
            if (status := self._brick.status(gfid)) and stat.S_ISREG(status.st_mode):
                moment = self._time_of_change(self._brick.place(gfid), status)
                is_unsent = moment >= max(self._since, self._compared.get(gfid, 0))
                if is_unsent and (moment >= recent or _is_hidden(self._brick, gfid, moment)):
                    found.append(gfid)
        return found

    def has_searched(self, end: int) -> bool:
        return self._searched >= end

    def _note_pause(self, since: int) -> None:
        """Report the period that waits for a search, because the progress mark moves past it."""
        if since != self._noted_pause:
            self._noted_pause = since
            self._note(unsearched=since)

    def _is_marked(self, directory: str) -> bool:
        return int.from_bytes(os.getxattr(directory, self._xtime)[:4], "big") >= self._searched

    def _time_of_change(self, path: str, status: os.stat_result) -> float:
        """An arbiter's files are empty and are never written, so only the marker has their time."""
        if not status.st_size:
            with contextlib.suppress(OSError, struct.error):
                seconds, microseconds = struct.unpack("!II", os.getxattr(path, self._xtime))
                return float(seconds + microseconds / 1e6)
        return _time_of_write(path, status)


def _time_of_write(_: str, status: os.stat_result) -> float:
    return status.st_mtime if status.st_size else -math.inf


def _time_of_arrival(_: str, status: os.stat_result) -> float:
    """Empty files count too, because the secondary may have got the mode that marks a moving file."""
    return status.st_ctime


def hidden_changes(brick: Brick, since: int) -> Iterator[str]:
    """Yield every file of the brick whose contents changed later than the time that clients see.

    A punched hole is such a change. No comparison of sizes and times can find it.
    """
    for gfid, moment in _changed(brick, since, math.inf, lambda _: True, _time_of_write):
        if _is_hidden(brick, gfid, moment):
            yield gfid


def _is_hidden(brick: Brick, gfid: str, moment: float) -> bool:
    times = brick.client_times(gfid)
    return times is not None and moment > times[1] + WRITE_DELAY_S


def has_lost_its_time(brick: Brick, gfid: str, status: os.stat_result) -> bool:
    """Return whether a client may have set the file's time, which erases the trace of a change.

    Only that gives the disk exactly the time that clients see.
    """
    times = brick.client_times(gfid)
    return times is None or abs(times[1] - status.st_mtime) < SAME_TIME_S


def _changed(
    brick: Brick,
    since: int,
    until: float,
    is_searched: Callable[[str], bool],
    time_of: Callable[[str, os.stat_result], float],
) -> Iterator[tuple[str, float]]:
    """Yield the gfid and the time of each file that was last changed on the disk in a period."""
    pending = [brick.path]
    while pending:
        with contextlib.suppress(OSError):
            directory = pending.pop()
            for path, status in _listing(directory) if is_searched(directory) else ():
                name = path.removeprefix(brick.path)
                if stat.S_ISDIR(status.st_mode) and not name.startswith("/.glusterfs"):
                    pending.append(path)
                elif (
                    stat.S_ISREG(status.st_mode) and since <= (at := time_of(path, status)) < until
                ):
                    gfid = brick.gfid_at(name)
                    if gfid and brick.status(gfid):
                        yield gfid, at


def _listing(directory: str) -> Iterator[tuple[str, os.stat_result]]:
    with os.scandir(directory) as entries:
        for entry in entries:
            with contextlib.suppress(FileNotFoundError):
                yield entry.path, entry.stat(follow_symlinks=False)
