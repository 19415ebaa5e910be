"""Reads what a brick stores about its changes: changelogs, their index, and the progress mark."""

from __future__ import annotations

import contextlib
import fcntl
import os
import struct
import time
import weakref
from collections.abc import Iterator
from pathlib import Path

CHANGELOGS = ".glusterfs/changelogs"
INDEX_ENTRY_BYTES_MAX = 4200
CLOCK_TICK_S = 0.01
ENTRY_OPERATIONS = {
    b"3": (b"MKNOD", 4),
    b"4": (b"MKDIR", 4),
    b"5": (b"UNLINK", 1),
    b"6": (b"RMDIR", 1),
    b"7": (b"SYMLINK", 1),
    b"8": (b"RENAME", 2),
    b"9": (b"LINK", 1),
    b"23": (b"CREATE", 4),
}
"""The name of each operation on a directory entry, and the number of its arguments."""
METADATA_OPERATIONS = {b"17": b"SETXATTR", b"33": b"XATTROP", b"34": b"FXATTROP", b"38": b"SETATTR"}
"""The changes of metadata that gsyncd acts on."""


def decode(changelog: bytes) -> Iterator[bytes]:
    """Yield each record as a line for gsyncd. A record that a crash has cut off is dropped."""
    header, _, body = changelog.partition(b"\n")
    if body and not header.endswith(b"encoding : 2"):
        raise ValueError("its encoding is not ascii")
    fields = iter(body.split(b"\0")[:-1])
    with contextlib.suppress(StopIteration):
        for record in filter(None, fields):
            words = [record[:1], record[1:], *_details(record[:1], fields, b"v1.1" not in header)]
            yield b" ".join(map(_escaped, words)) + b"\n"


def _details(kind: bytes, fields: Iterator[bytes], has_deleted_paths: bool) -> list[bytes]:
    if kind == b"D":
        return []
    number = next(fields)
    if kind == b"M":
        return [METADATA_OPERATIONS.get(number, b"NULL")]
    if kind != b"E" or number not in ENTRY_OPERATIONS:
        raise ValueError("it contains an unknown record")
    name, count = ENTRY_OPERATIONS[number]
    words = [name, *[next(fields) for _ in range(count)]]
    if has_deleted_paths and name in (b"UNLINK", b"RMDIR"):
        next(fields)
    return words


def _escaped(word: bytes) -> bytes:
    return word.replace(b"%", b"%25").replace(b" ", b"%20").replace(b"\n", b"%0A")


class Index:
    """A brick's list of its rollovers, which are sorted paths that all have the same length.

    The brick starts a new index whenever changelogs are enabled. An empty changelog is lowercase.
    While this object exists, the daemon does not shorten the file (index_expiry.py).
    """

    def __init__(self, path: Path) -> None:
        self.path, self.created = path, int(path.suffix[1:])
        self.descriptor = os.open(path, os.O_RDONLY)
        weakref.finalize(self, os.close, self.descriptor)
        fcntl.flock(self.descriptor, fcntl.LOCK_SH)
        self.width = os.pread(self.descriptor, INDEX_ENTRY_BYTES_MAX, 0).find(b"\0") + 1
        self._count = os.fstat(self.descriptor).st_size // self.width if self.width else 0

    def _name(self, number: int) -> str:
        entry = os.pread(self.descriptor, self.width - 1, number * self.width)
        return os.fsdecode(entry.rpartition(b"/")[2])

    def _time(self, number: int) -> int:
        """Return the time of a rollover. After a power cut, an entry may contain only zeros."""
        for earlier in range(number, -1, -1):
            if (text := self._name(earlier).rpartition(".")[2]).isdigit():
                return int(text)
        return 0

    def count_before(self, moment: int) -> int:
        low, high = 0, self._count  # In Python 3.9, bisect does not accept a key.
        while low < high:
            middle = (low + high) // 2
            low, high = (middle + 1, high) if self._time(middle) < moment else (low, middle)
        return low

    def first(self) -> int:
        return self._time(0) if self._count else 0

    def latest(self) -> int:
        return self._time(self._count - 1)

    def latest_before(self, moment: int) -> int:
        return self._time(self.count_before(moment) - 1)

    def names_between(self, start: int, end: int) -> Iterator[str]:
        """Yield the names of the rollovers from `start` until just before `end`."""
        return map(self._name, range(self.count_before(start), self.count_before(end)))

    def names_at(self, moment: int) -> list[str]:
        return list(self.names_between(moment, moment + 1))


def index_paths(brick: str) -> list[Path]:
    """Return the brick's indexes, oldest first."""
    return sorted(Path(brick, CHANGELOGS, "htime").glob("HTIME.*"))


def day_of(brick: str, moment: int) -> Path:
    """Return the directory of the changelogs that were closed on the day of this moment."""
    return Path(brick, CHANGELOGS, time.strftime("%Y/%m/%d", time.gmtime(moment)))


def lines_between(brick: str, start: int, end: int) -> Iterator[bytes]:
    """Yield the readable records of the changelogs that were closed from `start` to before `end`."""
    for _, lines in changelogs_between(brick, start, end):
        yield from lines


def changelogs_between(brick: str, start: int, end: int) -> Iterator[tuple[int, list[bytes]]]:
    """Yield the time and the readable records of each changelog from `start` to before `end`."""
    for path in index_paths(brick)[-1:]:
        for name in Index(path).names_between(start, end):
            if name.startswith("CHANGELOG."):
                lines: list[bytes] = []
                with contextlib.suppress(FileNotFoundError, ValueError):
                    moment = int(name.rpartition(".")[2])
                    lines.extend(decode((day_of(brick, moment) / name).read_bytes()))
                if lines:
                    yield moment, lines


def overwritten(brick: str, index: Index, moment: int, last: os.stat_result) -> list[Path]:
    """Return the changelogs that were closed in the same second as `last`, oldest first.

    Only the link that the daemon has made is left of them (gd2raft/gluster/changelog_links.py).
    """
    opened, found = max(index.latest_before(moment), index.created) - 1, []
    for minute in range(opened // 60, moment // 60 + 1):
        for link in (day_of(brick, minute * 60) / f"links.{minute}").glob("*"):
            status = link.stat()
            replaced = moment <= status.st_ctime <= last.st_ctime + CLOCK_TICK_S
            if status.st_nlink == 1 and replaced and status.st_mtime_ns <= last.st_mtime_ns:
                found.append((status.st_mtime_ns, link))
    # A brick deletes a changelog that has only its header.
    return [link for _, link in sorted(found) if link.read_bytes().partition(b"\n")[2]]


def read_mark(brick: str, xattr_prefix: str) -> int:
    """Return the time up to which the brick was sent, or 0 before its first copy is complete."""
    try:
        return int(struct.unpack("!II", os.getxattr(brick, f"{xattr_prefix}.stime"))[0])
    except (OSError, struct.error):
        return 0
