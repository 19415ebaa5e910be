"""Threads can list the keys of a state that the event loop keeps changing."""

import asyncio
import sys

import pytest

from gd2raft.core.kv import Items, Versioned
from gd2raft.store.listing import listed

pytestmark = pytest.mark.fast

ITEM = Versioned(b"", 1, 1)


def test_a_thread_lists_the_same_items_as_the_event_loop() -> None:
    items = Items(dict.fromkeys(["a", "v/3", "v/1", "v/2", "v/4", "w"], ITEM))
    items.remove("v/2")
    items.put("v/25", ITEM)

    async def both() -> tuple:
        arguments = items, "v/", "v/1", 2
        return await asyncio.to_thread(listed, *arguments), listed(*arguments)

    expected = [("v/25", ITEM), ("v/3", ITEM)]
    assert asyncio.run(both()) == (expected, expected)


def test_a_thread_that_lists_does_not_damage_the_index() -> None:
    lasting = [f"v/{number}" for number in range(20)]
    items = Items(dict.fromkeys(lasting, ITEM))

    def read() -> None:
        for _ in range(5000):
            assert len(listed(items, "v/", "", None)) == len(lasting)

    async def change() -> None:
        reader = asyncio.get_running_loop().run_in_executor(None, read)
        while not reader.done():
            for number in range(200):
                items.put(f"lock/{number % 7}", ITEM)
                items.remove(f"lock/{(number + 3) % 7}")
                listed(items, "lock/", "", None)
            await asyncio.sleep(0)
        await reader

    interval = sys.getswitchinterval()
    sys.setswitchinterval(1e-6)
    try:
        asyncio.run(change())
    finally:
        sys.setswitchinterval(interval)
    items.check()
