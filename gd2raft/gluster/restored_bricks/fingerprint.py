"""Sums up the names, sizes and times of a small brick's files. All functions block.

Two generations with the same fingerprint have the same files, however often the brick has been
started or read in between. A large brick has no fingerprint, because taking one must be cheap.

A brick can change after its last generation, for example while its daemon is down. The other bricks
of its set then change too. A witness therefore confirms a fingerprint only if its own files have
stayed the same since it received that fingerprint.
"""

import os
import stat
import time
from collections.abc import Iterator
from typing import NamedTuple

import xxhash

from gd2raft.brick.shared_attributes import RECORDED_TIMES
from gd2raft.brick.tree import attribute, is_hidden, opened

ENTRIES_MAX = 5000
TAKE_S = 1.0
DIGITS = 16


class TooLarge(Exception):
    """The brick has more than ENTRIES_MAX entries."""


class Fingerprint(NamedTuple):
    """`copied` survives a backup of the files. `exact` survives only a snapshot of the disk.

    `changed_at` is the time of the latest change, by the brick's clock. `cost_s` is the processor time
    that taking the fingerprint has used.
    """

    copied: str
    exact: str
    changed_at: float
    cost_s: float

    @property
    def text(self) -> str:
        return self.copied + self.exact

    def matches(self, text: str, *, exactly: bool) -> bool:
        return text == self.text if exactly else text[:DIGITS] == self.copied


def take(brick: str) -> Fingerprint:
    """Raises TooLarge, and OSError if the disk fails or is slow, or if a file has just vanished."""
    began = time.thread_time()
    root = os.fsencode(brick)
    top = os.stat(root)
    # Each start of the brick changes the times of its root, so the attributes stand in for them.
    attributes = [(key, os.getxattr(root, key)) for key in sorted(os.listxattr(root))]
    copied = xxhash.xxh3_64(repr((top.st_mode, top.st_uid, top.st_gid, attributes)).encode())
    exact = xxhash.xxh3_64()
    changed_ns = 0
    for path, status in _entries(root):
        # The size and the number of links of a directory depend on its file system.
        shape = () if stat.S_ISDIR(status.st_mode) else (status.st_size, status.st_nlink)
        owner = status.st_mode, status.st_uid, status.st_gid
        times = status.st_mtime_ns, attribute(root + path, RECORDED_TIMES)
        copied.update(repr((path, shape, owner, times)).encode())
        exact.update(b"%d " % status.st_ctime_ns)
        changed_ns = max(changed_ns, status.st_ctime_ns)
    cost_s = time.thread_time() - began
    return Fingerprint(copied.hexdigest(), exact.hexdigest(), changed_ns / 1e9, cost_s)


def _entries(root: bytes) -> Iterator[tuple[bytes, os.stat_result]]:
    deadline = time.monotonic() + TAKE_S
    left = ENTRIES_MAX
    directories = [b""]
    while directories:
        directory = directories.pop()
        names = _names(root + directory + b"/.", left)
        left -= len(names)
        for name in names:
            if time.monotonic() > deadline:
                raise TimeoutError("the disk is too slow for a fingerprint")
            if not directory and is_hidden(name):
                continue
            path = directory + b"/" + os.fsencode(name)
            status = os.lstat(root + path)
            if stat.S_ISDIR(status.st_mode):
                directories.append(path)
            yield path, status


def _names(directory: bytes, most: int) -> list[str]:
    names = []
    with opened(None, directory) as descriptor:
        if descriptor is None:
            raise FileNotFoundError(directory)
        with os.scandir(descriptor) as entries:
            for entry in entries:
                names.append(entry.name)
                if len(names) > most:
                    raise TooLarge
    return sorted(names)
