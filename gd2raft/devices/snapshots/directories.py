"""Measures, copies and deletes directory trees, for restoring a brick that shares its file system."""

import asyncio
import errno
import fcntl
import os
import threading
from collections.abc import Callable, Iterator
from typing import NamedTuple

from gd2raft.devices import command_lines
from gd2raft.devices.run_command import ProvisionFailed, run
from gd2raft.devices.snapshots import inode_attributes
from gd2raft.devices.snapshots.inode_attributes import Attributes, opened
from gd2raft.devices.snapshots.loop import FICLONE
from gd2raft.process.disk_calls import DISKS

TREE_S = 6 * 3600.0
BLOCK_BYTES = 512
NAME_BYTES = 2048
"""An estimate of the metadata for one name, with its inode and extended attributes."""
INLINE_BYTES = 4096
"""btrfs may keep a file up to this size in its metadata, where it cannot be shared."""
UNSUPPORTED = (errno.ENOTTY, errno.EOPNOTSUPP)


class Cost(NamedTuple):
    """The space that a copy needs, and whether it shares the data of its source."""

    bytes: int
    reflinks: bool


async def cost(source: str, beside: str, timeout_s: float = TREE_S) -> Cost:
    """Measure a copy in the directory `beside`. After the timeout, return the sum so far."""

    def measure(entries: Iterator[os.DirEntry[str]]) -> Cost:
        total, reflinks = 0.0, None
        for entry in entries:
            found = entry.stat(follow_symlinks=False)
            size = found.st_blocks * BLOCK_BYTES
            if size > INLINE_BYTES and entry.is_file(follow_symlinks=False):
                reflinks = _can_reflink(entry.path, beside) if reflinks is None else reflinks
                size = 0 if reflinks else size
            links = 1 if entry.is_dir(follow_symlinks=False) else found.st_nlink
            total += NAME_BYTES + size / links
        return Cost(int(total), bool(reflinks))

    return await _over_tree(source, measure, timeout_s)


async def copy(source: str, target: str) -> None:
    """Copy a brick with its hard links and attributes, sharing blocks where possible."""
    await _over_tree(source, lambda entries: _make_skeleton(source, entries, target), TREE_S)
    # With -a alone, cp would ignore an extended attribute that it cannot copy.
    await run(("cp", "-aT", "--preserve=xattr", "--reflink=auto", "--", source, target), TREE_S)
    await run(command_lines.flush(target), TREE_S)


async def remove(directory: str) -> None:
    await run(("rm", "-rf", "--one-file-system", "--", directory), TREE_S)


def _can_reflink(file: str, directory: str) -> bool:
    try:
        with opened(file) as old, opened(directory, os.O_TMPFILE | os.O_WRONLY) as new:
            inode_attributes.write(new, Attributes(inode_attributes.read(old).flags))
            fcntl.ioctl(new, FICLONE, old)
    except OSError:
        return False
    return True


def _make_skeleton(source: str, entries: Iterator[os.DirEntry[str]], target: str) -> None:
    """Create the directories and empty files whose attributes `cp` would get wrong.

    Everything else is left to `cp`, and inherits the right attributes from its directory.
    """
    os.mkdir(target, 0o700)
    _give(target, root := _attributes(source))
    directories = {source: root}
    for entry in entries:
        is_directory = entry.is_dir(follow_symlinks=False)
        if not (is_directory or entry.is_file(follow_symlinks=False)):
            continue
        own, path = _attributes(entry.path), target + entry.path.removeprefix(source)
        if is_directory:
            directories[entry.path] = own
            os.mkdir(path, 0o700)
            _give(path, own)
        elif any(own) or any(directories[os.path.dirname(entry.path)]):
            os.mknod(path, 0o600)
            _give(path, own)


def _attributes(path: str) -> Attributes:
    with opened(path) as file:
        return inode_attributes.read(file)


def _give(path: str, attributes: Attributes) -> None:
    with opened(path) as file:
        try:
            inode_attributes.write(file, attributes)
        except OSError as error:
            if error.errno not in UNSUPPORTED:  # The brick may have moved to another file system.
                raise


async def _over_tree[T](
    root: str, work: Callable[[Iterator[os.DirEntry[str]]], T], timeout_s: float
) -> T:
    """Run `work` on the entries of a tree in a thread, which ends before this function does."""
    stop = threading.Event()
    thread = asyncio.ensure_future(DISKS.run(root, work, _entries(root, stop)))
    try:
        await asyncio.wait([thread], timeout=timeout_s)
    finally:
        stop.set()
        await asyncio.wait([thread])
    try:
        return thread.result()
    except OSError as error:
        raise ProvisionFailed(
            f"{error.filename or root} cannot be copied: {error.strerror}",
            hint="check that the brick's disk is neither full nor read-only, and see dmesg",
        ) from error


def _entries(root: str, stop: threading.Event) -> Iterator[os.DirEntry[str]]:
    """Yield everything below a directory, each directory before its contents."""
    directories = [root]
    while directories:
        with os.scandir(directories.pop()) as entries:
            for entry in entries:
                if stop.is_set():
                    return
                yield entry
                if entry.is_dir(follow_symlinks=False):
                    directories.append(entry.path)
