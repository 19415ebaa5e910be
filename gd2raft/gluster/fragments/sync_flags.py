"""Makes the writes to a brick's fragments durable, as `chattr +S` does. All functions block.

The disperse xlator raises a fragment's version without syncing its data. After a power cut, old bytes
can therefore pass for current ones, and clients decode garbage from them. With the flag, the kernel
syncs each write before the brick acknowledges it. That includes files that are already open.

New files inherit the flag from their directory. Existing ones are visited by their handles, which
renames do not move. A file can be created in a directory that has not been visited yet, so passes
are repeated until one changes nothing.
"""

from __future__ import annotations

import contextlib
import errno
import fcntl
import os
import stat
import struct
import time
from pathlib import Path

import msgspec
from msgspec.structs import replace

from gd2raft import mount_table
from gd2raft.brick import heal_index
from gd2raft.brick.tree import GONE, gfid_of, handle_directories
from gd2raft.core.volumes.brick_layout import SYNC_FLAGS
from gd2raft.durable_files import sync_file_system, write_durably

INHERITING = ("xfs", "ext4", "ext3")
"""btrfs accepts the flag too, but does not pass it on to new files."""
IN_MEMORY = ("tmpfs", "ramfs")
PART_S = 0.5
_SIZE = struct.calcsize("l") << 16
FS_IOC_GETFLAGS, FS_IOC_SETFLAGS, FS_SYNC_FL = 0x80006601 | _SIZE, 0x40006602 | _SIZE, 0x8


class Progress(msgspec.Struct, frozen=True, kw_only=True):
    """How far a brick's files have been given the flag, or without `synced` have lost it.

    `after` is the last directory of handles in this pass, and `changed` calls for another pass.
    """

    synced: bool
    number: int = 1
    after: str = ""
    changed: bool = False
    done: bool = False


def advance(brick: str, synced: bool) -> Progress:
    """Set or clear the flags of the next files. Raises OSError."""
    progress = _stored(brick)
    # A copy of a brick has the record, but not the flags.
    if progress.synced != synced or (synced and not has_flag(brick)):
        _store(brick, progress := Progress(synced=synced))
    if progress.done:
        return progress
    if not progress.after:
        _change_top(brick, synced)
    progress = _next_part(brick, progress)
    if progress.done:
        sync_file_system(brick)  # Earlier writes may still be in memory.
    _store(brick, progress)
    return progress


def mount_of(brick: str) -> mount_table.Mount:
    return mount_table.holding(mount_table.mounts(), os.path.realpath(brick))


def needs_flags(mount: mount_table.Mount) -> bool:
    return mount.fstype not in IN_MEMORY and "sync" not in mount.options.split(",")


def has_flag(path: str | Path) -> bool:
    descriptor = os.open(path, os.O_RDONLY)
    try:
        return bool(_flags(descriptor) & FS_SYNC_FL)
    finally:
        os.close(descriptor)


def _change_top(brick: str, synced: bool) -> None:
    """A repair prepares new files in .glusterfs, so that directory needs the flag too."""
    own = Path(brick, ".glusterfs")
    heirs = () if synced else (*own.iterdir(), *own.glob("indices/*"))
    for path in (os.path.realpath(brick), own, *heirs):
        _change(str(path), synced)


def _next_part(brick: str, progress: Progress) -> Progress:
    deadline, synced, changed = time.monotonic() + PART_S, progress.synced, progress.changed
    for name in handle_directories(brick, progress.after):
        for gfid in os.listdir(directory := f"{brick}/.glusterfs/{name}"):
            with contextlib.suppress(FileNotFoundError):
                changed |= _change(heal_index.file_of(brick, gfid), synced, gfid)
        if not synced:
            _change(directory, synced)
        if time.monotonic() > deadline:
            return replace(progress, after=name, changed=changed)
    return Progress(synced=synced, number=progress.number + changed, done=not changed)


def _change(path: str, synced: bool, gfid: str = "") -> bool:
    """Set or clear the flag of a file or a directory, and return whether that changed it."""
    try:
        if stat.S_IFMT(os.lstat(path).st_mode) not in (stat.S_IFREG, stat.S_IFDIR):
            return False
        # The handle of a user's symbolic link that has lost its name can lead anywhere.
        if gfid and gfid_of(os.fsencode(path)) != gfid:
            return False
        descriptor = os.open(path, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK)
        try:
            if differs := bool((flags := _flags(descriptor)) & FS_SYNC_FL) != synced:
                fcntl.ioctl(descriptor, FS_IOC_SETFLAGS, struct.pack("I", flags ^ FS_SYNC_FL))
            return differs
        finally:
            os.close(descriptor)
    except OSError as error:
        if error.errno in GONE or (gfid and error.errno == errno.EPERM):  # It is immutable.
            return False
        raise


def _flags(descriptor: int) -> int:
    return int(struct.unpack("I", fcntl.ioctl(descriptor, FS_IOC_GETFLAGS, bytes(4)))[0])


def _stored(brick: str) -> Progress:
    try:
        return msgspec.json.decode(Path(brick, SYNC_FLAGS).read_bytes(), type=Progress)
    except (FileNotFoundError, msgspec.MsgspecError):
        return Progress(synced=False, done=True)


def _store(brick: str, progress: Progress) -> None:
    write_durably(Path(brick, SYNC_FLAGS), msgspec.json.encode(progress))
