"""The worker's connections to all bricks of a volume.

A graph reports success when enough bricks agree. These connections hold the locks, and show what
each single brick has. Calls raise ConnectionError or TimeoutError if a brick is lost.
"""

from __future__ import annotations

import asyncio
import contextlib
import errno
import functools
import time
import uuid
from collections.abc import Awaitable, Iterable, Iterator, Mapping, Sequence
from typing import TypeVar

import uvloop
from msgspec.structs import replace

from gd2raft.core.volumes.volume_paths import ROOT_GFID
from gd2raft.migration.gfapi import Graph
from gd2raft.migration.order import Order, Place
from gd2raft.migration.volfiles import OWN, Volfile
from gd2raft.sunrpc import brick_locks
from gd2raft.sunrpc.brick_access import Lock, Login
from gd2raft.sunrpc.brick_files import BrickFiles, Space, Status
from gd2raft.sunrpc.portmap import port_of_brick

ANSWER_S, PORT_S = 60.0, 10.0
RETRY_S, RETRY_MAX_S = 0.004, 0.1
LOST = ConnectionError, TimeoutError
T = TypeVar("T")


class Postponed(Exception):
    """The file cannot move now. The message says why."""


class Set:
    def __init__(self, volume: Sets, name: str, places: Sequence[Place]) -> None:
        self.name, self.places, self._volume = name, places, volume
        self.is_leaving, self.is_dispersed = places[0].is_leaving, places[0].login.dispersed
        self.bricks: list[BrickFiles] = []

    @functools.cached_property
    def graph(self) -> Graph:
        return Graph(self._volume.volfile.of_set(self.name))

    def look(self, gfid: str, name: bytes = b"") -> list[Status | None]:
        return self._volume.gather(brick.status(gfid, name) for brick in self.bricks)

    def name_lock(self, parent: str, name: bytes, suffix: str = "") -> tuple[Set, Lock]:
        """A dispersed set has only one lock for a whole directory."""
        return self, Lock(self.name + suffix, parent, b"" if self.is_dispersed else name)

    def set_attributes(self, gfid: str, values: Mapping[str, bytes | int]) -> None:
        self._volume.gather(brick.set_attributes(gfid, values) for brick in self.bricks)

    def sync(self, gfid: str, *, is_directory: bool = False) -> None:
        self._volume.gather(brick.sync(gfid, is_directory=is_directory) for brick in self.bricks)

    def space(self) -> Space:
        """Return the figures that DHT gets for this set."""
        pairs = zip(self.bricks, self.places, strict=True)
        found = self._volume.gather(b.space(ROOT_GFID) for b, at in pairs if not at.is_arbiter)
        if not self.is_dispersed:
            return min(found)
        return Space(
            *(min(each) * self._volume.order.fragments for each in zip(*found, strict=True))
        )


class Sets:
    def __init__(self, order: Order) -> None:
        self.order, self.volfile = order, Volfile(order.volfile)
        self._loop = uvloop.new_event_loop()
        named = sorted(zip(self.volfile.sets, order.sets, strict=True))  # DHT uses this order.
        self.all = [Set(self, name, places) for name, places in named]
        self.may_hold_locks = True
        self.release_all()

    @functools.cached_property
    def graph(self) -> Graph:
        return Graph(self.volfile.of_volume())

    def release_all(self) -> None:
        """Connect again if a lock or a request may be left, because nothing else withdraws it."""
        if self.may_hold_locks:
            self.gather(brick.close() for each in self.all for brick in each.bricks)
            for each in self.all:
                each.bricks = self.gather(_connect(place.login) for place in each.places)
        self.may_hold_locks = False

    def attempt(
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

        return self._loop.run_until_complete(outcomes())

    def gather(self, calls: Iterable[Awaitable[T]]) -> list[T]:
        return results_of(self.attempt(calls))

    def is_awaited(self, gfids: Iterable[str]) -> bool:
        """Return whether a brick has reported a client that wants our lock on one of these files."""
        self.gather([asyncio.sleep(0)])
        wanted = [uuid.UUID(gfid).bytes for gfid in gfids]
        notices = (n for each in self.all for brick in each.bricks for n in brick.notices)
        return any(gfid in n for n in notices if OWN.encode() not in n for gfid in wanted)

    def forget_notices(self) -> None:
        for brick in (brick for each in self.all for brick in each.bricks):
            brick.notices.clear()

    @contextlib.contextmanager
    def locked(self, locks: Iterable[tuple[Set, Lock]], patience_s: float) -> Iterator[None]:
        """Hold all locks on all bricks, or raise Postponed. This never waits with only some."""
        wanted: dict[BrickFiles, list[Lock]] = {}
        for owner, lock in dict.fromkeys(locks):
            for brick in owner.bricks:
                wanted.setdefault(brick, []).append(lock)
        deadline, pause_s = time.monotonic() + patience_s, RETRY_S
        while not self._try(wanted):
            if time.monotonic() > deadline:
                raise Postponed("a client is changing it")
            time.sleep(pause_s := min(2 * pause_s, RETRY_MAX_S))
        try:
            yield
        finally:
            self.unlock(wanted)

    @contextlib.contextmanager
    def queued_for(self, owner: Set, lock: Lock, patience_s: float) -> Iterator[None]:
        """Wait in line for one lock. A steady writer keeps its lock until somebody waits for it."""
        with contextlib.ExitStack() as held:
            for brick in owner.bricks:
                if any(self.attempt([brick.lock(lock)], patience_s)):
                    self.may_hold_locks = True
                    raise Postponed("a client is changing it")
                held.callback(self.unlock, {brick: [lock]})
            yield

    def until_free(self, locks: Iterable[tuple[Set, Lock]]) -> None:
        """Wait until the present holders have released these locks."""

        async def passed(brick: BrickFiles, lock: Lock) -> None:
            await brick.lock(lock)
            await brick.unlock(lock)

        errors = self.attempt(passed(b, lock) for each, lock in set(locks) for b in each.bricks)
        self.may_hold_locks |= any(errors)
        results_of(errors)

    def _try(self, wanted: dict[BrickFiles, list[Lock]]) -> bool:
        replies = self.gather(brick.try_locks(locks) for brick, locks in wanted.items())
        if not (errors := {number for numbers in replies for number in numbers if number}):
            return True
        self.unlock(
            {
                brick: [lock for lock, number in zip(locks, numbers, strict=True) if not number]
                for (brick, locks), numbers in zip(wanted.items(), replies, strict=True)
            }
        )
        if errors != {errno.EAGAIN}:
            raise Postponed("a brick does not have it")
        return False

    def unlock(self, held: dict[BrickFiles, list[Lock]]) -> None:
        if any(self.attempt(brick.unlock(*locks) for brick, locks in held.items())):
            self.may_hold_locks = True


def results_of(outcomes: Sequence[T | OSError]) -> list[T]:
    """Raise an error among the outcomes, preferably that of a lost brick."""
    if errors := [each for each in outcomes if isinstance(each, OSError)]:
        raise max(errors, key=lambda error: isinstance(error, LOST))
    return [each for each in outcomes if not isinstance(each, OSError)]


async def _connect(login: Login) -> BrickFiles:
    try:
        login = replace(login, port=await port_of_brick(login.host, login.brick, PORT_S))
        with await brick_locks.connect(login) as connection:
            return await BrickFiles.log_in(connection, login, delay_removal=False)
    except OSError as error:
        raise ConnectionError(f"cannot reach {login.host}:{login.brick}: {error}") from error
