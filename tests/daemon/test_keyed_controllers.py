"""The runner keeps the promises that `KeyedController` makes."""

import asyncio
import json
from typing import Any

import pytest
from memory_store import MemoryStore
from running_controllers import ControllerHost, settle
from waiting import until

from gd2raft import tasks
from gd2raft.core.plan import Unavailable
from gd2raft.extension.controller import Key, KeyedController

pytestmark = pytest.mark.fast


class Things(ControllerHost):
    """Each record lists its parts, and the name of a part says what its call does."""

    def __init__(self, **fields: Any) -> None:
        super().__init__("p1", MemoryStore())
        self.read, self.hidden = set[str](), set[str]()
        self.calls, self.cancelled, self.forgotten = list[str](), list[str](), list[str]()
        self.controller = KeyedController(
            name="things",
            keys=self.keys,
            reconcile=self.reconcile,
            watches=("things/",),
            forget=lambda _, key: self.forgotten.append(str(key)),
            **fields,
        )

    async def put(self, **things: str | None) -> None:
        await self.write({f"things/{n}": p and {"parts": p.split()} for n, p in things.items()})

    def keys(self, context: object, name: str) -> list[Key]:
        self.read.add(name)
        item = self.store.get(f"things/{name}")
        parts = json.loads(item.value)["parts"] if item else ()
        return [Key(name, part) for part in parts if part not in self.hidden]

    async def reconcile(self, context: object, key: Key) -> float | None:
        self.calls.append(str(key))
        if error := {"raises": OSError(), "no-quorum": Unavailable("no quorum")}.get(key.part):
            raise error
        if key.part.startswith("hangs"):
            try:
                await asyncio.Event().wait()
            finally:
                self.cancelled.append(str(key))
        return 0.001 if key.part == "polls" else None


def test_one_change_among_a_thousand_keys_causes_one_call() -> None:
    async def body() -> None:
        things = Things()
        await things.put(**{f"t{number}": "works" for number in range(1000)})
        async with things.running(things.controller):
            await until(lambda: len(things.calls) == 1000 and len(asyncio.all_tasks()) == 3)
            things.read.clear()
            await things.put(t7="works")
            assert (things.calls[1000:], things.read) == (["t7: works"], {"t7"})

    asyncio.run(body())


def test_a_key_or_record_that_fails_is_named_and_delays_no_other() -> None:
    async def body() -> None:
        things = Things()
        await things.write({"things/a": {}})
        await things.put(b="hangs raises no-quorum works", c="works")
        async with things.running(things.controller):
            assert things.calls[-2:] == ["b: works", "c: works"]
            failing = list(map(str, tasks.failures()))
            assert failing == ["things for a (KeyError)", "things for b: raises (OSError)"]
        assert tasks.failures() == []

    asyncio.run(body())


def test_only_a_key_that_disappears_is_cancelled_and_forgotten() -> None:
    async def body() -> None:
        things = Things()
        async with things.running(things.controller):
            await things.put(a="hangs-1 hangs-2")
            await things.put(a="hangs-2")
            assert things.cancelled == things.forgotten == ["a: hangs-1"]
            await things.put(a=None)
            assert things.calls == things.cancelled == things.forgotten
            assert len(things.calls) == 2

    asyncio.run(body())


def test_a_key_that_polls_lets_the_other_keys_of_its_subject_follow_unstored_facts() -> None:
    async def body() -> None:
        things = Things()
        await things.put(a="polls hangs")
        async with things.running(things.controller):
            things.hidden = {"hangs"}
            await until(lambda: things.cancelled == ["a: hangs"])
            things.hidden = {"polls"}
            await until(lambda: things.calls.count("a: hangs") == 2)
            assert things.forgotten == ["a: hangs", "a: polls"]

    asyncio.run(body())


def test_a_new_leader_picks_up_the_changes_that_it_did_not_watch() -> None:
    async def body() -> None:
        things = Things(leader_only=True)
        await things.put(a="hangs")
        async with things.running(things.controller) as runner:
            things.leader = False
            runner.role_changed()
            await settle()
            await things.put(a=None, b="works")
            assert things.calls == things.cancelled == things.forgotten == ["a: hangs"]
            things.leader = True
            runner.role_changed()
            await until(lambda: things.calls == ["a: hangs", "b: works"])

    asyncio.run(body())
