"""Lets self-heal create the symbolic links whose attributes changed while a replica lacked them.

`cp -a`, `rsync -a` and `tar` set the owner and times of each link that they create. If every source
accuses a replica of missing that change, self-heal assumes that the replica has the link. It tries to
add a name to it, fails for ever, and can leave the rest of that directory unhealed.

The source therefore takes its mark back. Self-heal then looks for the link, marks it again and
creates it. Until then, the mark on the link's directory records that the name is missing.
"""

import asyncio
import contextlib
import itertools
import os
import stat
from collections.abc import Iterable, Iterator
from typing import NamedTuple

import msgspec

from gd2raft.brick import heal_index, marks
from gd2raft.brick.tree import recorded_entries, status_of
from gd2raft.core import model
from gd2raft.core.copies.entries import METADATA, NAMES
from gd2raft.core.volumes.brick_layout import NAME_INDEX, handle_of
from gd2raft.core.volumes.volume_paths import ROOT_GFID, Gfid
from gd2raft.core.wording import counted
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster import brick_connection
from gd2raft.gluster.diagnostics.query import Query
from gd2raft.healing import assistance
from gd2raft.process.disk_calls import DISKS

# The limits of one look at the index. The next one continues where it has ended.
EXAMINED_MAX = 20_000
LINKS_MAX = 2000
CONNECTION_S = 8.0


class Copy(msgspec.Struct, frozen=True, array_like=True):
    """The copy of a file on the replica `client`."""

    client: str
    gfid: Gfid


class Copies(msgspec.Struct, frozen=True):
    copies: list[Copy] = []


class Search(NamedTuple):
    """The counts with which links accuse their other copies, and where to continue in the index."""

    counts: dict[Copy, int] = {}
    position: int = 0


async def unblock(
    context: FeatureContext, volume: model.Volume, source: model.Brick, earlier: Search
) -> Search:
    """Remove the marks that have not changed since the earlier search, and search again.

    A newer mark may be self-heal's own, for a link that it is about to create. Raises OSError.
    """
    if volume.kind != "replicate":
        return earlier
    gfids = {copy.gfid for copy in earlier.counts}
    counts = await DISKS.run(source.path, dict, _marked_links(source.path, gfids))
    copies = [copy for copy, count in counts.items() if earlier.counts.get(copy) == count]
    if copies:
        clients = {copy.client for copy in copies}
        peers = {b.peer_id for b in volume.bricks() if volume.pending_name(b) in clients}
        replies = await MISSING.send(context, volume, Copies(copies), peers=sorted(peers))
        missing = {copy for reply in replies.values.values() for copy in reply.copies}
        # A replica that has the link does need the change of attributes, so its mark stays.
        blocking = {copy: counts[copy] for copy in copies if copy in missing}
        await _subtract(context, volume, source, blocking)
    return await DISKS.run(source.path, _search, source.path, earlier.position)


async def _subtract(
    context: FeatureContext, volume: model.Volume, source: model.Brick, counts: dict[Copy, int]
) -> None:
    """Unlike removing the attribute, this keeps a mark that self-heal has added meanwhile."""
    if not counts:
        return
    async with brick_connection.connected(context, volume, source, CONNECTION_S) as link:
        calls = (
            link.add_to_counters(copy.gfid, {marks.against(copy.client): (0, -n, 0)}, wide=False)
            for copy, n in counts.items()
        )
        ends = await asyncio.gather(*calls, return_exceptions=True)  # A link may have gone.
    if cleared := sum(not isinstance(end, BaseException) for end in ends):
        change = f"cleared {counted(cleared, 'mark')} that blocked the heal of symbolic links"
        assistance.record(context, volume, source, change)


def _search(brick: str, start: int) -> Search:
    counts: dict[Copy, int] = {}
    for examined, gfid in enumerate(itertools.islice(heal_index.listed(brick), start, None)):
        if examined >= EXAMINED_MAX or len(counts) >= LINKS_MAX:
            return Search(counts, start + examined)
        counts.update(_marked_links(brick, [gfid]))
    return Search(counts)


def _marked_links(brick: str, gfids: Iterable[str]) -> Iterator[tuple[Copy, int]]:
    for gfid in gfids:
        with contextlib.suppress(OSError, ValueError):
            handle = f"{brick}/{handle_of(gfid)}"
            status = os.lstat(handle)
            if stat.S_ISLNK(status.st_mode) and status.st_nlink > 1:  # Otherwise it is a directory.
                accused = set(_awaiting_name(brick, handle))
                for client, counts in marks.read(handle).items():
                    if client in accused and counts[METADATA] > 0:
                        yield Copy(client, gfid), counts[METADATA]


def _awaiting_name(brick: str, handle: str) -> Iterator[str]:
    """Yield the replicas on which the heal of a directory is going to create a name of this file."""
    for entry in recorded_entries(os.fsencode(handle)):
        parent, name = os.fsdecode(entry.encode("latin-1")).split("/")
        directory = heal_index.file_of(brick, parent)
        record = f"{brick}/{NAME_INDEX}/{parent}"
        accused = {client for client, counts in marks.read(directory).items() if counts[NAMES]}
        is_left_out = os.path.lexists(record) and not os.path.lexists(f"{record}/{name}")
        if is_left_out:  # A granular heal creates only the names that are on record.
            accused -= marks.lacking_names(directory)
        yield from accused


async def _missing(context: FeatureContext, volume: model.Volume, wanted: Copies) -> Copies:
    found = []
    for brick in context.bricks(volume):
        own = [copy for copy in wanted.copies if copy.client == volume.pending_name(brick)]
        found += await DISKS.run(brick.path, _missing_on, brick.path, own)
    return Copies(found)


def _missing_on(brick: str, copies: list[Copy]) -> list[Copy]:
    """A disk that fails or is not mounted proves nothing."""
    with contextlib.suppress(OSError):
        absent = [copy for copy in copies if not status_of(f"{brick}/{handle_of(copy.gfid)}")]
        os.lstat(f"{brick}/{handle_of(ROOT_GFID)}")
        return absent
    return []


MISSING = Query("missing-copies", _missing, arguments=Copies, members_only=True)
