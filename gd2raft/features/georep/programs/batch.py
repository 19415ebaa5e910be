"""Owns a worker's batch of changes: it wraps each of gsyncd's steps once, and shows their order.

Other modules say which files are suspect, corrections.py turns those into records, and delivery.py
talks to the secondary. gsyncd's `crawler` replays the records.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from functools import partial
from typing import Any

from . import hints, patches, replaced, unfinished
from .contested import Contested
from .corrections import Suspect, corrections
from .delivery import Delivery
from .resend import Resend
from .session_files import Notes
from .unwritable import Unwritable

ATTEMPTS = 3


class Batch:
    def __init__(self, notes: Notes, invited: bool) -> None:
        self._notes, self._brick = notes, notes.brick
        self.delivery = delivery = Delivery(notes.brick, notes, invited)
        self._contested = Contested(notes.brick, delivery)
        self._unwritable, self._resend = Unwritable(notes, delivery), Resend(notes.brick, delivery)
        self._gsyncd_process = patches.find("primary.GPrimaryChangelogMixin.process")
        self._is_sent = False

    def install(self) -> None:
        patches.wrap("primary.GPrimaryChangelogMixin.crawl", self._crawl)
        patches.wrap("primary.GPrimaryChangelogMixin.process", self._process)
        patches.wrap("primary.RsyncEngine.syncdata_wait", self._finish)
        patches.wrap("primary.TarSSHEngine.syncdata_wait", self._finish)
        hints.install(self._brick, self.delivery.transfers.written)
        self.delivery.install()
        self._contested.install()

    def _crawl(self, crawl: Callable[[Any], None], crawler: Any) -> None:
        """Carry out repairs between two looks for new changelogs."""
        self._resend.run(crawler.secondary.server, partial(self._send, crawler))
        unfinished.send(self._notes, partial(self._send, crawler))
        crawl(crawler)
        self._notes.progressed()

    def _process(self, _: object, crawler: Any, files: list[str], moves_mark: int = 1) -> None:
        """Send a batch of changelogs, or of the lists of a full crawl."""
        self._send(crawler, replaced.records(self._brick, self.delivery, files))
        self._start(crawler)
        self._run(crawler, files, moves_mark)
        self._notes.progressed()

    def _send(self, crawler: Any, records: list[str]) -> None:
        """Send records as a batch of their own."""
        if records:
            self._start(crawler)
            _replay(crawler, records, lambda file: self._run(crawler, [file], 0))

    def _start(self, crawler: Any) -> None:
        """First create the copies that an earlier worker has removed in order to replace them."""
        self._unwritable.start_batch()
        if records := list(corrections(self._unwritable.removed(), self._brick)):
            _replay(crawler, records, lambda file: self._run(crawler, [file], 0))
            self._notes.update(removed=())

    def _run(self, crawler: Any, files: list[str], moves_mark: int) -> None:
        self._gsyncd_process(crawler, files, moves_mark)
        if not self._is_sent:  # gsyncd gives up after `max-rsync-retries` tries.
            self._notes.skip()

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
        self._is_sent = done
        return done

    def _correct(self, crawler: Any, suspects: Iterable[Suspect]) -> None:
        """Add corrections to the current batch."""
        if records := list(corrections(suspects, self._brick)):
            _replay(crawler, records, lambda file: crawler.process_change(file, 0, 0))


def _replay(crawler: Any, records: list[str], process: Callable[[str], None]) -> None:
    hints.replay(crawler, "REPLAY.0", records, process)
