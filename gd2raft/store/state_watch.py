"""Delivers a store's changes to a callback, without interpreting them.

Changes are delivered in the next event loop iteration, never in the middle of a store operation.
The code that feeds the store can use hold() and release() to deliver them right after the operation
instead. That saves a loop iteration, which adds up when a change reaches a thousand idle peers.
"""

import asyncio
import threading
from collections.abc import Callable

import structlog

from gd2raft.core.changes import Changes
from gd2raft.store.interface import BATCH_MAX, Store, StoreError, Watch

log = structlog.get_logger("member")


class StateWatch:
    """Calls `changed` with the changes since its last call, or None if any key may have changed."""

    def __init__(self, store: Store, changed: Callable[[Changes | None], None]) -> None:
        self._store = store
        self._changed = changed
        self._watch: Watch | None = None
        self._pending = False
        self._thread = threading.get_ident()

    def start(self) -> None:
        self._watch = self._store.watch("", self._store.revision)
        self._watch.tell(self._note)
        self._changed(None)

    def close(self) -> None:
        if self._watch is not None:
            self._watch.close()
        self._watch = None

    def changed_keys(self, prefix: str, revision: int) -> list[str] | None:
        """Implement model.ChangedKeys. Only the event loop's thread may read the history."""
        if threading.get_ident() != self._thread:
            return None
        try:
            # This watch has no reader to release, and closing it would wake all other readers.
            events = self._store.watch(prefix, revision).take()
        except StoreError:
            return None
        return [event.key for event in events] if len(events) < BATCH_MAX else None

    def hold(self) -> None:
        """Defer notifications until release(), which must be called before the next await."""
        self._pending = True

    def _note(self) -> None:
        if not self._pending:
            self._pending = True
            asyncio.get_running_loop().call_soon(self.release)

    def release(self) -> None:
        """Deliver the pending changes."""
        self._pending = False
        while self._watch is not None:
            try:
                events = self._watch.take()
            except StoreError:  # Too much changed at once, and the history was compacted.
                self.close()
                self.start()
                return
            if events:
                try:
                    self._changed(Changes(events))
                except Exception:
                    log.exception(
                        "internal error: the handler for a state change raised an exception; "
                        "please report this bug (see `gd2 support-bundle --help`)",
                        keys=[event.key for event in events[:5]],
                    )
            if len(events) < BATCH_MAX:  # No changes remain. Later ones trigger _note again.
                return
