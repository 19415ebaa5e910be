"""Tracking which keys have changed since the last query."""

import asyncio

import pytest
from memory_store import MemoryStore

from gd2raft.core.kv import Commit, Put
from gd2raft.store.changed_keys import ChangedKeys
from gd2raft.store.interface import BATCH_MAX
from gd2raft.store.watch import History

pytestmark = pytest.mark.fast


def change(store: MemoryStore, *keys: str) -> None:
    asyncio.run(store.commit(Commit(put=tuple(Put(key, b"x") for key in keys)), timeout_s=1))


def test_each_changed_key_is_reported_once_without_its_prefix() -> None:
    store = MemoryStore()
    changed = ChangedKeys("a/")
    change(store, "a/before")
    assert changed.take(store) is None, "nobody asked before: it may be any"
    assert changed.take(store) == set()
    change(store, "a/1", "b/1")
    change(store, "a/2")
    change(store, "a/1")
    assert changed.take(store) == {"1", "2"}
    assert changed.take(store) == set()


def test_changes_that_span_several_batches_are_all_reported() -> None:
    store = MemoryStore()
    changed = ChangedKeys("a/")
    changed.take(store)
    for number in range(2 * BATCH_MAX + 1):
        change(store, f"a/{number}")
    assert len(changed.take(store) or ()) == 2 * BATCH_MAX + 1


def test_any_key_may_have_changed_if_the_history_is_compacted_or_the_store_is_replaced() -> None:
    stores = [MemoryStore(), MemoryStore()]
    stores[0]._history = History(0, events_max=3)
    changed = ChangedKeys("a/")
    changed.take(stores[0])
    for key in "1234":
        change(stores[0], f"a/{key}")
    assert changed.take(stores[0]) is None
    change(stores[0], "a/5")
    assert changed.take(stores[0]) == {"5"}
    change(stores[0], "a/6")
    change(stores[1], "a/7")
    stores.pop(0)
    assert changed.take(stores[0]) is None
    assert changed.take(stores[0]) == set()
