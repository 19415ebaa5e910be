"""Gives every directory its new layout, and every misplaced file its link file.

GlusterFS's process can move a file twice if it meets a half-made link file. Our lookups complete
the link files before it starts. We also remove those of the old layout, because a rename to such a
name can fail with "File exists" for ever.
"""

import contextlib
import errno
import functools
import heapq
import itertools
import stat
from collections.abc import Iterable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field

from gd2raft.brick.tree import is_hidden
from gd2raft.core.options.option_values import integer, truth
from gd2raft.core.volumes.jobs import How
from gd2raft.core.volumes.volume_paths import ROOT_GFID
from gd2raft.migration import holes, layouts, link_files, posix_locks
from gd2raft.migration.connection import (
    BRICK_LOST,
    BrickSet,
    Postponed,
    VolumeConnection,
    results_or_raise,
)
from gd2raft.migration.copies import Name, is_link
from gd2raft.migration.gfapi import File
from gd2raft.migration.layout_writer import Directory, Layouts, LayoutWriter, skipped_on_error
from gd2raft.migration.name_patterns import NameHasher
from gd2raft.migration.reporter import Reporter, log
from gd2raft.sunrpc.brick_files import BrickFiles, Entry, Status
from gd2raft.sunrpc.brick_locks import Rejected

LOCK_S = 1.0
LOCK_MAX_S = 8.0
BATCH_DIRECTORIES = 1000
"""The worker waits for the clients' caches once for this many directories."""
LAST_DIRECTORIES = 200
"""This many of the most recently changed directories stay locked until clients have a new graph."""
THREADS = 4
LOOKUPS_AT_ONCE = 64
DT_UNKNOWN = 0
DT_DIR = 4
PROBE_BYTES = 4096
GONE = errno.ENOENT, errno.ESTALE, errno.ENOTDIR


class MustNotMove(Exception):
    """Any mover would destroy files. The message says why, and what to do."""


@dataclass(order=True)
class _Planned:
    """A directory that needs another layout. `changed_ns` is the time of its latest change."""

    changed_ns: int
    directory: Directory = field(compare=False)
    layout: list[range] = field(compare=False)


class Preparation:
    def __init__(self, volume: VolumeConnection, reporter: Reporter) -> None:
        self._volume = volume
        self._reporter = reporter
        reporter.note = "it is preparing the directories"
        options = volume.config.options
        self._moves_files = volume.config.how is not How.FIX_LAYOUT
        self._hasher = NameHasher(options)
        self._recent: list[_Planned] = []
        """A heap of the directories that are to come last, by the time of their latest change."""
        self._uncompressed_sets: set[BrickSet] = set()
        self._threads = ThreadPoolExecutor(THREADS)
        self._attribute = options.get("cluster.dht-xattr-name", layouts.ATTRIBUTE)
        self._writer = LayoutWriter(volume, reporter, self._attribute)
        self._rotates_by_gfid = truth(options.get("cluster.randomize-hash-range-by-gfid", "off"))
        self._spread = integer(options.get("cluster.subvols-per-directory", "0")) or len(
            volume.sets
        )
        self._leaving = [brick_set.is_leaving for brick_set in volume.sets]
        self._sizes_mib = [_whole_mib(brick_set.space().total_bytes) for brick_set in volume.sets]
        is_weighted = truth(options.get("cluster.weighted-rebalance", "on"))
        if not is_weighted or not all(self._sizes_mib):
            self._sizes_mib = [1] * len(volume.sets)

    def run(self) -> None:
        self._announce_job()
        waiting = Layouts()
        for count, directory in enumerate(self._directories(), 1):
            self._reporter.note = f"it is preparing the directories, and has reached {count:,}"
            with skipped_on_error(self._volume, self._reporter, directory):
                self._plan(directory, waiting)
            self._change_layouts(waiting, may_remain=BATCH_DIRECTORIES)
        self._change_layouts(waiting, may_remain=0)
        last = {each.directory: each.layout for each in sorted(self._recent, reverse=True)}
        self._change_layouts(last, may_remain=0, is_last=True)

    def _announce_job(self) -> None:
        """Write the job's commit hash on the root, before any layout changes.

        A client with lookup-optimize then stops trusting the layouts that it has cached. That helps
        a mount that has the option on its command line, or that cannot fetch its new volfile.
        """
        values = {f"{self._attribute}.commithash": b"%d\0" % self._volume.config.commit_hash}
        with skipped_on_error(self._volume, self._reporter, Directory(ROOT_GFID, b"/")):
            self._volume.gather(b.set_attributes(ROOT_GFID, values) for b in self._volume.bricks)

    def _directories(self) -> Iterator[Directory]:
        """Yield each directory once its subdirectories are on all sets. Listings would omit them."""
        ahead = [Directory(ROOT_GFID, b"/")]
        while ahead:
            directory = ahead.pop()
            is_complete = False
            with skipped_on_error(self._volume, self._reporter, directory):
                outcomes = dict(self._look_up(directory, self._subdirectory_names(directory)))
                for name, outcome in outcomes.items():
                    if isinstance(outcome, str):
                        ahead.append(Directory(outcome, _path_of(directory, name)))
                results_or_raise(list(outcomes.values()))
                is_complete = True
            if is_complete:
                yield directory

    def _subdirectory_names(self, directory: Directory) -> list[bytes]:
        entries = self._entries(directory, self._volume.bricks)
        return sorted({entry.name for _, entry in entries if entry.kind in (DT_DIR, DT_UNKNOWN)})

    def _entries(
        self, directory: Directory, bricks: Sequence[BrickFiles]
    ) -> Iterator[tuple[int, Entry]]:
        """Yield the entries of all bricks, each with the index of its brick."""
        offsets = dict.fromkeys(range(len(bricks)), 0)
        while offsets:
            self._reporter.tick()
            parts = self._volume.gather(
                _read_directory(bricks[brick_index], directory, offset)
                for brick_index, offset in offsets.items()
            )
            next_offsets = {}
            for brick_index, (entries, next_offset) in zip(offsets, parts, strict=True):
                for entry in entries:
                    if directory.gfid != ROOT_GFID or not is_hidden(entry.name.decode("latin-1")):
                        yield brick_index, entry
                if next_offset is not None:
                    next_offsets[brick_index] = next_offset
            offsets = next_offsets

    def _look_up(
        self, directory: Directory, names: Iterable[bytes]
    ) -> Iterator[tuple[bytes, str | OSError | None]]:
        """Let DHT create what these names lack on any set. Yield their gfids or errors."""
        names = iter(names)
        while batch := list(itertools.islice(names, LOOKUPS_AT_ONCE)):
            self._reporter.tick()
            with self._volume.graph.file(directory.gfid) as parent:
                outcomes = list(self._threads.map(functools.partial(_look_up_gfid, parent), batch))
            yield from zip(batch, outcomes, strict=True)

    def _plan(self, directory: Directory, waiting: Layouts) -> None:
        """Queue the directory if it needs another layout. The recently changed ones come last."""
        statuses = self._volume.gather(b.status(directory.gfid) for b in self._volume.bricks)
        stored = [status.values.get(self._attribute, b"") if status else b"" for status in statuses]
        ranges = [layouts.decode(value) for value in stored]
        width = len(self._volume.sets[0].bricks)
        by_replica = [ranges[brick_index::width] for brick_index in range(width)]
        if any(map(layouts.is_pinned, stored)):
            self._link_misplaced(directory, by_replica[0])
            return
        layout = self._wanted_layout(directory, by_replica)
        if all(old == layout for old in by_replica):
            self._link_misplaced(directory, layout)
            return
        # On a new set, the time is that of our own lookups, which have created the subdirectories.
        used = (status for status, hashes in zip(statuses, ranges, strict=True) if hashes)
        changed_ns = max((status.mtime_ns for status in used if status), default=0)
        heapq.heappush(self._recent, _Planned(changed_ns, directory, layout))
        if len(self._recent) > LAST_DIRECTORIES:
            oldest = heapq.heappop(self._recent)
            waiting[oldest.directory] = oldest.layout

    def _wanted_layout(self, directory: Directory, by_replica: list[list[range]]) -> list[range]:
        key = directory.gfid.encode() if self._rotates_by_gfid else directory.path
        key_hash = self._hasher.hash(key)
        new = layouts.choose(key_hash, by_replica[0], self._sizes_mib, self._leaving, self._spread)
        for old in by_replica:  # One replica may have missed the layout that clients use.
            if layouts.is_kept(old, new, self._leaving):
                return old
        return new

    def _change_layouts(self, waiting: Layouts, may_remain: int, *, is_last: bool = False) -> None:
        patience_s = LOCK_S
        while len(waiting) > may_remain:
            self._reporter.tick()
            count_before = len(waiting)
            changed = self._writer.change(waiting, patience_s, is_last=is_last)
            for directory, layout in changed.items():
                with skipped_on_error(self._volume, self._reporter, directory):
                    self._link_misplaced(directory, layout)
            has_advanced = len(waiting) < count_before
            patience_s = LOCK_S if has_advanced else min(2 * patience_s, LOCK_MAX_S)

    def _link_misplaced(self, directory: Directory, layout: Sequence[range]) -> None:
        """Give each misplaced file its link file, also if no file is to move.

        While the file's set is offline, only that link file keeps its name from being created again.
        """
        for name, outcome in self._look_up(directory, self._misplaced(directory, layout)):
            self._reporter.counts["lookups"] += 1  # Whoever moves a file reports its errors.
            if isinstance(outcome, str) and self._moves_files and not self._volume.config.careful:
                self._allow_return(name, outcome, layout)

    def _allow_return(self, name: bytes, gfid: str, layout: Sequence[range]) -> None:
        """GlusterFS's process does not know that our mover may have taken the file off its set."""
        name_hash = self._hasher.hash(name)
        for brick_set, hashes in zip(self._volume.sets, layout, strict=True):
            if name_hash in hashes:
                with contextlib.suppress(Rejected):  # A client may have deleted the file.
                    posix_locks.allow_return(self._volume, brick_set, gfid)

    def _misplaced(self, directory: Directory, layout: Sequence[range]) -> Iterator[bytes]:
        """Yield the names that are on another set than their own. Remove link files among them."""
        sets = self._volume.sets
        first_bricks = [brick_set.bricks[0] for brick_set in sets]
        for set_index, entry in self._entries(directory, first_bricks):
            if entry.kind == DT_DIR:
                continue
            name_hash = self._hasher.hash(entry.name)
            if name_hash in layout[set_index]:
                continue
            name = Name(directory.gfid, entry.name)
            try:
                (status,) = self._volume.gather([first_bricks[set_index].status(*name)])
            except Rejected as error:
                # GlusterFS 10 repeats the lookup of a misplaced file without a gfid for ever, unless
                # another replica has the gfid. Its own process skips such a file too.
                if error.errno == errno.ENODATA and len(sets[set_index].bricks) == 1:
                    continue
                status = None
            with contextlib.suppress(Postponed, Rejected):
                if status and is_link(status):
                    for hashed_set, hashes in zip(sets, layout, strict=True):
                        if name_hash in hashes:
                            link_files.remove(self._volume, sets[set_index], hashed_set, name)
                    continue
                if self._moves_files and status and stat.S_ISREG(status.mode) and status.size > 0:
                    self._check_compression(sets[set_index], status)
                    self._check_holes(sets[set_index], status, _path_of(directory, entry.name))
            yield entry.name

    def _check_compression(self, brick_set: BrickSet, status: Status) -> None:
        """Raise MustNotMove for a brick that still compresses, as it does until it restarts."""
        if brick_set in self._uncompressed_sets:
            return
        bricks = brick_set.data_bricks
        answers = self._volume.attempt(b.compresses_reads(status.gfid, PROBE_BYTES) for b in bricks)
        for brick, compresses in zip(bricks, answers, strict=True):
            if compresses is True:
                raise MustNotMove(
                    f"no file was moved, because brick {brick.login.host}:{brick.login.brick} was "
                    "started with network.compression on, which would destroy the moved files; "
                    "stop and start the volume, and then start this job again"
                )
        # A brick sends a smaller file as it is, so only a larger one settles the question.
        min_size = integer(self._volume.config.options.get("network.compression.min-size", "0"))
        have_all_answered = not any(isinstance(answer, OSError) for answer in answers)
        if have_all_answered and status.size >= (min_size or 0):
            self._uncompressed_sets.add(brick_set)

    def _check_holes(self, brick_set: BrickSet, status: Status, path: bytes) -> None:
        """Count the file if GlusterFS's process is to move it, and could lose a part of it."""
        if self._volume.config.careful or not brick_set.is_dispersed:
            return
        try:
            if not holes.has_data_in_a_hole(
                self._volume, brick_set, status.gfid, self._reporter.tick
            ):
                return
            why = "one of its fragments has a hole where the file has data"
        except BRICK_LOST:
            raise
        except OSError as error:
            if error.errno in GONE:
                return
            why = f"its holes cannot be examined: {error}"
        self._reporter.endangered_files += 1
        log(path, f"GlusterFS's process could corrupt this file: {why}")


def _whole_mib(size_bytes: int) -> int:
    """Round up, as DHT does."""
    return (size_bytes + (1 << 20) - 1) >> 20


def _path_of(directory: Directory, name: bytes) -> bytes:
    return directory.path.rstrip(b"/") + b"/" + name


async def _read_directory(
    brick: BrickFiles, directory: Directory, offset: int
) -> tuple[list[Entry], int | None]:
    """A replica that still lacks a directory must not hide what the others have below it."""
    try:
        return await brick.entries(directory.gfid, offset)
    except Rejected as error:
        if error.errno not in (errno.ENOENT, errno.ESTALE):
            raise
        return [], None


def _look_up_gfid(parent: File, name: bytes) -> str | OSError | None:
    try:
        with parent.look_up(name) as found:
            return found.gfid
    except OSError as error:
        return None if error.errno in GONE else error
