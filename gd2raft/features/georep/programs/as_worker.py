"""Adjusts gsyncd's worker, which sends the changes of one brick."""

from __future__ import annotations

import errno
import logging
import math
import os
import struct
import time
from collections.abc import Callable
from functools import partial
from typing import Any

from . import patches
from .batch import Batch
from .brick_files import Brick
from .changelog_files import Index, index_paths, read_mark
from .changelog_reader import Reader
from .mount_options import FRESH, RESTRICTED
from .patches import POLL_S
from .session_files import Notes, launch, option, read_json, session_file, use_private_directory
from .unlogged import Unlogged
from .unwritable import forget_finished

TURN_S = 5.0


def apply_position(brick: str, wanted: dict[str, Any]) -> None:
    """Set the brick's progress to the session's position, unless that was done before."""
    if not (position := wanted["position"]):
        return
    try:
        if os.getxattr(brick, wanted["position_xattr"]).decode() == position["id"]:
            return
    except OSError as error:
        if error.errno != errno.ENODATA:
            raise
    for name in ("stime", "entry_stime"):
        stamp = struct.pack("!II", position.get("time", 0), 0)
        os.setxattr(brick, f"{wanted['xattr_prefix']}.{name}", stamp)
    session_file("skipped", brick).unlink(missing_ok=True)
    session_file("brick", brick, ".status").write_text("")
    os.setxattr(brick, wanted["position_xattr"], position["id"].encode())


def note_if_added(notes: Notes, wanted: dict[str, Any]) -> None:
    """Note whether the brick is new to the session and has yet to finish its first full crawl.

    The secondary may already have its files, from an interrupted crawl, from another replica or
    from before a rebalance. A full crawl would not notice that they were then renamed or deleted,
    so such a brick also sends all the changelogs that it has recorded during the session.
    """
    brick, prefix = notes.brick.path, wanted["xattr_prefix"]
    is_new = f"{prefix}.stime" not in os.listxattr(brick)
    is_unfinished = notes.state.added and not read_mark(brick, prefix)
    notes.update(added=bool(is_new or is_unfinished))


class Role:
    """Decides whether this worker sends for its set, and up to which changelog."""

    def __init__(self, brick: str, wanted: dict[str, Any]) -> None:
        self.brick, self.wanted = brick, wanted

    def turn(self) -> dict[str, Any] | None:
        """Return the daemon's decision, or None if it has not yet noticed the brick's restart."""
        mark = read_mark(self.brick, self.wanted["xattr_prefix"])
        if not self.wanted["has_copies"] or not mark:
            return {}
        turn = read_json(session_file("turn", self.brick, ".json"))
        started_ns = os.stat(self.wanted["sockets"][self.brick]).st_mtime_ns
        return turn if turn.get("started_ns") == started_ns else None

    def limit(self) -> float:
        if (turn := self.turn()) is None or turn.get("active") is False:
            return 0
        return float(turn.get("until") or math.inf)

    def is_active(self, by_default: bool) -> bool:
        deadline = time.monotonic() + TURN_S
        while (turn := self.turn()) is None and time.monotonic() < deadline:
            time.sleep(POLL_S)
        active = False if turn is None else turn.get("active")
        if active is None:
            active = launch().get("active", {}).get(self.brick, by_default)
        if active:
            session_file("passive", self.brick).unlink(missing_ok=True)
        else:
            session_file("passive", self.brick).touch()
        return bool(active)


class Rebalances:
    """Has the brick searched for moved files until one search has begun after the latest job ended."""

    def __init__(self, search: Unlogged, notes: Notes) -> None:
        self._search, self._notes = search, notes
        self._covered = notes.state.covered_job

    def records(self, start: int, end: int, written: set[str], named: set[str]) -> list[str]:
        if self._covered != self._notes.state.covered_job:
            self._notes.update(covered_job=self._covered)  # The previous batch has been sent.
        now = launch()
        moves = now.get("job", "") not in ("", self._covered)
        is_due = not self._search.has_searched(end)
        found = self._search.records(start, end, written, moves)
        if moves and is_due and self._search.has_searched(end) and not now["job_runs"]:
            self._covered = now["job"]
        return found + self._search.among(named.difference(found), start)


def adjust() -> None:
    brick, wanted = Brick(option("--local-path")), launch()
    notes, role = Notes(brick), Role(brick.path, wanted)

    def setup_with_notes(setup: Callable[..., None], **arguments: str) -> None:
        setup(**arguments)
        logging.getLogger().addHandler(notes)

    def should_crawl(by_default: Callable[[object], bool], crawler: object) -> bool:
        forget_finished(notes)
        return role.is_active(by_default(crawler))

    patches.wrap("gsyncd.setup_logging", setup_with_notes)
    patches.replace("primary.CHANGELOG_ROLLOVER_TIME", wanted["rollover_s"] + 1)
    patches.wrap("primary.GPrimaryCommon.should_crawl", should_crawl)
    patches.wrap(
        "resource.Mounter.__init__",
        lambda init, mounter, given: init(mounter, [*given, *FRESH, *RESTRICTED]),
    )
    patches.poll_quickly("resource", "inhibit")
    patches.poll_quickly("primary", "crawl")
    read_changelogs_directly(role, notes)
    Batch(notes, wanted["invited"]).install()
    note_if_added(notes, wanted)
    apply_position(brick.path, wanted)
    use_private_directory()


def read_changelogs_directly(role: Role, notes: Notes) -> None:
    brick, wanted = role.brick, role.wanted
    no_history = patches.find("syncdutils.ChangelogHistoryNotAvailable")
    reader = Reader(brick, wanted["sockets"][brick], wanted["xattr_prefix"], role.limit, no_history)
    reader.skip = notes.skip
    since = (wanted["position"] or {}).get("time", 0)
    search = Unlogged(notes.brick, wanted["xattr_prefix"], notes.update, since)
    reader.unlogged = Rebalances(search, notes).records
    register = reader.register

    def register_with_notes(brick: str, work: str, *_: object) -> None:
        register(brick, work)
        if notes.state.added:
            started = int(min(wanted["first_started"], time.time()))  # It is another peer's time.
            first = max(Index(index_paths(brick)[-1]).created, started)
            reader.continue_from(first)
            patches.wrap("primary.GPrimaryCommon.crawlwrap", partial(_crawl_until, first))
        notes.update(registered=int(time.time()))

    vars(reader)["register"] = register_with_notes
    for module in ("primary", "resource"):
        patches.replace(f"{module}.libgfchangelog", reader)


def _crawl_until(moment: int, crawl: Callable[..., None], crawler: object, **named: int) -> None:
    """Keep a full crawl from moving the progress mark beyond this time."""
    crawl(crawler, **named | ({"register_time": moment} if "register_time" in named else {}))
