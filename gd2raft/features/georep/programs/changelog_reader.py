"""Gives gsyncd's worker the changelogs of its brick, in place of GlusterFS's libgfchangelog.

The library depends on announcements from the brick. A race in the brick can put a new subscriber
on a list that never receives any, and subscribing always takes two seconds. This reader looks for
the same files on the brick instead.
"""

from __future__ import annotations

import contextlib
import errno
import logging
import os
import re
import select
import shutil
import socket
import struct
import time
from collections.abc import Callable
from pathlib import Path

from .changelog_files import Index, day_of, decode, index_paths, overwritten, read_mark

BATCH_FILES_MAX = 1000
CONNECT_S, POLL_S = 10.0, 0.05
GFID_END = len("E ") + 36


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
        self._socket, self._socket_version = socket.socket(socket.AF_UNIX), (0, 0)
        self._work = self._index = self._history_index = Path()
        self._next = self._history_next = self._history_end = 0
        self._versions: dict[int, set[tuple[int, int]]] = {}
        """The files that were read under the name of the latest rollover, by inode and time."""
        self._batch: list[str] = []
        self._written: set[str] = set()
        self._named: set[str] = set()
        """The gfids in the batch that gained, lost or changed a name."""
        self.unlogged: Callable[[int, int, set[str], set[str]], list[str]] = lambda *_: []
        """Returns further gfids whose data changed in a period (see unlogged.py)."""
        self.skip: Callable[[], None] = lambda: None
        """Records that changes were lost."""

    def register(self, brick: str, work: str, *_: object) -> None:
        """Wait until the brick records changes. The connection only shows when the brick stops."""
        deadline = time.monotonic() + CONNECT_S
        while not (indexes := index_paths(brick)) or self._socket.connect_ex(self._socket_path):
            if time.monotonic() > deadline:
                raise ConnectionError("the brick is offline or does not keep changelogs")
            time.sleep(POLL_S)
        self._socket_version = _version(os.stat(self._socket_path))
        self._work, self._index, self._next = Path(work, ".processing"), indexes[-1], _now()
        shutil.rmtree(self._work, ignore_errors=True)
        for name in (".processing", ".processed", ".history/.processed"):
            Path(work, name).mkdir(mode=0o700, parents=True, exist_ok=True)

    def continue_from(self, moment: int) -> None:
        """After a full crawl, read the changelogs from this time and not from the registration."""
        self._next = moment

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
        if self._brick_has_stopped():
            # rsync would skip the files of an offline brick as if they had been deleted.
            raise ConnectionError("the brick has stopped")
        self._batch, self._written, self._named, moment = [], set(), set(), start
        for moment in range(start, end + 1):
            with contextlib.suppress(FileNotFoundError):
                self._read_one(index, moment)
            if len(self._batch) == BATCH_FILES_MAX:
                break
        self._versions = {moment: self._versions.get(moment, set())}
        if start <= end and (gfids := self.unlogged(start, moment, self._written, self._named)):
            self._batch = self._batch or [str(self._work / f"CHANGELOG.{moment}")]
            with open(self._batch[-1], "a") as file:
                file.writelines(f"D {gfid}\n" for gfid in gfids)
        return moment

    def _brick_has_stopped(self) -> bool:
        """A multiplexed brick only stops listening, and then waits for us to disconnect."""
        try:
            restarted = _version(os.stat(self._socket_path)) != self._socket_version
        except FileNotFoundError:
            return True
        closed = select.select([self._socket], [], [], 0)[0]
        return bool(restarted or closed) or not _is_listening(self._socket_path)

    def _read_one(self, index: Index, moment: int) -> None:
        name = f"CHANGELOG.{moment}"
        with open(day_of(self._brick, moment) / name, "rb") as file:
            closed = index.names_at(moment).count(name)
            status, versions = os.fstat(file.fileno()), self._versions.setdefault(moment, set())
            if _version(status) not in versions:
                links = overwritten(self._brick, index, moment, status)
                found = {_version(link.stat()): link.read_bytes() for link in links}
                found[_version(status)] = file.read()
                new = {key: content for key, content in found.items() if key not in versions}
                versions.update(new)
                self._publish(name, list(new.values()))
        while len(versions) < closed:
            versions.add((0, len(versions)))
            logging.error("the brick has overwritten the first %s", name)
            self.skip()

    def _publish(self, name: str, changelogs: list[bytes]) -> None:
        with (self._work / name).open("wb") as file:
            try:
                for line in (line for each in changelogs for line in decode(each)):
                    file.write(line)
                    if line.startswith(b"D "):
                        self._written.add(line[2:-1].decode(errors="replace"))
                    elif line.startswith((b" LINK ", b" UNLINK ", b" RENAME "), GFID_END):
                        self._named.add(line[2:GFID_END].decode(errors="replace"))
            except ValueError as error:
                logging.error("cannot read all of %s, because %s", name, error)
                self.skip()
        self._batch.append(file.name)


def _is_listening(path: str) -> bool:
    """Connect only if the kernel's list lacks the socket, because a brick logs each disconnect.

    The list alone proves nothing, because it can skip a line while other sockets are closed.
    """
    listening = rb" 00010000 0001 01 +\d+ %s\n" % re.escape(os.fsencode(path))
    if re.search(listening, Path("/proc/net/unix").read_bytes()):
        return True
    with socket.socket(socket.AF_UNIX) as probe:
        probe.setblocking(False)
        return probe.connect_ex(path) in (0, errno.EAGAIN)


def _version(status: os.stat_result) -> tuple[int, int]:
    return status.st_ino, status.st_mtime_ns


def _now() -> int:
    return int(time.time())
