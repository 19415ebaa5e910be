"""Finds the misplaced files on this peer's bricks, and moves this peer's share one at a time."""

from __future__ import annotations

import contextlib
import functools
import os
import stat
import time
import uuid
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

import msgspec

from gd2raft.brick import tree
from gd2raft.brick.marks import LINK_TO
from gd2raft.brick.name_hash import hash_of
from gd2raft.core.volumes.jobs import How
from gd2raft.core.volumes.room import MIN_FREE, reserved
from gd2raft.migration import layouts, link_files
from gd2raft.migration.copies import LINK_MODE, Name, Unhealed, is_link
from gd2raft.migration.move import Move, Record
from gd2raft.migration.order import Reporter, log
from gd2raft.migration.sets import LOST, Postponed, Set, Sets

QUIET_S = 2.0
"""A file moves only when it has not changed for this long, and passes are this far apart."""
POLITE_PASSES, SHRINK_PASSES = 3, 7
SETTLE_S, LINK_S = 120.0, 0.1


class Found(NamedTuple):
    path: bytes
    name: Name
    gfid: str
    status: os.stat_result


class Skipped(Exception):
    """The file stays where it is, and another pass would not change that."""


class Mover:
    def __init__(self, sets: Sets, reporter: Reporter) -> None:
        self._sets, self._reporter, self._counts = sets, reporter, reporter.counts
        self._shrinks = any(each.is_leaving for each in sets.all)
        self._layout = functools.lru_cache(maxsize=64)(self._read_layout)
        self._space = functools.lru_cache(maxsize=len(sets.all))(lambda each, _: each.space())
        self._needs_pass, self._unsettled = True, 0

    def run(self) -> None:
        """Walk the bricks until no file is left. A shrink's last passes also move open files."""
        self.settle(SETTLE_S)
        for number in range(SHRINK_PASSES if self._shrinks else POLITE_PASSES):
            self._reporter.sleep(
                QUIET_S if self._counts["failures"] or self._counts["skipped"] else 0
            )
            self._counts["skipped"] = 0
            self._needs_pass, self._counts["failures"] = False, self._unsettled
            self._layout.cache_clear()
            self._pass(number)
            if not self._needs_pass:
                break
            self._reporter.note = "it is looking for files that were in use"
        self._reporter.note = ""

    def settle(self, patience_s: float) -> None:
        """Finish or undo the move in the journal. If that fails, the volume's check reports the file."""
        journal, deadline = Path(self._sets.order.journal), time.monotonic() + patience_s
        named = {each.name: each for each in self._sets.all}
        while journal.exists():
            record = msgspec.json.decode(journal.read_bytes(), type=Record)
            sides, gfid = (named[record.source], named[record.target]), record.status.gfid
            try:
                self._sets.release_all()
                with Move(self._sets, *sides, record.brick, gfid) as move:
                    move.settle(record)
            except LOST:
                raise
            except (Postponed, OSError) as error:
                log(gfid.encode(), f"cannot finish the interrupted move of this gfid: {error}")
                if time.monotonic() > deadline:
                    self._unsettled += 1
                    journal.unlink(missing_ok=True)
                self._reporter.waits_for_heal = True
                self._reporter.sleep(1.0)
        self._sets.release_all()

    def _pass(self, earlier: int) -> None:
        """The bricks of a set that have data share its files by their gfids."""
        sources = [each for each in self._sets.all if each.is_leaving or not self._shrinks]
        shares = sum(not place.is_arbiter for place in sources[0].places)
        local = [
            (s, n, at.path) for s in sources for n, at in enumerate(s.places[:shares]) if at.path
        ]
        for number, (source, share, brick) in enumerate(local):
            for found, done in _walk(brick):
                self._reporter.done = max(self._reporter.done, (number + done) / len(local))
                self._reporter.tick()
                if found and uuid.UUID(found.gfid).int % shares == share:
                    self._counts["lookups"] += not earlier
                    self._attempt(source, brick, found, insists=earlier >= POLITE_PASSES)
        self._reporter.done = 1.0

    def _attempt(self, source: Set, brick: str, found: Found, insists: bool) -> None:
        try:
            if (target := self._target_of(found.name)) is source:
                return
            self._counts["size"] += self._move(source, target, brick, found, insists)
            self._counts["files"] += 1
            self._needs_pass |= self._shrinks  # A rename can hide a file from one pass.
        except LOST:
            raise
        except (Postponed, Skipped, OSError) as error:
            log(found.path, f"was not moved: {error}")
            self._counts[
                "failures" if self._shrinks or isinstance(error, OSError) else "skipped"
            ] += 1
            self._needs_pass |= not isinstance(error, Skipped)
            self._reporter.waits_for_heal |= isinstance(error, Unhealed)
        self.settle(SETTLE_S)

    def _move(self, source: Set, target: Set, brick: str, found: Found, insists: bool) -> int:
        status, is_regular = found.status, stat.S_ISREG(found.status.st_mode)
        if not self._shrinks and (not is_regular or status.st_nlink > 2):
            raise Skipped("only a shrink moves hard links, symbolic links and special files")
        if not insists and 0 <= time.time() - status.st_ctime < QUIET_S:
            raise Postponed("it has just changed")
        self._check_room(source, target, status.st_blocks * 512 * self._sets.order.fragments)
        with Move(self._sets, source, target, brick, found.gfid) as move:
            if not is_regular:
                move.recreate(found.name)
                return 0
            self._make_link_file(move, found)
            return move.run(found.name, self._reporter.tick, insists=insists)

    def _make_link_file(self, move: Move, found: Found) -> None:
        """Replace a damaged one, because self-heal does not notice every difference."""
        try:
            if move.target.agreed(found.name)[0].values.get(LINK_TO) == move.source.address:
                return
        except Unhealed:
            if not is_link(move.source.agreed(found.name)[0]):
                there = move.target.set
                link_files.remove(self._sets, there, there, found.name, copy_of=found.gfid)
        except Postponed:
            pass
        with self._sets.graph.file(found.name.parent) as parent, parent.look_up(found.name.name):
            time.sleep(LINK_S)  # DHT sets the link file's owner in the background.

    def _read_layout(self, directory: str) -> dict[Set, range]:
        found = self._sets.gather(each.bricks[0].status(directory) for each in self._sets.all)
        return {
            each: layouts.decode(status.values.get(layouts.ATTRIBUTE, b""))
            for each, status in zip(self._sets.all, found, strict=True)
            if status and not each.is_leaving
        }

    def _target_of(self, name: Name) -> Set:
        number = hash_of(name.name)
        for each, hashes in self._layout(name.parent).items():
            if number in hashes:
                return each
        raise Postponed("its directory has no new layout; stop the job and start it again")

    def _check_room(self, source: Set, target: Set, size: int) -> None:
        """Apply the rules of GlusterFS's process, with figures that are up to a second old."""
        here, there = (self._space(each, int(time.monotonic())) for each in (source, target))
        left = there.free_bytes - size
        if left < reserved(there.total_bytes, self._sets.order.options.get(*MIN_FREE)):
            raise Skipped(f"its new set would have less free space than {MIN_FREE[0]}")
        is_fuller = left / there.total_bytes + 0.01 < (here.free_bytes + size) / here.total_bytes
        if is_fuller and self._sets.order.how is How.PLAIN:
            raise Skipped("its new set would be fuller than its present one")


def _walk(brick: str) -> Iterator[tuple[Found | None, float]]:
    """Yield the file at each name, if any, and an estimate of the part of the brick that is behind."""
    above = [_children(None, os.fsencode(brick) + b"/.", b"", 0.0, 1.0)]
    while above:
        if (child := next(above[-1], None)) is None:
            above.pop()
            continue
        directory, name, path, done, share = child
        found = None
        with contextlib.suppress(FileNotFoundError):
            status = os.lstat(file := b"/proc/self/fd/%d/" % directory + name)
            if stat.S_ISDIR(status.st_mode):
                above.append(_children(directory, name, path, done, share))
            elif status.st_mode != LINK_MODE and (gfid := tree.gfid_of(file)):
                found = Found(path, Name(tree.gfid_of(directory), name), gfid, status)
        yield found, done


def _children(
    parent: int | None, name: bytes, path: bytes, done: float, share: float
) -> Iterator[tuple[int, bytes, bytes, float, float]]:
    with tree.opened(parent, name) as directory:
        if directory is None or not tree.gfid_of(directory):
            return
        for text, place, part in tree.sorted_names(directory):
            if path or not tree.is_hidden(text):
                child = text.encode("latin-1")
                yield directory, child, path + b"/" + child, done + place * share, part * share
