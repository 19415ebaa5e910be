"""directories.claim: make a volume's only set the authority for the attributes of its directories.

The distribute xlator marks one set as the source of each directory's owner and mode. While a volume
has only one set, the xlator is bypassed and sets no marks. When a second set arrives, a client
creates each directory there without a mark. Its next lookup finds no source, and gives the
directory the mode 000 and the owner root on every brick. GlusterFS 10 and 11 both have this fault.

Clients keep creating unmarked directories until they have loaded the new volfile, which happens
after the command. The step therefore leaves a thread that marks new directories for some minutes.
The kernel watches only so many directories for that thread, so a second pass follows the first.

The step is a walk (walking.py), but its position is only the number of the pass. Clients can create
directories anywhere while a daemon is down, so a restart always requires one whole pass.

A mark has no effect while there is one set, so the step needs no undo. But fragments whose marks
differ can block a heal, and a restart of one daemon ends its thread. All threads therefore stop
when the command fails or the other sets begin to leave, because every new directory would then
get a mark.
"""

import asyncio
import contextlib
import errno
import os
import stat
import threading
import time
import uuid

import structlog

from gd2raft.commands.step_kinds import CLAIM_DIRECTORIES, ClaimDirectories
from gd2raft.core import model
from gd2raft.process.file_watch import NewDirectories
from gd2raft.steps.brick_paths import explained, volume_id_of
from gd2raft.steps.step import StepCode, StepContext, nothing_to_undo
from gd2raft.steps.threads import in_thread
from gd2raft.steps.walking import Pieces, Progress, Walker
from gd2raft.tasks import start_supervised, wait_event

log = structlog.get_logger("steps")

MARK, NOTHING_PENDING = "trusted.glusterfs.dht.mds", bytes(4)
LAYOUT, ALL_HASHES = "trusted.glusterfs.dht", bytes(4) + b"\xff" * 4
"""The layout ends with the range of hashes. Only a client that uses one set gives it all."""
NO_HASHES = bytes(16)
NEW_ROOT = (0, 0, 0o755)
"""The owner, the group and the mode of a new brick's root."""
INTERNAL = ".glusterfs"
BATCH = 100
"""The step can be cancelled after this many directories."""
FOLLOW_S, PROLONG_S = 600.0, 5.0
LAYOUT_WAIT_S, LAYOUT_POLL_S = 2.0, 0.005
"""A brick sets the layout just after it has created the directory."""


_following: dict[str, Claims] = {}
"""The threads that have followed a brick since the end of its walk, by that walk's last position."""


async def claim(context: StepContext, arguments: ClaimDirectories, position: str) -> Pieces:
    with explained(arguments.path), contextlib.ExitStack() as cleanup:
        is_followed = position in _following and not _following[position].stopped.is_set()
        # Without a volume id, the brick's disk is lost.
        if not is_followed and await in_thread(volume_id_of, arguments.path) is not None:
            await in_thread(_claim_root, arguments.path)
            claims = Claims(arguments.path)
            cleanup.callback(claims.close)
            # If the first pass is short, the plan's step after the commit makes the second.
            for name in {"": ["first"], "first": ["first", "last"]}.get(position, ["last"]):
                claims.begin_pass()
                while await in_thread(claims.mark_some):
                    yield Progress(name, BATCH)
            threading.Thread(target=claims.follow, name="directory-claims", daemon=True).start()
            cleanup.pop_all()
            _following[position := uuid.uuid4().hex] = claims
            claims.supervisor = start_supervised(
                "directory claims", lambda: _supervise(context, arguments.volume, position)
            )
    yield Progress(position, ended=True)


def _claim_root(brick: str) -> None:
    """Give a root that differs from a new brick's a layout without hashes.

    The root has no mark. Clients take its attributes from a set that has a layout, and divide the
    hashes as if there were none.
    """
    status = os.stat(brick)
    if (status.st_uid, status.st_gid, stat.S_IMODE(status.st_mode)) != NEW_ROOT:
        with contextlib.suppress(FileExistsError):
            os.setxattr(brick, LAYOUT, NO_HASHES, os.XATTR_CREATE)


async def _supervise(context: StepContext, name: str, position: str) -> None:
    """Keep a thread running during the command, and stop it unless a second set takes files."""
    claims, changed = _following[position], asyncio.Event()
    with contextlib.closing(context.features.store.watch()) as watch:
        watch.tell(changed.set)  # The thread must stop before clients get the next volfile.
        while not claims.stopped.is_set():
            view = context.view()
            if view.reader.get(model.TRANSACTIONS + context.transaction) is not None:
                claims.prolong()
            elif not _uses_second_set(view.volume(name)):
                break
            changed.clear()
            await wait_event(changed, PROLONG_S)
    _following.pop(position).stopped.set()


def _uses_second_set(volume: model.Volume | None) -> bool:
    added = list(volume.bricks())[volume.set_size :] if volume else []
    return any(not brick.decommissioned for brick in added)


class Claims:
    """Marks the directories of one brick."""

    def __init__(self, brick: str) -> None:
        self._brick = brick
        self._new = NewDirectories()
        self._pending: list[str] = []
        self._end = 0.0
        self.stopped = threading.Event()
        self.supervisor: asyncio.Task[None] | None = None

    def begin_pass(self) -> None:
        self._pending.append(self._brick)

    def prolong(self) -> None:
        self._end = time.monotonic() + FOLLOW_S

    def mark_some(self) -> bool:
        """Mark some of the existing directories, and return whether more remain."""
        self._pending += self._new.read()  # The kernel queues only a limited number of events.
        for _ in range(BATCH):
            if self._pending:
                self._pending += self._visit(self._pending.pop(), mark=True)
        return bool(self._pending)

    def follow(self) -> None:
        """Mark the directories that clients with the old volfile create."""
        self.prolong()
        waiting: dict[str, float] = {}
        try:
            while (now := time.monotonic()) < self._end:
                appeared = self._new.read(LAYOUT_POLL_S if waiting else self._end - now)
                if self.stopped.is_set():
                    break
                waiting |= dict.fromkeys(appeared, time.monotonic() + LAYOUT_WAIT_S)
                waiting = self._mark_new(waiting)
        except OSError as error:
            log.warning("cannot mark new directories", brick=self._brick, error=str(error))
        finally:
            self.close()

    def close(self) -> None:
        self.stopped.set()
        self._new.close()

    def _mark_new(self, deadlines: dict[str, float]) -> dict[str, float]:
        """Visit new directories, and return the deadlines of those that have no layout yet."""
        waiting = {}
        while deadlines:
            path, deadline = deadlines.popitem()
            layout = _layout_of(path)
            if layout is None and time.monotonic() < deadline:
                waiting[path] = deadline
            else:
                below = self._visit(path, mark=(layout or b"").endswith(ALL_HASHES))
                deadlines |= dict.fromkeys(below, time.monotonic() + LAYOUT_WAIT_S)
        return waiting

    def _visit(self, path: str, *, mark: bool) -> list[str]:
        """Watch a directory, mark it if requested, and return its subdirectories."""
        parent, name = os.path.split(path)
        if parent == self._brick and _is_internal(name):
            return []
        # Clients delete and rename directories meanwhile.
        with contextlib.suppress(FileNotFoundError, NotADirectoryError):
            self._new.watch(path)
            if mark and path != self._brick:
                with contextlib.suppress(FileExistsError):
                    os.setxattr(path, MARK, NOTHING_PENDING, os.XATTR_CREATE, follow_symlinks=False)
            return _subdirectories(path)
        return []


def _layout_of(path: str) -> bytes | None:
    try:
        return os.getxattr(path, LAYOUT, follow_symlinks=False)
    except OSError as error:
        return None if error.errno == errno.ENODATA else b""


def _is_internal(name: str) -> bool:
    return name == INTERNAL or name.startswith(f"{INTERNAL}-anonymous-inode-")


def _subdirectories(path: str) -> list[str]:
    with os.scandir(path) as entries:
        return [entry.path for entry in entries if entry.is_dir(follow_symlinks=False)]


do = Walker(CLAIM_DIRECTORIES, "preparation", claim)
STEP = StepCode(CLAIM_DIRECTORIES, do, nothing_to_undo)
