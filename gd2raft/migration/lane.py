"""Moves one file after the other, with connections and a journal that no other thread uses."""

import stat
import time
from pathlib import Path
from typing import NamedTuple

import msgspec

from gd2raft.brick.marks import LINK_TO
from gd2raft.migration import link_files, recovery, special_files
from gd2raft.migration.brick_walk import BrickFile
from gd2raft.migration.connection import BRICK_LOST, Postponed, VolumeConnection
from gd2raft.migration.copies import Name, Unhealed, is_link
from gd2raft.migration.move import JournalEntry, Move
from gd2raft.migration.reporter import Reporter, log

LINK_S = 0.1


class Order(NamedTuple):
    """A file to move between the sets with these names. Move.run explains the last two fields."""

    file: BrickFile
    brick_path: str
    source: str
    target: str
    insists: bool
    is_idle: bool


class Lane:
    def __init__(self, volume: VolumeConnection, reporter: Reporter, journal: Path) -> None:
        self._volume = volume
        self._reporter = reporter
        self._journal = journal
        self._sets = {brick_set.name: brick_set for brick_set in volume.sets}

    def move(self, order: Order) -> int:
        """Move the file and return its size. Call `settle` afterwards, also after an error."""
        file = order.file
        source = self._sets[order.source]
        target = self._sets[order.target]
        with Move(self._volume, source, target, order.brick_path, file.gfid, self._journal) as move:
            if not stat.S_ISREG(file.status.st_mode):
                special_files.recreate(move, file.name)
                return 0
            self._make_link_file(move, file.name)
            return move.run(
                file.name, self._reporter.tick, insists=order.insists, is_idle=order.is_idle
            )

    def settle(self, patience_s: float) -> bool:
        """Finish or undo the move in the journal, and return whether that has succeeded.

        If it has not, the volume's check reports the file.
        """
        deadline = time.monotonic() + patience_s
        is_settled = True
        while self._journal.exists():
            entry = msgspec.json.decode(self._journal.read_bytes(), type=JournalEntry)
            source = self._sets[entry.source]
            target = self._sets[entry.target]
            gfid = entry.status.gfid
            try:
                self._volume.release_all()
                with Move(self._volume, source, target, entry.brick, gfid, self._journal) as move:
                    recovery.settle(move, entry)
            except BRICK_LOST:
                raise
            except (Postponed, OSError) as error:
                log(gfid.encode(), f"cannot finish the interrupted move of this gfid: {error}")
                if time.monotonic() > deadline:
                    is_settled = False
                    self._journal.unlink(missing_ok=True)
                self._reporter.waits_for_heal = True
                self._reporter.sleep(1.0)
        self._volume.release_all()
        return is_settled

    def _make_link_file(self, move: Move, name: Name) -> None:
        """Make sure that the target has a sound link file, which the data is copied into."""
        try:
            link = move.target.healthy(name)[0]
            if link.values.get(LINK_TO) == move.source.address:
                return
        except Unhealed:
            # Replace a damaged one, because self-heal does not notice every difference. If the
            # source is a link file too, the target has the only data.
            if not is_link(move.source.healthy(name)[0]):
                target = move.target.set
                link_files.remove(self._volume, target, target, name, copy_of=move.gfid)
        except Postponed:
            pass  # There is no link file yet.
        with self._volume.graph.file(name.parent) as parent, parent.look_up(name.name):
            time.sleep(LINK_S)  # DHT sets the link file's owner in the background.
