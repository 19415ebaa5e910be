"""Applies log entries to one peer's state.

Voters and learners use the same code, which does not depend on where the entries come from.
"""

import asyncio
from collections.abc import Callable, Sequence

from gd2raft.core.kv import Event, Frozen, KeyValueState, Result
from gd2raft.core.pool.housekeeping import is_housekeeping
from gd2raft.store.interface import BATCH_MAX
from gd2raft.store.raft import batch
from gd2raft.store.raft.log import OPERATIONS_KIND, Entry
from gd2raft.store.raft.settings import Settings
from gd2raft.store.watch import History


class StateMachine:
    """One peer's state. `applied` is the (index, term) of the last applied entry.

    `changed` is the index of the last entry that wrote anything other than housekeeping.
    """

    def __init__(
        self,
        settings: Settings,
        frozen: Frozen | None = None,
        applied: tuple[int, int] = (0, 0),
        changed: int = 0,
    ) -> None:
        self.state = KeyValueState() if frozen is None else KeyValueState.thaw(frozen)
        self.applied = applied
        self.changed = changed
        self.history = History(self.state.revision, settings.events_max, settings.events_bytes_max)
        self._waiters: list[tuple[int, asyncio.Future[None]]] = []

    def apply(
        self, entries: Sequence[Entry], on_results: Callable[[int, int, list[Result]], None] | None
    ) -> None:
        """Apply the next committed entries in order.

        Unless `on_results` is None, it is called with each entry's index, term and results.
        """
        apply, decode, (last, of_term) = self.state.apply_into, batch.decode, self.applied
        events: list[Event] = []
        size = 0
        try:
            for command, index, term in entries:
                assert index == last + 1, (
                    f"internal error: log entry {index} was applied directly after entry {last}"
                )
                results: list[Result] = []
                if command[1:2] == OPERATIONS_KIND:
                    seen = len(events)
                    results = [apply(events, operation) for operation in decode(command[2:])]
                    size += len(command)
                    for event in events[seen:]:
                        if not is_housekeeping(event.key):
                            self.changed = index
                            break
                last, of_term = index, term
                if on_results is not None:
                    on_results(index, term, results)
                if len(events) >= BATCH_MAX:
                    self.history.add(self.state.revision, events, size)
                    events, size = [], 0
        finally:
            self.applied = (last, of_term)
            self.history.add(self.state.revision, events, size)
        self.wake()

    def replace(self, frozen: Frozen, applied: tuple[int, int], changed: int = 0) -> None:
        """Replace the whole state with that of a log snapshot."""
        self.state = KeyValueState.thaw(frozen)
        self.applied = applied
        self.changed = changed
        self.history.restart(self.state.revision)
        self.wake()

    def wake(self) -> None:
        self.history.wake()
        for index, waiter in self._waiters:
            if index <= self.applied[0] and not waiter.done():
                waiter.set_result(None)
        self._waiters = [
            (index, waiter) for index, waiter in self._waiters if index > self.applied[0]
        ]

    async def wait_applied(self, index: int) -> None:
        if self.applied[0] < index:
            waiter = asyncio.get_running_loop().create_future()
            self._waiters.append((index, waiter))
            await waiter

    async def wait_revision(self, revision: int) -> None:
        while self.state.revision < revision:
            await self.history.wait()
