"""This peer's in-memory copy of the pool's keys, which answers the Store's reads.

The copy is loaded at one revision and then kept up to date by a watch. If the watch breaks, it
resumes at another endpoint. If etcd has compacted the copy's revision in the meantime, the copy is
reloaded and every reader of earlier changes gets Compacted.

A watch starts at the last revision that the copy already has, and skips that revision's events. On
etcd 3.4, a watch that starts exactly at the compacted revision silently loses that revision's
deletes (etcd-io/etcd#18089), so it must not start at a revision that the copy still needs.

This module does not depend on commits or sessions.
"""

import asyncio
import contextlib
import logging
import random
from collections.abc import Callable, Iterable

import structlog

from gd2raft.core.kv import Event, Items, Versioned
from gd2raft.store.etcd.errors import EtcdError, Rejected
from gd2raft.store.etcd.gateway import RANGE, Gateway
from gd2raft.store.etcd.layout import FORMAT, Layout
from gd2raft.store.etcd.local_copy import Copy
from gd2raft.store.etcd.messages import EtcdEvent, KeyValue, RangeAnswer, WatchPart
from gd2raft.store.interface import StoreError
from gd2raft.store.watch import History, bytes_of
from gd2raft.tasks import Worker

OUT_OF_RANGE = 11
"""The gRPC code that etcd returns for a compacted revision."""
PAGE_KEYS = 256
LOAD_TIMEOUT_S = 10.0
WATCH_SILENCE_S = 3600.0
RETRY_S = (0.1, 1.0)
EVENTS_HELD_MAX = 1_000_000
"""Maximum number of events in one fragmented part of a watch."""

log = structlog.get_logger("etcd")


class Replaced(StoreError):
    """The pool in etcd was deleted, restored from a backup, or converted to a newer format."""


class Leader:
    """The contents of the key state/leader. `peer` is empty if no peer holds the key."""

    def __init__(self, kv: KeyValue | None = None) -> None:
        self.peer = kv.value.decode(errors="replace") if kv else ""
        self.term = kv.create_revision if kv else 0
        self.lease = kv.lease if kv else 0


class Mirror(Worker):
    """Loads the pool's keys and follows their changes.

    `on_lost` is called if the pool in etcd can no longer be followed (see Replaced). `on_leader` is
    called when the leader changes. `copy_path` names the local copy in advice to the administrator.
    """

    task_name = "etcd mirror"

    def __init__(
        self,
        gateway: Gateway,
        layout: Layout,
        *,
        on_leader: Callable[[], None],
        on_lost: Callable[[Replaced], None],
        copy_path: str,
    ) -> None:
        self._gateway = gateway
        self._layout = layout
        self._on_leader = on_leader
        self._on_lost = on_lost
        self._copy_path = copy_path
        self.items = Items()
        self.revision = 0
        self.leader = Leader()
        self.history = History(0)
        self.head = 0  # The head's mod_revision.
        self._seen = 0  # The etcd revision up to which this copy is complete.
        self._leader_read_at = 0  # The etcd revision of the last direct read of the leader key.
        self._silent = False  # The end of the watch has already been logged.
        self._held: list[EtcdEvent] = []  # The events of a part that is not complete yet.
        self._watching: asyncio.Task[None] | None = None

    async def load(self, known: Copy | None = None) -> bool:
        """Load the current state, or return False if this etcd does not have the pool.

        `known` is an earlier state, from which the current one must descend. Raises EtcdError or
        Replaced.
        """
        found, revision = await self._read_state(0)
        head = self._key_in(found, self._layout.head)
        if head is None:
            return False
        self._check_head(head)
        items = self._items_in(found)
        if known is not None:
            await self._check_descends(known, head.mod_revision, items)
        newest = max([head.mod_revision, *(item.modified for item in items.values())])
        leader = Leader(self._key_in(found, self._layout.leader))
        self._replace(items, newest, revision, head.mod_revision, leader)
        return True

    async def _read_state(self, revision: int) -> tuple[list[KeyValue], int]:
        """Return the pool's keys at a revision, or at the latest one if it is 0, and that revision."""
        found: list[KeyValue] = []
        start = self._layout.state
        while True:
            body = {
                "key": start,
                "range_end": self._layout.state_end,
                "limit": PAGE_KEYS,
                "revision": revision,
            }
            page = await self._gateway.call(RANGE, body, RangeAnswer, timeout_s=LOAD_TIMEOUT_S)
            revision = revision or page.header.revision
            found += page.kvs
            if not page.more or not page.kvs:
                break
            start = page.kvs[-1].key + b"\0"
        return found, revision

    @staticmethod
    def _key_in(found: Iterable[KeyValue], key: bytes) -> KeyValue | None:
        return next((kv for kv in found if kv.key == key), None)

    def _items_in(self, found: Iterable[KeyValue]) -> dict[str, Versioned]:
        items = {}
        for kv in found:
            if (key := self._layout.key_of(kv.key)) is not None:
                items[key] = Versioned(kv.value, kv.create_revision, kv.mod_revision)
        return items

    async def _check_descends(self, known: Copy, head: int, items: dict[str, Versioned]) -> None:
        """Raise Replaced unless etcd once held the known state.

        A higher revision proves nothing, because a restored etcd uses its revisions again.
        """
        if head < known.head:
            raise self._went_back(f"went back from revision {known.head} to {head}")
        try:
            found, _ = await self._read_state(known.revision)
            descends = self._items_in(found) == known.items
        except Rejected as error:
            if error.code != OUT_OF_RANGE:
                raise
            # etcd has compacted that revision. Only the keys that are older can still be compared.
            older = {key: item for key, item in items.items() if item.modified <= known.revision}
            descends = older.items() <= known.items.items()
        if not descends:
            raise self._went_back(f"differs from what this peer saw at revision {known.revision}")

    def _went_back(self, how: str) -> Replaced:
        return Replaced(
            f"the pool in etcd {how}: etcd was probably emptied or restored from an older backup. "
            "This peer's bricks keep running. If that was not intended, restore the right backup. "
            "To accept etcd's state, which stops the bricks that it does not list, remove "
            f"{self._copy_path}. Then start this daemon again"
        )

    def _replace(
        self, items: dict[str, Versioned], revision: int, seen: int, head: int, leader: Leader
    ) -> None:
        self.items = Items(items)
        self.revision = revision
        self._seen = seen
        self.head = head
        self.leader = leader
        self._held = []
        self.history.restart(revision)
        self._on_leader()

    def restore(self, copy: Copy) -> None:
        """Start from the copy that was saved on disk."""
        self._replace(copy.items, copy.revision, copy.seen, copy.head, Leader())

    def copy(self, pool: str) -> Copy:
        return Copy(pool, self.revision, self._seen, self.head, dict(self.items.by_key))

    def _check_head(self, head: KeyValue) -> None:
        if head.value != FORMAT:
            raise Replaced(
                f"the pool's keys in etcd ({self._layout.pool.decode()}) have the unsupported "
                f"format {head.value[:20]!r}: upgrade this daemon"
            )
        self.check_not_before(head.mod_revision)

    def check_not_before(self, head: int) -> None:
        """Raise Replaced if etcd's head is older than the one that this peer has seen."""
        if head < self.head:
            raise self._went_back(f"went back from revision {self.head} to {head}")

    def note_leader(self, kv: KeyValue | None, revision: int) -> None:
        """Take the leader key as it was read at a revision, unless the watch knows a newer one.

        The watch reports only changes, and it may have begun after the key was created.
        """
        if revision < max(self._seen, self._leader_read_at):
            return
        self._leader_read_at = revision
        if (leader := Leader(kv)).term != self.leader.term:
            self.leader = leader
            self._on_leader()

    # Following changes

    async def close(self) -> None:
        await super().close()
        self.history.close()

    def reconnect(self) -> None:
        """Replace a watch that appears to be dead with a new one at another endpoint."""
        if self._watching is not None:
            self._gateway.demote(self._gateway.watched)
            self._watching.cancel()

    async def _run(self) -> None:
        while True:
            self._watching = asyncio.create_task(self._watch(), name="etcd watch")
            try:
                await asyncio.wait([self._watching])
            finally:
                self._watching.cancel()
            if not self._watching.cancelled() and (error := self._watching.exception()) is not None:
                log.log(
                    logging.DEBUG if self._silent else logging.INFO,
                    "the watch of etcd ended",
                    why=str(error),
                )
                self._silent = True
                if isinstance(error, Replaced):
                    self._on_lost(error)
                    return
                if not isinstance(error, EtcdError):
                    log.error(
                        "internal error while receiving changes from etcd; the daemon reconnects "
                        "automatically; please report this bug (see `gd2 support-bundle --help`)",
                        exc_info=error,
                    )
                self._gateway.demote(self._gateway.watched)
            await asyncio.sleep(random.uniform(*RETRY_S))

    async def _watch(self) -> None:
        self._held = []
        parts = self._gateway.watch(
            self._layout.state, self._layout.state_end, self._seen, silence_s=WATCH_SILENCE_S
        )
        async with contextlib.aclosing(parts):
            async for part in parts:
                if part.compact_revision:
                    await self._reload(part.compact_revision)
                    return
                if part.canceled:
                    raise Rejected(
                        11,
                        f"etcd cancelled the watch: {part.cancel_reason or 'no reason given'}; "
                        "the daemon opens a new one automatically",
                    )
                self._silent = False
                self._take(part)

    async def _reload(self, compacted: int) -> None:
        log.warning(
            "etcd has compacted changes that this peer missed; reloading the whole state "
            "automatically, so no action is needed",
            seen=self._seen,
            compacted=compacted,
        )
        if not await self.load(self.copy("")):
            raise Replaced(
                f"the pool is gone from etcd ({self._layout.pool.decode()}): restore etcd's "
                "backup, then start this daemon again. Its bricks keep running."
            )

    def _take(self, part: WatchPart) -> None:
        self._held += part.events
        if len(self._held) > EVENTS_HELD_MAX:
            raise Rejected(
                8,
                f"etcd sent more than {EVENTS_HELD_MAX} changes at once; check that no other "
                "program writes keys under etcdprefix",
            )
        if part.fragment:
            return
        events, self._held = self._held, []
        self._apply([event for event in events if event.kv.mod_revision > self._seen])
        if not part.created:
            self._seen = max(
                self._seen, part.header.revision if not events else events[-1].kv.mod_revision
            )

    def _apply(self, events: list[EtcdEvent]) -> None:
        """Apply watch events. etcd guarantees that they are ordered and form whole revisions."""
        batch: list[Event] = []
        at, led = 0, self.leader
        for event in events:
            kv = event.kv
            if kv.mod_revision != at:
                self._commit(at, batch)
                at, batch = kv.mod_revision, []
            if kv.key == self._layout.leader:
                if kv.mod_revision > self._leader_read_at:
                    self.leader = Leader(kv if event.type == "PUT" else None)
            elif kv.key == self._layout.head:
                self._note_head(event)
            elif (key := self._layout.key_of(kv.key)) is not None:
                batch.append(self._change(key, event))
            else:
                continue
            self.revision = kv.mod_revision if kv.key != self._layout.leader else self.revision
        self._commit(at, batch)
        self.history.wake()
        if self.leader is not led:
            self._on_leader()

    def _note_head(self, event: EtcdEvent) -> None:
        if event.type == "DELETE":
            raise Replaced(
                f"the pool was removed from etcd ({self._layout.pool.decode()}): "
                "restore etcd's backup, then start this daemon again"
            )
        self._check_head(event.kv)
        self.head = event.kv.mod_revision

    def _change(self, key: str, event: EtcdEvent) -> Event:
        kv = event.kv
        if event.type == "DELETE":
            self.items.remove(key)
            return Event(kv.mod_revision, key, None)
        self.items.put(key, Versioned(kv.value, kv.create_revision, kv.mod_revision))
        return Event(kv.mod_revision, key, kv.value)

    def _commit(self, revision: int, batch: list[Event]) -> None:
        if revision and revision == self.revision:
            self.history.add(revision, batch, bytes_of(batch))
