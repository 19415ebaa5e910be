"""After a long outage, a receiver gets the missed events in order or the exact number that were
lost.

This also holds across leader changes.
"""

import asyncio
from typing import Any

import pytest
from aiohttp import web
from aiohttp.test_utils import RawTestServer
from memory_store import MemoryStore
from waiting import until

from bench.simulation.memberships import KnownPool
from gd2raft.core import events, model
from gd2raft.core.kv import Commit, Put
from gd2raft.core.monitoring.events import webhooks
from gd2raft.core.monitoring.operations.checks import of_webhooks
from gd2raft.observe.events import delivery

KEPT = 10


class Scene:
    """A leader, and a receiver that `refuses`, `rejects` or `hangs` until it is `back`."""

    def __init__(self, absence: str) -> None:
        self.absence = absence
        self.pool = KnownPool("p", MemoryStore())
        self.leader = delivery.Delivery(self.pool)
        self.back = asyncio.Event()
        self.taken: list[dict[str, Any]] = []
        self.asked = self.made = 0

    async def receive(self, request: web.BaseRequest) -> web.Response:
        body = await request.json()
        self.asked += 1
        if self.absence == "refuses" and not self.back.is_set():
            return web.Response(status=503)
        if self.absence == "rejects" and not self.back.is_set():
            return web.Response(status=404)
        await self.back.wait()
        self.taken.append(body)
        return web.Response()

    def health(self) -> str:
        return "".join(found.what for found in of_webhooks(self.pool.view()))

    async def put(self, key: str, record: model.Record) -> None:
        await self.pool.store.commit(Commit(put=(Put(key, model.dump(record)),)), timeout_s=5)
        self.leader.wake()

    async def happen(self, count: int) -> None:
        for _ in range(count):
            await self.put(f"{model.EVENTS}{self.made}", events.Event(name=str(self.made), at=1.0))
            self.made += 1
        await until(lambda: self.asked and len(self.pool.store.list(model.EVENTS)) <= KEPT)


@pytest.mark.parametrize(
    ("absence", "new_leader", "first"),
    [
        ("refuses", False, ["53 gone"]),
        ("refuses", True, ["53 gone"]),
        ("hangs", False, ["0", "52 gone"]),
    ],
)
def test_every_event_is_delivered_or_counted_once(
    monkeypatch: pytest.MonkeyPatch, absence: str, new_leader: bool, first: list[str]
) -> None:
    monkeypatch.setattr(events, "KEPT", KEPT)
    monkeypatch.setattr(events, "SLACK", 0)
    for name in ("FORGET_S", "RETRY_S", "RETRY_S_MAX", "FAILING_S", "SAVE_S"):
        monkeypatch.setattr(delivery, name, 0.01)

    async def play() -> list[dict[str, Any]]:
        scene = Scene(absence)
        async with RawTestServer(scene.receive) as server:
            url = str(server.make_url("/"))
            await scene.put(webhooks.WEBHOOKS + url, webhooks.Webhook(url=url))
            scene.leader.start()
            await scene.happen(3)
            await scene.happen(30)
            if new_leader:
                await scene.leader.close()
                scene.leader, scene.asked = delivery.Delivery(scene.pool), 0
                scene.leader.start()
                await until(lambda: scene.asked)
            await scene.happen(30)
            asked = scene.asked  # a request in transit still has the old count
            await until(lambda: absence == "hangs" or scene.asked > asked + 1)
            if absence == "refuses":
                await until(lambda: "HTTP 503" in scene.health())
            scene.back.set()
            await until(lambda: not scene.health())
            await until(lambda: scene.taken and scene.taken[-1]["event"] == "62")
            await scene.leader.close()
        return scene.taken

    taken = asyncio.run(play())
    delivered = [f"{b['message']['count']} gone" if b["message"] else b["event"] for b in taken]
    assert delivered == [*first, *map(str, range(53, 63))]
    assert [body["id"] for body in taken] == sorted({body["id"] for body in taken})


def test_a_repaired_receiver_stops_failing_without_another_event(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    for name in ("RETRY_S_MAX", "SAVE_S"):
        monkeypatch.setattr(delivery, name, 0.01)
    monkeypatch.setattr(delivery, "FAILING_S", 0.0)

    async def play() -> list[dict[str, Any]]:
        scene = Scene("rejects")
        async with RawTestServer(scene.receive) as server:
            url = str(server.make_url("/"))
            await scene.put(webhooks.WEBHOOKS + url, webhooks.Webhook(url=url))
            scene.leader.start()
            await scene.happen(2)
            await until(lambda: "HTTP 404" in scene.health() and scene.asked > 4)
            scene.back.set()
            await until(lambda: not scene.health())
            await scene.leader.close()
        return scene.taken

    assert [body["message"] for body in asyncio.run(play())] == [{"count": "2"}]
