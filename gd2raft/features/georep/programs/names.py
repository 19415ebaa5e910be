"""Settles the names that a replayed changelog cannot, by looking at what the primary has now.

The workers of several sets replay their changelogs independently. Two of them touch the same name
when a rename replaces a file of another set, and the same file after a rebalance has moved it. One
worker's operation can then fail, or bring back a name that the other has already removed.
"""

from __future__ import annotations

import errno
import logging
import os
import time
from collections.abc import Iterable, Iterator
from typing import Any

from . import hints, patches
from .brick_files import BY_GFID, NO_PARENT, Brick, gfid_of
from .corrections import CACHE_S, Suspect, corrections, owner_of
from .delivery import Delivery, Entry, subject

RECORDS_FILE = "NAMES.0"
ATTEMPTS = 3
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
            self._give_up(
                crawler,
                [
                    each
                    for each in failures
                    if any(corrections([self._failed(each[0])], self._brick))
                ],
            )
            return
        self._give_up(crawler, [each for each in failures if _has_lost_source(each[0])])
        time.sleep(CACHE_S if failures else 0)
        suspects = [*(self._failed(each[0]) for each in failures), *self._outdated(applied)]
        if records := list(corrections(suspects, self._brick)):
            self._attempt += 1
            hints.replay(crawler, RECORDS_FILE, records, lambda f: crawler.process_change(f, 0, 0))
            self._attempt -= 1

    def _give_up(self, crawler: Any, failures: list[Any]) -> None:
        for operation, number, *_details in failures:
            self._delivery.skip(subject(operation), os.strerror(number))
        crawler.status.inc_value("failures", len(failures))

    def _failed(self, operation: Entry) -> Suspect:
        gfid, kind = operation["gfid"], operation["op"]
        named = [operation[key] for key in ("entry", "entry1") if key in operation]
        named = [name.removeprefix(BY_GFID) for name in named if not name.startswith(NO_PARENT)]
        if kind in REMOVING:
            return Suspect(gfid, stale=named, removal=kind)
        return Suspect(gfid, [*named, *self._brick.names(gfid)], named if kind == "RENAME" else ())

    def _outdated(self, applied: Iterable[Entry]) -> Iterator[Suspect]:
        """Yield the new names whose later fate is not in this brick's changelogs."""
        added: set[tuple[str, str]] = set()
        for operation in applied:
            # The deletion of another file of that name, or of a pointer to one, leaves this file.
            added.discard((operation["entry"], operation["gfid"]))
            if operation["op"] not in (*REMOVING, "MKDIR"):
                added.add((operation.get("entry1") or operation["entry"], operation["gfid"]))
        for name, gfid in sorted(added):
            is_here = self._brick.status(gfid) or name.startswith(NO_PARENT)
            if not is_here and owner_of(entry := name.removeprefix(BY_GFID)) == "":
                yield Suspect(gfid, stale=[entry])


def _has_lost_source(operation: Entry) -> bool:
    """Return whether the old name of a renamed file cannot be removed, because it is unknown."""
    return bool(operation["op"] == "RENAME" and operation["entry"].startswith(NO_PARENT))
