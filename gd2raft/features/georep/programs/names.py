"""Settles the names that a replayed changelog cannot, by looking at what the primary has now.

The workers of several sets replay their changelogs independently. Two of them touch the same name
when a rename replaces a file of another set, and the same file after a rebalance has moved it. One
worker's operation can then fail, or bring back a name that the other has already removed.
"""

from __future__ import annotations

import errno
import logging
import os
import stat
import time
from collections.abc import Callable, Iterable, Iterator
from typing import Any

from . import hints, patches
from .brick_files import BY_GFID, NO_PARENT, Brick, gfid_of, is_complete
from .delivery import Delivery, Entry, subject

RECORDS_FILE = "NAMES.0"
ATTEMPTS = 3
CACHE_S = 1.1
"""How long the kernel of either site may remember a name that another client has changed."""
REMOVING = ("UNLINK", "RMDIR")
NOT_THAT_FILE = (errno.EEXIST, errno.EISDIR)
"""The errors of a deletion whose name belongs to another file, or to a directory that awaits RMDIR."""


class Names:
    def __init__(self, brick: Brick, delivery: Delivery) -> None:
        self._brick, self._delivery = brick, delivery
        self._attempt = 0

    def install(self) -> None:
        patches.wrap("primary.GPrimaryChangelogMixin.log_failures", self._settle)

    def _settle(
        self, _: object, crawler: Any, failures: list[Any], key: str, prefix: str, kind: str
    ) -> None:
        """Replace gsyncd's report of failures, which would exit if one concerns a directory."""
        if kind != "ENTRY":
            self._give_up(crawler, [each for each in failures if gfid_of(each[0][key])])
            return
        applied = self._delivery.applied
        failures = [f for f in failures if f[0]["op"] not in REMOVING or f[1] not in NOT_THAT_FILE]
        for operation, number, *_details in failures:
            logging.warning("%s failed: %s", operation, os.strerror(number))
        if self._attempt == ATTEMPTS:
            self._give_up(crawler, [each for each in failures if any(self._records(each[0]))])
            return
        self._give_up(crawler, [each for each in failures if _has_lost_source(each[0])])
        time.sleep(CACHE_S if failures else 0)
        records = [record for each in failures for record in self._records(each[0])]
        if records := [*records, *self._outdated(applied)]:
            self._attempt += 1
            hints.replay(crawler, RECORDS_FILE, records, lambda f: crawler.process_change(f, 0, 0))
            self._attempt -= 1

    def _give_up(self, crawler: Any, failures: list[Any]) -> None:
        for operation, number, *_details in failures:
            self._delivery.skip(subject(operation), os.strerror(number))
        crawler.status.inc_value("failures", len(failures))

    def _records(self, operation: Entry) -> Iterator[str]:
        """Yield the records that give the file of a failed operation the names that it has now."""
        gfid = operation["gfid"]
        named = [operation[key] for key in ("entry", "entry1") if key in operation]
        named = [name.removeprefix(BY_GFID) for name in named if not name.startswith(NO_PARENT)]
        status = _unless_gone(os.lstat, BY_GFID + gfid)
        candidates = dict.fromkeys([*named, *self._brick.names(gfid)])
        present = [entry for entry in candidates if _unless_gone(gfid_of, BY_GFID + entry) == gfid]
        if status and present and operation["op"] not in REMOVING:
            yield from (hints.creation(gfid, status, entry) for entry in present)
            yield f"D {gfid}" if stat.S_ISREG(status.st_mode) else f"M {gfid} SETATTR"
        if operation["op"] in ("RENAME", *REMOVING) and is_complete():
            removal = "RMDIR" if operation["op"] == "RMDIR" else "UNLINK"
            if not (status and stat.S_ISDIR(status.st_mode)):
                gone = (entry for entry in named if entry not in present)
                yield from (f"E {gfid} {removal} {hints.escaped(entry)}" for entry in gone)

    def _outdated(self, applied: Iterable[Entry]) -> Iterator[str]:
        """Yield the deletions of new names whose later fate is not in this brick's changelogs."""
        added: set[tuple[str, str]] = set()
        for operation in applied:
            # The deletion of another file of that name, or of a pointer to one, leaves this file.
            added.discard((operation["entry"], operation["gfid"]))
            if operation["op"] not in (*REMOVING, "MKDIR"):
                added.add((operation.get("entry1") or operation["entry"], operation["gfid"]))
        for name, gfid in sorted(added):
            is_here = self._brick.status(gfid) or name.startswith(NO_PARENT)
            if not is_here and not _unless_gone(gfid_of, name) and is_complete():
                yield f"E {gfid} UNLINK {hints.escaped(name.removeprefix(BY_GFID))}"


def _has_lost_source(operation: Entry) -> bool:
    """Return whether the old name of a renamed file cannot be removed, because it is unknown."""
    return bool(operation["op"] == "RENAME" and operation["entry"].startswith(NO_PARENT))


def _unless_gone(read: Callable[[str], Any], path: str) -> Any:
    try:
        return read(path)
    except OSError as error:
        if error.errno not in (errno.ENOENT, errno.ESTALE):
            raise
        return None
