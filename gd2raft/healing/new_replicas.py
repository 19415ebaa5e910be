"""Prepares an empty replica before clients may connect to it.

Commands mark the root of an empty replica as dirty, so that it can never become the source of a heal.
That mark makes self-heal merge the root's names instead of copying them in one direction. If a client
that has not reconnected yet deletes a file that has just been copied, the merge brings the file back.
The mark is therefore removed once the other replicas are known to accuse this one.

The names of the open files are created here too. A client reopens its descriptors once, when it
connects. If the brick lacks a file then, every write under a lock misses that brick, however often
self-heal copies the file. For a second after such a write, another descriptor can read the old data
from there, and SQLite then loses a commit.
"""

import asyncio
import contextlib
import os
from collections.abc import Collection
from pathlib import Path

import structlog

from gd2raft.brick import marks, pending_marks
from gd2raft.brick.inside_volume import inside
from gd2raft.core import model
from gd2raft.core.copies import heal_blockers
from gd2raft.core.copies.entries import DIRTY
from gd2raft.core.unknown import at_least
from gd2raft.core.volumes.brick_layout import is_internal
from gd2raft.core.wording import counted
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster import partial_graphs
from gd2raft.gluster.evidence import brick_listing, open_files
from gd2raft.healing import assistance
from gd2raft.process.disk_calls import DISKS
from gd2raft.process.mount import MountFailed

CLIENT_PID = -4
"""Root squashing does not apply to this client."""
HEALS_NAMES = "--xlator-option=*-replicate-*.quorum-type=none"
"""Without this option of a mount, a lookup heals no name."""
DISK_S = 1.0
MARKS_S = 5.0
PREPARE_S = 20.0

log = structlog.get_logger("healing")


async def prepare(context: FeatureContext, volume: model.Volume, brick: model.Brick) -> None:
    """Prepare a brick that has just come online, if no heal has filled it yet."""
    path = brick.path
    if not await _is_unfilled(path):
        return
    # Without self-heal, the other replicas and their marks could be replaced before a heal.
    if not heal_blockers.disabling_option(volume) and await _is_accused(context, volume, brick):
        with contextlib.suppress(TimeoutError):
            if await DISKS.run(path, _stop_merging, path, timeout_s=DISK_S):
                assistance.record(
                    context, volume, brick, "cleared the dirty mark of the empty root"
                )
    try:
        async with asyncio.timeout(PREPARE_S):
            if files := at_least(await open_files.survey(context, volume)).files.values():
                await _create(context, volume, brick, [file.path for file in files])
    except (MountFailed, TimeoutError) as error:
        log.warning(
            "files that are open may keep missing the new brick; restart their programs",
            volume=volume.name,
            brick=path,
            cause=str(error) or "it took too long to create them there",
        )


async def _is_accused(context: FeatureContext, volume: model.Volume, own: model.Brick) -> bool:
    """Return whether the root of every replica that could be a source accuses this brick."""
    others = []
    for subvol in volume.subvols:
        if own in subvol.bricks:
            others = [brick for brick in subvol.bricks if brick != own]
    found = await asyncio.gather(*(_root_marks(context, brick) for brick in others))
    accusers = [accused for accused in found if accused and volume.pending_name(own) in accused]
    if not accusers:
        return False
    for brick, accused in zip(others, found, strict=True):
        if accused is None:
            return False  # The replica has not answered, so its marks are unknown.
        is_new_too = volume.pending_name(brick) in accusers[0]
        if accused not in accusers and not is_new_too:
            return False
    return True


async def _root_marks(context: FeatureContext, brick: model.Brick) -> tuple[str, ...] | None:
    wanted = brick_listing.ListingQuery(brick=brick.path, paths=["/"])
    peer = brick.peer_id
    replies = await brick_listing.LIST.send(context, None, wanted, peers=[peer], timeout_s=MARKS_S)
    root = replies.values[peer].entries.get("/") if replies.values else None
    return root.marks if root else None


def graph_of_set(volume: model.Volume, brick: model.Brick) -> str:
    """Return the volfile id for a mount with HEALS_NAMES, which must have only the brick's set.

    DHT creates the directories that a set seems to lack. If the mount reached only the empty brick,
    that brick would then accuse the full ones, and self-heal would delete the directory's files.
    """
    number = volume.subvols.index(volume.subvol_of(brick))
    return partial_graphs.volfile_id(volume.name, f"{volume.name}-replicate-{number}")


async def _create(
    context: FeatureContext, volume: model.Volume, brick: model.Brick, paths: list[str]
) -> None:
    port = context.processes.port_of(brick.path)
    options = (
        f"--xlator-option={volume.name}-client-{brick.index}.remote-port={port}",
        HEALS_NAMES,
    )
    async with context.mounts.mounted(
        volume.name,
        client_pid=CLIENT_PID,
        timeout_s=PREPARE_S,
        volfile_id=graph_of_set(volume, brick),
        options=options,
    ) as root:
        await DISKS.run(root, look_up, root, paths)
    assistance.record(
        context, volume, brick, f"prepared the names of {counted(len(paths), 'open file')}"
    )


async def _is_unfilled(path: str) -> bool:
    """Return whether the root still has the mark that a command gives to an empty copy."""
    with contextlib.suppress(OSError, TimeoutError):
        return DIRTY in await DISKS.run(path, marks.read, path, timeout_s=DISK_S)
    return False


def _stop_merging(path: str) -> bool:
    """Remove the mark, unless the brick has files. A crash can have left the same mark then."""
    with contextlib.suppress(OSError):
        if all(map(is_internal, os.listdir(path))):
            pending_marks.unmark_empty(path)
            return True
    return False


def look_up(root: Path, paths: Collection[str]) -> list[str]:
    """Look the paths up in a mount, and return those that are not known to be gone."""
    gone = set()
    for path in paths:
        try:
            with inside(root, path) as name:
                os.stat(name)
        except OSError as error:
            if isinstance(error, FileNotFoundError | NotADirectoryError):
                gone.add(path)
    return [path for path in paths if path not in gone]
