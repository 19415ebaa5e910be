"""Owns a worker's batch of changes: it wraps each of gsyncd's steps once, and shows their order.

Other modules say which files are suspect, corrections.py turns those into records, and delivery.py
talks to the secondary. gsyncd's `crawler` replays the records.
"""

from __future__ import annotations

import logging
import os
import time
from collections.abc import Callable, Iterable
from functools import partial
from typing import Any

from . import hints, names, patches
from .brick_files import gfid_of
from .changelog_files import lines_between, read_mark
from .contested import Contested
from .corrections import CACHE_S, Suspect, corrections
from .delivery import Delivery, Entry, subject
from .expunged import Expunged
from .resend import Resend
from .session_files import Notes, launch, session_file
from .unhealed import Unhealed
from .unwritable import Unwritable, send_unfinished

ATTEMPTS = 3


class Batch:
    def __init__(self, notes: Notes, invited: bool) -> None:
        self._notes, self._brick = notes, notes.brick
        self.delivery = delivery = Delivery(notes.brick, notes, invited)
        self._contested = Contested(notes.brick, delivery)
        self._expunged = Expunged(notes.brick, delivery)
        self._unhealed = Unhealed(notes.brick, delivery)
        self._unwritable, self._resend = Unwritable(notes, delivery), Resend(notes.brick, delivery)
        self._gsyncd_process = patches.find("primary.GPrimaryChangelogMixin.process")
        self._is_sent, self._attempt = False, 0
        self._applied: list[Entry] = []

    def install(self) -> None:
        patches.wrap("primary.GPrimaryCommon.__init__", self._connect)
        patches.wrap("primary.GPrimaryChangelogMixin.crawl", self._crawl)
        patches.wrap("primary.GPrimaryChangelogMixin.process", self._process)
        patches.wrap("primary.GPrimaryChangelogMixin.process_change", send_data_again)
        patches.wrap("primary.GPrimaryChangelogMixin.log_failures", self._settle)
        patches.wrap("primary.RsyncEngine.syncdata_wait", self._finish)
        patches.wrap("primary.TarSSHEngine.syncdata_wait", self._finish)
        patches.wrap("resource.SSH.rsync", self.delivery.transfers.transfer)
        patches.wrap("syncdutils.Popen.__init__", self.delivery.transfers.start_program)
        patches.replace("primary.matching_disk_gfid", self.delivery.may_have_name)
        hints.install(self._brick, self.delivery.transfers.written)

    def _connect(self, init: Callable[..., None], crawler: Any, primary: Any, remote: Any) -> None:
        if self.delivery.server is None:  # gsyncd creates three crawlers.
            remote.server.set_stime = partial(self._move_mark, remote.server.set_stime)
        self.delivery.connect(remote.server)
        remote.server.entry_ops = self._change_names
        init(crawler, primary, remote)

    def _move_mark(
        self, set_mark: Callable[..., None], path: str, volume_id: str, mark: tuple[int, int]
    ) -> None:
        """Read the changelogs that a passive worker skips when it copies the mark of its set."""
        brick = self._brick.path
        if session_file("passive", brick).exists():
            old_mark = read_mark(brick, launch()["xattr_prefix"])
            if old_mark:  # A new brick has skipped nothing.
                self._expunged.note_skipped(lines_between(brick, old_mark, mark[0]))
                self._unhealed.note_skipped(old_mark, mark[0])
        set_mark(path, volume_id, mark)

    def _crawl(self, crawl: Callable[[Any], None], crawler: Any) -> None:
        """Carry out repairs between two looks for new changelogs."""
        names.finish_swap(self.delivery, self._notes)
        self._resend.run(partial(self._send, crawler))
        send_unfinished(self._notes, partial(self._send, crawler))
        self._unhealed.run(partial(self._send, crawler))
        crawl(crawler)
        self._expunged.delete()
        self._notes.progressed()

    def _process(self, _: object, crawler: Any, files: list[str], moves_mark: int = 1) -> None:
        """Send a batch of changelogs, or of the lists of a full crawl."""
        names.finish_swap(self.delivery, self._notes)
        self._unhealed.run(partial(self._send, crawler))  # These changes are older.
        self._expunged.note(files)
        self._send(crawler, [f"D {gfid}" for gfid in self._contested.replaced(files)])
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
        self._unwritable = Unwritable(self._notes, self.delivery)
        if records := list(corrections(self._unwritable.removed(), self._brick)):
            _replay(crawler, records, lambda file: self._run(crawler, [file], 0))
            self._notes.update(removed=())

    def _run(self, crawler: Any, files: list[str], moves_mark: int) -> None:
        self._gsyncd_process(crawler, files, moves_mark)
        if not self._is_sent:  # gsyncd gives up after `max-rsync-retries` tries.
            self._notes.skip()

    def _change_names(self, entries: list[Entry]) -> list[Any]:
        self._applied, failures = self.delivery.change_names(entries)
        self._contested.note(self._applied, failures)
        self.delivery.flush()  # gsyncd now records them as done, and would never repeat them.
        return failures

    def _settle(
        self, _: object, crawler: Any, failures: list[Any], key: str, prefix: str, kind: str
    ) -> None:
        """Replace gsyncd's report of failures, which would exit if one concerns a directory."""
        if kind != "ENTRY":
            self._give_up(crawler, [each for each in failures if gfid_of(each[0][key])])
            return
        failures = [each for each in failures if names.matters(each[0], each[1])]
        for operation, number, *_details in failures:
            logging.warning("%s failed: %s", operation, os.strerror(number))
        if self._attempt == ATTEMPTS:
            left = [(each, names.failed(self._brick, each[0])) for each in failures]
            self._give_up(crawler, [f for f, file in left if any(corrections([file], self._brick))])
            return
        self._give_up(crawler, [each for each in failures if names.has_lost_source(each[0])])
        for operation, _number, facts in failures:
            if old := facts.get("secondary_entry"):
                gfid = operation["gfid"]
                new = operation["entry"]
                names.swap_directories(self.delivery, self._notes, gfid, old, new)
        time.sleep(CACHE_S if failures else 0)
        failed = [names.failed(self._brick, each[0]) for each in failures]
        self._attempt += 1
        self._correct(crawler, [*failed, *names.outdated(self._brick, self._applied)])
        self._attempt -= 1

    def _give_up(self, crawler: Any, failures: list[Any]) -> None:
        for operation, number, *_details in failures:
            self.delivery.skip(subject(operation), os.strerror(number))
        crawler.status.inc_value("failures", len(failures))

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


def send_data_again(process: Callable[..., None], crawler: Any, *arguments: object) -> None:
    """Process one changelog as if no data had been sent in this batch yet.

    The gsyncd of GlusterFS 11.2 sends a file's data at most once in a batch. A rename or a
    correction can recreate the secondary's file after that, which would then stay empty.
    """
    sent = crawler.datas_in_batch
    crawler.datas_in_batch = set()
    try:
        process(crawler, *arguments)
    finally:
        crawler.datas_in_batch |= sent  # A failed batch sends all of these again.


def _replay(crawler: Any, records: list[str], process: Callable[[str], None]) -> None:
    """Process records as gsyncd does those of a full crawl, which moves no progress mark.

    gsyncd reads the whole file first, so a nested replay can use the same one.
    """
    path, name = os.path.join(crawler.tempdir, "REPLAY.0"), crawler.name
    with open(path, "wb") as stream:
        stream.writelines(os.fsencode(f"{line}\n") for line in dict.fromkeys(records))
    crawler.name = "xsync"
    process(path)
    crawler.name = name
