"""A bounded history of change events, and the watches that read it. Every `Store` uses both.

The history is limited by event count and by size. A watch has no queue of its own and remembers
only the revision that it has seen, so a slow reader costs nothing. A reader that falls behind the
start of the history gets Compacted.
"""

import asyncio
from collections import deque
from collections.abc import AsyncIterator, Callable, Sequence

from gd2raft.core.kv import Event
from gd2raft.store.interface import BATCH_MAX, Compacted


def bytes_of(events: Sequence[Event]) -> int:
    return sum(len(event.key) + len(event.value or b"") for event in events)


class History:
    """The most recent events, and the readers that are waiting for new ones."""

    def __init__(
        self, revision: int, events_max: int = 10_000, bytes_max: int = 16 * 1024 * 1024
    ) -> None:
        self.revision = revision
        self._events_max = events_max
        self._bytes_max = bytes_max
        self._forgotten = revision  # Events up to this revision have been discarded.
        self._groups: deque[tuple[Sequence[Event], int]] = deque()  # (events, size in bytes)
        self._dropped = 0  # The number of groups dropped so far. Positions include them.
        self._count = self._bytes = 0
        self._waiters: dict[asyncio.Future[None], None] = {}
        self._tells: dict[HistoryWatch, Callable[[], None]] = {}
        self.closed = False

    def add(self, revision: int, events: Sequence[Event], size: int) -> None:
        """Record that the state has reached `revision`.

        `events` holds the events of all revisions since the last call, in order, and should not
        be much longer than BATCH_MAX. `size` is their approximate size in bytes.
        """
        self.revision = revision
        if events:
            size += 64 * len(events)
            self._groups.append((events, size))
            self._count += len(events)
            self._bytes += size
            while self._count > self._events_max or self._bytes > self._bytes_max:
                self._drop()

    @property
    def last(self) -> Sequence[Event]:
        """Return the events of the newest revision."""
        return (
            [event for event in self._groups[-1][0] if event.revision == self.revision]
            if self._groups
            else ()
        )

    def wake(self) -> None:
        """Wake the waiting readers. One call can follow many calls to add()."""
        waiters, self._waiters = self._waiters, {}
        for waiter in waiters:
            if not waiter.done():
                waiter.set_result(None)
        for tell in list(self._tells.values()) if self._tells else ():
            tell()

    def restart(self, revision: int) -> None:
        """Clear the history after the state was replaced. Readers behind `revision` must relist."""
        self._dropped += len(self._groups)
        self._groups.clear()
        self._count = self._bytes = 0
        self.revision = self._forgotten = revision
        self.wake()

    def close(self) -> None:
        self.closed = True
        self.wake()

    def _drop(self) -> None:
        events, size = self._groups.popleft()
        self._dropped += 1
        self._forgotten = events[-1].revision
        self._count -= len(events)
        self._bytes -= size

    def watch(self, prefix: str, from_revision: int | None) -> HistoryWatch:
        start = self.revision if from_revision is None else from_revision
        if start < self._forgotten:
            raise Compacted(
                f"cannot watch from revision {start}: changes up to revision {self._forgotten} "
                "were discarded. List the keys again and watch from that revision."
            )
        return HistoryWatch(self, prefix, start, self._after(start))

    def _after(self, revision: int) -> int:
        """Return the position of the first group after `revision`, searching from the end."""
        left = len(self._groups)
        while left and self._groups[left - 1][0][-1].revision > revision:
            left -= 1
        return self._dropped + left

    def read(self, prefix: str, position: int, after: int) -> tuple[list[Event], int]:
        """Return the events after revision `after` and the next position. Raises Compacted."""
        if after < self._forgotten:
            raise Compacted(
                f"the reader is at revision {after}, but changes up to revision {self._forgotten} "
                "were discarded. List the keys again."
            )
        found: list[Event] = []
        position = max(position, self._dropped)
        while position - self._dropped < len(self._groups) and len(found) < BATCH_MAX:
            events, _ = self._groups[position - self._dropped]
            if events[0].revision <= after:
                events = [event for event in events if event.revision > after]
            found += (
                [event for event in events if event.key.startswith(prefix)] if prefix else events
            )
            position += 1
        return found, position

    def seen(self, position: int) -> int:
        """Return the revision that a reader at `position` has seen."""
        left = position - self._dropped
        return self.revision if left >= len(self._groups) else self._groups[left][0][0].revision - 1

    def tell(self, watch: HistoryWatch, changed: Callable[[], None] | None) -> None:
        """Register the callback that wake() calls for `watch`, or remove it if it is None."""
        if changed is None:
            self._tells.pop(watch, None)
        else:
            self._tells[watch] = changed

    async def wait(self) -> None:
        waiter = asyncio.get_running_loop().create_future()
        self._waiters[waiter] = None
        try:
            await waiter
        finally:
            self._waiters.pop(waiter, None)


class HistoryWatch:
    """Implements interface.Watch. Iteration stops when the watch or the store is closed."""

    def __init__(self, history: History, prefix: str, revision: int, position: int) -> None:
        self._history = history
        self._prefix = prefix
        self._revision = revision
        self._position = position
        self._closed = False

    def __aiter__(self) -> AsyncIterator[Sequence[Event]]:
        return self

    async def __anext__(self) -> Sequence[Event]:
        while not (self._closed or self._history.closed):
            if events := self.take():
                return events
            await self._history.wait()
        raise StopAsyncIteration

    def take(self) -> Sequence[Event]:
        events, self._position = self._history.read(self._prefix, self._position, self._revision)
        self._revision = max(self._revision, self._history.seen(self._position))
        return events

    def tell(self, changed: Callable[[], None]) -> None:
        self._history.tell(self, changed)

    def close(self) -> None:
        self._closed = True
        self._history.tell(self, None)
        self._history.wake()
