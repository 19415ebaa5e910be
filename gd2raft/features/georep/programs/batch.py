"""Owns a worker's batch of changes: it wraps each of gsyncd's steps once, and shows their order.

Other modules say which files are suspect, corrections.py turns those into records, and delivery.py
talks to the secondary. gsyncd's `crawler` replays the records.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Any

from . import hints, patches
from .contested import Contested
from .corrections import Suspect, corrections
from .delivery import Delivery
from .session_files import Notes
from .unwritable import Unwritable

ATTEMPTS = 3


class Batch:
    def __init__(self, notes: Notes, invited: bool) -> None:
        self._notes, self._brick = notes, notes.brick
        self.delivery = delivery = Delivery(notes.brick, notes, invited)
        self._contested = Contested(notes.brick, delivery)
        self._unwritable = Unwritable(notes, delivery)

    def install(self) -> None:
        patches.wrap("primary.RsyncEngine.syncdata_wait", self._finish)
        patches.wrap("primary.TarSSHEngine.syncdata_wait", self._finish)
        hints.install(self._brick, self.delivery.transfers.written)
        self.delivery.install()
        self._contested.install()
        self._unwritable.install()

    def _finish(self, wait: Callable[[Any], Any], crawler: Any) -> bool:
        """Finish one try to send the batch's contents, and return whether it has succeeded."""
        done = self.delivery.finish(crawler, wait(crawler))
        for suspects in self._contested.rounds() if done else ():
            self._correct(crawler, suspects)
            if not (done := self.delivery.finish(crawler, wait(crawler))):
                break
        if self._unwritable.remove_damaged():
            self._correct(crawler, self._unwritable.removed())
            self._notes.update(removed=())
            wait(crawler)  # gsyncd's next try sends them too.
        self.delivery.transfers.failed.clear()
        return done

    def _correct(self, crawler: Any, suspects: Iterable[Suspect]) -> None:
        """Add corrections to the current batch."""
        if records := list(corrections(suspects, self._brick)):
            hints.replay(
                crawler, "CORRECTIONS.0", records, lambda f: crawler.process_change(f, 0, 0)
            )
