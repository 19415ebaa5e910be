"""Finds the files that a batch's renames replace, and the names that they leave wrong.

gsyncd resolves a conflict by deleting a name and replaying the whole changelog, and the workers of
other sets do the same at other times. That can leave an old or empty file without any error. Every
worker compares the contested names after its own operations, so the last one leaves them right.
"""

from __future__ import annotations

import os
import stat
import time
from collections.abc import Iterable, Iterator
from typing import Any
from urllib.parse import unquote

from . import hints, patches
from .brick_files import BY_GFID, NO_PARENT, Brick, gfid_of, is_complete
from .corrections import CACHE_S, Suspect
from .delivery import Delivery, Entry
from .transfers import skipping_file_errors

CORRECTIONS_MAX = 3


class Contested:
    def __init__(self, brick: Brick, delivery: Delivery) -> None:
        self._brick, self._delivery = brick, delivery
        self._names: set[str] = set()
        self._changed_at = 0.0
        self._unplaced: set[tuple[str, str]] = set()
        """The gfids and former names of files that were renamed into an unrecorded directory."""

    def replaced(self, changelogs: list[str]) -> list[str]:
        """Return the files that lose one of several names because another is renamed over it.

        No changelog names such a file, and the search of unlogged.py may no longer reach it. Only
        the secondary still knows which file had the name, so call this before it gets the rename.
        """
        renames = (rename for changelog in changelogs for rename in _renames(changelog))
        names = {name for gfid, name in renames if not self._brick.directory(gfid)}
        found = set(self._delivery.files_named(sorted(names)).values()) - {""}
        return sorted(filter(hints.is_file, found))

    def note(self, operations: list[Entry], failures: list[Any]) -> None:
        """Note the names of renames, or all names if a failure makes gsyncd repeat the operations."""
        for operation in operations:
            gfid, source = operation["gfid"], operation["entry"]
            target = operation.get("entry1", "")
            # Another set's rename may have taken the new name of a file that has others.
            now = self._brick.entries(gfid) if operation["op"] != "UNLINK" else ()
            is_lost = now and source.removeprefix(BY_GFID) not in now
            if failures or target or is_lost or (gfid, os.path.basename(source)) in self._unplaced:
                self._unplaced.discard((gfid, os.path.basename(source)))
                self._names.update(n for n in (source, target) if n and not n.startswith(NO_PARENT))
                self._changed_at = time.monotonic()
            if target.startswith(NO_PARENT):
                self._note_unplaced(gfid, os.path.basename(target))

    def _note_unplaced(self, gfid: str, name: str) -> None:
        """The file's current name reveals the directory, or else the operation that removes it."""
        found = {BY_GFID + n for n in self._brick.names(gfid) if os.path.basename(n) == name}
        self._names |= found
        if not found:
            self._unplaced.add((gfid, name))

    def rounds(self) -> Iterator[Iterable[Suspect]]:
        """Yield the files of the wrong names, and compare those again when the caller returns."""
        if not self._names:
            return
        wanted = _on_primary(self._names)
        for _ in range(CORRECTIONS_MAX):
            if not (wrong := self._wrong(wanted)):
                break
            wanted = {name: wanted[name] for name in wrong}
            yield self._suspects(wrong, wanted)
            self._changed_at = time.monotonic()
        else:
            for name in self._wrong(wanted):
                self._delivery.skip(name, "the name does not lead to the same file at both sites")
        self._names.clear()

    def _wrong(self, wanted: dict[str, str]) -> dict[str, str]:
        """Return the secondary's gfid, or "", for each name that differs.

        A name that has changed again on the primary is left to a later batch.
        """
        time.sleep(max(0.0, self._changed_at + CACHE_S - time.monotonic()))
        found = self._delivery.files_named(sorted(wanted))
        now = _on_primary(name for name in found if found[name] != wanted[name])
        may_delete = not patches.find("primary.gconf.get")("ignore-deletes") and is_complete()
        return {n: found[n] for n in now if now[n] == wanted[n] and (now[n] or may_delete)}

    def _suspects(self, wrong: dict[str, str], wanted: dict[str, str]) -> Iterator[Suspect]:
        for name, found in wrong.items():
            if found:
                yield Suspect(found, self._brick.entries(found), [name.removeprefix(BY_GFID)])
            if wanted[name]:
                yield Suspect(wanted[name], [name.removeprefix(BY_GFID)])


def _on_primary(names: Iterable[str]) -> dict[str, str]:
    """Return the gfid of each name, or "" if it is free. Directories are left to names.py."""
    found = {}
    for name in names:
        with skipping_file_errors():
            if not (gfid := gfid_of(name)) or not stat.S_ISDIR(os.lstat(name).st_mode):
                found[name] = gfid
    return found


def _renames(changelog: str) -> Iterator[tuple[str, str]]:
    """Yield the gfid and the new name of each renamed file."""
    for words in hints.entry_records(changelog, "RENAME"):
        if not (BY_GFID + words[4]).startswith(NO_PARENT):
            yield words[1], BY_GFID + unquote(words[4])
