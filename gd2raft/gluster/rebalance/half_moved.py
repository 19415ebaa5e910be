"""Gives files their mode back after a migration was cut off and then repeated.

A migration flags its source with the setgid and sticky bits, so that clients also write to the
target. If the process dies, the next one takes the bits for the file's own and copies them.

A remove-brick marks a hard-linked file at its first name, and moves it at the last. If a file with
two names still has that mark from an earlier run, it is moved at both names at once. The second
thread then finds the emptied source, and copies its mode, which is that of a link file.

Removing the bits from a file that another peer is still moving would lose writes. The flagged files
are therefore only listed before the next run, and corrected once they have left their brick.
"""

import asyncio
import contextlib
import itertools
import os
import stat
import time
from collections.abc import Iterator, Sequence
from pathlib import Path

import msgspec
import structlog

from gd2raft.brick import walker
from gd2raft.brick.inside_volume import inside
from gd2raft.brick.marks import LINK_TO
from gd2raft.brick.tree import gfid_of
from gd2raft.core.copies.entries import MOVING
from gd2raft.core.unknown import Incomplete
from gd2raft.core.volumes.brick_layout import handle_of
from gd2raft.core.volumes.jobs import Job
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster.diagnostics.client_mount import through_mount
from gd2raft.gluster.diagnostics.query import QueryFailed
from gd2raft.observe.events import journal
from gd2raft.process.disk_calls import DISKS

CLIENT_PID = -4
"""Root squashing does not apply to this client."""
RESTORE_S = 60.0
ATTEMPTS, RETRY_S = 5, 3.0
PIECE_ENTRIES = 1000
TWO_NAMES = 3
"""The link count of such a file on a brick, where its handle is one more link."""

log = structlog.get_logger("rebalance")


class Flagged(msgspec.Struct, frozen=True):
    """`mode` is the file's own, without the flags."""

    brick: str
    path: bytes
    gfid: str
    mode: int = 0


class HalfMoved:
    def __init__(self, context: FeatureContext) -> None:
        self._context = context
        self._started_at = time.time()
        self._searched: dict[str, str] = {}  # The id of a job, by volume.

    def may_have_missed(self, job: Job) -> bool:
        """Return whether a process of the job can have died before this daemon started."""
        return job.started < self._started_at and self._searched.get(job.volume) != job.id

    async def search(self, job: Job) -> set[Flagged]:
        volume, found = self._context.view().volume(job.volume), set[Flagged]()
        for brick in self._context.bricks(volume) if volume else ():
            pieces = _flagged(brick.path)
            while (files := await DISKS.run(brick.path, next, pieces, None)) is not None:
                found.update(files)
        self._searched[job.volume] = job.id
        return found

    async def restore(self, job: Job, files: Sequence[Flagged]) -> None:
        """Try several times, because a mount can fail on a busy peer and nothing else corrects modes."""
        for _ in range(ATTEMPTS):
            try:
                await self._restore_once(job, files)
                return
            except (QueryFailed, TimeoutError) as error:
                cause = str(error)
            await asyncio.sleep(RETRY_S)
        log.warning(
            "an interrupted migration may have changed the modes of these files; "
            "set them again with `chmod` through a mount",
            volume=job.volume,
            files={file.path.decode(errors="replace"): f"{file.mode:o}" for file in files},
            cause=cause,
        )

    async def _restore_once(self, job: Job, files: Sequence[Flagged]) -> None:
        if (volume := self._context.view().volume(job.volume)) is None:
            return
        async with asyncio.timeout(RESTORE_S):
            paths = await through_mount(
                self._context,
                volume,
                CLIENT_PID,
                lambda root: list(_restore(root, files)),
                shared=False,
            )
        if paths:
            journal.record_soon(
                self._context, "MODES_RESTORED", volume.name, paths=", ".join(paths)
            )


def _flagged(brick: str) -> Iterator[list[Flagged]]:
    """Yield the flagged files in pieces, so that a long search can be cancelled."""
    root = os.fsencode(brick)
    walk = walker.by_path(root, skip=walker.skip_metadata_and_shards)
    for piece in itertools.batched(walk, PIECE_ENTRIES, strict=False):
        found = []
        for entry in piece:
            if isinstance(entry, Incomplete):
                _warn_of_gap(brick, entry)
            elif not entry.is_directory:
                path = entry.path.encode("latin-1")
                file = root + path
                with contextlib.suppress(OSError):
                    if _is_at_risk(status := os.lstat(file)) and os.getxattr(file, LINK_TO):
                        mode = _without_flags(status.st_mode)
                        found.append(Flagged(brick, path, gfid_of(file), mode))
        yield found


def _warn_of_gap(brick: str, gap: Incomplete[walker.Gap]) -> None:
    if not gap.so_far.has_vanished:
        log.warning(
            "a directory was not searched for half-moved files; check the disk, and check the "
            "modes of its files through a mount after the job",
            brick=brick,
            cause=gap.why,
        )


def _is_at_risk(status: os.stat_result) -> bool:
    is_file = stat.S_ISREG(status.st_mode) and stat.S_IMODE(status.st_mode) != stat.S_ISVTX
    return _has_flags(status.st_mode) or (is_file and status.st_nlink == TWO_NAMES)


def _without_flags(mode: int) -> int:
    return stat.S_IMODE(mode) & ~(MOVING if _has_flags(mode) else 0)


def _has_flags(mode: int) -> bool:
    return stat.S_ISREG(mode) and mode & MOVING == MOVING


def _has_left(file: Flagged) -> bool:
    return not os.path.lexists(f"{file.brick}/{handle_of(file.gfid)}")


def _restore(root: Path, files: Sequence[Flagged]) -> Iterator[str]:
    for file in filter(_has_left, files):
        with (
            contextlib.suppress(FileNotFoundError, NotADirectoryError),
            inside(root, os.fsdecode(file.path)) as name,
        ):
            mode = os.stat(name).st_mode  # A mount hides the flags in some of its answers.
            if stat.S_ISREG(mode) and file.gfid.encode() in os.getxattr(
                name, "glusterfs.gfid.string"
            ):
                is_lost = stat.S_IMODE(mode) == stat.S_ISVTX and file.mode
                os.chmod(name, file.mode if is_lost else _without_flags(mode))
                yield file.path.decode(errors="backslashreplace")
