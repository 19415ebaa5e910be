"""Aligns the times that the current fragments of a dispersed file or directory have recorded.

Self-heal needs as many fragments with equal attributes as a read does, and compares the recorded
times too. A brick that was filled during changes keeps times of its own in memory, and stores them
with the next change. The heal of the next brick then never finishes.

Clients show the latest of the fragments' times, so raising all of them to that changes nothing for
a program. The file is locked meanwhile, so that a program that sets a time back is not undone.
"""

import asyncio
import contextlib
import struct
from collections import Counter
from collections.abc import Collection, Iterable, Mapping

import msgspec

from gd2raft.brick import heal_index
from gd2raft.brick.shared_attributes import RECORDED_TIMES
from gd2raft.brick.tree import attribute
from gd2raft.core import model
from gd2raft.core.volumes.volume_paths import Gfid
from gd2raft.core.wording import counted
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster import brick_connection
from gd2raft.gluster.diagnostics.query import Query, VolumeAction
from gd2raft.gluster.fragments import on_disk
from gd2raft.healing import assistance
from gd2raft.sunrpc.brick_access import Lock, Times
from gd2raft.sunrpc.brick_locks import BrickLocks, Rejected

FILES_MAX = 200
BUSY_FILES_MAX = 10
"""One round aligns this many files, and waits for the locks of this many that are in use."""
QUERY_S = 2.0
CONNECTION_S = 8.0
_STORED = struct.Struct(">9x6q")
"""After a version and flags come the seconds and nanoseconds of the ctime, mtime and atime."""


class Fragment(msgspec.Struct, frozen=True):
    version: tuple[int, int]
    times: Times


class Wanted(msgspec.Struct, frozen=True):
    """`bricks` has the ids of a set's bricks."""

    bricks: list[str]
    gfids: list[Gfid]


class Alignment(msgspec.Struct, frozen=True):
    """The times to give to the fragments of one file on the bricks with these ids."""

    gfid: Gfid
    times: Times
    bricks: list[str]


class Alignments(msgspec.Struct, frozen=True):
    files: list[Alignment] = []


class Found(msgspec.Struct, frozen=True):
    """The usable fragments by the id of their brick, and by gfid."""

    bricks: dict[str, dict[Gfid, Fragment]] = {}


def alignment(gfid: str, fragments: Mapping[str, Fragment], needed: int) -> Alignment | None:
    """Return what gives self-heal `needed` equal fragments, or None if times are not the obstacle."""
    versions = Counter(fragment.version for fragment in fragments.values())
    current = {b: each.times for b, each in fragments.items() if versions[each.version] >= needed}
    if not current or max(Counter(current.values()).values()) >= needed:
        return None
    latest = Times(*map(max, zip(*current.values(), strict=True)))
    return Alignment(gfid, latest, sorted(current))


async def unblock(
    context: FeatureContext, volume: model.Volume, brick: model.Brick, gfids: Collection[str]
) -> bool:
    """Align those of a brick's unhealed files that need it, and return whether there were any."""
    if volume.kind != "disperse" or not gfids:
        return False
    subvol = volume.subvol_of(brick)
    blocked = [each.gfid for each in await _survey(context, volume, subvol, gfids)][:FILES_MAX]
    if not blocked:
        return False
    aligned: list[Alignment] = []

    async def align(link: BrickLocks, locks: list[Lock]) -> None:
        # A client needs its lock on every brick, so the one on this brick is enough.
        files = await _survey(context, volume, subvol, [lock.gfid for lock in locks])
        peers = sorted({each.peer_id for each in subvol.bricks})
        if files:
            aligned.extend(files)
            await RAISE.send(context, volume, Alignments(files), peers=peers, timeout_s=QUERY_S)
        await link.unlock(*locks)

    try:
        async with brick_connection.connected(context, volume, brick, CONNECTION_S) as link:
            locks = [Lock(link.login.subvolume, gfid) for gfid in blocked]
            errors = dict(zip(locks, await link.try_locks(locks), strict=True))
            await align(link, [lock for lock in locks if not errors[lock]])
            # Waiting for one lock while holding another could deadlock with a rename.
            for lock in [lock for lock in locks if errors[lock]][:BUSY_FILES_MAX]:
                with contextlib.suppress(Rejected):  # It has been deleted.
                    await link.lock(lock)
                    await align(link, [lock])
    except OSError:
        pass  # The next round continues.
    finally:  # The bricks have changed even if the connection or the round has timed out since.
        if aligned:
            change = f"aligned the times of the fragments of {counted(len(aligned), 'file')}"
            assistance.record(context, volume, brick, change)
    return bool(aligned)


async def _survey(
    context: FeatureContext, volume: model.Volume, subvol: model.Subvolume, gfids: Iterable[str]
) -> list[Alignment]:
    wanted = Wanted([brick.id for brick in subvol.bricks], sorted(gfids))
    peers = sorted({brick.peer_id for brick in subvol.bricks})
    replies = await READ.send(context, volume, wanted, peers=peers, timeout_s=QUERY_S)
    if replies.failures:
        return []
    bricks = {b: files for found in replies.values.values() for b, files in found.bricks.items()}
    alignments = []
    for gfid in wanted.gfids:
        fragments = {brick: files[gfid] for brick, files in bricks.items() if gfid in files}
        if needed := alignment(gfid, fragments, subvol.data_count):
            alignments.append(needed)
    return alignments


def _fragments(brick: str, gfids: Iterable[str]) -> dict[str, Fragment]:
    found = {}
    for gfid, state in on_disk.states(brick, gfids).items():
        with contextlib.suppress(OSError, struct.error):  # It has been deleted.
            stored = attribute(heal_index.file_of(brick, gfid), RECORDED_TIMES)
            parts = _STORED.unpack_from(stored or bytes(_STORED.size))
            found[gfid] = Fragment(state.version, Times(parts[0:2], parts[2:4], parts[4:6]))
    return found


async def _read(context: FeatureContext, volume: model.Volume, wanted: Wanted) -> Found:
    found = {}
    for brick in context.bricks(volume):
        if brick.id in wanted.bricks:
            with contextlib.suppress(OSError):  # Health reports a disk that fails or hangs.
                read = context.disks.run(brick.path, _fragments, brick.path, wanted.gfids)
                found[brick.id] = await read
    return Found(found)


async def _raise(context: FeatureContext, volume: model.Volume, wanted: Alignments) -> Alignments:
    """Go through each brick's process, which would overwrite a change on its disk."""

    async def on_brick(brick: model.Brick) -> None:
        if not (files := [each for each in wanted.files if brick.id in each.bricks]):
            return
        with contextlib.suppress(OSError):  # The next round finds these files again.
            async with brick_connection.connected(context, volume, brick, QUERY_S) as link:
                calls = (link.raise_times(each.gfid, each.times) for each in files)
                await asyncio.gather(*calls, return_exceptions=True)  # A file may have gone.

    await asyncio.gather(*map(on_brick, context.bricks(volume)))
    return Alignments()


READ = Query("fragment-times", _read, arguments=Wanted, members_only=True)
RAISE = VolumeAction("raise-fragment-times", _raise, arguments=Alignments)
