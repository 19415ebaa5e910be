"""Gives every directory its new layout, and every misplaced file its link file.

A client that still has the old layout creates a file by the new one, but renames it by the old one,
which loses the save. Such a create waits for the lock on the layout. We hold that lock until the
client's kernel must look the directory up again, which also refreshes the layout.

GlusterFS's process can move a file twice if it meets a half-made link file. Our lookups complete
the link files before it starts. We also remove those of the old layout, because a rename to such a
name can fail with "File exists" for ever.
"""

from __future__ import annotations

import contextlib
import errno
import functools
import itertools
import time
from collections.abc import Iterable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import NamedTuple

from gd2raft.brick import marks
from gd2raft.brick.name_hash import hash_of
from gd2raft.brick.tree import is_hidden
from gd2raft.core.volumes.jobs import How
from gd2raft.core.volumes.option_values import integer, truth
from gd2raft.core.volumes.volume_paths import ROOT_GFID
from gd2raft.migration import layouts, link_files
from gd2raft.migration.copies import Name, is_link
from gd2raft.migration.gfapi import File
from gd2raft.migration.order import Reporter, log
from gd2raft.migration.sets import LOST, Postponed, Set, Sets, results_of
from gd2raft.sunrpc.brick_access import Lock
from gd2raft.sunrpc.brick_files import DESCRIPTORS, BrickFiles, Entry
from gd2raft.sunrpc.brick_locks import Rejected

HOLD_S = 3.0
"""A mount's kernel trusts a directory for one second, unless the mount has other options."""
LOCK_S, WRITE_S = 1.0, 2.0
LOCKS_MAX = 2000
"""This many locks share one wait. A directory needs one on each brick."""
THREADS, LOOKUPS_AT_ONCE = 4, 64
UNKNOWN, DIRECTORY = 0, 4
GONE = errno.ENOENT, errno.ESTALE, errno.ENOTDIR


class Directory(NamedTuple):
    gfid: str
    path: bytes

    @property
    def lock(self) -> Lock:
        return Lock("dht.layout.heal", self.gfid)


Layouts = dict[Directory, list[range]]


class Preparation:
    def __init__(self, sets: Sets, reporter: Reporter) -> None:
        self._sets, self._reporter, options = sets, reporter, sets.order.options
        reporter.note = "it is preparing the directories"
        self._threads = ThreadPoolExecutor(THREADS)
        self._attribute = options.get("cluster.dht-xattr-name", layouts.ATTRIBUTE)
        self._by_gfid = truth(options.get("cluster.randomize-hash-range-by-gfid", "off"))
        sizes_mib = [-(-each.space().total_bytes >> 20) for each in sets.all]
        is_weighted = truth(options.get("cluster.weighted-rebalance", "on")) and all(sizes_mib)
        self._choose = functools.partial(
            layouts.choose,
            sizes_mib=sizes_mib if is_weighted else [1] * len(sets.all),
            leaving=[each.is_leaving for each in sets.all],
            spread=integer(options.get("cluster.subvols-per-directory", "0")) or len(sets.all),
        )

    def run(self) -> None:
        waiting, size = Layouts(), LOCKS_MAX // len(self._bricks())
        for count, directory in enumerate(self._directories(), 1):
            self._reporter.note = f"it is preparing the directories, and has reached {count:,}"
            with self._skipped_on_error(directory):
                self._plan(directory, waiting)
            self._change_until(waiting, size)
        self._change_until(waiting, 0)

    def _bricks(self) -> list[BrickFiles]:
        return [brick for each in self._sets.all for brick in each.bricks]

    @contextlib.contextmanager
    def _skipped_on_error(self, directory: Directory) -> Iterator[None]:
        self._reporter.tick()
        try:
            yield
        except OSError as error:
            if isinstance(error, LOST) or error.errno == errno.ENOTCONN:
                raise
            found = self._sets.attempt(brick.status(directory.gfid) for brick in self._bricks())
            if error.errno != errno.ENOTDIR and any(found):  # It has not simply been deleted.
                self._reporter.counts["failures"] += 1
                log(directory.path, f"cannot prepare this directory: {error}")

    def _directories(self) -> Iterator[Directory]:
        """Yield each directory once its subdirectories are on all sets. Listings would omit them."""
        ahead = [Directory(ROOT_GFID, b"/")]
        while ahead:
            directory, is_complete = ahead.pop(), False
            with self._skipped_on_error(directory):
                entries = self._entries(directory, self._bricks())
                names = sorted({e.name for _, e in entries if e.kind in (DIRECTORY, UNKNOWN)})
                found = dict(self._look_up(directory, names))
                above = directory.path.rstrip(b"/") + b"/"
                ahead += [Directory(g, above + n) for n, g in found.items() if isinstance(g, str)]
                results_of(list(found.values()))
                is_complete = True
            if is_complete:
                yield directory

    def _entries(
        self, directory: Directory, bricks: Sequence[BrickFiles]
    ) -> Iterator[tuple[int, Entry]]:
        """Yield the entries of all bricks, each with the position of its brick."""
        offsets = dict.fromkeys(range(len(bricks)), 0)
        while offsets:
            self._reporter.tick()
            parts = self._sets.gather(_part_of(bricks[n], directory, offsets[n]) for n in offsets)
            for at, (entries, offset) in zip(list(offsets), parts, strict=True):
                if directory.gfid == ROOT_GFID:
                    entries = [e for e in entries if not is_hidden(e.name.decode("latin-1"))]
                yield from ((at, entry) for entry in entries)
                del offsets[at]
                if offset is not None:
                    offsets[at] = offset

    def _look_up(
        self, directory: Directory, names: Iterable[bytes]
    ) -> Iterator[tuple[bytes, str | OSError | None]]:
        """Let DHT create what these names lack on any set. Yield their gfids or errors."""
        names = iter(names)
        while some := list(itertools.islice(names, LOOKUPS_AT_ONCE)):
            self._reporter.tick()
            with self._sets.graph.file(directory.gfid) as parent:
                found = list(self._threads.map(functools.partial(_gfid_of, parent), some))
            yield from zip(some, found, strict=True)

    def _plan(self, directory: Directory, waiting: Layouts) -> None:
        found = self._sets.gather(brick.status(directory.gfid) for brick in self._bricks())
        stored = [status.values.get(self._attribute, b"") if status else b"" for status in found]
        if any(map(layouts.is_pinned, stored)):
            return
        old, width = list(map(layouts.decode, stored)), len(self._sets.all[0].bricks)
        new = self._choose(
            directory.gfid.encode() if self._by_gfid else directory.path, old[::width]
        )
        if all(old[at::width] == new for at in range(width)):
            self._link_misplaced(directory, new)
        else:
            waiting[directory] = new

    def _change_until(self, waiting: Layouts, left: int) -> None:
        patience_s = LOCK_S
        while len(waiting) > left:
            self._reporter.tick()
            before = len(waiting)
            for directory, layout in self._change(waiting, patience_s).items():
                with self._skipped_on_error(directory):
                    self._link_misplaced(directory, layout)
            patience_s = LOCK_S if len(waiting) < before else min(2 * patience_s, 8 * LOCK_S)

    def _change(self, waiting: Layouts, patience_s: float) -> Layouts:
        """Change the layouts that can be locked and written in time, and take them off `waiting`."""
        changed, held = Layouts(), dict[BrickFiles, list[Lock]]()
        try:
            locked = self._lock(waiting, held, patience_s)
            deadline = time.monotonic() + WRITE_S
            for directory in itertools.takewhile(lambda _: time.monotonic() < deadline, locked):
                with self._skipped_on_error(directory):
                    layout = waiting.pop(directory)
                    if not self._is_spared(directory):
                        changed[directory] = layout
                        self._write(directory, layout)
        finally:
            time.sleep(HOLD_S if changed else 0)
            self._sets.unlock(held)
        self._sets.release_all()
        return changed

    def _is_spared(self, directory: Directory) -> bool:
        """A program that holds a directory open would never learn of its new layout.

        A shrink must change that layout anyway, and GlusterFS's process would change it after us.
        """
        if not self._sets.order.careful or any(each.is_leaving for each in self._sets.all):
            return False
        found = self._sets.gather(brick.status(directory.gfid) for brick in self._bricks())
        if is_open := any(status and status.number(DESCRIPTORS) for status in found):
            self._reporter.counts["skipped"] += 1
            log(directory.path, "keeps its layout and its files: a program has it open")
        return is_open

    def _lock(
        self, waiting: Layouts, held: dict[BrickFiles, list[Lock]], patience_s: float
    ) -> list[Directory]:
        """Lock one brick after the other, as clients do.

        A rename between two directories can still hold one lock while it waits for another of ours.
        The directory that it holds then stays for the next batch.
        """
        locked = list(waiting)
        for brick in self._bricks():
            errors = self._sets.attempt((brick.lock(each.lock) for each in locked), patience_s)
            outcomes = dict(zip(locked, errors, strict=True))
            locked = [each for each, error in outcomes.items() if not error]
            held[brick] = [each.lock for each in locked]
            for directory, error in outcomes.items():
                if isinstance(error, TimeoutError):
                    self._sets.may_hold_locks = True
                elif error:
                    with self._skipped_on_error(directory):
                        del waiting[directory]
                        raise error
        return locked

    def _write(self, directory: Directory, layout: Sequence[range]) -> None:
        errors = self._sets.attempt(
            brick.set_attributes(directory.gfid, {self._attribute: layouts.encode(hashes)})
            for each, hashes in zip(self._sets.all, layout, strict=True)
            for brick in each.bricks
        )
        if failed := {brick for brick, error in zip(self._bricks(), errors, strict=True) if error}:
            for each in self._sets.all:
                self._accuse(directory, each, failed)
        results_of(errors)

    def _accuse(self, directory: Directory, owner: Set, failed: set[BrickFiles]) -> None:
        """Make self-heal deliver the layout to the bricks that have missed it."""
        pairs = zip(owner.places, owner.bricks, strict=True)
        deltas = {place.mark: [0, 1, 0] for place, brick in pairs if brick in failed}
        if deltas and owner.is_dispersed:
            deltas = {marks.EC_VERSION: [0, 1], marks.EC_DIRTY: [0, 1]}
        self._sets.attempt(
            brick.add_to_counters(directory.gfid, deltas, wide=owner.is_dispersed)
            for brick in owner.bricks
            if deltas and brick not in failed
        )

    def _link_misplaced(self, directory: Directory, layout: Sequence[range]) -> None:
        if self._sets.order.how is How.FIX_LAYOUT:
            return
        for _ in self._look_up(directory, self._misplaced(directory, layout)):
            self._reporter.counts["lookups"] += 1  # Whoever moves a file reports its errors.

    def _misplaced(self, directory: Directory, layout: Sequence[range]) -> Iterator[bytes]:
        """Yield the names that are on another set than their own. Remove link files among them."""
        sets = self._sets.all
        for at, entry in self._entries(directory, [each.bricks[0] for each in sets]):
            if entry.kind == DIRECTORY or (number := hash_of(entry.name)) in layout[at]:
                continue
            name = Name(directory.gfid, entry.name)
            with contextlib.suppress(Postponed, Rejected):
                (status,) = self._sets.gather([sets[at].bricks[0].status(*name)])
                if status and is_link(status):
                    hashed = next(s for s, own in zip(sets, layout, strict=True) if number in own)
                    link_files.remove(self._sets, sets[at], hashed, name)
                    continue
            yield entry.name


async def _part_of(
    brick: BrickFiles, directory: Directory, offset: int
) -> tuple[list[Entry], int | None]:
    """A replica that still lacks a directory must not hide what the others have below it."""
    try:
        return await brick.entries(directory.gfid, offset)
    except Rejected as error:
        if error.errno not in (errno.ENOENT, errno.ESTALE):
            raise
        return [], None


def _gfid_of(parent: File, name: bytes) -> str | OSError | None:
    try:
        with parent.look_up(name) as found:
            return found.gfid
    except OSError as error:
        return None if error.errno in GONE else error
