"""Notices clients that wait for the worker's locks, and limits how long they wait.

A brick sends the holder of a lock a notice when somebody asks for it. The notice names the file and
the lock's domain, but not who asks. A move normally reacts between two calls. If a call hangs, a
thread kills the worker, which releases its locks on all bricks that still work. That is as safe as
any other crash of the worker.
"""

import contextlib
import threading
import time
import uuid
from collections.abc import Iterator

from gd2raft.migration import reporter
from gd2raft.migration.connection import BrickSet, VolumeConnection
from gd2raft.migration.volfiles import OWN
from gd2raft.sunrpc.brick_access import Lock
from gd2raft.sunrpc.brick_files import BrickFiles
from gd2raft.sunrpc.xdr import Writer

KILL_AFTER_S = 8.0
POLL_S = 0.2


class WaitingClients:
    def __init__(self, volume: VolumeConnection) -> None:
        self._volume = volume
        self._watched: list[tuple[BrickSet, str]] = []
        self._since: float | None = None

    @contextlib.contextmanager
    def limited(self) -> Iterator[None]:
        """Kill the worker if a client waits too long within this block. Take the locks inside it."""
        for brick in self._volume.bricks:
            brick.notices.clear()
        has_ended = threading.Event()
        watchdog = threading.Thread(target=self._kill_when_overdue, args=(has_ended,))
        watchdog.start()
        try:
            yield
        finally:
            has_ended.set()
            watchdog.join()

    def watch(self, brick_set: BrickSet, gfid: str) -> None:
        """Take requests for our locks on this file or directory for those of clients."""
        self._watched.append((brick_set, gfid))

    def forget(self, brick_set: BrickSet, lock: Lock) -> None:
        """Forget the requests for one lock."""
        for brick in brick_set.bricks:
            for notice in list(brick.notices):
                if _is_about(notice, lock):
                    brick.notices.remove(notice)
        self._since = None

    def waited_s(self) -> float | None:
        """Return how long a client has been waiting, or None if none waits."""
        if not self._notices():
            self._since = None
            return None
        now = time.monotonic()
        since = self._since or now  # The other thread can reset the attribute at any time.
        self._since = since
        return now - since

    def want_only(self, *locks: Lock) -> bool:
        """Return whether clients wait for some of these locks, and for no other."""
        notices = self._notices()
        for notice in notices:
            if not any(_is_about(notice, lock) for lock in locks):
                return False
        return bool(notices)

    def _notices(self) -> list[bytes]:
        found = []
        for brick_set, gfid in self._watched:
            for brick in brick_set.bricks:
                found += _notices_of_clients(brick, gfid)
        return found

    def _kill_when_overdue(self, has_ended: threading.Event) -> None:
        while not has_ended.wait(POLL_S):
            waited_s = self.waited_s()
            if waited_s is not None and waited_s > KILL_AFTER_S:
                _, gfid = self._watched[0]
                reporter.log(gfid.encode(), "releasing all locks: a client waits, and a call hangs")
                reporter.kill_worker()
                return


def _notices_of_clients(brick: BrickFiles, gfid: str) -> list[bytes]:
    wanted = uuid.UUID(gfid).bytes
    # The list is a copy, because another thread adds to the notices.
    return [each for each in list(brick.notices) if wanted in each and OWN.encode() not in each]


def _is_about(notice: bytes, lock: Lock) -> bool:
    return uuid.UUID(lock.gfid).bytes in notice and bytes(Writer().string(lock.domain)) in notice
