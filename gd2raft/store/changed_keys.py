"""Tracks which keys have changed since the last query.

This suits a caller that caches data for thousands of keys and reads it only occasionally. A
StateWatch reports changes one event loop iteration late. A caller that makes decisions from the
current state must not miss the newest change, so it polls this class instead.
"""

from typing import Protocol

from gd2raft.store.interface import BATCH_MAX, Compacted, Watch


class Watched(Protocol):
    """The part of a Store that ChangedKeys needs."""

    def watch(self, prefix: str = "", from_revision: int | None = None) -> Watch: ...


class ChangedKeys:
    """Collects the changed keys under `prefix` and reports them without the prefix."""

    def __init__(self, prefix: str) -> None:
        self._prefix = prefix
        self._asked: Watched | None = None
        self._watch: Watch | None = None

    def take(self, store: Watched) -> set[str] | None:
        """Return the keys that have changed since the last call, or None if any key may have.

        The result is None on the first call, when the store differs from the previous one, and
        when too much has changed.
        """
        if self._watch is not None and self._asked is store:
            try:
                return self._read(self._watch)
            except Compacted:
                pass
        self._asked = store
        self._watch = store.watch(self._prefix)
        return None

    def _read(self, watch: Watch) -> set[str]:
        keys, skip = set[str](), len(self._prefix)
        while events := watch.take():
            keys.update([event.key[skip:] for event in events])
            if len(events) < BATCH_MAX:
                break
        return keys
