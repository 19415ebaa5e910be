"""Completes the copies that a worker of this set left unfinished when a write to them failed.

That worker repeats its batch with its notes `rewrite` and `removed`. If another brick becomes active
first, it sends the batch without them. The daemons therefore pass the notes on in the turn file
(status.Unfinished), and the active worker lists those that it has dealt with in its note `finished`.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from . import patches
from .resend import replay
from .session_files import UNFINISHED_NOTES, Notes, read_json, session_file

REMEMBERED_MAX = 20


class UnfinishedCopies:
    def __init__(self, notes: Notes) -> None:
        self._notes = notes

    def install(self) -> None:
        patches.wrap("primary.GPrimaryChangelogMixin.crawl", self._send_first)
        patches.wrap("primary.GPrimaryCommon.should_crawl", self._forget_finished)

    def _turn(self) -> dict[str, Any]:
        return read_json(session_file("turn", self._notes.brick.path, ".json"))

    def _send_first(self, crawl: Callable[[Any], None], crawler: Any) -> None:
        for left in (*self._turn().get("unfinished", ()), vars(self._notes.state)):
            gfids = [gfid for name in UNFINISHED_NOTES for gfid in left.get(name, ())]
            failure, finished = left.get("failed_ns", 0), self._notes.state.finished
            if gfids and failure not in finished:
                for name in UNFINISHED_NOTES:
                    self._notes.add_unfinished(name, left.get(name, ()))
                replay(crawler, [f"D {gfid}" for gfid in gfids])
                self._notes.update(finished=[*finished, failure][-REMEMBERED_MAX:])
        crawl(crawler)

    def _forget_finished(self, is_active: Callable[[Any], bool], crawler: Any) -> bool:
        failure = self._notes.state.failed_ns
        if failure and failure in self._turn().get("finished", ()):
            self._notes.update(failed_ns=0, removed=[], rewrite=[])
        return is_active(crawler)
