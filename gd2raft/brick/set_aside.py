"""Measures and deletes the former files that refills have set aside on a brick.

All functions block, and raise OSError.
"""

import contextlib
import os
import shutil
import stat
import time
import uuid
from collections.abc import Iterable, Iterator
from pathlib import Path

from gd2raft.brick import walker
from gd2raft.brick.tree import gfid_of, status_of
from gd2raft.core.copies.entries import readable
from gd2raft.core.restored_bricks.restored_copies import OldFiles
from gd2raft.core.volumes.brick_layout import NEEDS_ROOM, PURGED, SET_ASIDE_DIRECTORY, handle_of
from gd2raft.durable_files import sync_directory

ROOM_SHARE = 0.85
"""A refill fits if it leaves no more of the disk used. Health reports a brick that is a bit fuller."""
TRIFLE_SHARE = 0.01
"""Old files that take less of the disk are not why it is full."""
ESTIMATE_S = 5.0
EXAMPLES_MAX = 3


def directories(brick: str) -> list[str]:
    """Return the directory of each refill."""
    with contextlib.suppress(FileNotFoundError, NotADirectoryError):
        return sorted(map(str, Path(brick, SET_ASIDE_DIRECTORY).iterdir()))
    return []


def measure(brick: str, volume: str) -> OldFiles:
    files = 0
    size = 0.0
    examples = list[str]()
    for directory in directories(brick):
        for path, status in _entries(directory):
            size += _share_of(status, status.st_blocks * 512)
            if stat.S_ISDIR(status.st_mode) or path.startswith("/.glusterfs/"):
                continue
            files += 1
            if len(examples) < EXAMPLES_MAX:
                examples.append(readable(f"{os.path.basename(directory)}{path}")[:200])
    return OldFiles(volume=volume, files=files, size=round(size), examples=tuple(examples))


def fits_twice(directory: str) -> bool:
    """Return whether the disk is known to have room for a second copy of a directory's files."""
    disk = os.statvfs(directory)
    used_blocks = disk.f_blocks - disk.f_bavail
    used_inodes = disk.f_files - disk.f_favail
    spare_blocks = max(ROOM_SHARE * disk.f_blocks - used_blocks, TRIFLE_SHARE * disk.f_blocks)
    spare_inodes = max(ROOM_SHARE * disk.f_files - used_inodes, TRIFLE_SHARE * disk.f_files)
    if used_blocks <= spare_blocks and used_inodes <= spare_inodes:
        return True
    deadline = time.monotonic() + ESTIMATE_S
    for _, status in _entries(directory):
        spare_blocks -= _share_of(status, status.st_blocks * 512 / disk.f_frsize)
        spare_inodes -= _share_of(status, 1) if disk.f_files else 0  # btrfs has no limit.
        if spare_blocks < 0 or spare_inodes < 0 or time.monotonic() > deadline:
            return False
    return True


def _entries(directory: str) -> Iterator[tuple[str, os.stat_result]]:
    root = os.fsencode(directory)
    for path, _ in walker.paths(root):
        if (status := status_of(root + path.encode("latin-1"))) is not None:
            yield path, status


def _share_of(status: os.stat_result, amount: float) -> float:
    """Divide what a file takes among its hard links."""
    return amount if stat.S_ISDIR(status.st_mode) else amount / max(1, status.st_nlink)


def ask_for_room(brick: str, epoch: int) -> None:
    end_asking_for_room(brick)
    os.symlink(str(epoch), Path(brick, NEEDS_ROOM))
    sync_directory(Path(brick, NEEDS_ROOM).parent)


def needs_room(brick: str, epoch: int) -> bool:
    """Return whether the refill that began this epoch needs room. It can no longer be undone."""
    with contextlib.suppress(FileNotFoundError, NotADirectoryError):
        return os.readlink(Path(brick, NEEDS_ROOM)) == str(epoch)
    return False


def end_asking_for_room(brick: str) -> None:
    Path(brick, NEEDS_ROOM).unlink(missing_ok=True)


def delete_files(directory: str, paths: Iterable[str]) -> None:
    """Delete names of former files, and the link in .glusterfs together with a file's last name."""
    root = os.fsencode(directory)
    for path in paths:
        name = root + path.encode("latin-1")
        with contextlib.suppress(FileNotFoundError):
            status = os.lstat(name)
            handle = f"{directory}/{handle_of(gfid_of(name))}"
            linked = status_of(handle)
            # The link goes first, so that a crash leaves no data without a name.
            if linked is not None and linked.st_ino == status.st_ino and status.st_nlink == 2:
                os.unlink(handle)
            os.unlink(name)


def give_up(brick: str) -> None:
    """Hand all former files to `delete_given_up`, which can take long."""
    purged = Path(brick, PURGED)
    if os.path.lexists(former := Path(brick, SET_ASIDE_DIRECTORY)):
        purged.mkdir(0o700, exist_ok=True)
        former.rename(purged / uuid.uuid4().hex)
        sync_directory(purged.parent)


def delete_given_up(brick: str) -> None:
    with contextlib.suppress(FileNotFoundError, NotADirectoryError):
        for directory in list(Path(brick, PURGED).iterdir()):
            shutil.rmtree(directory)
