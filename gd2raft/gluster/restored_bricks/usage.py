"""Tells whether a brick's process has changed its disk, has only answered clients, or was idle.

A process is in use if it has written anything, which includes every reply to a client. The kernel
reports which processes change a file system. Where it cannot, every use counts as a change.
"""

import contextlib
import enum
import os
import time
from collections.abc import Callable
from dataclasses import dataclass

from gd2raft.core import model
from gd2raft.core.options.option_values import truth
from gd2raft.process.file_watch import Writers

UNREPORTED_WRITES = ("storage.linux-aio", "storage.linux-io_uring")
"""With these options a brick writes through interfaces that the kernel may not report."""
HEALTH_CHECK = ".glusterfs/health_check"
"""A brick writes this file every 30 seconds, which changes nothing that a backup could lack."""


class Use(enum.IntEnum):
    IDLE = 0
    READ = 1
    CHANGED = 2


@dataclass
class _Brick:
    pid: int
    watched: bool | None = None  # None until `watch` has been called for this process.
    changed: bool = True
    activity: bytes = b""


class Usage:
    """`on_change` is called when any process has changed a file system that holds a brick."""

    def __init__(self, on_change: Callable[[], None]) -> None:
        self._writers = Writers(on_change)
        self._bricks: dict[str, _Brick] = {}
        self._activity: dict[int, bytes] = {}

    def look(self, pids: dict[str, int]) -> None:
        """Collect what has happened. `pids` has the process of each running brick, by its path."""
        if self._bricks and not pids:
            self._writers.forget()
        writers, before = self._writers.take(), self._bricks
        self._activity, self._bricks = {}, {}
        for path, pid in pids.items():
            known = before.get(path)
            brick = self._bricks[path] = known if known and known.pid == pid else _Brick(pid)
            brick.changed |= bool(brick.watched) and (writers is None or pid in writers)

    def take(self, volume: model.Volume, path: str) -> Use:
        """Return how the brick was used between the previous call and the latest `look`."""
        brick = self._bricks[path]
        activity = self._activity.get(brick.pid) or _activity_of(brick.pid)
        used, changed = activity != brick.activity, brick.changed
        brick.activity = self._activity[brick.pid] = activity
        brick.changed = False
        if changed or (used and not self.is_reported(volume, path)):
            return Use.CHANGED
        return Use.READ if used else Use.IDLE

    def has_changed(self, path: str) -> bool:
        """Return whether the brick has a new process or a reported change that `take` will return."""
        return self._bricks[path].changed

    def is_reported(self, volume: model.Volume, path: str) -> bool:
        """Return whether each change of the brick calls `on_change`."""
        unreported = (truth(volume.options.get(option, "off")) for option in UNREPORTED_WRITES)
        return bool(self._bricks[path].watched) and not any(unreported)

    def is_new(self, path: str) -> bool:
        return (brick := self._bricks.get(path)) is not None and brick.watched is None

    def watch(self, path: str) -> None:
        """Ask the kernel to report the brick's changes. This blocks if the disk hangs.

        Raise the generation afterwards, because the changes up to this call are not reported.
        """
        if (brick := self._bricks.get(path)) is None:
            return
        brick.watched = self._writers.watch(path)
        with contextlib.suppress(OSError):  # The health checks then count as changes.
            health_check = os.path.join(path, HEALTH_CHECK)
            os.close(os.open(health_check, os.O_RDONLY | os.O_CREAT | os.O_NOFOLLOW, 0o644))
            self._writers.ignore(health_check)

    def assume_change(self, path: str) -> None:
        if (brick := self._bricks.get(path)) is not None:
            brick.changed = True

    def close(self) -> None:
        self._writers.close()


def _activity_of(pid: int) -> bytes:
    """Return a value that changes whenever the process writes to a file or a socket.

    Without the kernel's I/O accounting, the value always changes.
    """
    with contextlib.suppress(OSError, IndexError), open(f"/proc/{pid}/io", "rb", 0) as file:
        return file.read().splitlines()[1]
    return b"%d" % time.monotonic_ns()
