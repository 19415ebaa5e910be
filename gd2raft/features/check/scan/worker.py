"""The process that reads and repairs one brick. It answers one line of JSON with another.

After an empty line it can serve another brick. It exits when the daemon closes its input or stops
asking. It also releases its locks on its own, so
that a daemon that hangs cannot keep clients waiting.
"""

import contextlib
import errno
import os
import select
import sys
import time
from typing import BinaryIO

import msgspec
import psutil

from gd2raft.brick import heal_index, marks
from gd2raft.brick.tree import Tree, hole_end
from gd2raft.core.copies.entries import DIRTY, RANGE_BYTES, Summed
from gd2raft.features.check.scan import attributes, digests, handles, requests, usage_counts
from gd2raft.features.check.scan.changes import Changes
from gd2raft.features.check.scan.reader import Reader
from gd2raft.features.check.scan.requests import Busy, Impossible, Reply, Setup
from gd2raft.sunrpc.brick_access import Lock
lazy from gd2raft.features.check.scan.connection import Connection

IDLE_S = 60.0
BATCH_S = 1.0
LOCK_WAIT_S = 6.0
LOCK_HOLD_S = 15.0
NICENESS = 10
IO_PRIORITY = 7
DEPTH_MAX = 5000
NO_FILE = (errno.ENOENT, errno.ESTALE)
"""If the brick cannot find a file, no client can lock or change it there either."""
DECODER = msgspec.json.Decoder(requests.AnyRequest)


class Offline(Exception):
    """The brick process cannot be reached."""


class Session:
    """The connection to the brick process, and the locks that it holds."""

    def __init__(self, setup: Setup) -> None:
        self._login = setup.login
        self._connection: Connection | None = None
        self._held: list[Lock] = []
        self.deadline = 0.0
        """When the locks expire on the monotonic clock, or 0 if none was requested."""

    def connection(self) -> Connection:
        if self._login is None:
            raise Offline("its process is not running")
        try:
            self._connection = self._connection or Connection(self._login, LOCK_WAIT_S)
        except OSError as error:
            raise Offline(f"its process does not accept the connection ({error})") from error
        return self._connection

    def acquire(self, lock: Lock) -> None:
        try:
            connection = self.connection()
            connection.wait(connection.brick.lock(lock))
            self._held.append(lock)
        except OSError as error:
            if error.errno not in NO_FILE:
                self.drop()
                raise Busy(f"its lock was not granted ({error.strerror or error})") from error
        self.deadline = self.deadline or time.monotonic() + LOCK_HOLD_S

    def acquire_free(self, locks: list[Lock]) -> list[Lock]:
        try:
            connection = self.connection()
            errors = dict(
                zip(locks, connection.wait(connection.brick.try_locks(locks)), strict=True)
            )
        except OSError:
            self.drop()
            return locks
        self._held += (lock for lock in locks if not errors[lock])
        self.deadline = self.deadline or time.monotonic() + LOCK_HOLD_S
        return [lock for lock in locks if errors[lock] not in (0, *NO_FILE)]

    def release(self) -> None:
        held = self._held
        self._held = []
        self.deadline = 0.0
        try:
            if self._connection and held:
                self._connection.wait(self._connection.brick.unlock(*reversed(held)))
        except OSError:
            self.drop()

    def refresh(self, gfid: str, name: bytes = b"") -> None:
        """Make the brick process read a file, or a name in a directory, from the disk again."""
        connection = self.connection()
        with contextlib.suppress(OSError):
            connection.wait(connection.brick.look_up(gfid, name))

    def drop(self) -> None:
        """Disconnect. A deletion that waits for a lock resumes only after an explicit unlock."""
        self.release()
        if self._connection is not None:
            self._connection.close()
        self._connection = None
        self._held = []
        self.deadline = 0.0

    def require_locks(self) -> None:
        if time.monotonic() > self.deadline:
            raise Busy("its lock has expired")


class Worker:
    def __init__(self, setup: Setup) -> None:
        self._setup = setup
        self._tree = Tree(setup.path)
        self._reader = Reader(self._tree, setup)
        self._sums: dict[tuple[str, str], digests.WholeFile] = {}
        self.session = Session(setup)
        self._changes = Changes(self._tree, self._reader, setup.pid, self.session.refresh)

    def close(self) -> None:
        """Leave the brick, without keeping a file or a directory of it open."""
        self.session.drop()
        self._reader.close()
        self._tree.close()
        os.chdir("/")

    def reply(self, request: requests.AnyRequest) -> Reply:
        try:
            if request.locked:
                self.session.require_locks()
            return Reply(msgspec.Raw(msgspec.json.encode(self._answer(request))))
        except Busy as error:
            return Reply(error=str(error), busy=True)
        except Offline as error:
            return Reply(error=str(error), offline=True)
        except Impossible as error:
            return Reply(error=str(error))
        except OSError as error:
            return Reply(error=error.strerror or str(error))

    def _answer(self, request: requests.AnyRequest) -> object:
        match request:
            case requests.ListPage():
                return self._reader.page(request)
            case requests.LookAt(gfid=gfid, deep=deep) if gfid:
                return [self._reader.look_by_gfid(path, gfid, deep=deep) for path in request.paths]
            case requests.LookAt():
                return self._reader.looks(request.paths, deep=request.deep)
            case requests.Digest():
                return self._digests(request)
            case requests.Cut():
                with self._reader.file(request.path, request.gfid) as file:
                    fragment = self._setup.dispersed
                    return digests.pieces(file, request.offset, request.ends, fragment=fragment)
            case requests.Sum():
                return self._sum(request)
            case requests.Read():
                with self._reader.file(request.path, "") as file:
                    return os.pread(file, RANGE_BYTES, request.offset)
            case requests.Describe():
                with self._reader.copy(request.path, request.gfid) as name:
                    return attributes.read(name)
            case requests.Resolve():
                found = {gfid: handles.resolve(self._tree, gfid) for gfid in request.gfids}
                return {gfid: each for gfid, each in found.items() if each is not None}
            case requests.ListNameless():
                return handles.nameless(self._tree, request)
            case requests.Count():
                return self._count(request)
            case requests.Acquire():
                self.session.acquire(request.lock)
            case requests.AcquireFree():
                return self.session.acquire_free(request.locks)
            case requests.Batch():
                return self._batch(request)
            case requests.Release():
                self.session.release()
            case requests.Mark():
                self._mark(request)
            case requests.Change():
                return self._changes.apply(request)
        return None

    def _mark(self, request: requests.Mark) -> None:
        connection = self.session.connection()
        wide = self._setup.dispersed
        connection.wait(connection.brick.add_to_counters(request.gfid, request.deltas, wide=wide))
        # A brick remembers that it has listed a file. If the entry has gone although the file is
        # still marked, no further mark makes the brick list it again.
        accusations = request.deltas.keys() - {marks.EC_VERSION, marks.against(DIRTY)}
        heal_index.restore(self._setup.path, request.gfid, accusations)

    def _count(self, request: requests.Count) -> str:
        version = self._setup.usage_version
        if request.correct and version:
            try:
                usage_counts.recount(self._tree, self.session.connection(), request.path, version)
            except OSError:
                self.session.drop()
                raise
        elif found := usage_counts.miscount(self._tree, request.path, version):
            error = found.recorded - found.right
            return f"{error.size:+} bytes, {error.files:+} files, {error.directories:+} directories"
        return ""

    def _digests(self, request: requests.Digest) -> requests.Digests:
        with self._reader.file(request.path, request.gfid) as file:
            offsets = range(
                request.offset, request.offset + request.count * RANGE_BYTES, RANGE_BYTES
            )
            read = sum(not digests.is_hole(file, at) for at in offsets) * RANGE_BYTES
            values = [
                digests.digest_range(file, at, fragment=self._setup.dispersed) for at in offsets
            ]
            size = os.fstat(file).st_size
            return requests.Digests(values, min(read, size), hole_end(file, offsets.stop))

    def _sum(self, request: requests.Sum) -> Summed:
        key = request.path, request.gfid
        begun = self._sums.pop(key, None)
        whole = digests.WholeFile() if begun is None or request.restart else begun
        with self._reader.file(*key) as file:
            if not (summed := whole.advance(file)).digest:
                self._sums[key] = whole
        return summed

    def _batch(self, batch: requests.Batch) -> list[Reply]:
        replies = []
        size = 0
        deadline = time.monotonic() + BATCH_S
        for request in batch.requests:
            replies.append(reply := self.reply(DECODER.decode(request)))
            size += len(reply.value)
            if size > requests.BATCH_BYTES_MAX or time.monotonic() > deadline:
                break
        return replies


def main() -> None:
    with contextlib.suppress(OSError, psutil.Error):
        os.nice(NICENESS)
        psutil.Process().ionice(psutil.IOPRIO_CLASS_BE, IO_PRIORITY)
    sys.setrecursionlimit(DEPTH_MAX)
    source = sys.stdin.buffer
    while setup := _next_line(source):
        try:
            worker = Worker(msgspec.json.decode(setup, type=Setup))
        except OSError as error:
            _send(Reply(error=f"its directory cannot be opened: {error.strerror}", offline=True))
            return
        with contextlib.closing(worker):
            if not _serve(worker, source):
                return
        _send(Reply())


def _serve(worker: Worker, source: BinaryIO) -> bool:
    """Answer the requests about one brick. Return True if an empty line has ended them."""
    reply = Reply()
    while True:
        _send(reply)
        left_s = max(0.0, worker.session.deadline - time.monotonic())
        if worker.session.deadline and not (left_s and select.select([source], [], [], left_s)[0]):
            worker.session.drop()
        if not (line := _next_line(source)).strip():
            return bool(line)
        reply = worker.reply(DECODER.decode(line))


def _next_line(source: BinaryIO) -> bytes:
    return source.readline() if select.select([source], [], [], IDLE_S)[0] else b""


def _send(reply: Reply) -> None:
    sys.stdout.buffer.write(msgspec.json.encode(reply) + b"\n")
    sys.stdout.buffer.flush()


if __name__ == "__main__":
    with contextlib.suppress(BrokenPipeError):
        main()
