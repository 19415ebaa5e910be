"""Moves a symbolic link, a FIFO, a socket or a device, by creating it again with the same gfid.

A link file cannot turn into one of these, so the file exists on both sets for a moment.
"""

import stat
import struct

from gd2raft.migration import contents
from gd2raft.migration.connection import Postponed
from gd2raft.migration.copies import Name, is_link
from gd2raft.migration.move import JournalEntry, Move
from gd2raft.migration.volfiles import OWN
from gd2raft.sunrpc.brick_files import Status


def recreate(move: Move, name: Name) -> None:
    """Move the file. After an error, the journal stays, so that `settle` removes one copy."""
    move.locks.lock_file(move.source)
    status = move.source.healthy(name)[0]
    move.find_names(name, status)
    move.locks.lock_names(move.names)
    for each in move.names:
        move.source.healthy(each)  # A client may have renamed it before we had the names' locks.
        _remove_link_file(move, each)
    move.write_journal(status, move.names)
    _copy(move, status)
    for each in move.names:
        move.source.unlink(each)
    move.journal.unlink()


def settle(move: Move, entry: JournalEntry) -> None:
    """Remove one copy of each name that is on both sets. A name that is on one set always stays."""
    if not all(move.source.set.statuses(move.gfid)):
        return
    move.locks.lock_file(move.source)
    names = [name for name in entry.names if move.source.has(name)]
    move.locks.lock_names(names)
    # The source's names go only after the copy is complete, but a client can delete one too.
    has_lost_a_name = len(names) < len(entry.names)
    wanted = entry.status.mode, entry.status.uid, entry.status.gid
    is_complete = all((copy.mode, copy.uid, copy.gid) == wanted for copy in move.target.existing())
    for name in filter(move.source.has, names):
        on_target = move.target.set.statuses(*name)
        if has_lost_a_name and is_complete and move.target.has(name):
            move.source.unlink(name)
        elif any(status and status.gfid == move.gfid for status in on_target):
            move.target.unlink(name)


def _remove_link_file(move: Move, name: Name) -> None:
    present = [status for status in move.target.set.statuses(*name) if status]
    if present and all(is_link(status) and status.gfid == move.gfid for status in present):
        move.target.unlink(name)


def _copy(move: Move, status: Status) -> None:
    target = move.target
    if not target.existing():
        _create(move, move.names[0], status)
    for name in move.names:
        if not target.has(name):
            target.link(name)
    contents.copy_attributes(move.source, target, status)
    if not stat.S_ISLNK(status.mode):
        target.set_mode(status.mode)  # The directory's default ACL may have narrowed it.
    move.volume.wait_until_free(target.file_locks(OWN))
    for name in move.names:
        # The new name must survive a power cut before the old one goes.
        target.set.sync(name.parent, is_directory=True)
        if target.healthy(name)[0].mode != status.mode:
            raise Postponed("its mode cannot be set")


def _create(move: Move, name: Name, status: Status) -> None:
    """Send the request with which the xlator gfid-access creates a file with a given gfid."""
    request = struct.pack(">II37sI", 0, 0, move.gfid.encode(), status.mode) + name.name + b"\0"
    if stat.S_ISLNK(status.mode):
        request += move.local.symlink_target() + b"\0"
    else:
        request += struct.pack(">III", status.mode, move.local.device_number(), 0)
    with move.target.set.graph.file(name.parent) as parent:
        parent.set_attribute("glusterfs.gfid.newfile", request)
