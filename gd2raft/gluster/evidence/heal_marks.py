"""Reads self-heal's markers directly from the bricks' disks, so the bricks may be down.

The markers of a brick that was rolled back describe the past, so such a brick counts as lost.
"""

from __future__ import annotations

import asyncio
import contextlib
import itertools
import os
import time
import uuid
from collections.abc import Iterable, Iterator, Mapping

from msgspec.structs import replace

from gd2raft.brick import interrupted_writes, marks
from gd2raft.brick.heal_index import file_of
from gd2raft.core import model
from gd2raft.core.volumes.brick_layout import INDEX, UNLISTED_MARKS, is_entry
from gd2raft.core.volumes.heal_sources import Marks, Version
from gd2raft.core.volumes.volume_paths import ROOT_GFID
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster.generations.gate import Gate
from gd2raft.process.disk_calls import DISKS
from gd2raft.queries.built_in import MarksWanted

SEARCH_S, DISK_S = 4.0, 8.0
INDEX_PASSES = 4
FRAGMENTS_MAX = 200
GONE = (FileNotFoundError, NotADirectoryError)


async def read(
    context: FeatureContext, volume: model.Volume, arguments: MarksWanted
) -> dict[str, Marks]:
    """Return the markers of each brick of a subvolume whose disk responds."""
    subvol = volume.subvols[arguments["set"]]
    gfids = [str(uuid.UUID(gfid)) for gfid in arguments.get("gfids", ())]
    found: dict[str, Marks] = {}

    async def one(brick: model.Brick) -> None:
        with contextlib.suppress(TimeoutError):
            running = bool(context.processes.status(brick.path).pid)
            seen = await DISKS.run(
                brick.path, _marks, volume, subvol, brick.path, gfids, running, timeout_s=DISK_S
            )
            async with asyncio.timeout(DISK_S):
                own = brick.peer_id == context.peer_id
                if own and not seen.lost and await context.instance(Gate).is_stale(volume, brick):
                    seen = Marks(lost=True, stale=True)
            found[brick.id] = replace(
                seen, online=own and context.processes.status(brick.path).online
            )

    wanted = arguments.get("bricks") or [
        b.id for b in subvol.bricks if b.peer_id == context.peer_id
    ]
    await asyncio.gather(*(one(b) for b in subvol.bricks if b.id in wanted))
    return found


def _marks(
    volume: model.Volume, subvol: model.Subvolume, path: str, gfids: list[str], running: bool
) -> Marks:
    try:
        if os.getxattr(path, "trusted.glusterfs.volume-id") != uuid.UUID(volume.id).bytes:
            return Marks(lost=True)
        searching = os.path.lexists(f"{path}/{UNLISTED_MARKS}")  # This must precede the index.
        if subvol.type is model.SubvolumeType.REPLICATE:
            members = {brick.id: volume.pending_name(brick) for brick in subvol.bricks}
            pending = _pending(path, members)
            files = interrupted_writes.find(path, frozenset(members.values()), running=running)
            interrupted = not pending and any(files)
            return Marks(pending=pending, interrupted=interrupted, index_incomplete=searching)
        versions = _versions(path, gfids or itertools.islice(_indexed(path), FRAGMENTS_MAX))
        return Marks(versions=versions, index_incomplete=searching)
    except OSError:
        return Marks(lost=True)


def _pending(brick: str, members: Mapping[str, str]) -> list[str]:
    found: set[str] = set()
    deadline = time.monotonic() + SEARCH_S
    for gfid in _indexed(brick):
        with contextlib.suppress(*GONE):
            accused = marks.read(file_of(brick, gfid))
            found |= {other for other, name in members.items() if name in accused}
        if len(found) >= len(members) - 1 or time.monotonic() > deadline:
            break
    return sorted(found)


def _versions(brick: str, gfids: Iterable[str]) -> dict[str, Version]:
    found = {}
    for gfid in gfids:
        with contextlib.suppress(*GONE):
            data, metadata = marks.fragment_version(file_of(brick, gfid))
            if not data & marks.BEING_HEALED:
                found[gfid] = (data, metadata)
    return found


def _indexed(brick: str) -> Iterator[str]:
    """Yield the root gfid and the gfids in the brick's index.

    The index is read several times, because healing a directory clears its marker and adds its
    children to the index.
    """
    yield ROOT_GFID
    seen = {ROOT_GFID}
    for _ in range(INDEX_PASSES):
        with contextlib.suppress(FileNotFoundError), os.scandir(f"{brick}/{INDEX}") as entries:
            for entry in entries:
                if entry.name not in seen and is_entry(entry.name):
                    seen.add(entry.name)
                    yield entry.name
