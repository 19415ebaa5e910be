"""Writes events and their conditions to the pool's state.

Events are buffered until they are committed, so a lost quorum or a leader failure only delays them.
They are committed immediately, but after a burst at most twice a second, so that a troubled peer
cannot flood the log. Similar events are merged. GlusterFS's reports have their own buffer and their
own commits, so that they neither displace other events nor share a revision with them.
"""

import asyncio
import itertools
import secrets
import time
from collections.abc import Iterable
from collections.abc import Set as AbstractSet

import structlog

from gd2raft.core import events, model
from gd2raft.core.events import Event
from gd2raft.core.kv import COMMIT_BYTES_MAX, Commit, Put
from gd2raft.core.monitoring import conditions
from gd2raft.core.monitoring.conditions import Condition, Conditions
from gd2raft.membership import Membership
from gd2raft.store.interface import StoreError
from gd2raft.tasks import Worker

EVERY_S = 0.5
BURST = 10
RETRY_S = 0.5
COMMIT_S = 5.0
WAITING_MAX = 1000
AT_ONCE_MAX = 200
AT_ONCE_BYTES_MAX = COMMIT_BYTES_MAX // 2

log = structlog.get_logger("events")


class Notebook(Worker):
    task_name = "event recording"

    def __init__(self, membership: Membership) -> None:
        self._membership = membership
        self._waiting: list[Event] = []
        self._once: dict[str, Event] = {}
        self._reports: dict[str, Event] = {}
        self._found: dict[str, Conditions] = {}  # Conditions to be stored, by owner.
        self._numbers = itertools.count()
        self._instance = secrets.token_hex(6)
        self._wake = asyncio.Event()

    def note(self, *noted: Event) -> None:
        self._waiting += noted
        if len(self._waiting) > WAITING_MAX:
            self._waiting = events.folded(self._waiting)[-WAITING_MAX:]
        self._wake.set()

    def note_once(self, key: str, event: Event) -> None:
        """Record an event only once, although other peers may record it under the same key."""
        buffer = self._reports if key.startswith(events.REPORTS) else self._once
        if self._membership.store.get(key) is None and len(buffer) < AT_ONCE_MAX:
            buffer.setdefault(key, event)
            self._wake.set()

    def found(self, whose: str) -> Conditions:
        """Return the latest conditions of a peer or of the pool, whether stored yet or not."""
        return self._found.get(whose) or conditions.stored(self._membership.view(), whose)

    def conditions(self, whose: str, found: Iterable[Condition], well: AbstractSet[str]) -> None:
        """Record the current problems of a peer or of the pool."""
        view, now = self._membership.view(), time.time()
        before = self.found(whose)
        changed = conditions.update(before, found, well, now)
        if changed.now == before:
            return
        self._found[whose] = changed.now
        me = self._membership.peer_id
        self.note(*(conditions.event_of(view, me, change, now) for change in changed.events))

    async def _run(self) -> None:
        due = 0.0  # When the commits so far would have finished at the rate limit.
        if (
            self._waiting or self._found or self._once or self._reports
        ):  # Left over from a failed run.
            self._wake.set()
        while True:
            await self._wake.wait()
            self._wake.clear()
            noted = events.folded(self._waiting)
            self._waiting, noted = noted[AT_ONCE_MAX:], noted[:AT_ONCE_MAX]
            found = dict(self._found)
            for commit in self._made_of(noted, found):
                await self._commit(commit)
            for whose, written in found.items():
                if self._found.get(whose) is written:
                    del self._found[whose]
            # One commit at a time, so that a backlog of reports delays nothing else.
            for puts in _batches(self._unstored(self._reports))[:1]:
                await self._commit(Commit((), puts, ()))
                for put in puts:
                    self._reports.pop(put.key, None)
            if self._waiting or self._reports:
                self._wake.set()
            now = time.monotonic()
            due = max(due, now) + EVERY_S
            await asyncio.sleep(max(0.0, due - now - BURST * EVERY_S))

    async def _commit(self, commit: Commit) -> None:
        """Retry the commit until it succeeds. The keys stay the same, so nothing is duplicated."""
        logged = ""
        while commit.put or commit.delete:
            try:
                await self._membership.store.commit(commit, timeout_s=COMMIT_S)
                return
            except StoreError as error:
                if str(error) != logged:  # An outage can last for days.
                    logged = str(error)
                    log.info("cannot store events yet", number=len(commit.put), why=logged)
                await asyncio.sleep(RETRY_S)

    def _unstored(self, buffer: dict[str, Event]) -> list[Put]:
        """Drop the events that another peer has stored by now, and return the others."""
        for key in [key for key in buffer if self._membership.store.get(key) is not None]:
            del buffer[key]
        return [Put(key, events.encoded(event)) for key, event in buffer.items()]

    def _made_of(self, noted: list[Event], found: dict[str, Conditions]) -> list[Commit]:
        store = self._membership.store
        puts = [Put(self._next_key(), events.encoded(event)) for event in noted]
        puts += self._unstored(self._once)
        self._once = {}
        gone = []
        for whose, now in found.items():
            key = conditions.key_of(whose)
            if now.found:
                puts.append(Put(key, model.dump(now)))
            elif store.get(key) is not None:
                gone.append(key)
        *first, last = _batches(puts) or [()]
        return [*(Commit((), batch, ()) for batch in first), Commit((), last, tuple(gone))]

    def _next_key(self) -> str:
        """Return the next event key. The keys within one commit sort in event order."""
        return f"{model.EVENTS}{self._instance}.{next(self._numbers):08}"


def _batches(puts: list[Put]) -> list[tuple[Put, ...]]:
    """Divide the puts into commits that the store accepts, in order."""
    batches: list[list[Put]] = []
    size = 0
    for put in puts:
        size += len(put.key) + len(put.value)
        if not batches or size > AT_ONCE_BYTES_MAX:
            batches.append([])
            size = len(put.key) + len(put.value)
        batches[-1].append(put)
    return [tuple(batch) for batch in batches]
