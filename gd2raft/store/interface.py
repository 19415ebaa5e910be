"""The store's interface to the rest of the daemon. It hides terms, logs and the implementation.

Reads are local: `get`, `list` and `revision` see what this peer has applied. `linearizable()` waits
until this peer has applied every change that was acknowledged anywhere before the call.

A commit can fail with the errors below. Only `OutcomeUnknown` leaves open whether the change took
effect. Repeating the commit with the same sequence number settles that.
"""

from collections.abc import AsyncIterator, Callable, Sequence
from typing import Protocol

import msgspec

from gd2raft.core.kv import Commit, Event, Items, Result, Versioned


class StoreError(Exception):
    """A store operation failed. The message says why and what to do.

    `cause` is the reason alone, without the consequence for this particular call.
    """

    def __init__(self, cause: str, consequence: str = "") -> None:
        super().__init__(f"{cause}: {consequence}" if consequence else cause)
        self.cause = cause


class NoQuorum(StoreError):
    """Fewer than a majority of the voters are online. The write was refused and never proposed."""


class NoLeader(StoreError):
    """No leader was found in time, possibly because of an election. Nothing was proposed."""


class OutcomeUnknown(StoreError):
    """The commit was proposed, but then its deadline passed or leadership was lost.

    The commit may or may not take effect.
    """


class Compacted(StoreError):
    """The changes that a watch needs are no longer in the history.

    List the keys again, then watch from the revision of that listing.
    """


class StoreStatus(msgspec.Struct, frozen=True):
    """The store's part of `gd2 cluster status`. Ids are peer ids, and are empty if unknown."""

    role: str  # One of leader, follower, candidate and learner.
    leader: str
    term: int
    quorum: bool
    voters: tuple[str, ...]
    log_index: int
    commit_index: int
    applied: int
    revision: int
    # While its disk is full, this peer neither leads nor acknowledges entries.
    disk_full: bool = False
    # While a write to its disk is overdue, this peer's state does not follow changes.
    disk_hangs: bool = False

    @property
    def cannot_store(self) -> bool:
        """Whether this peer's disk keeps its state from following the pool's changes."""
        return self.disk_full or self.disk_hangs


BATCH_MAX = 1024
"""Number of changes that a Watch returns at once. It is exceeded to keep a revision together."""


class Watch(Protocol):
    """A stream of changes in revision order.

    Read it by iterating, or call take() after the callback passed to tell() has been called. The
    history is bounded, so a reader that falls too far behind gets Compacted.
    """

    def __aiter__(self) -> AsyncIterator[Sequence[Event]]: ...

    async def __anext__(self) -> Sequence[Event]: ...

    def take(self) -> Sequence[Event]:
        """Return the next batch of unread changes, which may be empty.

        A batch smaller than BATCH_MAX means that no changes remain. Raises Compacted.
        """
        ...

    def tell(self, changed: Callable[[], None]) -> None:
        """Register `changed` to be called whenever there may be changes, until the watch is closed.

        The callback runs in the middle of a store operation, so it must only record the fact.
        """
        ...

    def close(self) -> None: ...


class Store(Protocol):
    """A key-value store with revisions. The module docstring describes its guarantees."""

    @property
    def revision(self) -> int: ...

    @property
    def items(self) -> Items:
        """The live items, for a copy. Only the event loop may use them, and nobody changes them."""
        ...

    def get(self, key: str) -> Versioned | None: ...

    def list(
        self, prefix: str, *, after: str = "", limit: int | None = None
    ) -> list[tuple[str, Versioned]]: ...

    async def commit(self, commit: Commit, *, timeout_s: float) -> Result:
        """Propose a commit and wait until it is committed and this peer has applied it.

        The result's outcome is "done" or "conflict" (see kv.Result). Raises TooLarge, NoQuorum,
        NoLeader or OutcomeUnknown. While this peer's disk is slow, the time for its flushes is
        added to `timeout_s`.
        """
        ...

    async def linearizable(self, *, timeout_s: float) -> int:
        """Wait until this peer has applied every commit that was acknowledged before the call.

        Return this peer's revision.
        """
        ...

    async def wait_revision(self, revision: int, *, timeout_s: float) -> None:
        """Wait until this peer has applied `revision`, or raise TimeoutError."""
        ...

    def watch(self, prefix: str = "", from_revision: int | None = None) -> Watch:
        """Watch the keys under `prefix` for changes after `from_revision` (by default, from now).

        Raises Compacted.
        """
        ...

    def status(self) -> StoreStatus: ...
