"""Writes new layouts under the lock that clients take before they create or rename a file.

A client that still has the old layout creates a file by the new one, but renames it by the old one,
which loses the save. Such a create waits for the lock on the layout. We hold that lock until the
client's kernel must look the directory up again, which also refreshes the layout.

A program that works in the directory causes no such lookup. The last directories therefore stay
locked until the clients have a new graph, in which they know no layout.
"""

import contextlib
import errno
import itertools
import time
from collections import deque
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from gd2raft.brick import marks
from gd2raft.migration import layouts
from gd2raft.migration.connection import (
    BRICK_LOST,
    BrickSet,
    LocksByBrick,
    VolumeConnection,
    results_or_raise,
)
from gd2raft.migration.messages import Need
from gd2raft.migration.reporter import Reporter, log
from gd2raft.sunrpc.brick_access import Lock
from gd2raft.sunrpc.brick_files import DESCRIPTORS, BrickFiles, Status

HOLD_S = 3.0
"""A mount's kernel trusts a directory for one second, unless the mount has other options."""
GRAPH_HOLD_S = 10.0
"""The longest hold for a new graph, which a frozen mount would never take."""
WRITE_S = 2.0
GROUP_LOCKS = 1000
"""This many locks are taken at once. A directory needs one on each brick."""
WRITE_ANSWER_S = 20.0
"""Clients wait for our locks while a brick hangs, so this is less than their own ping timeout."""
OPEN_LOOKS = 20
"""A directory counts as held open if it was open at this many looks. A listing opens it too."""
LOOK_PAUSE_S = 0.25


class Directory(NamedTuple):
    gfid: str
    path: bytes

    @property
    def lock(self) -> Lock:
        return Lock("dht.layout.heal", self.gfid)


Layouts = dict[Directory, list[range]]


@dataclass
class _Group:
    """The locks of some directories, and the time until which clients may have their old layouts."""

    locked_at: float
    held: LocksByBrick = field(default_factory=dict)
    release_at: float = 0.0

    def is_over(self, awaits_graph: bool) -> bool:
        graph_until = self.locked_at + GRAPH_HOLD_S if awaits_graph else 0.0
        return max(self.release_at, graph_until) <= time.monotonic()


@contextlib.contextmanager
def skipped_on_error(
    volume: VolumeConnection, reporter: Reporter, directory: Directory
) -> Iterator[None]:
    """Count an error in one directory as a failure and continue, unless a brick is lost."""
    reporter.tick()
    try:
        yield
    except OSError as error:
        if isinstance(error, BRICK_LOST) or error.errno == errno.ENOTCONN:
            raise
        statuses = volume.attempt(brick.status(directory.gfid) for brick in volume.bricks)
        was_deleted = error.errno == errno.ENOTDIR or not any(statuses)
        if not was_deleted:
            reporter.counts["failures"] += 1
            log(directory.path, f"cannot prepare this directory: {error}")


class LayoutWriter:
    """`attribute` is the name of the extended attribute that holds a layout."""

    def __init__(self, volume: VolumeConnection, reporter: Reporter, attribute: str) -> None:
        self._volume = volume
        self._reporter = reporter
        self._attribute = attribute

    def change(self, waiting: Layouts, patience_s: float, *, is_last: bool) -> Layouts:
        """Change the layouts that can be locked, and take them off `waiting`.

        The next group of directories is written while the locks of the last ones are still held.
        So all groups share one wait, however many bricks there are, and no client waits for long.
        """
        self._spare_open(waiting)
        renews_graph = self._volume.config.renews_graph
        awaits_graph = renews_graph and is_last
        if renews_graph and waiting:
            self._reporter.ask(Need.RECORD_CHANGE)
        changed = Layouts()
        groups = deque[_Group]()
        group_size = max(1, GROUP_LOCKS // len(self._volume.bricks))
        try:
            # After a request has timed out, only new connections withdraw it. They end all locks.
            while waiting and not self._volume.may_hold_locks:
                groups.append(group := _Group(time.monotonic()))
                directories = list(itertools.islice(waiting, group_size))
                locked = self._lock(directories, waiting, group.held, patience_s)
                self._write_group(locked, group, waiting, changed)
                while groups and groups[0].is_over(awaits_graph):
                    self._unlock(groups.popleft())
            if awaits_graph and changed:
                left_s = groups[0].locked_at + GRAPH_HOLD_S - time.monotonic() if groups else 0.0
                self._reporter.ask(Need.NEW_GRAPH, left_s)
        finally:
            for group in groups:  # Even a worker that is stopping must let the caches expire.
                time.sleep(max(0.0, group.release_at - time.monotonic()))
                self._unlock(group)
        self._volume.release_all()
        return changed

    def _spare_open(self, waiting: Layouts) -> None:
        """Take the directories that stay open off `waiting`, because the new graph may be withheld.

        A shrink must change those layouts anyway, and GlusterFS's process would change them after us.
        """
        shrinks = any(brick_set.is_leaving for brick_set in self._volume.sets)
        if shrinks or not self._volume.config.careful:
            return
        found = list(waiting)
        for _ in range(OPEN_LOOKS):
            if not (found := list(filter(self._is_open, found))):
                return
            time.sleep(LOOK_PAUSE_S)
        for directory in found:
            del waiting[directory]
            self._reporter.counts["skipped"] += 1
            log(directory.path, "keeps its layout and its files: a program has it open")

    def _is_open(self, directory: Directory) -> bool:
        """Errors do not count here, because the attempt to lock the directory meets them again."""
        self._reporter.tick()
        statuses = self._volume.attempt(b.status(directory.gfid) for b in self._volume.bricks)
        for status in statuses:
            if isinstance(status, BRICK_LOST):
                raise status
        return any(isinstance(status, Status) and status.number(DESCRIPTORS) for status in statuses)

    def _unlock(self, group: _Group) -> None:
        """Do not wait for a hung brick once for each group. Closing the connections is faster."""
        if not self._volume.may_hold_locks:
            self._volume.unlock(group.held)

    def _write_group(
        self, locked: list[Directory], group: _Group, waiting: Layouts, changed: Layouts
    ) -> None:
        """Write as many layouts as there is time for. The others are locked again later."""
        deadline = time.monotonic() + WRITE_S
        for directory in locked:
            if time.monotonic() >= deadline:
                return
            with skipped_on_error(self._volume, self._reporter, directory):
                layout = waiting.pop(directory)
                changed[directory] = layout
                try:
                    self._write(directory, layout)
                finally:
                    group.release_at = time.monotonic() + HOLD_S

    def _lock(
        self, directories: list[Directory], waiting: Layouts, held: LocksByBrick, patience_s: float
    ) -> list[Directory]:
        """Lock one brick after the other, as clients do, and return the directories that are locked.

        A rename between two directories can still hold one lock while it waits for another of ours.
        The directory that it holds then stays for the next batch.
        """
        locked = directories
        for brick in self._volume.bricks:
            errors = self._volume.attempt((brick.lock(each.lock) for each in locked), patience_s)
            outcomes = dict(zip(locked, errors, strict=True))
            locked = [directory for directory, error in outcomes.items() if not error]
            held[brick] = [directory.lock for directory in locked]
            for directory, error in outcomes.items():
                if isinstance(error, TimeoutError):
                    self._volume.may_hold_locks = True
                elif error:
                    with skipped_on_error(self._volume, self._reporter, directory):
                        del waiting[directory]
                        raise error
        return locked

    def _write(self, directory: Directory, layout: Sequence[range]) -> None:
        calls = []
        for brick_set, hashes in zip(self._volume.sets, layout, strict=True):
            values = {self._attribute: layouts.encode(hashes)}
            calls += [brick.set_attributes(directory.gfid, values) for brick in brick_set.bricks]
        errors = self._volume.attempt(calls, WRITE_ANSWER_S)
        failed = {brick for brick, error in zip(self._volume.bricks, errors, strict=True) if error}
        for brick_set in self._volume.sets:
            if failed.intersection(brick_set.bricks):
                self._mark_for_heal(directory, brick_set, failed)
        results_or_raise(errors)

    def _mark_for_heal(
        self, directory: Directory, brick_set: BrickSet, failed: set[BrickFiles]
    ) -> None:
        """Make self-heal deliver the layout to the bricks that have missed it."""
        deltas = {}
        if brick_set.is_dispersed:
            deltas = {marks.EC_VERSION: [0, 1], marks.EC_DIRTY: [0, 1]}
        else:
            for info, brick in zip(brick_set.infos, brick_set.bricks, strict=True):
                if brick in failed:
                    deltas[info.mark] = [0, 1, 0]
        self._volume.attempt(
            brick.add_to_counters(directory.gfid, deltas, wide=brick_set.is_dispersed)
            for brick in brick_set.bricks
            if brick not in failed
        )
