"""Finishes or undoes an interrupted move. Clients may have changed the file since it lost its locks.

The journal only names the file. What the bricks show decides which copy stays.
"""

import stat

from gd2raft.brick.marks import LINK_TO
from gd2raft.migration import special_files
from gd2raft.migration.connection import Postponed
from gd2raft.migration.copies import (
    LINK_MODE,
    Copies,
    Name,
    Unhealed,
    file_size,
    is_flagged,
    is_link,
)
from gd2raft.migration.gfapi import SET_OWNER
from gd2raft.migration.move import JournalEntry, Move
from gd2raft.sunrpc.brick_files import Status


def settle(move: Move, entry: JournalEntry) -> None:
    """Leave one copy of the file and delete the journal, or raise Postponed."""
    move.locks.insists = True
    if stat.S_ISREG(entry.status.mode):
        _settle_regular_file(move, entry)
    else:
        special_files.settle(move, entry)
    move.journal.unlink(missing_ok=True)


def _settle_regular_file(move: Move, entry: JournalEntry) -> None:
    sides = [side for side in (move.source, move.target) if all(side.set.statuses(move.gfid))]
    move.locks.lock_file(*sides)
    move.locks.expect_clients_on_target()
    present_names = move.source_names()
    move.locks.lock_names(present_names)
    source = _decisive_status(move.source)
    target = _decisive_status(move.target)
    names = [name for name in present_names if name in entry.names and move.source.has(name)]
    is_published = target is not None and not is_link(target)
    if source and target and is_published:
        _choose_copy(move, entry, source, target, names)
    elif source and not is_link(source):
        _keep_source(move, entry, source, names)
    elif is_published:
        move.target.file.remove_attribute(LINK_TO)  # Only this last step was missing.


def _decisive_status(copies: Copies) -> Status | None:
    """Return the status to go by. After a power cut, bricks can differ without any marks."""
    statuses = copies.existing()
    real_files = [status for status in statuses if not is_link(status)]
    is_on_all_bricks = len(statuses) == len(copies.set.bricks)
    if real_files and (not is_on_all_bricks or copies.has_marks(statuses)):
        raise Unhealed
    if not is_on_all_bricks:
        return None
    return max(real_files or statuses, key=is_flagged)


def _choose_copy(
    move: Move, entry: JournalEntry, source: Status, target: Status, names: list[Name]
) -> None:
    """Decide between the source and a published target.

    A chmod removes the source's flags, and from then on its writes miss the target.
    """
    before = entry.status
    target_got_all_writes = is_link(source) or is_flagged(source)
    if target_got_all_writes or _has_old_data(source, before):
        # A chown or a chmod may have reached only the source.
        if (source.uid, source.gid) != (before.uid, before.gid):
            move.target.file.set_status(source, SET_OWNER)
        has_new_mode = not target_got_all_writes and source.mode != before.mode
        move.publish(source.mode if has_new_mode else target.mode, source)
        move.source.file.set_attribute(LINK_TO, move.target.address)
        move.complete(names)
    elif _has_old_data(target, before):
        move.target.set_mode(LINK_MODE)
        _keep_source(move, entry, source, names)
    else:
        raise Postponed("clients have changed it on two sets; run `gd2 volume check`")


def _has_old_data(now: Status, before: Status) -> bool:
    return file_size(now) == before.size and now.mtime_ns == before.mtime_ns


def _keep_source(move: Move, entry: JournalEntry, source: Status, names: list[Name]) -> None:
    """Undo the move. A client that has saved another file over the target has replaced the source too."""
    replaced_names = []
    for name in names:
        on_target = move.target.set.statuses(*name)
        if all(status and status.gfid != move.gfid for status in on_target):
            replaced_names.append(name)
    if is_flagged(source):
        move.unflag(entry.status)
        for name in replaced_names:
            move.source.unlink(name)
    else:
        move.unflag(source)  # It may have a newer mode.
    move.remove_link_files([name for name in names if name in entry.added_names])
    move.empty_target()
