"""Creates a file again on the secondary if its copy there can no longer be written.

When a dispersed volume runs out of space, a write can leave fragments of different sizes. Every
later read, write and truncation of that file then fails with EIO, and self-heal cannot help. The
copy cannot be kept, because it cannot be read and the new file needs its gfid.

A worker that fails to write repeats its batch with its notes `rewrite` and `removed`. Another brick
may become active first, so the daemons pass these notes on in the turn file (status.Unfinished).
The active worker lists those that it has dealt with in its note `finished`.
"""

from __future__ import annotations

import errno
import logging
import os
import time
from collections.abc import Callable
from typing import NoReturn

from .brick_files import BY_GFID
from .corrections import CACHE_S, Suspect
from .delivery import Delivery, Found
from .session_files import UNFINISHED_NOTES, Notes, printable, read_json, session_file

REMEMBERED_MAX = 20


class Unwritable:
    """Lasts for one batch. The note `removed` lists the copies that are being replaced.

    If the worker exits meanwhile, gsyncd repeats the batch without its operations on names, and
    rsync skips a missing file.
    """

    def __init__(self, notes: Notes, delivery: Delivery) -> None:
        self._brick, self._notes, self._delivery = notes.brick, notes, delivery
        self._replaced: set[str] = set()
        """Each file is replaced only once in a batch. A copy that cannot be removed is reported."""
        self._new: set[str] = set()
        """The files of this batch whose copies were really removed."""

    def remove_damaged(self) -> bool:
        """Remove the damaged copies whose contents this batch would overwrite anyway, if any.

        Only rsync names the files that it cannot write, so this does nothing with tarssh.
        """
        failed = self._delivery.transfers.failed
        damaged = {gfid for gfid, number in failed.items() if number == errno.EIO}
        for gfid in damaged & self._new:
            self._wait_for_room(gfid)
        damaged = (damaged & self._delivery.transfers.written) - self._replaced
        self._replaced |= damaged
        if gfids := [gfid for gfid in damaged if self._brick.status(gfid) and _is_readable(gfid)]:
            self._remove(gfids)
        return bool(gfids)

    def _remove(self, gfids: list[str]) -> None:
        time.sleep(CACHE_S)  # gsyncd needs the copy's status, which only a new lookup can provide.
        self._notes.add_unfinished("removed", gfids)
        for gfid in gfids:
            logging.warning("replacing the damaged copy of %r", self._brick.path_of(gfid))
            entries = self._brick.entries(gfid)
            self._delivery.remove([Found(BY_GFID + entry, gfid) for entry in entries])
        time.sleep(CACHE_S)
        for gfid in gfids:
            names = [BY_GFID + entry for entry in self._brick.entries(gfid)]
            if names and self._delivery.files_named(names) == dict.fromkeys(names, ""):
                self._new.add(gfid)

    def _wait_for_room(self, gfid: str) -> NoReturn:
        """Exit, so that the batch is repeated later. If a new copy fails too, the volume is at fault."""
        path = printable(self._brick.path_of(gfid))
        self._notes.explain(
            f"cannot copy {path}: even a new copy fails with an I/O error, which on a "
            "dispersed secondary usually means: No space left on device"
        )
        raise OSError(errno.EIO, os.strerror(errno.EIO), path)

    def removed(self) -> list[Suspect]:
        return [Suspect(gfid, self._brick.entries(gfid)) for gfid in self._notes.state.removed]


def send_unfinished(notes: Notes, send_records: Callable[[list[str]], None]) -> None:
    turn = read_json(session_file("turn", notes.brick.path, ".json"))
    for left in (*turn.get("unfinished", ()), None):
        left = left or vars(notes.state)  # This worker's own notes come last, as they are by then.
        gfids = [gfid for name in UNFINISHED_NOTES for gfid in left.get(name, ())]
        failure, finished = left.get("failed_ns", 0), notes.state.finished
        if gfids and failure not in finished:
            for name in UNFINISHED_NOTES:
                notes.add_unfinished(name, left.get(name, ()))
            send_records([f"D {gfid}" for gfid in gfids])
            notes.update(finished=[*finished, failure][-REMEMBERED_MAX:])


def forget_finished(notes: Notes) -> None:
    """Drop this worker's notes if another worker has dealt with them."""
    turn = read_json(session_file("turn", notes.brick.path, ".json"))
    if notes.state.failed_ns and notes.state.failed_ns in turn.get("finished", ()):
        notes.update(failed_ns=0, removed=(), rewrite=())


def _is_readable(gfid: str) -> bool:
    """Return whether the whole of the primary's file can be read."""
    try:
        with open(BY_GFID + gfid, "rb") as file:
            while file.read(1 << 20):
                pass
    except OSError:
        return False
    return True
