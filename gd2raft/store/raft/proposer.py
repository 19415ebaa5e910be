"""Queues operations on the leader, batches them into log entries, and returns their results.

The queue is bounded. This module does not know the callers. Retries are handled in client.py.
"""

from collections import deque
from collections.abc import Iterable
from typing import Protocol

import msgspec

from gd2raft.core.kv import Result
from gd2raft.store.raft import batch
from gd2raft.store.raft.log import OPERATIONS, command
from gd2raft.store.raft.raft_core import RaftCore
from gd2raft.store.raft.settings import Settings

QUEUE_MAX = 16_384
QUEUE_BYTES_MAX = 64 * 1024 * 1024


class NotProposed(Exception):
    """The operation was not appended to any log, so it is safe to retry."""


class Lost(Exception):
    """The operation was appended, but this peer can no longer determine its outcome."""


class Sink(Protocol):
    """Receives an operation's result.

    It is a future or, for a forwarded commit, an object that passes the result on without a task.
    """

    def done(self) -> bool: ...
    def set_result(self, result: Result, /) -> None: ...
    def set_exception(self, error: Exception, /) -> None: ...


class Waiting(msgspec.Struct, frozen=True):
    operation: bytes
    deadline: float
    answer: Sink


class Proposer:
    """The leader's queue of operations, and the callers that wait for each proposed entry."""

    def __init__(self, settings: Settings) -> None:
        self._settings = settings
        self._queue: deque[Waiting] = deque()
        self._queue_bytes = 0
        self._proposed: dict[int, tuple[int, list[Sink]]] = {}

    def submit(self, operations: Iterable[Waiting]) -> None:
        """Queue operations. The caller must then call pump().

        Each operation's `answer` receives its result, NotProposed or Lost.
        """
        for waiting in operations:
            if len(self._queue) >= QUEUE_MAX or self._queue_bytes >= QUEUE_BYTES_MAX:
                waiting.answer.set_exception(
                    NotProposed("too many configuration changes are waiting; try again later")
                )
            else:
                self._queue.append(waiting)
                self._queue_bytes += len(waiting.operation)

    @property
    def waiting(self) -> bool:
        return bool(self._queue)

    def pump(self, core: RaftCore, now: float) -> None:
        """Append the queued operations to the log, except those whose deadline has passed."""
        while self._queue and core.can_propose:
            bunch = self._next_bunch(now)
            if bunch:
                payload = batch.join([waiting.operation for waiting in bunch])
                index, term = core.propose(command(OPERATIONS, payload), now)
                self._proposed[index] = (term, [waiting.answer for waiting in bunch])
        core.flush(now)

    def _next_bunch(self, now: float) -> list[Waiting]:
        bunch: list[Waiting] = []
        size = 0
        while (
            self._queue
            and len(bunch) < self._settings.batch_operations_max
            and size < self._settings.batch_bytes_max
        ):
            waiting = self._queue.popleft()
            self._queue_bytes -= len(waiting.operation)
            if waiting.answer.done():
                continue  # The caller has stopped waiting.
            if now >= waiting.deadline:
                waiting.answer.set_exception(
                    NotProposed("the change timed out in the leader's queue; try again later")
                )
                continue
            bunch.append(waiting)
            size += len(waiting.operation)
        return bunch

    @property
    def awaits(self) -> bool:
        """Return whether any entry that was proposed here has not been applied yet."""
        return bool(self._proposed)

    def applied(self, index: int, term: int, results: list[Result]) -> None:
        """Deliver the results of the entry that was applied at `index`."""
        if (proposed := self._proposed.pop(index, None)) is None:
            return
        for number, answer in enumerate(proposed[1]):
            if answer.done():
                continue
            if proposed[0] == term:
                answer.set_result(results[number])
            else:
                answer.set_exception(Lost("a new leader replaced the log entry of this change"))

    def fail(self, why: str) -> None:
        """Fail every operation after the loss of leadership.

        Nothing stays queued (D21). The next leader determines the outcome of proposed entries.
        """
        queue, proposed = self._queue, self._proposed
        self._queue = deque()
        self._proposed = {}
        self._queue_bytes = 0
        for waiting in queue:
            if not waiting.answer.done():
                waiting.answer.set_exception(NotProposed(why))
        for _, answers in proposed.values():
            for answer in answers:
                if not answer.done():
                    answer.set_exception(Lost(why))
