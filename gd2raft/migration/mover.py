"""Finds the misplaced files on this peer's bricks, and decides which of them move in which pass."""

import contextlib
import functools
import os
import stat
import time
import uuid

from gd2raft.brick.marks import EC_DIRTY, EC_VERSION
from gd2raft.core.volumes.jobs import How
from gd2raft.migration import layouts, target_space
from gd2raft.migration.brick_walk import BrickDirectory, BrickFile, walk
from gd2raft.migration.connection import BRICK_LOST, BrickSet, InUse, Postponed, VolumeConnection
from gd2raft.migration.copies import LINK_MODE, Name, Unhealed, is_link
from gd2raft.migration.lane import Order
from gd2raft.migration.lanes import SETTLE_S, Lanes, Outcome
from gd2raft.migration.local_copy import LocalCopy
from gd2raft.migration.name_patterns import NameHasher
from gd2raft.migration.reporter import Reporter, log
from gd2raft.sunrpc.brick_files import Space, Status

QUIET_S = 2.0
"""A file moves only when it has not changed for this long, and passes are this far apart."""
POLITE_PASSES = 3
"""Any further pass also moves the files that are in use."""
FORCED_PASSES = 5
SHRINK_PASSES = 7
LOOKS = 3
"""Bricks also differ for a moment during a change, so only a repeated difference counts."""
NAMED_FILES_MAX = 5
NAMED_PATH_BYTES = 100


class Skipped(Exception):
    """The file stays where it is, and another pass would not change that."""


class Mover:
    def __init__(self, volume: VolumeConnection, reporter: Reporter) -> None:
        self._volume = volume
        self._reporter = reporter
        self._counts = reporter.counts
        self._lanes = Lanes(volume, reporter, self._count)
        self._shrinks = any(brick_set.is_leaving for brick_set in volume.sets)
        self._leaving = {brick_set.name for brick_set in volume.sets if brick_set.is_leaving}
        self._layout = functools.lru_cache(maxsize=64)(self._read_layout)
        self._space = functools.lru_cache(maxsize=len(volume.sets))(_space_in_second)
        self._hasher = NameHasher(volume.config.options)
        self._needs_pass = True
        self._unsettled_moves = 0
        self._named_paths: list[bytes] = []
        self._unnamed_count = 0

    def run(self) -> None:
        self.settle(SETTLE_S)
        with contextlib.closing(self._lanes):
            self._run_passes()
        self._reporter.note = self._describe_leftovers()

    def settle(self, patience_s: float) -> None:
        """Finish or undo the moves that the journals name."""
        self._unsettled_moves += self._lanes.settle_journals(patience_s)

    def _run_passes(self) -> None:
        """Walk the bricks until no file is left."""
        passes_max = POLITE_PASSES
        if self._shrinks:
            passes_max = SHRINK_PASSES
        elif self._volume.config.how is How.FORCE:
            passes_max = FORCED_PASSES
        for pass_index in range(passes_max):
            files_are_left = self._counts["failures"] or self._counts["skipped"]
            self._reporter.sleep(QUIET_S if files_are_left else 0)
            self._counts["skipped"] = 0
            self._counts["files_in_use"] = 0
            self._counts["failures"] = self._unsettled_moves
            self._needs_pass = False
            self._named_paths.clear()
            self._unnamed_count = self._unsettled_moves
            self._layout.cache_clear()
            self._run_pass(pass_index)
            if not self._needs_pass:
                break
            self._reporter.note = "it is looking for files that were in use"

    def _describe_leftovers(self) -> str:
        if not self._named_paths:
            return ""
        shown = ", ".join(repr(os.fsdecode(path[-NAMED_PATH_BYTES:])) for path in self._named_paths)
        more = f" and {self._unnamed_count} more" if self._unnamed_count else ""
        return f"not moved: {shown}{more}"

    def _run_pass(self, pass_index: int) -> None:
        """Try each file once. The bricks of a set that have data share its files by their gfids."""
        local_bricks = self._local_bricks()
        for bricks_done, (source, brick_index) in enumerate(local_bricks):
            brick_path = source.infos[brick_index].path
            share_count = len(source.data_bricks)
            for found, fraction in walk(brick_path):
                fraction_done = (bricks_done + fraction) / len(local_bricks)
                self._reporter.fraction_done = max(self._reporter.fraction_done, fraction_done)
                self._reporter.tick()
                if isinstance(found, BrickDirectory):
                    self._check_listing(source, brick_index, found)
                    continue
                if found is None or uuid.UUID(found.gfid).int % share_count != brick_index:
                    continue
                if pass_index == 0:
                    self._counts["lookups"] += 1
                self._attempt(source, brick_path, found, insists=pass_index >= POLITE_PASSES)
            self._lanes.finish()
        self._reporter.fraction_done = 1.0

    def _local_bricks(self) -> list[tuple[BrickSet, int]]:
        """Return the set and the index of each brick that this peer is to walk."""
        walks_all_sets = not self._shrinks or self._volume.config.is_widened
        found = []
        for brick_set in self._volume.sets:
            if not walks_all_sets and not brick_set.is_leaving:
                continue
            for brick_index, info in enumerate(brick_set.infos):
                if info.path and not info.is_arbiter:
                    found.append((brick_set, brick_index))
        return found

    def _check_listing(self, source: BrickSet, brick_index: int, directory: BrickDirectory) -> None:
        """Count a directory in which the brick can lack names as a failure of the shrink.

        Files that were created while the brick was offline can belong to its share. No other brick
        moves them, so the shrink would look complete without them.
        """
        if not self._shrinks:
            return
        try:
            if all(_may_lack_names(source, brick_index, directory.gfid) for _ in range(LOOKS)):
                raise Unhealed
        except BRICK_LOST:
            raise
        except (Unhealed, OSError) as error:
            self._count_unmoved(source.name, directory.path, error)

    def _attempt(self, source: BrickSet, brick_path: str, file: BrickFile, insists: bool) -> None:
        try:
            target = self._hashed_set(file.name)
            if target is source or self._is_damaged_link_file(file):
                return
            if self._shrinks and self._belongs_by_another_name(source, brick_path, file):
                return
            order = self._order(source, target, brick_path, file, insists)
        except BRICK_LOST:
            raise
        except (Postponed, Skipped, OSError) as error:
            self._count_unmoved(source.name, file.path, error)
        else:
            self._lanes.start(order)

    def _belongs_by_another_name(self, source: BrickSet, brick_path: str, file: BrickFile) -> bool:
        """Return whether a hard link of the file belongs to the set that has it.

        Its names can belong to different sets, between which it would move in every pass.
        """
        if source.is_leaving or not _has_hard_links(file):
            return False
        for name in LocalCopy(brick_path, file.gfid).recorded_names():
            exists = any(status and status.gfid == file.gfid for status in source.statuses(*name))
            if exists and self._hashed_set(name) is source:
                return True
        return False

    def _is_damaged_link_file(self, file: BrickFile) -> bool:
        """Return whether this is a link file without its address. Another set has the data then."""
        if file.status.st_mode != LINK_MODE:
            return False
        statuses = self._volume.gather(brick.status(file.gfid) for brick in self._volume.bricks)
        return any(status and not is_link(status) for status in statuses)

    def _count(self, outcome: Outcome) -> None:
        if not outcome.is_settled:
            self._unsettled_moves += 1
        if outcome.error:
            self._count_unmoved(outcome.order.source, outcome.order.file.path, outcome.error)
            return
        self._counts["size"] += outcome.size
        self._counts["files"] += 1
        if self._shrinks:
            self._needs_pass = True  # A rename can hide a file from one pass.

    def _count_unmoved(self, source: str, path: bytes, error: Exception) -> None:
        """In a shrink, the failures are exactly the files that prevent its commit."""
        log(path, f"was not moved: {error}")
        is_failure = source in self._leaving if self._shrinks else isinstance(error, OSError)
        self._counts["failures" if is_failure else "skipped"] += 1
        if isinstance(error, InUse) and (is_failure or not self._shrinks):
            self._counts["files_in_use"] += 1
        if is_failure or self._shrinks:
            self._name(path)
        if not isinstance(error, Skipped):
            self._needs_pass = True
        if isinstance(error, Unhealed):
            self._reporter.waits_for_heal = True

    def _name(self, path: bytes) -> None:
        if len(self._named_paths) < NAMED_FILES_MAX:
            self._named_paths.append(path)
        else:
            self._unnamed_count += 1

    def _order(
        self, source: BrickSet, target: BrickSet, brick_path: str, file: BrickFile, insists: bool
    ) -> Order:
        """Return the order to move the file, or raise the reason why it stays in this pass."""
        is_regular = stat.S_ISREG(file.status.st_mode)
        if not self._shrinks and (not is_regular or _has_hard_links(file)):
            raise Skipped("only a shrink moves hard links, symbolic links and special files")
        if file.status.st_mode == LINK_MODE:
            # The recovery could not tell such a file from the link file that it is copied into.
            raise Skipped("it has the mode 1000, which GlusterFS uses for link files")
        has_just_changed = 0 <= time.time() - file.status.st_ctime < QUIET_S
        if has_just_changed and not insists:
            raise InUse("it has just changed")
        used_bytes = file.status.st_blocks * 512 * self._volume.config.fragments
        self._check_free_space(source, target, used_bytes)
        return Order(file, brick_path, source.name, target.name, insists, not has_just_changed)

    def _read_layout(self, directory: str) -> dict[BrickSet, range]:
        sets = self._volume.sets
        statuses = self._volume.gather(brick_set.bricks[0].status(directory) for brick_set in sets)
        layout = {}
        for brick_set, status in zip(sets, statuses, strict=True):
            if status and not brick_set.is_leaving:
                layout[brick_set] = layouts.decode(status.values.get(layouts.ATTRIBUTE, b""))
        return layout

    def _hashed_set(self, name: Name) -> BrickSet:
        name_hash = self._hasher.hash(name.name)
        for brick_set, hashes in self._layout(name.parent).items():
            if name_hash in hashes:
                return brick_set
        raise Postponed("its directory has no new layout; stop the job and start it again")

    def _check_free_space(self, source: BrickSet, target: BrickSet, size: int) -> None:
        """Apply the rules of GlusterFS's process, with figures that are up to a second old."""
        second = int(time.monotonic())
        space = self._space(target, second)
        if not target_space.fits(self._volume.config, space, size):
            raise Skipped(target_space.TOO_FULL)
        if self._volume.config.how is not How.PLAIN:
            return
        source_space = self._space(source, second)
        target_free_after = (space.free_bytes - size) / space.total_bytes
        # The source counts with the file, or a large file would stay on a full set for ever.
        source_free_now = source_space.free_bytes / source_space.total_bytes
        if target_free_after + 0.01 < source_free_now:
            raise Skipped("its new set would be fuller than its present one")


def _has_hard_links(file: BrickFile) -> bool:
    return file.status.st_nlink > 2  # The brick's handle is one more link.


def _may_lack_names(brick_set: BrickSet, brick_index: int, directory: str) -> bool:
    """Return whether another brick has recorded a change of the directory that this one missed."""
    statuses = brick_set.statuses(directory)
    own = statuses[brick_index]
    if own is None:
        return False  # A client has just deleted it.
    present = [status for status in statuses if status]
    if brick_set.is_dispersed:
        # A client raises the version some time after its change. If it dies before, the bricks
        # that made the change stay dirty.
        for key in (EC_VERSION, EC_DIRTY):
            if any(_name_changes(status, key) > _name_changes(own, key) for status in present):
                return True
        return False
    mark = brick_set.infos[brick_index].mark
    # The last of a mark's three counters counts the changes of names.
    return any(any(status.values.get(mark, b"")[8:]) for status in present)


def _name_changes(status: Status, key: str) -> int:
    """Return the first of a dispersed directory's two counters. The second is for its metadata."""
    return int.from_bytes(status.values.get(key, b"")[:8])


def _space_in_second(brick_set: BrickSet, _second: int) -> Space:
    """The second argument only makes a cached result expire."""
    return brick_set.space()
