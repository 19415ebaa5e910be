"""Removes the empty file that a brick leaves if it dies between creating a file and setting its gfid.

Self-heal gives such a file the gfid of the other replicas. If a client has deleted the name there,
self-heal can neither look the file up nor delete it. Every use of that name then fails, so SQLite
cannot create its journal.

Only the accusing replicas know which names have changed, so they send them to the accused ones.
"""

import contextlib
import itertools
import os
import stat
from collections.abc import Iterable, Iterator

import msgspec
import structlog

from gd2raft.brick import heal_index, marks
from gd2raft.brick.tree import gfid_of
from gd2raft.core import model
from gd2raft.core.volumes.brick_layout import is_internal
from gd2raft.core.volumes.volume_paths import Gfid
from gd2raft.core.wording import counted
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster.diagnostics.query import VolumeAction
from gd2raft.healing import assistance
from gd2raft.process.disk_calls import DISKS

NAMES_MAX = 200
PER_DIRECTORY_MAX = 20
"""Self-heal takes names off the record in order, so the one that blocks it moves to the front."""

log = structlog.get_logger("healing")


class Deleted(msgspec.Struct, frozen=True, array_like=True):
    """A name that a client has deleted from a directory while the replica `client` was offline."""

    client: str
    directory: Gfid
    name: bytes


class Deletions(msgspec.Struct, frozen=True):
    names: list[Deleted] = []


async def remove_from_accused(
    context: FeatureContext, volume: model.Volume, source: model.Brick, gfids: Iterable[str]
) -> None:
    """Have the replicas that `source` accuses in these directories remove such files."""
    if volume.kind != "replicate":
        return
    found = itertools.islice(_deleted(source.path, gfids), NAMES_MAX)
    names = await DISKS.run(source.path, lambda: list(found))
    if names:
        clients = {each.client for each in names}
        peers = {b.peer_id for b in volume.bricks() if volume.pending_name(b) in clients}
        await REMOVE.send(context, volume, Deletions(names), peers=sorted(peers))


def _deleted(brick: str, gfids: Iterable[str]) -> Iterator[Deleted]:
    for gfid in gfids:
        with contextlib.suppress(OSError):
            names = list(itertools.islice(heal_index.missed_names(brick, gfid), PER_DIRECTORY_MAX))
            if not names:
                continue
            directory = os.fsencode(heal_index.file_of(brick, gfid))
            accused = marks.lacking_names(directory)
            for name in names:
                if not os.path.lexists(os.path.join(directory, name)):
                    yield from (Deleted(client, gfid, name) for client in accused)


async def _remove(context: FeatureContext, volume: model.Volume, wanted: Deletions) -> Deletions:
    removed = []
    for brick in context.bricks(volume):
        own = [each for each in wanted.names if each.client == volume.pending_name(brick)]
        since = context.processes.status(brick.path).since
        gone: list[Deleted] = await DISKS.run(
            brick.path, list, _remove_from(brick.path, own, since)
        )
        if gone:
            files = counted(len(gone), "empty, half-created file")
            assistance.record(context, volume, brick, f"removed {files} that clients had deleted")
        removed += gone
    return Deletions(removed)


def _remove_from(brick: str, names: list[Deleted], started_at: float) -> Iterator[Deleted]:
    """Remove those of the names that no client can ever have used, and yield them."""
    for each in names:
        if b"/" in each.name or is_internal(os.fsdecode(each.name)):
            continue
        with contextlib.suppress(OSError, ValueError):
            file = os.path.join(os.fsencode(heal_index.file_of(brick, each.directory)), each.name)
            status = os.lstat(file)
            has_data = stat.S_ISREG(status.st_mode) and status.st_size > 0
            # A file that is newer than the brick's process may be about to get its gfid.
            is_old = status.st_ctime < started_at
            if has_data or not is_old or gfid_of(file):
                continue
            if stat.S_ISDIR(status.st_mode):
                os.rmdir(file)  # This fails if there is anything in it.
            else:
                os.unlink(file)
            log.info("removed an empty file that blocked self-heal", file=os.fsdecode(file))
            yield each


REMOVE = VolumeAction("remove-half-created", _remove, arguments=Deletions)
