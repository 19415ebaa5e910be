"""The pool records why the heartbeat's request fails."""

import asyncio
from types import SimpleNamespace

from kit.receivers import web_server
from memory_store import MemoryStore

from gd2raft.core import model
from gd2raft.core.kv import Commit, Put
from gd2raft.features.alerts import heartbeat, records


def test_a_failing_heartbeat_shows_its_latest_cause_and_its_first_time() -> None:
    store = MemoryStore()

    async def health():
        return SimpleNamespace(healthy=True)

    context = SimpleNamespace(store=store, health=health, view=lambda: model.View(store))

    async def beat_three_times(web):
        record = model.dump(records.Heartbeat(url=f"http://{web.address}/"))
        await store.commit(Commit(put=(Put(records.HEARTBEAT, record),)), timeout_s=5)
        found = []
        for web.status in (404, 503, 200):
            await heartbeat.beat(context)
            found.append(records.missed_beat(context.view()))
        return found

    with web_server() as web:
        first, second, third = asyncio.run(beat_three_times(web))
    assert "404" in first.error and "503" in second.error
    assert second.since == first.since
    assert third is None
