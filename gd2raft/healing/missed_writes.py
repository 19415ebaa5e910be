"""Records the writes that a returning replica has missed, before clients may connect to it.

A client records which replica has missed its writes only when it closes the file, or has not written
for a second. If it reconnects before that, nothing accuses the returning brick. The client then
reads data from the start of the outage, and SQLite writes such pages back.

The other replicas therefore set the mark that the client is about to set. Self-heal would remove it
again while a client is still waiting to reconnect, so all clients get the brick's port together.
"""

import asyncio
import contextlib
import os
import stat
import time
from collections.abc import Callable, Iterable, Mapping

import msgspec

from gd2raft.brick import heal_index, interrupted_writes, marks
from gd2raft.core import model
from gd2raft.core.copies.entries import DATA, DIRTY
from gd2raft.core.volumes.volume_paths import Gfid
from gd2raft.core.wording import counted
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster import brick_connection
from gd2raft.gluster.diagnostics.query import Query, VolumeAction
from gd2raft.gluster.restored_bricks.exchange import AskPeer
from gd2raft.healing import assistance
from gd2raft.process.disk_calls import DISKS

RECONNECT_S = 3.5
"""A client asks for the port of an offline brick every three seconds."""
ACTIVE_S = 5.0
"""Clients wait for the port if a file has changed within this time."""
WRITING_S = 1.5
"""A client may still be delaying its mark on a file that has changed within this time."""
QUERY_S = 2.0
REDIAL_S = 5.0
RETRY_S = 0.2
BEHIND_S = QUERY_S
"""A copy that is older than another by this much is not merely seen later."""
DATA_MISSED = (1, 0, 0)


class Returning(msgspec.Struct, frozen=True):
    """`brick` is the id of the returning replica, and `gfids` are files that it has missed."""

    brick: str
    gfids: list[Gfid] = []


class Written(msgspec.Struct, frozen=True):
    """`ages_s` has the files that were written recently, by gfid.

    `unrecorded` has those that are still being written, and do not accuse the returning brick.
    """

    ages_s: dict[Gfid, float] = {}
    unrecorded: list[Gfid] = []


class Partners:
    """The peers of a brick's set. None may count as online just after a boot or a network failure."""

    def __init__(self, ask_peer: AskPeer, volume: model.Volume, brick: model.Brick) -> None:
        self._ask_peer = ask_peer
        self._volume = volume
        self._brick = brick
        others = []
        for subvol in volume.subvols:
            if brick in subvol.bricks:
                others = [other for other in subvol.bricks if other != brick]
        self._peers = sorted({other.peer_id for other in others})

    async def send(
        self, query: Query[Returning, Written], gfids: Iterable[str] = ()
    ) -> list[Written]:
        wanted = msgspec.to_builtins(Returning(self._brick.id, list(gfids)))
        name = self._volume.name
        peers = self._peers
        calls = (self._ask_peer(peer, name, query.name, wanted, QUERY_S) for peer in peers)
        # This peer's own answer has no deadline, and waits if all threads are busy.
        async with asyncio.timeout(QUERY_S + RETRY_S):
            answers = dict(zip(peers, await asyncio.gather(*calls), strict=True))
        if all(answer.error and not answer.unsupported for answer in answers.values()):
            raise ConnectionError("no other peer of the set has answered")
        return list(query.decode(answers).values.values())

    async def first_survey(self) -> Written:
        """Wait for the daemons to reconnect. With one partner, a failure of its own is as likely."""
        deadline = time.monotonic() + REDIAL_S
        while len(self._peers) > 1 and time.monotonic() < deadline:
            with contextlib.suppress(ConnectionError):
                return _merged(await self.send(WRITTEN))
            await asyncio.sleep(RETRY_S)
        return _merged(await self.send(WRITTEN))


async def record(
    context: FeatureContext, ask_peer: AskPeer, volume: model.Volume, brick: model.Brick
) -> None:
    """Return when the clients that are asking for a replica's port may connect to it."""
    if not _others(volume, brick.id):
        return
    partners = Partners(ask_peer, volume, brick)
    since = context.processes.status(brick.path).since
    now = time.time()
    has_started = since <= now < since + RECONNECT_S
    with contextlib.suppress(OSError):  # Clients must not depend on other daemons, or a hung disk.
        ages_s = (await partners.first_survey()).ages_s
        if not ages_s:
            return  # No client is writing, so all marks have been set.
        if not has_started and not await _read_disk(_is_behind, brick.path, ages_s, now):
            return  # The writers reach this brick, and only a new client is asking for its port.
        closed_at = since if has_started else now
        # Meanwhile, every disconnected client asks for the port and is made to wait too.
        await asyncio.sleep(min(RECONNECT_S, closed_at + RECONNECT_S - time.time()))
        unrecorded = _merged(await partners.send(WRITTEN)).unrecorded
        if missed := await _read_disk(_missed, brick.path, unrecorded, closed_at):
            await partners.send(ACCUSE, missed)


async def record_while_offline(
    context: FeatureContext, volume: model.Volume, brick: model.Brick
) -> None:
    """Have the other replicas accuse a brick that is not running of the writes now in progress."""
    if volume.kind != "replicate":
        return
    peers = sorted({other.peer_id for other in _others(volume, brick.id)})
    written = await WRITTEN.send(context, volume, Returning(brick.id), peers=peers)
    if unrecorded := _merged(list(written.values.values())).unrecorded:
        await ACCUSE.send(context, volume, Returning(brick.id, unrecorded), peers=peers)


async def _read_disk[T](read: Callable[..., T], brick: str, *arguments: object) -> T:
    return await DISKS.run(brick, read, brick, *arguments, timeout_s=QUERY_S)


def _merged(parts: list[Written]) -> Written:
    ages_s: dict[Gfid, float] = {}
    unrecorded = set[Gfid]()
    for part in parts:
        ages_s.update(part.ages_s)
        unrecorded.update(part.unrecorded)
    return Written(ages_s, sorted(unrecorded))


def _is_behind(brick: str, ages_s: Mapping[str, float], now: float) -> bool:
    """Return whether a writer does not reach this brick, as after a failure of the network."""
    for gfid, age_s in ages_s.items():
        with contextlib.suppress(OSError):
            if now - os.lstat(heal_index.file_of(brick, gfid)).st_mtime > age_s + BEHIND_S:
                return True
    return False


def _others(volume: model.Volume, brick_id: str) -> list[model.Brick]:
    """Return the other copies of a brick's data. An arbiter is never read, and has none."""
    for subvol in volume.subvols:
        copies = [brick for brick in subvol.bricks if brick.type is not model.BrickType.ARBITER]
        if any(brick.id == brick_id for brick in copies):
            return [brick for brick in copies if brick.id != brick_id]
    return []


def _missed(brick: str, gfids: Iterable[str], since: float) -> list[str]:
    """Return the files that no write has reached here, and whose copy here accuses no other.

    Other clients may be connected to the brick, and a wrong mark could cause a split-brain.
    """
    missed = []
    for gfid in gfids:
        with contextlib.suppress(OSError):
            file = heal_index.file_of(brick, gfid)
            if os.lstat(file).st_mtime < since and marks.read(file).keys() <= {DIRTY}:
                missed.append(gfid)
    return missed


def _own_sources(
    context: FeatureContext, volume: model.Volume, wanted: Returning
) -> list[tuple[model.Brick, str]]:
    """Return this peer's other copies, each with the name under which it accuses the brick."""
    names = [volume.pending_name(brick) for brick in volume.bricks() if brick.id == wanted.brick]
    others = _others(volume, wanted.brick)
    return [(brick, names[0]) for brick in others if brick.peer_id == context.peer_id]


def _written_on(brick: str, accused: str, gfids: Iterable[str]) -> Written:
    ages_s = {}
    unrecorded = []
    for gfid in gfids:
        with contextlib.suppress(OSError):
            file = heal_index.file_of(brick, gfid)
            status = os.lstat(file)
            age_s = time.time() - status.st_mtime
            if stat.S_ISREG(status.st_mode) and 0 <= age_s < ACTIVE_S:
                ages_s[gfid] = age_s
                marked = {name for name, counts in marks.read(file).items() if counts[DATA]}
                if age_s < WRITING_S and DIRTY in marked and accused not in marked:
                    unrecorded.append(gfid)
    return Written(ages_s, unrecorded)


async def _written(context: FeatureContext, volume: model.Volume, wanted: Returning) -> Written:
    found = [
        await _read_disk(_written_on, b.path, accused, interrupted_writes.listed(b.path))
        for b, accused in _own_sources(context, volume, wanted)
    ]
    return _merged(found)


async def _accuse(context: FeatureContext, volume: model.Volume, wanted: Returning) -> Written:
    """Mark only the copies that are themselves being written."""
    for brick, accused in _own_sources(context, volume, wanted):
        written = await _read_disk(_written_on, brick.path, accused, wanted.gfids)
        with contextlib.suppress(OSError):
            async with brick_connection.connected(context, volume, brick, QUERY_S) as link:
                counters = {marks.against(accused): DATA_MISSED}
                calls = (link.add_to_counters(g, counters, wide=False) for g in written.unrecorded)
                ends = await asyncio.gather(*calls, return_exceptions=True)  # A file may have gone.
            if marked := sum(not isinstance(end, BaseException) for end in ends):
                change = (
                    f"marked {counted(marked, 'file')} whose writes a returning replica had missed"
                )
                assistance.record(context, volume, brick, change)
    return Written()


WRITTEN = Query("files-being-written", _written, arguments=Returning, members_only=True)
ACCUSE = VolumeAction("record-missed-writes", _accuse, arguments=Returning)
