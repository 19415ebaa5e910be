"""Deletes on the secondary the directories whose deletion the active brick has missed.

Self-heal moves such a directory into a hidden one, and later deletes it there with a single record
for the whole tree. Clients may have moved parts of that tree elsewhere first. Those moves can reach
the secondary later, or from another set's worker, so the deletion waits for them.

That brick can fail or become passive first. A passive brick therefore keeps those of its own
deletions that the secondary lacks, and makes them when it becomes active.

The pending deletions are stored in expunged_BRICK.json, so that they outlast the worker.
"""

from __future__ import annotations

import logging
import os
import time
from collections import Counter
from collections.abc import Iterable, Iterator
from itertools import islice
from urllib.parse import unquote

from . import hints, patches
from .brick_files import BY_GFID, Brick, is_complete
from .delivery import Delivery, Found
from .session_files import read_json, session_file, write_json
from .transfers import GONE

REMOVALS = ("RENAME", "RMDIR", "UNLINK")
PAUSE_S, PAUSE_MAX_S = 1.0, 3600.0
NAMES_MAX = 200
"""The size of one round. A worker that leaves other changes waiting counts as stalled."""


class Expunged:
    def __init__(self, brick: Brick, delivery: Delivery) -> None:
        self._brick, self._delivery = brick, delivery
        self._path = session_file("expunged", brick.path, ".json")
        stored = read_json(self._path)
        self._hidden: dict[str, str] = stored.get("hidden", {})
        """The former name of each gfid that is in the hidden directory."""
        self._deleted: dict[str, str] = stored.get("deleted", {})
        """The former name of each directory that was deleted there, or while passive."""
        self._pause_s, self._not_before = PAUSE_S, 0.0

    def note(self, changelogs: list[str]) -> None:
        """Note the deletions of self-heal in a batch that the worker is about to send."""
        if hidden := hints.heal_directories(self._brick):
            self._add(self._deleted_by_heal(_removals(changelogs), hidden))

    def note_skipped(self, lines: Iterable[bytes]) -> None:
        """Note the deletions that another brick should have sent, unless the secondary has them."""
        if _ignores_deletions():
            return
        records = list(hints.entries_among(lines, *REMOVALS))
        if not records:
            return
        hidden = hints.heal_directories(self._brick)
        deleted = self._deleted_by_heal(records, hidden)
        by_clients = {words[1]: words[3] for words in records if words[2] == "RMDIR"}
        for gfid, entry in by_clients.items():
            is_top = entry[:36] not in by_clients and entry[:36] not in hidden
            # An rmdir that fails on another set is undone, so the directory may be here again.
            if is_top and self._brick.status(gfid) is None:
                deleted[gfid] = BY_GFID + unquote(entry)
        left = self._delivery.look_up(list(deleted.values()))
        self._add({each.gfid: each.name for each in left if deleted.get(each.gfid) == each.name})

    def _deleted_by_heal(self, records: Iterable[list[str]], hidden: set[str]) -> dict[str, str]:
        """Follow the moves into the hidden directories, and return what was deleted there."""
        deleted = {}
        for _, gfid, operation, entry, *target in records:
            if entry[:36] not in hidden:
                if operation == "RENAME" and target[0][:36] in hidden:
                    self._hidden[gfid] = BY_GFID + unquote(entry)
            elif (name := self._hidden.pop(gfid, "")) and operation == "RMDIR":
                deleted[gfid] = name
        return deleted

    def _add(self, deleted: dict[str, str]) -> None:
        if deleted:
            self._deleted.update(deleted)
            self._pause_s = PAUSE_S
            self._not_before = 0.0
        self._store()

    def _store(self) -> None:
        if self._hidden or self._deleted:
            write_json(self._path, {"hidden": self._hidden, "deleted": self._deleted})
        else:
            self._path.unlink(missing_ok=True)

    def delete(self) -> None:
        """Make the deletions that are safe now. The others are examined less and less often.

        They are not replayed as records, because gsyncd would look each file up on the primary and
        exit on ENOTCONN. That error occurs until the brick has emptied its trash.
        """
        if _ignores_deletions():
            self._deleted.clear()
        if not self._deleted or time.monotonic() < self._not_before:
            return
        removed = 0
        for gfid, name in list(self._deleted.items()):
            if (removed := removed + self._delete_part(gfid, name)) >= NAMES_MAX:
                break
        self._store()
        self._pause_s = PAUSE_S if removed else min(2 * self._pause_s, PAUSE_MAX_S)
        self._not_before = time.monotonic() + self._pause_s

    def _delete_part(self, gfid: str, name: str) -> int:
        """Delete a part of the directory, and return its number of names if it is gone."""
        try:
            tops = [found for found in self._delivery.look_up([name]) if found.gfid == gfid]
            entered: list[Found] = []
            part = list(islice(self._children_first(tops, entered), NAMES_MAX))
            obstacle = self._obstacle(entered)
        except OSError as error:  # Nothing is deleted in doubt.
            obstacle = str(error)
        if obstacle:
            logging.info("the deletion of %r is postponed: %s", name, obstacle)
            return 0
        if not part:
            del self._deleted[gfid]
            return 0
        self._delivery.remove(part)  # The next round finds what has failed.
        self._delivery.flush()
        return 0 if part[-1] in self._delivery.look_up([part[-1].name]) else len(part)

    def _children_first(self, tops: Iterable[Found], entered: list[Found]) -> Iterator[Found]:
        """Walk the secondary's copy. `entered` also gets the directories that are not finished."""
        levels, path = [iter(tops)], list[Found]()  # A tree can be too deep for recursion.
        while levels:
            if found := next(levels[-1], None):
                entered.append(found)
                path.append(found)
                levels.append(self._children(found))
            else:
                levels.pop()
                if path:
                    yield path.pop()

    def _children(self, found: Found) -> Iterator[Found]:
        names = self._delivery.server.entries(found.name) if found.is_directory else []
        for start in range(0, len(names), NAMES_MAX):
            paths = [f"{BY_GFID}{found.gfid}/{n}" for n in names[start : start + NAMES_MAX]]
            yield from self._delivery.look_up(paths)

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


def _ignores_deletions() -> bool:
    return bool(patches.find("primary.gconf.get")("ignore-deletes"))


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
        yield from hints.entry_records(changelog, *REMOVALS)
