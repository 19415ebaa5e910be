"""Gives files their mode back after a migration was cut off and then repeated.

A migration flags its source with the setgid and sticky bits, so that clients also write to the
target. If the process dies, the next one takes the bits for the file's own and copies them.

Removing the bits from a file that another peer is still moving would lose writes. The flagged files
are therefore only listed before the next run, and corrected once they have left their brick.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
import stat
import time
from collections.abc import Iterator, Sequence
from pathlib import Path

import msgspec
import structlog

from gd2raft.brick.inside_volume import inside
from gd2raft.brick.tree import gfid_of
from gd2raft.core.copies.entries import MOVING
from gd2raft.core.volumes.brick_layout import handle_of
from gd2raft.core.volumes.jobs import Job
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster.diagnostics.client_mount import through_mount
from gd2raft.gluster.diagnostics.query import QueryFailed
from gd2raft.gluster.scan.attributes import LINK_TO

CLIENT_PID = -4
"""Root squashing does not apply to this client."""
RESTORE_S = 60.0

log = structlog.get_logger("rebalance")


class Flagged(msgspec.Struct, frozen=True):
    brick: str
    path: bytes
    gfid: str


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
            directories = _flagged(brick.path)
            while (files := await asyncio.to_thread(next, directories, None)) is not None:
                found.update(files)
        self._searched[job.volume] = job.id
        return found

    async def restore(self, job: Job, files: Sequence[Flagged]) -> None:
        if (volume := self._context.view().volume(job.volume)) is None:
            return
        try:
            async with asyncio.timeout(RESTORE_S):
                await through_mount(
                    self._context,
                    volume,
                    CLIENT_PID,
                    lambda root: _restore(root, files),
                    shared=False,
                )
        except (QueryFailed, TimeoutError) as error:
            log.warning(
                "these files may have kept the setgid and sticky bits of an interrupted migration; "
                "remove the bits with `chmod g-s,-t` through a mount",
                volume=volume.name,
                files=[file.path.decode(errors="replace") for file in files],
                cause=str(error),
            )


def _flagged(brick: str) -> Iterator[list[Flagged]]:
    """Yield the flagged files of each directory, so that a long search can be cancelled."""
    root = os.fsencode(brick)
    for directory, below, names in os.walk(root):
        if directory == root:
            below[:] = [name for name in below if name not in (b".glusterfs", b".shard")]
        found = []
        for file in (os.path.join(directory, name) for name in names):
            with contextlib.suppress(OSError):
                if _has_flags(os.lstat(file).st_mode) and os.getxattr(file, LINK_TO):
                    found.append(Flagged(brick, file.removeprefix(root), gfid_of(file)))
        yield found


def _has_flags(mode: int) -> bool:
    return stat.S_ISREG(mode) and mode & MOVING == MOVING


def _has_left(file: Flagged) -> bool:
    return not os.path.lexists(f"{file.brick}/{handle_of(file.gfid)}")


def _restore(root: Path, files: Sequence[Flagged]) -> None:
    for file in filter(_has_left, files):
        with (
            contextlib.suppress(FileNotFoundError, NotADirectoryError),
            inside(root, os.fsdecode(file.path)) as name,
        ):
            mode = os.stat(name).st_mode  # A mount hides the flags in some of its answers.
            if stat.S_ISREG(mode) and file.gfid.encode() in os.getxattr(
                name, "glusterfs.gfid.string"
            ):
                os.chmod(name, stat.S_IMODE(mode) & ~(MOVING if _has_flags(mode) else 0))
