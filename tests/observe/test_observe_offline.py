"""A former leader's record that a peer is offline is committed after that peer has returned."""

import asyncio

import pytest
from memory_store import MemoryStore
from waiting import until

from bench.simulation.memberships import KnownPool
from gd2raft.core import events
from gd2raft.core.monitoring import conditions
from gd2raft.observe.events.notebook import Notebook
from gd2raft.observe.pool_watch import PoolWatch

pytestmark = pytest.mark.fast


def test_the_new_leader_reports_that_the_peer_is_online() -> None:
    async def play() -> None:
        pool = KnownPool("new", MemoryStore(), peers=frozenset({"new", "back"}))
        former, notebook = Notebook(pool), Notebook(pool)
        watch = PoolWatch(pool, notebook, lambda: None)

        def names() -> list[str]:
            return [each.event.name for each in events.listed(pool.view())]

        for part in (former, notebook, watch):
            part.start()
        await until(names)
        offline = conditions.Condition(code="PEER_OFFLINE", name="back")
        former.conditions(conditions.POOL, [offline], set())
        await until(lambda: "PEER_DISCONNECT" in names())
        watch.changed()
        await until(lambda: names() == ["LEADER_CHANGED", "PEER_DISCONNECT", "PEER_CONNECT"])
        assert not conditions.stored(pool.view(), conditions.POOL).found
        for part in (former, notebook, watch):
            await part.close()

    asyncio.run(play())
