"""Checks on a brick's disk whether it is nearly full and whether files are pending heal.

These functions block. disk_watch.py decides when to call them.
"""

import contextlib
import itertools
import math
import os
import stat
import time
from collections.abc import Mapping
from typing import NamedTuple

from gd2raft.brick import format_traces, heal_index, interrupted_writes, marks, unlisted_marks
from gd2raft.core.volumes.brick_layout import INDEX, handle_of
from gd2raft.core.volumes.stored_format import Format, misfit
from gd2raft.process.disk_errors import FAILURES, failure_of

FULL_SHARE = 0.90
SPACE_SHARE = 0.88
"""A full disk is cleared only below this share, so that it does not flap at the threshold."""
EXHAUSTED_PERCENT = 100
"""Clients stop at storage.reserve, but geo-replication and other programs can use all the space."""
INDEX_READ_MAX = 1000
NAMELESS_MAX, HIDDEN_MAX = 3, 20
CHANGE_S = 0.2
"""Time for which a change that reaches all bricks may keep a file in the index."""
LOCK_S = 20.0
"""Time after its last write for which a client of a dispersed volume may hold a file's lock."""
IDLE_S = 2.0
"""Time after its last write by which a client has normally released that lock."""
BUSY_S = 10.0
"""A heal is over when the index has listed nothing but ordinary writes for this long.

A fragment that is written all the time never leaves the index. If a brick still lacked its changes,
self-heal would have taken its lock by then, which raises its count above that of a write.
"""
HEALING = -math.inf
"""The due time of a file that is known to be pending heal for as long as it is in the index."""


class WatchedBrick(NamedTuple):
    """A brick to check.

    `online` matters because the index exists only after the brick has run. `lists_writes` is true
    if the index also lists files that are merely being written, as in a complete dispersed
    subvolume. `reported` holds the gfids of the volume's files that were reported as being in
    split-brain. `members` names the bricks of its set, as `heal_index.members_of` returns them.
    `running` is true from the moment that it has a process. `hidden` is self-heal's directory.
    `witness_of` names the other running replicas while the set lacks a brick.
    """

    path: str
    volume: str
    options: Mapping[str, str]
    online: bool
    lists_writes: bool
    members: frozenset[str]
    reported: frozenset[str] = frozenset()
    running: bool = True
    hidden: str = ""
    format: Format | None = None
    witness_of: frozenset[str] = frozenset()


class Disk(NamedTuple):
    """The result of checking a brick's disk.

    `percent` is the used space, or 0 unless the disk is nearly full. `due` maps the first files in
    the index to the time from which each is considered pending heal. `split` is true if a file with
    a reported split-brain is in the index. `failure` is the error with which the disk fails.
    `inodes` means that `percent` refers to inodes. `nameless` has the first gfids in the index whose
    files have no name, so that self-heal cannot finish. While the brick `searches` for marks that
    its index lacks, it counts as having pending heals. `interrupted` means that it has none, but
    has files whose copies may differ after a crash. `accused` has those of `witness_of` that lack data.

    `hidden` has the first outdated names that self-heal has moved into its hidden directory, which only
    this brick's next pass empties. Until then, a lookup of a deleted file's gfid fails, which stops
    geo-replication, and a second missed rename would bring the old name back on all replicas.
    """

    percent: int = 0
    heals: bool = False
    due: Mapping[str, float] = {}
    split: bool = False
    failure: str = ""
    busy_since: float = math.inf
    inodes: bool = False
    nameless: tuple[str, ...] = ()
    searches: bool = False
    interrupted: bool = False
    hidden: frozenset[str] = frozenset()
    format: Format | None = None
    misfit: tuple[str, str] = ("", "")  # The setting of `format` that does not fit, and why.
    accused: frozenset[str] = frozenset()

    @property
    def needs_pass(self) -> bool:
        return self.heals or self.interrupted or bool(self.hidden)


def look_at(brick: WatchedBrick, before: Disk, now: float) -> Disk:
    """Check the disk. A file is pending heal if it is in the index longer than a write takes."""
    if failure := failure_of(brick.path):
        return Disk(failure=failure)
    try:
        return _look_at(brick, before, now)
    except OSError as error:  # An index that cannot be read is not an empty one.
        failure = os.strerror(error.errno) if error.errno in FAILURES else ""
        return before._replace(due={}, failure=failure)


def _look_at(brick: WatchedBrick, before: Disk, now: float) -> Disk:
    percent, inodes = percent_if_full(brick.path, before)
    if brick.members and percent < EXHAUSTED_PERCENT <= before.percent:
        unlisted_marks.begin(brick.path)
    searches = percent < EXHAUSTED_PERCENT and unlisted_marks.advance(brick.path, brick.members)
    heal_index.require_readable(brick.path)
    names = list(itertools.islice(heal_index.pending(brick.path, brick.members), INDEX_READ_MAX))
    busy = before.heals and brick.lists_writes and all(_is_only_written(brick, n) for n in names)
    busy_since = min(now, before.busy_since) if busy else math.inf
    if now - busy_since > BUSY_S:
        before = Disk()
    comparable = 0 < len(before.due) < INDEX_READ_MAX  # No names are known after a restart.
    same_heal = before.heals and not (brick.lists_writes and comparable)
    due = {}
    for name in names:
        if same_heal or before.due.get(name) == HEALING:
            due[name] = HEALING
        elif not brick.lists_writes:
            due[name] = min(now + CHANGE_S, before.due.get(name, now + CHANGE_S))
        elif (left_s := _write_explains_s(brick, name)) is None:
            due[name] = HEALING
        elif before.heals and _is_idle(brick, name):
            # Self-heal marks a file that it has created on another brick just as a write does.
            due[name] = now
        else:  # A file enters the index before the write changes its ctime.
            due[name] = max(now + left_s, before.due.get(name, now + LOCK_S))
    split = bool(due) and any(
        os.path.lexists(f"{brick.path}/{INDEX}/{gfid}")
        and not heal_index.is_obsolete(brick.path, gfid, brick.members)
        for gfid in brick.reported
    )
    pending = sorted(gfid for gfid, at in due.items() if at <= now)
    nameless = itertools.islice((g for g in pending if _is_nameless(brick, g)), NAMELESS_MAX)
    interrupted = interrupted_writes.find(brick.path, brick.members, running=brick.running)
    return Disk(
        percent,
        bool(pending) or searches,
        due,
        split,
        busy_since=busy_since,
        inodes=inodes,
        nameless=tuple(nameless),
        searches=searches,
        interrupted=not pending and any(interrupted),
        hidden=_first_names(brick.hidden),
        format=brick.format if brick.online else before.format,
        misfit=_misfit(brick, before) if brick.online else before.misfit,
        accused=_accused(brick, pending),
    )


def _misfit(brick: WatchedBrick, before: Disk) -> tuple[str, str]:
    """Compare the files with the settings when those have changed, or if there is a suspicion."""
    if (served := brick.format) is not None:
        with contextlib.suppress(OSError):
            has_strays = not served.sharded and format_traces.has_shards(brick.path)
            if has_strays or served != before.format or any(before.misfit):
                return misfit(format_traces.read(brick.path), served)
    return before.misfit


def percent_if_full(path: str, before: Disk) -> tuple[int, bool]:
    """Return the percentage used if the disk is nearly full, or else 0. Raises OSError.

    The second value is true if the percentage is that of the inodes.
    """
    found = os.statvfs(path)
    space = 1 - found.f_bavail / max(1, found.f_blocks - found.f_bfree + found.f_bavail)
    inodes = 1 - found.f_favail / found.f_files if found.f_files else 0.0  # btrfs has no limit.
    if (share := max(space, inodes)) < (SPACE_SHARE if before.percent else FULL_SHARE):
        return 0, False
    return round(share * 100), inodes > space


def _accused(brick: WatchedBrick, pending: list[str]) -> frozenset[str]:
    """Read the marks of these files, and those of the root, where a refill begins."""
    found: set[str] = set()
    for gfid in ("", *pending) if pending and brick.witness_of else ():
        with contextlib.suppress(OSError):
            found.update(marks.read(heal_index.file_of(brick.path, gfid) if gfid else brick.path))
    return brick.witness_of & found


def _first_names(directory: str) -> frozenset[str]:
    with contextlib.suppress(OSError), os.scandir(directory) as entries:
        return frozenset(entry.name for entry in itertools.islice(entries, HIDDEN_MAX))
    return frozenset()


def _is_nameless(brick: WatchedBrick, gfid: str) -> bool:
    try:
        found = os.lstat(f"{brick.path}/{handle_of(gfid)}")
    except OSError:
        return False
    return stat.S_ISREG(found.st_mode) and found.st_nlink == 1


def _write_explains_s(brick: WatchedBrick, gfid: str) -> float | None:
    """Return for how much longer a write explains a fragment's index entry, or None if it cannot.

    A client increments trusted.ec.dirty (data, metadata) when it locks a file for writing, and
    decrements it on unlock if all bricks took part. A count above 1 therefore means that a brick
    missed a change. For a directory any count means that, unless clients are configured to mark
    directories in advance.
    """
    with contextlib.suppress(OSError):
        found = os.lstat(file := heal_index.file_of(brick.path, gfid))
        dirty = max(marks.fragment_dirty(file))
        in_advance = (
            stat.S_ISREG(found.st_mode) or "disperse.optimistic-change-log" in brick.options
        )
        return None if dirty > in_advance else found.st_ctime + LOCK_S - time.time()
    return 0.0


def _is_idle(brick: WatchedBrick, gfid: str) -> bool:
    try:
        return time.time() - os.stat(f"{brick.path}/{handle_of(gfid)}").st_mtime > IDLE_S
    except OSError:
        return False


def _is_only_written(brick: WatchedBrick, gfid: str) -> bool:
    return _write_explains_s(brick, gfid) is not None and not _is_idle(brick, gfid)
