"""Sends the changes that a passive brick has skipped although the active brick never had them.

A brick that clients cannot reach looks idle, so its worker moves the progress mark, and the passive
workers copy that mark. The brick sends those changes after self-heal, unless it fails first.

A passive worker therefore remembers its oldest skipped changelog that still awaits self-heal, in
unhealed_BRICK.json. It returns there when it becomes active. The heal may be for a third brick, so
the secondary may already have these changes and later ones, which must not be undone.
"""

from __future__ import annotations

import os
import time
from collections.abc import Callable, Iterator
from urllib.parse import unquote

from .brick_files import BY_GFID, Brick
from .changelog_files import changelogs_between
from .corrections import Suspect, corrections
from .delivery import BATCH_MAX, Delivery
from .session_files import read_json, session_file, write_json

HEAL_INDEX = ".glusterfs/indices/xattrop"
ROUND_S = 10.0
"""The length of one round. A worker that leaves other changes waiting counts as stalled."""

Record = list[str]
"""The fields of a line of a changelog (see hints.py)."""


class Unhealed:
    def __init__(self, brick: Brick, delivery: Delivery) -> None:
        self._brick = brick
        self._delivery = delivery
        self._path = session_file("unhealed", brick.path, ".json")
        stored = read_json(self._path)
        self._start: int = stored.get("start", 0)
        self._end: int = stored.get("end", 0)

    def note_skipped(self, start: int, end: int) -> None:
        """Add a period that the worker skips, and forget the oldest changes if they are healed."""
        if self._start < self._end:
            start = min(start, self._start)
        self._start = start
        self._end = end
        deadline = time.monotonic() + ROUND_S
        for moment, records in self._changelogs():
            if any(map(self._awaits_heal, records)) or time.monotonic() > deadline:
                self._continue_at(moment)
                return
        self._continue_at(end)

    def run(self, send: Callable[[list[str]], None]) -> None:
        """Send the skipped changes that still await self-heal, or as many as one round allows."""
        deadline = time.monotonic() + ROUND_S
        while self._start < self._end and time.monotonic() < deadline:
            records, end = self._next_batch()
            if unhealed := list(filter(self._awaits_heal, records)):
                send(self._directory_changes(records))
                send(self._file_changes(unhealed))
            self._continue_at(end)

    def _continue_at(self, moment: int) -> None:
        self._start = moment
        if self._start < self._end:
            write_json(self._path, {"start": self._start, "end": self._end})
        else:
            self._path.unlink(missing_ok=True)

    def _changelogs(self) -> Iterator[tuple[int, list[Record]]]:
        for moment, lines in changelogs_between(self._brick.path, self._start, self._end):
            yield moment, [os.fsdecode(line).removesuffix("\n").split(" ") for line in lines]

    def _next_batch(self) -> tuple[list[Record], int]:
        """Return the oldest records, and the time at which the others begin."""
        batch: list[Record] = []
        for moment, records in self._changelogs():
            batch += records
            if len(batch) >= BATCH_MAX:
                return batch, moment + 1
        return batch, self._end

    def _awaits_heal(self, record: Record) -> bool:
        gfids = [entry[:36] for entry in _entries(record)] or [record[1]]
        return any(os.path.exists(f"{self._brick.path}/{HEAL_INDEX}/{gfid}") for gfid in gfids)

    def _directory_changes(self, records: list[Record]) -> list[str]:
        """Return the operations on directories that are not yet in place on the secondary.

        They keep their order. If a directory got its final name at once, gsyncd would delete the
        former owner of that name, including the directories that have yet to be moved out of it.
        """
        operations = [record for record in records if record[0] == "E"]
        present = {record[1] for record in operations if self._brick.directory(record[1])}
        names = {BY_GFID + entry: gfid for gfid in present for entry in self._brick.names(gfid)}
        found = self._delivery.look_up(list(names))
        misplaced = present - {each.gfid for each in found if names[each.name] == each.gfid}
        if not misplaced:
            return []  # expunged.py makes the deletions.
        deleted = {record[1] for record in operations if record[2] == "RMDIR"} - present
        wanted = misplaced | deleted
        return [" ".join(record) for record in operations if record[1] in wanted]

    def _file_changes(self, records: list[Record]) -> list[str]:
        """Return corrections, because a repeated rename could replace a newer file."""
        suspects = []
        for record in records:
            if record[0] == "E" and record[2] != "RMDIR":
                gfid = record[1]
                entries = _entries(record)
                suspects.append(Suspect(gfid, [*entries, *self._brick.entries(gfid)], entries))
        contents = [" ".join(record) for record in records if record[0] != "E"]
        return [*corrections(suspects, self._brick), *contents]


def _entries(record: Record) -> list[str]:
    """Return the names that a record creates or removes, each as PARENT-GFID/NAME."""
    return [unquote(field) for field in record[3:] if "/" in field]
