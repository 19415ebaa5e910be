"""Reads self-heal's markers directly from the bricks' disks, so the bricks may be down.

The markers of a brick that was rolled back describe the past, so such a brick counts as lost.
One query reads one page of the index. gluster/marks_search.py reads them all.
"""

import asyncio
import contextlib
import os
import time
import uuid
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from functools import partial

from msgspec.structs import replace

from gd2raft.brick import heal_index, interrupted_writes, marks
from gd2raft.brick.heal_index import GONE, file_of
from gd2raft.core import model
from gd2raft.core.copies.heal_sources import Marks, Version
from gd2raft.core.volumes.brick_layout import UNLISTED_MARKS
from gd2raft.core.volumes.volume_paths import ROOT_GFID
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster.restored_bricks.start_check import StartCheck
from gd2raft.process.disk_calls import DISKS
from gd2raft.queries.built_in import MarksWanted

SEARCH_S, DISK_S = 4.0, 8.0
INDEX_PASSES = 4
FRAGMENTS_MAX = 200
"""The size of the only page of a query that belongs to no search."""
MESSAGE_FRAGMENTS_MAX = 40_000
"""Each brick reports on the pages of all bricks of its set, and one peer may have them all."""
ABANDONED_S = 30.0


@dataclass
class _Search:
    """The entries of an index that have not been read, and the replicas that the others accuse."""

    unread: Iterator[str]
    accused: set[str] = field(default_factory=set)
    expiry: asyncio.TimerHandle | None = None


class Searches:
    """The searches that other peers are paging through. A forgotten one starts again."""

    def __init__(self, _context: FeatureContext) -> None:
        self._known: dict[tuple[str, str], _Search] = {}

    def take(self, name: str, brick: str) -> _Search:
        search = self._known.pop((name, brick), None) or _Search(_indexed(brick))
        if search.expiry is not None:
            search.expiry.cancel()
        return search

    def keep(self, name: str, brick: str, search: _Search) -> None:
        self._known[name, brick] = search
        loop = asyncio.get_running_loop()
        search.expiry = loop.call_later(ABANDONED_S, self._known.pop, (name, brick), None)


async def read(
    context: FeatureContext, volume: model.Volume, arguments: MarksWanted
) -> dict[str, Marks]:
    """Return the markers of each brick of a subvolume whose disk responds."""
    subvol = volume.subvols[arguments["set"]]
    gfids = [str(uuid.UUID(gfid)) for gfid in arguments.get("gfids", ())]
    name, searches = arguments.get("search", ""), context.instance(Searches)
    page = max(FRAGMENTS_MAX, MESSAGE_FRAGMENTS_MAX // len(subvol.bricks) ** 2 if name else 0)
    found: dict[str, Marks] = {}

    async def one(brick: model.Brick) -> None:
        with contextlib.suppress(TimeoutError):
            running = bool(context.processes.status(brick.path).pid)
            search = searches.take(name, brick.path)
            work = partial(_marks, volume, subvol, brick, running, gfids or search, page)
            seen = await DISKS.run(brick.path, work, timeout_s=DISK_S)
            if name and seen.more:
                searches.keep(name, brick.path, search)
            elif seen.more:  # The caller cannot ask for the rest.
                seen = replace(seen, index_incomplete=True)
            async with asyncio.timeout(DISK_S):
                own = brick.peer_id == context.peer_id
                if (
                    own
                    and not seen.lost
                    and await context.instance(StartCheck).is_stale(volume, brick)
                ):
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
    volume: model.Volume,
    subvol: model.Subvolume,
    brick: model.Brick,
    running: bool,
    wanted: list[str] | _Search,
    page: int,
) -> Marks:
    path = brick.path
    try:
        if os.getxattr(path, "trusted.glusterfs.volume-id") != uuid.UUID(volume.id).bytes:
            return Marks(lost=True)
        searching = os.path.lexists(f"{path}/{UNLISTED_MARKS}")  # This must precede the index.
        if isinstance(wanted, list):
            found = Marks(versions=_versions(path, wanted), more=False)
        elif subvol.type is model.SubvolumeType.REPLICATE:
            members = {each.id: volume.pending_name(each) for each in subvol.bricks}
            found = _replica_page(brick, members, wanted)
            files = interrupted_writes.find(path, frozenset(members.values()), running=running)
            found = replace(found, interrupted=not (found.pending or found.more) and any(files))
        else:
            found = _fragment_page(path, wanted, page)
        heal_index.require_readable(path)
        return replace(found, index_incomplete=searching)
    except OSError:  # The replicas that the brick has accused so far still lack its writes.
        accused = sorted(wanted.accused) if isinstance(wanted, _Search) else []
        return Marks(lost=True, pending=accused)


def _replica_page(brick: model.Brick, members: Mapping[str, str], search: _Search) -> Marks:
    deadline = time.monotonic() + SEARCH_S
    for gfid in search.unread:
        with contextlib.suppress(*GONE):
            accused = marks.read(file_of(brick.path, gfid))
            search.accused |= {other for other, name in members.items() if name in accused}
        if search.accused >= members.keys() - {brick.id}:
            break
        if time.monotonic() > deadline:
            return Marks(pending=sorted(search.accused), more=True)
    return Marks(pending=sorted(search.accused), more=False)


def _fragment_page(brick: str, search: _Search, size: int) -> Marks:
    found, deadline = dict[str, Version](), time.monotonic() + SEARCH_S
    for gfid in search.unread:
        found |= _versions(brick, [gfid])
        if len(found) >= size or time.monotonic() > deadline:
            return Marks(versions=found, more=True)
    return Marks(versions=found, more=False)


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
    children to the index. It is not kept open between pages, so the disk can be unmounted.
    """
    yield ROOT_GFID
    seen = {ROOT_GFID}
    for _ in range(INDEX_PASSES):
        new = [gfid for gfid in heal_index.listed(brick) if gfid not in seen]
        seen.update(new)
        yield from new
