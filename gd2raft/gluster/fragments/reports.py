"""The query by which a returning brick learns what the other bricks of its set have."""

import asyncio
import contextlib
import time
from collections.abc import Awaitable, Callable, Collection

import msgspec

from gd2raft.brick.marks import EC_DIRTY
from gd2raft.core import model
from gd2raft.core.restored_bricks.generations import Generation, Stamp
from gd2raft.core.volumes.volume_paths import Gfid
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster import brick_connection, crash_note
from gd2raft.gluster.diagnostics.query import QueryFailed, VolumeAction
from gd2raft.gluster.fragments import changed_files, on_disk
from gd2raft.gluster.fragments.changed_files import Page
from gd2raft.gluster.fragments.verdicts import State
from gd2raft.gluster.restored_bricks.local_brick import LocalBrick
from gd2raft.gluster.restored_bricks.start_check import StartCheck
from gd2raft.sunrpc.brick_access import Lock
from gd2raft.sunrpc.brick_locks import BrickLocks

DISK_S = 15.0
MARK_S = 10.0
LOCK_S = 1.0


class FragmentQuery(msgspec.Struct, frozen=True, kw_only=True):
    """Asks one brick for any of these things.

    position: Continue the search for the files that changed after `since`, or in the last `age_s`
        seconds. The earlier time applies, because a peer that has just booted may have a wrong clock.
    states, sums: Read these fragments and ranges.
    verify: Compare these fragments with their bitrot signatures.
    mark: List these files for self-heal.
    """

    brick: str = ""
    position: str | None = None
    since: float = 0.0
    age_s: float = 0.0
    states: list[Gfid] = []
    sums: list[tuple[Gfid, int]] = []
    verify: list[Gfid] = []
    mark: list[Gfid] = []


class FragmentReport(msgspec.Struct, frozen=True, kw_only=True):
    """A brick has `crashed` until it has been examined. `unverified` is that of its stamp."""

    online: bool = False
    crashed: bool = False
    unverified: Generation | None = None
    changed: Page = Page()
    states: dict[str, State] = {}
    sums: list[str] = []
    next_data: list[int] = []
    suspect: list[str] = []


async def lost_since(context: FeatureContext, stamp: Stamp) -> float | None:
    """Return the time from which a crash may have undone writes, or None if there was no crash."""
    if stamp.ended is None or stamp.ended.boot == stamp.boot:
        return None
    place = context.state_dir
    note, _ = await context.disks.run(place, crash_note.read, place, timeout_s=DISK_S)
    return crash_note.lost_since(note, stamp.ended)


async def read(context: FeatureContext, path: str, query: FragmentQuery) -> FragmentReport:
    """Answer from a brick's disk alone. Raises OSError."""

    def work() -> FragmentReport:
        since = min(query.since, time.time() - query.age_s)
        position = query.position
        return FragmentReport(
            changed=Page() if position is None else changed_files.page(path, since, position),
            states=on_disk.states(path, query.states),
            sums=on_disk.sums(path, query.sums),
            next_data=on_disk.next_data(path, query.sums),
            suspect=on_disk.suspect(path, query.verify),
        )

    return await context.disks.run(path, work, timeout_s=DISK_S)


async def _answer(
    context: FeatureContext, volume: model.Volume, query: FragmentQuery
) -> FragmentReport:
    paths = (brick.path for brick in context.bricks(volume) if brick.id == query.brick)
    local = context.instance(StartCheck).bricks.at(next(paths, ""))
    if local is None or local.held or (stamp := local.stamp) is None:
        return FragmentReport()
    try:
        if not context.processes.status(local.brick.path).online:
            crashed = await lost_since(context, stamp) is not None
            return FragmentReport(crashed=crashed, unverified=stamp.unverified)
        await _mark(context, local, query.mark)
        await _end_delayed_updates(context, local, query.states)
        found = await read(context, local.brick.path, query)
    except TimeoutError as error:  # It may well be serving clients, so it is worth waiting for.
        raise QueryFailed(f"brick {local.brick.path} is slow; check its peer's load") from error
    except OSError:  # Health reports a disk that fails.
        return FragmentReport()
    return msgspec.structs.replace(found, online=True, unverified=stamp.unverified)


async def _mark(context: FeatureContext, local: LocalBrick, gfids: list[str]) -> None:
    states = (await read(context, local.brick.path, FragmentQuery(states=gfids))).states

    async def mark(link: BrickLocks, gfid: str) -> None:
        data = 0 if states[gfid].kind == "other" else on_disk.NEEDS_HEAL
        await link.add_to_counters(gfid, {EC_DIRTY: (data, on_disk.NEEDS_HEAL)}, wide=True)

    await _call_for_each(context, local, states, mark, MARK_S)


async def _end_delayed_updates(
    context: FeatureContext, local: LocalBrick, gfids: list[str]
) -> None:
    """Make clients store the versions of directories, which they do when another wants the lock."""
    states = (await read(context, local.brick.path, FragmentQuery(states=gfids))).states
    unmarked = []
    for gfid, state in states.items():
        if state.kind == "directory" and not any(state.dirty):
            unmarked.append(gfid)

    async def contend(link: BrickLocks, gfid: str) -> None:
        lock = Lock(link.login.subvolume, gfid)
        await link.lock(lock)
        await link.unlock(lock)

    await _call_for_each(context, local, unmarked, contend, LOCK_S)


async def _call_for_each(
    context: FeatureContext,
    local: LocalBrick,
    gfids: Collection[str],
    call: Callable[[BrickLocks, str], Awaitable[None]],
    limit_s: float,
) -> None:
    """A call fails if its file has been deleted, or if a dead client still holds the lock."""

    async def attempt(link: BrickLocks, gfid: str) -> None:
        with contextlib.suppress(OSError):
            await call(link, gfid)

    if gfids:
        async with brick_connection.connected(context, local.volume, local.brick, MARK_S) as link:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(limit_s):
                    await asyncio.gather(*(attempt(link, gfid) for gfid in gfids))


QUERY = VolumeAction("fragment-testimony", _answer, arguments=FragmentQuery)
