"""Adjusts gsyncd's worker, which sends the changes of one brick."""

from __future__ import annotations

import errno
import logging
import math
import os
import struct
import threading
import time
from collections.abc import Callable
from typing import Any

from . import hints, patches
from .brick_files import Brick
from .changelog_files import read_mark
from .changelog_reader import Reader
from .delivery import Delivery
from .mount_options import FRESH
from .patches import POLL_S
from .resend import RECORDS_FILE, Resend
from .session_files import Notes, launch, option, read_json, session_file, use_private_directory
from .unlogged import Unlogged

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


def adjust() -> None:
    brick, wanted = Brick(option("--local-path")), launch()
    notes, role = Notes(brick), Role(brick.path, wanted)

    def setup_with_notes(setup: Callable[..., None], **arguments: str) -> None:
        setup(**arguments)
        logging.getLogger().addHandler(notes)

    patches.wrap("gsyncd.setup_logging", setup_with_notes)
    patches.replace("primary.CHANGELOG_ROLLOVER_TIME", wanted["rollover_s"] + 1)
    patches.wrap(
        "primary.GPrimaryCommon.should_crawl", lambda asks, crawler: role.is_active(asks(crawler))
    )
    patches.wrap(
        "resource.Mounter.__init__", lambda init, mounter, given: init(mounter, [*given, *FRESH])
    )
    patches.poll_quickly("resource", "inhibit")
    patches.poll_quickly("primary", "crawl")
    read_changelogs_directly(role, notes)
    delivery = Delivery(brick, notes, wanted["invited"])
    hints.install(brick, delivery.written)
    delivery.install()
    follow_crawls(notes, Resend(brick, delivery))
    apply_position(brick.path, wanted)
    use_private_directory()


def follow_crawls(notes: Notes, resend: Resend) -> None:
    """Note the worker's progress, and let it repair files between two batches of changes."""

    def process(
        original: Callable[..., None], crawler: object, files: list[str], *more: int
    ) -> None:
        original(crawler, files, *more)
        if not files[0].endswith(RECORDS_FILE):
            notes.progressed()

    def crawl(original: Callable[[object], None], crawler: object) -> None:
        resend.run(crawler)
        original(crawler)
        notes.progressed()

    patches.wrap("primary.GPrimaryChangelogMixin.process", process)
    patches.wrap("primary.GPrimaryChangelogMixin.crawl", crawl)


def read_changelogs_directly(role: Role, notes: Notes) -> None:
    brick, wanted = role.brick, role.wanted
    no_history = patches.find("syncdutils.ChangelogHistoryNotAvailable")
    reader = Reader(brick, wanted["sockets"][brick], wanted["xattr_prefix"], role.limit, no_history)
    reader.unlogged = Unlogged(notes.brick, wanted["xattr_prefix"], notes.update).records
    register = reader.register

    def register_with_notes(brick: str, work: str, *_: object) -> None:
        register(brick, work)
        threading.Thread(target=reader.rescue.run, daemon=True).start()
        notes.update(registered=int(time.time()))

    vars(reader)["register"] = register_with_notes
    for module in ("primary", "resource"):
        patches.replace(f"{module}.libgfchangelog", reader)
