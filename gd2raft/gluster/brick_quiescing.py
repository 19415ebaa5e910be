"""Brings one brick of a disperse set to a point at which no change is in flight, and proves it.

A client of a disperse set changes a file or directory in five phases, and waits for all bricks
after each one. It locks the inode, increments trusted.ec.dirty, makes its changes, updates the
size and the counters, and unlocks. A brick lists the inode in its index from the second phase until
after the fourth, or for longer if the inode needs self-heal.

A paused brick is therefore *settled* if this daemon holds the lock of every inode in its index, and
no counter has changed since the lock was granted. A change that only some bricks have made leaves
the others unsettled. The locks also stop the clients: a client that is notified of a waiting lock
finishes its changes and unlocks, and its next change of that inode has to wait.

volume_quiescing.py coordinates the bricks of a volume through the query of this module.
"""

import asyncio
import contextlib
import errno
import itertools
import time
from collections.abc import Collection, Iterable
from typing import Literal

import msgspec

from gd2raft.brick import marks
from gd2raft.brick.heal_index import file_of, listed
from gd2raft.core import model
from gd2raft.devices.pause import Pauses
from gd2raft.devices.run_command import ProvisionFailed
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster import brick_connection
from gd2raft.gluster.diagnostics.query import QueryFailed, VolumeAction
from gd2raft.process.disk_calls import DISKS
from gd2raft.sunrpc.brick_access import Lock
from gd2raft.sunrpc.brick_locks import BrickLocks, Rejected
from gd2raft.tasks import Tasks

QUIESCE_S = 15.0
"""How long the bricks of a volume may take to settle. The copy is then given up."""
LOCKS_S = QUIESCE_S + 5.0
"""How long a lock lasts at most, whatever happens to the daemons."""
TURN_S = 1.0
"""After this time, a brick that keeps finding new changes reports back to the coordinator."""
LOCKS_MAX = 20_000

Action = Literal["lock", "unlock", "pause", "resume", "hold", "release"]
"""With "hold" and "release", quiescing starts and ends without a step. It cannot pause."""
State = Literal["settled", "busy", "stuck"]
"""A brick is stuck if it got none of the locks that it waited for, or has lost one."""


class Order(msgspec.Struct, frozen=True):
    """`copy` identifies the quiescer. `patience_s` is how long "lock" waits without any progress."""

    copy: str
    action: Action
    patience_s: float = 0.0


class Report(msgspec.Struct, frozen=True):
    state: State


class BrickQuiescer:
    """The locks and the pause of one brick. `key` identifies the pause."""

    def __init__(
        self,
        context: FeatureContext,
        pauses: Pauses,
        key: str,
        volume: model.Volume,
        brick: model.Brick,
    ) -> None:
        self._context, self._pauses, self._key = context, pauses, key
        self._volume, self._brick = volume, brick
        number = next(n for n, subvol in enumerate(volume.subvols) if brick in subvol.bricks)
        self._domain = f"{volume.name}-disperse-{number}"  # The name of the clients' xlator.
        self._opened = contextlib.AsyncExitStack()
        self._locks: BrickLocks | None = None
        self._requests: dict[str, asyncio.Task[bool]] = {}
        self._held: dict[
            str, tuple[int, int] | None
        ] = {}  # The counters at the time of locking, by gfid.
        self._turn = asyncio.Lock()
        self._ended = False
        self._blocking_since: float | None = None

    async def obey(self, order: Order) -> State:
        async with self._turn:
            if self._ended:
                raise _abandoned()
            match order.action:
                case "lock":
                    return await self._lock(order.patience_s)
                case "pause":
                    return await self._pause()
                case "resume":
                    await self._pauses.release(self._key)
                case "unlock":
                    await self._unlock()
            return "busy"

    async def end(self) -> float:
        """Let the brick and its clients continue. Return for how many seconds locks were held."""
        self._ended = True
        async with self._turn:
            since = self._blocking_since
            await self._pauses.release(self._key)
            await self._unlock()
        return 0.0 if since is None else time.monotonic() - since

    async def _lock(self, patience_s: float) -> State:
        """Lock the inodes in the index, until it has no others."""
        until = time.monotonic() + TURN_S
        while self._runs() and (gfids := await DISKS.run(self._brick.path, self._unlocked)):
            if time.monotonic() > until:
                return "busy"
            await self._request(gfid for gfid in gfids if gfid not in self._requests)
            done, _ = await asyncio.wait(self._requests.values(), timeout=patience_s)
            if not done:
                return "stuck"
            answered = [gfid for gfid, request in self._requests.items() if request in done]
            granted = [gfid for gfid in answered if self._requests.pop(gfid).result()]
            self._held |= await DISKS.run(self._brick.path, self._counters, granted)
        return "settled"

    async def _request(self, gfids: Iterable[str]) -> None:
        if self._locks is None:
            self._locks = await self._opened.enter_async_context(
                brick_connection.connected(self._context, self._volume, self._brick, LOCKS_S)
            )
            self._blocking_since = time.monotonic()
        for gfid in gfids:
            request = _is_granted(self._locks, Lock(self._domain, gfid))
            self._requests[gfid] = asyncio.create_task(request)

    async def _unlock(self) -> None:
        requests, self._requests, self._held = self._requests, {}, {}
        self._locks = self._blocking_since = None
        await self._opened.aclose()
        await asyncio.gather(*requests.values(), return_exceptions=True)

    async def _pause(self) -> State:
        await self._pauses.pause(self._key, self._brick.path)
        state = await DISKS.run(self._brick.path, self._state) if self._runs() else "settled"
        self._pauses.left_s(self._key)  # The result is worthless unless the pause has lasted.
        return state

    def _runs(self) -> bool:
        """Return whether the brick has a process. Clients cannot be changing one that has none."""
        return bool(self._context.processes.status(self._brick.path).pid)

    def _state(self) -> State:
        counters = {g: c for g, c in self._counters(self._index()).items() if c is not None}
        if any(self._held.get(gfid, counter) != counter for gfid, counter in counters.items()):
            return "stuck"
        return "settled" if counters.keys() <= self._held.keys() else "busy"

    def _unlocked(self) -> list[str]:
        counters = self._counters([gfid for gfid in self._index() if gfid not in self._held])
        return [gfid for gfid, counter in counters.items() if counter is not None]

    def _index(self) -> list[str]:
        gfids = list(itertools.islice(listed(self._brick.path), LOCKS_MAX + 1))
        if len(gfids) > LOCKS_MAX:
            raise QueryFailed(
                f"brick {self._brick.path} has more than {LOCKS_MAX} files that are being changed "
                "or waiting for self-heal, which is too many to lock",
                hint="bring all bricks online, and try again when `gd2 volume heal "
                f"{self._volume.name} info` lists fewer entries",
            )
        return gfids

    def _counters(self, gfids: Collection[str]) -> dict[str, tuple[int, int] | None]:
        return {gfid: _counter(self._brick.path, gfid) for gfid in gfids}


async def _is_granted(locks: BrickLocks, lock: Lock) -> bool:
    try:
        await locks.lock(lock)
    except Rejected:
        return False
    return True


def _counter(brick: str, gfid: str) -> tuple[int, int] | None:
    """Return an inode's trusted.ec.dirty, or None if the inode has been deleted."""
    try:
        return marks.fragment_dirty(file_of(brick, gfid))
    except FileNotFoundError:
        return None
    except OSError as error:
        if error.errno == errno.ENAMETOOLONG:
            return 0, 0
        raise


class Quiescers:
    """The quiescers on this peer, by the id of their copy or hold."""

    def __init__(self, context: FeatureContext) -> None:
        self.running: dict[str, BrickQuiescer] = {}
        self._context = context
        self._expiries = Tasks()

    def hold(self, key: str, volume: model.Volume) -> None:
        """Begin to quiesce the brick whose id ends the key. Nothing undoes it, so it expires."""

        async def expire() -> None:
            await asyncio.sleep(LOCKS_S)
            await self.end(key)

        for brick in self._context.bricks(volume):
            if key.endswith(f"/{brick.id}") and key not in self.running:
                unused = Pauses(lambda path: 0)
                self.running[key] = BrickQuiescer(self._context, unused, key, volume, brick)
                self._expiries.spawn(expire())

    async def end(self, copy: str) -> float:
        quiescer = self.running.pop(copy, None)
        return await quiescer.end() if quiescer else 0.0


def _abandoned() -> QueryFailed:
    return QueryFailed("the copy was abandoned, or the daemon was restarted", hint="try again")


async def _answer(context: FeatureContext, volume: model.Volume, order: Order) -> Report:
    quiescers = context.instance(Quiescers)
    if order.action == "hold":
        quiescers.hold(order.copy, volume)
    elif order.action == "release":
        await quiescers.end(order.copy)
        return Report("busy")
    if (quiescer := quiescers.running.get(order.copy)) is None:
        raise _abandoned()
    try:
        return Report(await quiescer.obey(order))
    except ProvisionFailed as error:
        raise QueryFailed(str(error), error.hint) from error
    except OSError as error:
        raise QueryFailed(
            f"the files that are being changed cannot be locked: {str(error) or 'no answer'}",
            hint=f"check `gd2 volume status {volume.name}` and the brick's log, and try again",
        ) from error


QUERY = VolumeAction("drain-brick", _answer, Order)
