"""brick.emptied: verify that removing a brick would not remove any file from the volume.

A rebalance process that dies while it migrates a file leaves debris that no later run cleans up.
This is either a link file that still has its old size, or the complete file on both bricks. A hard
link that a client makes during the migration can also leave an empty stub without any mode. No file
is lost with such debris, so it must not block the commit forever.
"""

from __future__ import annotations

import filecmp
import os
import stat
import threading
from collections.abc import Collection, Iterator, Sequence
from pathlib import Path

from gd2raft.commands.step_kinds import BRICK_EMPTIED, BrickEmptied
from gd2raft.core import model
from gd2raft.core.unknown import Incomplete
from gd2raft.core.volumes import jobs
from gd2raft.process.disk_calls import DISKS
from gd2raft.steps.brick_paths import explained
from gd2raft.steps.step import Facts, StepCode, StepContext, StepFailed, nothing_to_undo
from gd2raft.steps.threads import in_thread

PASSES_MAX = 5
"""After this many passes, it stays unknown whether a file without a visible name is in use."""
MOUNT_S = 10.0
CLIENT_PID = -4
"""The special client pid that GlusterFS exempts from root-squash."""
NOT_DATA = (".glusterfs", ".trashcan")
LINK_TO = "trusted.glusterfs.dht.linkto"
"""DHT sets this attribute on link files and on both copies of a file that is being migrated."""
LINK_MODE, BEING_MOVED = stat.S_ISVTX, stat.S_ISVTX | stat.S_ISGID


async def do(context: StepContext, arguments: BrickEmptied) -> Facts:
    cancelled = threading.Event()
    try:
        with explained(arguments.path):
            result = await DISKS.run(arguments.path, search, arguments.path, cancelled)
    finally:
        cancelled.set()
    if isinstance(result, Incomplete):
        raise StepFailed(
            f"it is unknown whether brick {arguments.path} still holds files, because {result.why}",
            hint="stop the programs that rename directories, and try again. Using force would drop "
            "such a file from the volume.",
        )
    found, half_moved = result
    if found is None and half_moved:
        found = await _first_only_here(context, arguments, half_moved)
    if found is not None:
        raise StepFailed(
            f"brick {arguments.path} still holds files, for example {found}",
            hint="if the volume is replicated, this copy may not have caught up with the "
            f"migration, so run `gd2 volume heal {arguments.volume}` and try again; otherwise "
            "stop the remove-brick and start it again to migrate the files. Using force would "
            "drop them from the volume, unless a mount already shows their data.",
        )
    return {}


def search(
    brick: str, cancelled: threading.Event
) -> tuple[str | None, list[str]] | Incomplete[None]:
    """Search the whole brick for remaining files, ignoring link files. Raises OSError.

    Return the first ordinary file found, or None, and the files seen before it whose migration was
    interrupted.

    A client can rename a directory so that a pass misses it. Each file also has a handle in
    .glusterfs that no rename moves, so another pass follows if a handle belongs to an unseen file.
    """
    os.stat(brick)  # A brick whose disk is missing must not pass for an empty one.
    for _ in range(PASSES_MAX):
        half_moved: dict[int, str] = {}
        for entry, info, linked in _data(_files([brick], cancelled, ignored_in=brick)):
            name = os.path.relpath(entry.path, brick)
            if not linked:
                return name, list(half_moved.values())
            half_moved[info.st_ino] = name
        if (unseen := _other_handle(brick, half_moved, cancelled)) is None:
            return None, list(half_moved.values())
    return Incomplete(None, f"{PASSES_MAX} searches have not found the name of the file {unseen}")


def _other_handle(brick: str, inodes: Collection[int], cancelled: threading.Event) -> str | None:
    """Return the handle of a file that is none of these, and is not in the trash or being deleted.

    A directory's handle has one link.
    """
    handles = {f"{brick}/.glusterfs/{number:02x}" for number in range(256)}
    internal = {str(each) for each in Path(brick, ".glusterfs").glob("*")} - handles
    discarded = _files([f"{brick}/.trashcan", *internal], cancelled)
    known = {*inodes, *(entry.inode() for entry in discarded)}
    found = _data(_files([*handles], cancelled))
    return next(
        (e.path for e, info, _ in found if info.st_nlink > 1 and info.st_ino not in known), None
    )


def _data(
    entries: Iterator[os.DirEntry[str]],
) -> Iterator[tuple[os.DirEntry[str], os.stat_result, bool]]:
    """Yield each entry that is not a link file, its status, and whether it may be debris."""
    for entry in entries:
        try:
            info = entry.stat(follow_symlinks=False)
            linked = LINK_TO in os.listxattr(entry.path, follow_symlinks=False)
        except FileNotFoundError:
            continue
        if not (info.st_mode == stat.S_IFREG | LINK_MODE and (linked or not info.st_size)):
            yield entry, info, linked or _is_stub(info)


def _is_stub(info: os.stat_result) -> bool:
    """A user's file can look the same, so only a mount can show that this one is not in use."""
    return info.st_mode == stat.S_IFREG and not info.st_size


async def _first_only_here(
    context: StepContext, arguments: BrickEmptied, names: Sequence[str]
) -> str | None:
    volume = context.view().volume(arguments.volume)
    job = jobs.of_volume(context.view(), volume) if volume is not None else None
    if volume is None or job is None:
        return names[0]
    async with context.mounted(volume.name, CLIENT_PID, MOUNT_S) as root:
        for name in names:
            serving = await in_thread(_served_by, volume, root / name, Path(arguments.path, name))
            if not serving or serving.intersection(job.bricks):
                return name
    return None


def _served_by(volume: model.Volume, in_mount: Path, left: Path) -> set[str]:
    """Return the ids of the bricks from which a new client reads the file.

    The result is empty if the copy `left` may be newer. The source of a migration is never newer,
    because every write to it also goes to the destination.
    """
    try:
        places = os.fsdecode(os.getxattr(in_mount, "trusted.glusterfs.pathinfo"))
        peers = os.fsdecode(os.getxattr(in_mount, "trusted.glusterfs.node-uuid"))
        is_source = (info := left.stat()).st_mode & BEING_MOVED == BEING_MOVED
        if not (is_source or _is_stub(info) or filecmp.cmp(left, in_mount, shallow=False)):
            return set()
    except OSError:
        return set()
    return {b.id for b in volume.bricks() if b.peer_id in peers and f"<POSIX({b.path}):" in places}


def _files(
    directories: list[str], cancelled: threading.Event, ignored_in: str = ""
) -> Iterator[os.DirEntry[str]]:
    """Yield all entries below these that are not directories, except NOT_DATA in `ignored_in`."""
    while directories:
        directory = directories.pop()
        try:
            with os.scandir(directory) as entries:
                for entry in entries:
                    if cancelled.is_set():
                        raise InterruptedError("the search was cancelled")
                    if directory == ignored_in and entry.name in NOT_DATA:
                        continue
                    if entry.is_dir(follow_symlinks=False):
                        directories.append(entry.path)
                    else:
                        yield entry
        except (FileNotFoundError, NotADirectoryError):
            continue


STEPS = (StepCode(BRICK_EMPTIED, do, nothing_to_undo),)
