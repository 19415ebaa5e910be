"""A state watch reports each change once, immediately or in the next loop iteration.

That holds whatever the callback does with the change.
"""

import asyncio
from collections.abc import Awaitable, Callable

import pytest
from memory_store import MemoryStore

from gd2raft.core.changes import Changes
from gd2raft.core.kv import Commit, Put
from gd2raft.store.state_watch import StateWatch

pytestmark = pytest.mark.fast


class Recorder:
    def __init__(self) -> None:
        self.keys: list[str | None] = []

    def __call__(self, changes: Changes | None) -> None:
        self.keys += [None] if changes is None else [event.key for event in changes.events]
        if "bad" in self.keys[-1:]:
            raise ValueError("it makes no sense")


async def commit(store: MemoryStore, *keys: str) -> None:
    await store.commit(Commit((), tuple(Put(key, b"1") for key in keys)), timeout_s=5.0)


def scene(body: Callable[[MemoryStore, Recorder, StateWatch], Awaitable[None]]) -> None:
    async def run() -> None:
        store, recorder = MemoryStore(), Recorder()
        await body(store, recorder, StateWatch(store, recorder))

    asyncio.run(run())


def test_each_change_is_reported_once_in_the_next_loop_iteration() -> None:
    async def body(store: MemoryStore, recorder: Recorder, watch: StateWatch) -> None:
        await commit(store, "before")
        watch.start()
        assert recorder.keys == [None], "anything may have changed before"
        await commit(store, "a")
        await commit(store, "b", "c")
        await asyncio.sleep(0)
        assert recorder.keys == [None, "a", "b", "c"]
        watch.close()
        await commit(store, "d")
        await asyncio.sleep(0)
        assert recorder.keys == [None, "a", "b", "c"]

    scene(body)


def test_held_changes_are_reported_once_when_released() -> None:
    async def body(store: MemoryStore, recorder: Recorder, watch: StateWatch) -> None:
        watch.start()
        watch.hold()
        store._history.wake()
        await commit(store, "a")
        assert recorder.keys == [None]
        watch.release()
        assert recorder.keys == [None, "a"]
        await asyncio.sleep(0)
        assert recorder.keys == [None, "a"]
        await commit(store, "b")
        await asyncio.sleep(0)
        assert recorder.keys == [None, "a", "b"]

    scene(body)


def test_a_failing_callback_does_not_stop_the_watch() -> None:
    async def body(store: MemoryStore, recorder: Recorder, watch: StateWatch) -> None:
        watch.start()
        await commit(store, "bad")
        await commit(store, "good")
        await asyncio.sleep(0)
        assert recorder.keys[-1] == "good"

    scene(body)


def test_a_watcher_that_fell_behind_is_notified_that_anything_may_have_changed() -> None:
    async def body(store: MemoryStore, recorder: Recorder, watch: StateWatch) -> None:
        watch.start()
        watch.hold()
        await commit(store, "a")
        store._history.restart(store.revision)
        watch.release()
        assert recorder.keys == [None, None]
        await commit(store, "b")
        await asyncio.sleep(0)
        assert recorder.keys == [None, None, "b"]

    scene(body)
