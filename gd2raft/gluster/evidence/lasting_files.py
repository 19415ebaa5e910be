"""Finds the files on one brick that a new graph would harm, under the narrow rule.

A file counts if it is open for reading and writing at two looks, by any descriptors, or if a
program waits for a lock on it at both. That covers databases, but not logs or files that are saved.
A disk image that bypasses the page cache is safe for as long as a brick knows its lock.
"""

import asyncio
import errno
import itertools
import os
from collections.abc import Collection, Mapping
from typing import NamedTuple

from gd2raft.core import model
from gd2raft.core.options.option_values import truth
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster import brick_connection, descriptors
from gd2raft.gluster.descriptors import Descriptors, Flags
from gd2raft.process.disk_calls import DISKS
from gd2raft.sunrpc.brick_access import Lock, ProgramLocks
from gd2raft.sunrpc.brick_locks import BrickLocks
from gd2raft.tasks import loop_time

FIRST_LOOK_S, SECOND_LOOK_S, LASTING_S = 0.25, 2.0, 3.0
"""The first look lasts until FIRST_LOOK_S, and the second from SECOND_LOOK_S until LASTING_S.

A loop of short database commands closes its file often, so one instant is not enough. A client of
a dispersed volume keeps a file open for a second after the program has closed it.
"""
DEADLINE_S = 7.0
POLL_S = 0.05
CONTENDED_MAX = 64
CALLS_AT_ONCE = 128
HEAL_DOMAIN = ":self-heal"
"""Self-heal locks a file in this domain of its set, and opens it for reading and writing too."""
REMOTE_DIO = "network.remote-dio"
QEMU_LOCKS = range(100, 300)
"""The bytes of an image that QEMU locks."""


class Lasting(NamedTuple):
    """`awaited` and `images` are GFIDs of `files`. The brick knows the locks of the `images`.

    `write_only` holds the files that were, at some moment, open for writing but not for both uses.
    Self-heal opens a busy log for both uses every second, too briefly for its lock to be seen. A
    replica that has returned can lack the program's descriptor, so one brick's evidence counts for all.
    """

    files: Descriptors
    awaited: frozenset[str] = frozenset()
    images: frozenset[str] = frozenset()
    write_only: frozenset[str] = frozenset()


async def examine(context: FeatureContext, volume: model.Volume, path: str, pid: int) -> Lasting:
    """Look twice at a running brick. Raises OSError, which includes TimeoutError."""
    async with asyncio.timeout(DEADLINE_S):
        began = loop_time()
        first = await _look(path, pid, began + FIRST_LOOK_S)
        if not first:
            return Lasting({})
        brick = next((each for each in context.bricks(volume) if each.path == path), None)
        if brick is None:
            return Lasting({})  # It has left the volume, and is being stopped.
        async with brick_connection.connected(context, volume, brick, DEADLINE_S) as connection:
            return await _follow(connection, volume, path, pid, first, began)


async def _follow(
    connection: BrickLocks, volume: model.Volume, path: str, pid: int, first: Flags, began: float
) -> Lasting:
    written = _read_write(first)
    awaited = _awaited(await _program_locks(connection, first))
    if not written and not awaited:
        return Lasting({}, write_only=_write_only(first))
    if volume.kind == "disperse":
        # An eager lock keeps its first descriptor for as long as a program keeps saving that file.
        await _locked_by_others(connection, written, "")
    healing = await _locked_by_others(connection, written, HEAL_DOMAIN)
    write_only = await _watch_writers(path, pid, first, began + SECOND_LOOK_S)
    await asyncio.sleep(began + SECOND_LOOK_S - loop_time())
    healed_throughout = await _locked_by_others(connection, healing, HEAL_DOMAIN)
    # Self-heal's descriptor must not end the look before that of a short command has appeared.
    wanted = None if healed_throughout else written
    second = await _look(path, pid, max(began + LASTING_S, loop_time() + FIRST_LOOK_S), wanted)
    written &= _read_write(second)
    awaited &= second.keys()
    healing |= await _locked_by_others(connection, written, HEAL_DOMAIN)
    locks = await _program_locks(connection, written | awaited)
    awaited &= _awaited(locks)
    harmed = set(awaited)
    images = set()
    for gfid in written - awaited:
        flags = [each for each in second[gfid].values() if _is_read_write(each)]
        direct = [each for each in flags if each & os.O_DIRECT]
        is_healed = gfid in healing
        is_direct = len(direct) == len(flags) or (is_healed and bool(direct))
        # Self-heal has one descriptor. Another one that lasts can be an idle database without a lock.
        lasting = _read_write_descriptors(first[gfid]) & _read_write_descriptors(second[gfid])
        healers = 1 if gfid in healed_throughout else 0
        is_only_healed = is_healed and len(lasting) <= healers
        if gfid in locks and _is_image(volume, locks[gfid], is_direct=is_direct):
            images.add(gfid)
        elif not is_only_healed or direct or gfid in locks:  # Self-heal uses neither of the two.
            harmed.add(gfid)
    found = {gfid: frozenset(second[gfid]) for gfid in harmed | images}
    return Lasting(found, frozenset(awaited), frozenset(images), write_only)


async def _watch_writers(path: str, pid: int, first: Flags, until: float) -> frozenset[str]:
    """Return the files that are open only for writing at any moment up to that time."""
    found = _write_only(first)
    while _with_writers(first) - found and loop_time() < until:
        await asyncio.sleep(POLL_S)
        found |= _write_only(await DISKS.run(path, descriptors.with_flags, pid, path))
    return found


def _is_image(volume: model.Volume, locks: ProgramLocks, *, is_direct: bool) -> bool:
    """REMOTE_DIO hides O_DIRECT. Only the place of its lock then tells an image from a database."""
    if is_direct:
        return bool(locks.starts)
    hides_direct = truth(volume.options.get(REMOTE_DIO, "off"))
    return bool(hides_direct and locks.starts) and all(at in QEMU_LOCKS for at in locks.starts)


async def _look(path: str, pid: int, until: float, wanted: set[str] | None = None) -> Flags:
    """Collect descriptors until that time, or until all `wanted` files were open for both uses."""
    seen: Flags = {}
    while True:
        for gfid, flags in (await DISKS.run(path, descriptors.with_flags, pid, path)).items():
            seen.setdefault(gfid, {}).update(flags)
        if loop_time() >= until or (wanted is not None and wanted <= _read_write(seen)):
            return seen
        await asyncio.sleep(POLL_S)


def _is_read_write(flags: int) -> bool:
    return flags & os.O_ACCMODE == os.O_RDWR


def _read_write_descriptors(flags: Mapping[str, int]) -> set[str]:
    return {number for number, each in flags.items() if _is_read_write(each)}


def _read_write(files: Flags) -> set[str]:
    return {gfid for gfid, flags in files.items() if _read_write_descriptors(flags)}


def _with_writers(files: Flags) -> frozenset[str]:
    """Return the files that have a descriptor which can only write."""
    return frozenset(
        gfid
        for gfid, flags in files.items()
        if any(each & os.O_ACCMODE == os.O_WRONLY for each in flags.values())
    )


def _write_only(files: Flags) -> frozenset[str]:
    return _with_writers(files) - _read_write(files)


def _awaited(locks: Mapping[str, ProgramLocks]) -> set[str]:
    return {gfid for gfid, each in locks.items() if each.is_awaited}


async def _program_locks(connection: BrickLocks, gfids: Collection[str]) -> dict[str, ProgramLocks]:
    found: dict[str, ProgramLocks] = {}
    for some in itertools.batched(gfids, CALLS_AT_ONCE, strict=False):
        found |= await connection.program_locks(some)
    return found


async def _locked_by_others(connection: BrickLocks, gfids: set[str], suffix: str) -> set[str]:
    """Try the files' locks in a domain of the brick's set, and return the GFIDs that fail."""
    if not (subvolume := connection.login.subvolume):
        return set()
    locks = [Lock(subvolume + suffix, gfid) for gfid in itertools.islice(gfids, CONTENDED_MAX)]
    errors = dict(zip(locks, await connection.try_locks(locks), strict=True))
    await connection.unlock(*(lock for lock, error in errors.items() if not error))
    return {lock.gfid for lock, error in errors.items() if error == errno.EAGAIN}
