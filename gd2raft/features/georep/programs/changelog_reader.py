"""Gives gsyncd's worker the changelogs of its brick, in place of GlusterFS's libgfchangelog.

The library depends on announcements from the brick. A race in the brick can put a new subscriber
on a list that never receives any, and subscribing always takes two seconds. This reader looks for
the same files on the brick instead.
"""

from __future__ import annotations

import bisect
import contextlib
import ctypes
import logging
import os
import select
import shutil
import socket
import struct
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import BinaryIO

CHANGELOGS = ".glusterfs/changelogs"
INDEX_ENTRY_BYTES_MAX, BATCH_FILES_MAX = 4200, 1000
CONNECT_S, POLL_S, HOLD_S, CLOCK_TICK_S = 10.0, 0.05, 1.0, 0.01
RECENT_FILES, OVERWRITTEN_MAX = 3, 100
IN_CREATE = 0x100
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
    """

    def __init__(self, path: Path) -> None:
        self.path, self.created = path, int(path.suffix[1:])
        with path.open("rb") as file:
            self._width = file.read(INDEX_ENTRY_BYTES_MAX).find(b"\0") + 1
            self._count = os.fstat(file.fileno()).st_size // self._width if self._width else 0

    def _name(self, number: int) -> str:
        with self.path.open("rb", buffering=0) as file:
            entry = os.pread(file.fileno(), self._width - 1, number * self._width)
        return os.fsdecode(entry.rpartition(b"/")[2])

    def _time(self, number: int) -> int:
        """Return the time of a rollover. After a power cut, an entry may contain only zeros."""
        for earlier in range(number, -1, -1):
            if (text := self._name(earlier).rpartition(".")[2]).isdigit():
                return int(text)
        return 0

    def _count_before(self, moment: int) -> int:
        return bisect.bisect_left(range(self._count), moment, key=self._time)

    def first(self) -> int:
        return self._time(0) if self._count else 0

    def latest(self) -> int:
        return self._time(self._count - 1)

    def latest_before(self, moment: int) -> int:
        return self._time(self._count_before(moment) - 1)

    def names_at(self, moment: int) -> list[str]:
        numbers = range(self._count_before(moment), self._count_before(moment + 1))
        return list(map(self._name, numbers))


def index_paths(brick: str) -> list[Path]:
    """Return the brick's indexes, oldest first."""
    return sorted(Path(brick, CHANGELOGS, "htime").glob("HTIME.*"))


def read_mark(brick: str, xattr_prefix: str) -> int:
    """Return the time up to which the brick was sent, or 0 before its first copy is complete."""
    try:
        return int(struct.unpack("!II", os.getxattr(brick, f"{xattr_prefix}.stime"))[0])
    except (OSError, struct.error):
        return 0


class Rescue:
    """Keeps the brick's latest changelogs open, so that they can be read after an overwrite.

    A brick closes its changelog whenever an option changes. If it has already closed one in that
    second, the new file replaces the old one.
    """

    def __init__(self, brick: str) -> None:
        self._path = f"{brick}/{CHANGELOGS}/CHANGELOG"
        self._lock = threading.Lock()
        self._recent: list[BinaryIO] = []
        self._overwritten: list[tuple[os.stat_result, bytes]] = []

    def run(self) -> None:
        """Hold each changelog as soon as it is created. Without inotify, short ones are missed."""
        libc = ctypes.CDLL(None)
        events = libc.inotify_init1(os.O_CLOEXEC)
        libc.inotify_add_watch(events, os.fsencode(os.path.dirname(self._path)), IN_CREATE)
        while True:
            self.hold()
            if select.select([events] if events >= 0 else [], [], [], HOLD_S)[0]:
                os.read(events, 4096)

    def hold(self) -> None:
        """Open the changelog that the brick is writing, and save those that have lost their name."""
        with self._lock, contextlib.suppress(FileNotFoundError):
            for file in list(self._recent):
                if not (status := os.fstat(file.fileno())).st_nlink:
                    self._recent.remove(file)
                    with file:
                        if (content := file.read()).partition(b"\n")[2]:
                            self._overwritten.append((status, content))
            del self._overwritten[:-OVERWRITTEN_MAX]
            current = os.stat(self._path)
            if not any(os.path.samestat(current, os.fstat(f.fileno())) for f in self._recent):
                self._recent.append(open(self._path, "rb"))  # noqa: SIM115
            if len(self._recent) > RECENT_FILES:
                self._recent.pop(0).close()

    def overwritten(self, since: float, until: float) -> list[tuple[os.stat_result, bytes]]:
        """Return the changelogs that were overwritten between two times, oldest first."""
        self.hold()
        with self._lock:
            return [old for old in self._overwritten if since <= old[0].st_ctime <= until]


class Reader:
    """Has the functions of gsyncd's module libgfchangelog.

    `limit` returns the time of the last changelog that this brick may send. `no_history` is the
    exception that makes gsyncd start a full crawl.
    """

    def __init__(
        self,
        brick: str,
        socket_path: str,
        xattr_prefix: str,
        limit: Callable[[], float],
        no_history: type[Exception],
    ) -> None:
        self._brick, self._socket_path, self._xattr_prefix = brick, socket_path, xattr_prefix
        self._limit, self._no_history = limit, no_history
        self._socket = socket.socket(socket.AF_UNIX)
        self.rescue = Rescue(brick)
        self._work = self._index = self._history_index = Path()
        self._next = self._history_next = self._history_end = 0
        self._versions: dict[int, set[tuple[int, int]]] = {}
        """The files that were read under the name of the latest rollover, by inode and time."""
        self._batch: list[str] = []
        self._written: set[str] = set()
        self.unlogged: Callable[[int, int, set[str]], list[str]] = lambda *_: []
        """Returns further gfids whose data changed in a period (see unlogged.py)."""

    def register(self, brick: str, work: str, *_: object) -> None:
        """Wait until the brick records changes. The connection only shows when the brick stops."""
        deadline = time.monotonic() + CONNECT_S
        while not (indexes := index_paths(brick)) or self._socket.connect_ex(self._socket_path):
            if time.monotonic() > deadline:
                raise ConnectionError("the brick is offline or does not keep changelogs")
            time.sleep(POLL_S)
        self._work, self._index, self._next = Path(work, ".processing"), indexes[-1], _now()
        shutil.rmtree(self._work, ignore_errors=True)
        for name in (".processing", ".processed", ".history/.processed"):
            Path(work, name).mkdir(mode=0o700, parents=True, exist_ok=True)

    def history_changelog(self, _directory: str, start: int, *_: object) -> tuple[int, int]:
        """Prepare to read from `start`, and return the time at which that history ends."""
        older = [index for index in map(Index, index_paths(self._brick)) if index.created <= start]
        if not older:
            raise self._no_history()
        self._history_index, self._history_end = older[-1].path, older[-1].latest()
        self._history_next = max(self._history_next, start)
        return 0, _now() if self._history_index == self._index else self._history_end

    def history_scan(self) -> int:
        end = int(min(self._history_end, self._limit()))
        self._history_next = self._read(Index(self._history_index), self._history_next, end)
        if self._history_index == self._index:
            self._next = self._history_next
        return len(self._batch)

    def scan(self) -> None:
        """Read the new changelogs. If there are none, move the progress mark past the idle time."""
        if index_paths(self._brick)[-1:] != [self._index]:
            raise RuntimeError("the brick's changelogs were disabled and enabled again")
        index, mark = Index(self._index), read_mark(self._brick, self._xattr_prefix)
        end = int(min(index.latest(), self._limit()))
        self._next = self._read(index, max(self._next, mark), end)
        if not self._batch and 0 < mark < end - 1:
            os.setxattr(self._brick, f"{self._xattr_prefix}.stime", struct.pack("!II", end - 1, 0))

    def getchanges(self) -> list[str]:
        return list(self._batch)

    def done(self, path: str) -> None:
        os.unlink(path)

    history_getchanges, history_done = getchanges, done

    def _read(self, index: Index, start: int, end: int) -> int:
        """Decode a batch of changelogs, and return the time at which to continue.

        That time is read again, because a brick can close a second changelog in the same second.
        """
        if select.select([self._socket], [], [], 0)[0]:
            # rsync would skip the files of an offline brick as if they had been deleted.
            raise ConnectionError("the brick has stopped")
        self._batch, self._written, moment = [], set(), start
        for moment in range(start, end + 1):
            with contextlib.suppress(FileNotFoundError):
                self._read_one(index, moment)
            if len(self._batch) == BATCH_FILES_MAX:
                break
        self._versions = {moment: self._versions.get(moment, set())}
        if start <= end and (gfids := self.unlogged(start, moment, self._written)):
            self._batch = self._batch or [str(self._work / f"CHANGELOG.{moment}")]
            with open(self._batch[-1], "a") as file:
                file.writelines(f"D {gfid}\n" for gfid in gfids)
        return moment

    def _read_one(self, index: Index, moment: int) -> None:
        day, name = time.strftime("%Y/%m/%d", time.gmtime(moment)), f"CHANGELOG.{moment}"
        with open(f"{self._brick}/{CHANGELOGS}/{day}/{name}", "rb") as file:
            closed = index.names_at(moment).count(name)
            status, versions = os.fstat(file.fileno()), self._versions.setdefault(moment, set())
            if _version(status) not in versions:
                found = self.rescue.overwritten(moment, status.st_ctime + CLOCK_TICK_S)
                found.append((status, file.read()))
                new = {_version(s): content for s, content in found if _version(s) not in versions}
                versions.update(new)
                self._publish(name, list(new.values()))
        while len(versions) < closed:
            versions.add((0, len(versions)))
            logging.error("the brick has overwritten the first %s, moving on", name)

    def _publish(self, name: str, changelogs: list[bytes]) -> None:
        with (self._work / name).open("wb") as file:
            try:
                for line in (line for each in changelogs for line in decode(each)):
                    file.write(line)
                    if line.startswith(b"D "):
                        self._written.add(line[2:-1].decode(errors="replace"))
            except ValueError as error:
                logging.error("cannot read all of %s, because %s, moving on", name, error)
        self._batch.append(file.name)


def _version(status: os.stat_result) -> tuple[int, int]:
    return status.st_ino, status.st_mtime_ns


def _now() -> int:
    return int(time.time())
