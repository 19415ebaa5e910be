"""Deletes on the secondary the directories that the brick has deleted only through self-heal.

Self-heal moves such a directory into a hidden one, and later deletes it there with a single record
for the whole tree. Clients may have moved parts of that tree elsewhere first. Those moves can reach
the secondary later, or from another set's worker, so the deletion waits for them.

Nothing is stored. A worker that restarts meanwhile leaves the directory to a repair.
"""

from __future__ import annotations

import logging
import os
import time
from collections import Counter
from collections.abc import Iterator
from urllib.parse import unquote

from . import hints, patches
from .brick_files import BY_GFID, Brick, is_complete
from .delivery import Delivery, Found
from .transfers import GONE

PAUSE_S, PAUSE_MAX_S = 1.0, 3600.0


class Expunged:
    def __init__(self, brick: Brick, delivery: Delivery) -> None:
        self._brick, self._delivery = brick, delivery
        self._hidden: dict[str, str] = {}
        """The former name of each gfid that is in the hidden directory."""
        self._deleted: dict[str, str] = {}
        """The former name of each directory that was deleted there."""
        self._pause_s, self._not_before = PAUSE_S, 0.0

    def note(self, changelogs: list[str]) -> None:
        hidden = hints.heal_directories(self._brick)
        for _, gfid, operation, entry, *target in _removals(changelogs) if hidden else ():
            if entry[:36] not in hidden:
                if operation == "RENAME" and target[0][:36] in hidden:
                    self._hidden[gfid] = BY_GFID + unquote(entry)
            elif (name := self._hidden.pop(gfid, "")) and operation == "RMDIR":
                self._deleted[gfid] = name
                self._pause_s, self._not_before = PAUSE_S, 0.0

    def delete(self) -> None:
        """Make the deletions that are safe now. The others are examined less and less often.

        They are not replayed as records, because gsyncd would look each file up on the primary and
        exit on ENOTCONN. That error occurs until the brick has emptied its trash.
        """
        if patches.find("primary.gconf.get")("ignore-deletes"):
            self._deleted.clear()
        if not self._deleted or time.monotonic() < self._not_before:
            return
        for gfid, name in list(self._deleted.items()):
            try:
                obstacle = self._obstacle(tree := self._tree(gfid, name))
            except OSError as error:  # Nothing is deleted in doubt.
                obstacle = str(error)
            if obstacle:
                logging.info("the deletion of %r is postponed: %s", name, obstacle)
            elif tree:
                self._delivery.remove(tree[::-1])  # The next round finds what has failed.
                self._delivery.flush()
            else:
                del self._deleted[gfid]
        self._pause_s = min(2 * self._pause_s, PAUSE_MAX_S)
        self._not_before = time.monotonic() + self._pause_s

    def _tree(self, gfid: str, name: str) -> list[Found]:
        """Return the secondary's copy of the directory and all below it, parents first."""
        tree = [found for found in self._delivery.look_up([name]) if found.gfid == gfid]
        for found in tree:
            if found.is_directory:
                names = self._delivery.server.entries(found.name)
                tree += self._delivery.look_up([f"{BY_GFID}{found.gfid}/{each}" for each in names])
        return tree

    def _obstacle(self, tree: list[Found]) -> str:
        """Return "" if the secondary has a name elsewhere for all that the primary still has."""
        names = Counter(found.gfid for found in tree)
        for name, gfid, is_directory in tree:
            if not gfid:
                return f"the secondary cannot look up {name!r}"
            if not _is_gone(gfid):
                links = getattr(self._delivery.server.lstat(name), "st_nlink", 0)  # Or an errno.
                if is_directory or links <= names[gfid]:
                    return f"the primary may still have {name!r} under another name"
        return ""


def _is_gone(gfid: str) -> bool:
    try:
        os.lstat(BY_GFID + gfid)
    except OSError as error:
        if error.errno not in GONE:
            raise
        return is_complete()
    return False


def _removals(changelogs: list[str]) -> Iterator[list[str]]:
    for changelog in changelogs:
        yield from hints.entry_records(changelog, "RENAME", "RMDIR", "UNLINK")
