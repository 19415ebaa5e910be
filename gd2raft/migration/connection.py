"""The worker's connections to all bricks of a volume.

A graph reports success when enough bricks agree. These connections hold the locks, and show what
each single brick has. Calls raise ConnectionError or TimeoutError if a brick is lost.
"""

import asyncio
import contextlib
import errno
import functools
import threading
import time
from collections.abc import Awaitable, Iterable, Iterator, Mapping, Sequence

import uvloop
from msgspec.structs import replace

from gd2raft.core.volumes.volume_paths import ROOT_GFID
from gd2raft.migration.gfapi import Graph
from gd2raft.migration.messages import BrickInfo, WorkerConfig
from gd2raft.migration.volfiles import Volfile
from gd2raft.sunrpc import brick_locks
from gd2raft.sunrpc.brick_access import Lock, Login
from gd2raft.sunrpc.brick_files import BrickFiles, Space, Status
from gd2raft.sunrpc.portmap import port_of_brick

ANSWER_S = 60.0
UNLOCK_S = 5.0
"""Other locks stay held while a brick does not answer an unlock."""
PORT_S = 10.0
RETRY_S = 0.004
RETRY_MAX_S = 0.1
BRICK_LOST = ConnectionError, TimeoutError

LocksByBrick = dict[BrickFiles, list[Lock]]


class Postponed(Exception):
    """The file cannot move now. The message says why."""


class InUse(Postponed):
    """A program uses the file. GlusterFS's process could not move it safely either."""


class _Graphs:
    """The graphs of libgfapi, which all threads share. Each starts when it is first needed."""

    def __init__(self, volfile: Volfile) -> None:
        self._volfile = volfile
        self._started: dict[str | None, Graph] = {}
        self._starting = threading.Lock()

    def of(self, set_name: str | None) -> Graph:
        """Return the graph of one set, or for None that of the whole volume."""
        with self._starting:
            if set_name not in self._started:
                volfile = self._volfile
                text = volfile.set_graph(set_name) if set_name else volfile.volume_graph()
                self._started[set_name] = Graph(text)
            return self._started[set_name]


class BrickSet:
    """One subvolume of DHT: a replica set, a dispersed set or a single brick."""

    def __init__(self, volume: VolumeConnection, name: str, infos: Sequence[BrickInfo]) -> None:
        self._volume = volume
        self.name = name
        self.infos = infos
        self.is_leaving = infos[0].is_leaving
        self.is_dispersed = infos[0].login.dispersed
        self.bricks: list[BrickFiles] = []

    @functools.cached_property
    def graph(self) -> Graph:
        return self._volume.graphs.of(self.name)

    @property
    def data_bricks(self) -> list[BrickFiles]:
        pairs = zip(self.bricks, self.infos, strict=True)
        return [brick for brick, info in pairs if not info.is_arbiter]

    def statuses(self, gfid: str, name: bytes = b"") -> list[Status | None]:
        """Return what each brick has for a file, or for a name in the directory `gfid`."""
        return self._volume.gather(brick.status(gfid, name) for brick in self.bricks)

    def name_lock(self, parent: str, name: bytes, suffix: str = "") -> SetLock:
        """Return the lock on a name. A dispersed set has only one lock for a whole directory."""
        return self, Lock(self.name + suffix, parent, b"" if self.is_dispersed else name)

    def set_attributes(self, gfid: str, values: Mapping[str, bytes | int]) -> None:
        self._volume.gather(brick.set_attributes(gfid, values) for brick in self.bricks)

    def sync(self, gfid: str, *, is_directory: bool = False) -> None:
        self._volume.gather(brick.sync(gfid, is_directory=is_directory) for brick in self.bricks)

    def space(self) -> Space:
        """Return the figures that DHT gets for this set."""
        spaces = self._volume.gather(brick.space(ROOT_GFID) for brick in self.data_bricks)
        if not self.is_dispersed:
            return min(spaces)
        fragments = self._volume.config.fragments
        return Space(
            free_bytes=min(space.free_bytes for space in spaces) * fragments,
            total_bytes=min(space.total_bytes for space in spaces) * fragments,
        )


SetLock = tuple[BrickSet, Lock]
"""A lock that is taken on every brick of a set."""


class VolumeConnection:
    def __init__(self, config: WorkerConfig, graphs: _Graphs | None = None) -> None:
        self.config = config
        self.volfile = Volfile(config.volfile)
        self.graphs = graphs or _Graphs(self.volfile)
        named = sorted(zip(self.volfile.sets, config.sets, strict=True))  # DHT uses this order.
        self.sets = [BrickSet(self, name, infos) for name, infos in named]
        self.may_hold_locks = True
        self.release_all()

    @functools.cached_property
    def graph(self) -> Graph:
        return self.graphs.of(None)

    def another(self) -> VolumeConnection:
        """Connect again for another thread, which gets its own locks and shares the graphs."""
        return VolumeConnection(self.config, self.graphs)

    @property
    def bricks(self) -> list[BrickFiles]:
        return [brick for brick_set in self.sets for brick in brick_set.bricks]

    def release_all(self) -> None:
        """Connect again if a lock or a request may be left, because nothing else withdraws it."""
        if self.may_hold_locks:
            self.gather(brick.close() for brick in self.bricks)
            for brick_set in self.sets:
                brick_set.bricks = self.gather(_connect(info.login) for info in brick_set.infos)
        self.may_hold_locks = False

    def attempt[T](
        self, calls: Iterable[Awaitable[T]], timeout_s: float = ANSWER_S
    ) -> list[T | OSError]:
        """Make calls at once, and return the result or the error of each."""

        async def outcome(call: Awaitable[T]) -> T | OSError:
            try:
                async with asyncio.timeout(timeout_s):
                    return await call
            except TimeoutError:
                return TimeoutError("a brick does not answer")
            except OSError as error:
                return error

        async def outcomes() -> list[T | OSError]:
            return await asyncio.gather(*map(outcome, calls))

        return asyncio.run_coroutine_threadsafe(outcomes(), _event_loop()).result()

    def gather[T](self, calls: Iterable[Awaitable[T]]) -> list[T]:
        """Make calls at once, and return their results or raise one of their errors."""
        return results_or_raise(self.attempt(calls))

    @contextlib.contextmanager
    def locked(self, locks: Iterable[SetLock], patience_s: float) -> Iterator[None]:
        """Hold all locks on all bricks, or raise Postponed.

        This never waits while it holds only some, so it cannot deadlock with a client.
        """
        wanted = LocksByBrick()
        for brick_set, lock in dict.fromkeys(locks):
            for brick in brick_set.bricks:
                wanted.setdefault(brick, []).append(lock)
        deadline = time.monotonic() + patience_s
        pause_s = RETRY_S
        while not self._try_all(wanted):
            if time.monotonic() > deadline:
                raise InUse("a client is changing it")
            pause_s = min(2 * pause_s, RETRY_MAX_S)
            time.sleep(pause_s)
        try:
            yield
        finally:
            self.unlock(wanted)

    @contextlib.contextmanager
    def queued_for(self, brick_set: BrickSet, lock: Lock, patience_s: float) -> Iterator[None]:
        """Hold one lock on all bricks. A steady writer keeps its lock until somebody waits for it."""
        try:
            self.wait_in_line(brick_set, lock, patience_s)
            yield
        finally:
            self.unlock({brick: [lock] for brick in brick_set.bricks})

    def wait_in_line(self, brick_set: BrickSet, lock: Lock, patience_s: float) -> None:
        """Take a lock on one brick after the other, as clients do, or raise Postponed."""
        for brick in brick_set.bricks:
            (error,) = self.attempt([brick.lock(lock)], patience_s)
            if error:
                self.may_hold_locks = True  # The brick can still grant the request.
                raise InUse("a client is changing it")

    def wait_until_free(self, locks: Iterable[SetLock]) -> None:
        """Wait until the present holders have released these locks."""

        async def take_and_release(brick: BrickFiles, lock: Lock) -> None:
            await brick.lock(lock)
            await brick.unlock(lock)

        calls = []
        for brick_set, lock in set(locks):
            calls += [take_and_release(brick, lock) for brick in brick_set.bricks]
        errors = self.attempt(calls) if calls else []
        if any(errors):
            self.may_hold_locks = True
        results_or_raise(errors)

    def unlock(self, held: LocksByBrick) -> None:
        errors = self.attempt((brick.unlock(*locks) for brick, locks in held.items()), UNLOCK_S)
        if any(errors):
            self.may_hold_locks = True

    def _try_all(self, wanted: LocksByBrick) -> bool:
        """Take all locks without waiting, or none."""
        replies = self.gather(brick.try_locks(locks) for brick, locks in wanted.items())
        granted = LocksByBrick()
        error_numbers = set()
        for (brick, locks), numbers in zip(wanted.items(), replies, strict=True):
            granted[brick] = []
            for lock, number in zip(locks, numbers, strict=True):
                if number:
                    error_numbers.add(number)
                else:
                    granted[brick].append(lock)
        if not error_numbers:
            return True
        self.unlock(granted)
        if error_numbers != {errno.EAGAIN}:
            raise Postponed("a brick does not have it")
        return False


@functools.cache
def _event_loop() -> asyncio.AbstractEventLoop:
    """Start a loop in its own thread, so that notices also arrive while a call of libgfapi hangs."""
    loop = uvloop.new_event_loop()
    threading.Thread(target=loop.run_forever, name="bricks", daemon=True).start()
    return loop


def results_or_raise[T](outcomes: Sequence[T | OSError]) -> list[T]:
    """Raise an error among the outcomes, preferably that of a lost brick."""
    if errors := [outcome for outcome in outcomes if isinstance(outcome, OSError)]:
        raise max(errors, key=lambda error: isinstance(error, BRICK_LOST))
    return [outcome for outcome in outcomes if not isinstance(outcome, OSError)]


async def _connect(login: Login) -> BrickFiles:
    try:
        login = replace(login, port=await port_of_brick(login.host, login.brick, PORT_S))
        with await brick_locks.connect(login) as connection:
            return await BrickFiles.log_in(connection, login, delay_removal=False)
    except OSError as error:
        raise ConnectionError(f"cannot reach {login.host}:{login.brick}: {error}") from error
