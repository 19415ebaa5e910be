"""Server quorum stops and starts bricks at the right time. The clock is virtual."""

from __future__ import annotations

import asyncio
import math
from collections.abc import Awaitable, Callable
from collections.abc import Set as AbstractSet
from types import SimpleNamespace

import pytest
from pool_kit import Pool, peer_id

from gd2raft.core.pool.server_quorum import GRACE_S, TYPE
from gd2raft.gluster.server_quorum import ServerQuorum
from gd2raft.tasks import loop_time
from tests.store.simworld import SimLoop

pytestmark = pytest.mark.fast

CLIENTS_GIVE_UP_S = 30.0


class Site:
    """The first of three peers. The test says which daemons and which machines answer it."""

    def __init__(self) -> None:
        pool = Pool(3)
        self.volume = pool.volume("v", "node1:/b/v", options={TYPE: "server"})
        self.daemons: set[str] = set()
        self.machines: set[str] = set()
        self._watched: AbstractSet[str] = frozenset()
        self._answered_at: dict[str, float] = {}
        membership = SimpleNamespace(
            peer_id=peer_id(1),
            view=pool.view,
            online=lambda: frozenset({peer_id(1)}),
            store=SimpleNamespace(status=lambda: SimpleNamespace(quorum=False)),
        )
        self.quorum = ServerQuorum(
            membership=membership, running=lambda path: True, links=self, on_change=self.decide
        )

    def decide(self) -> None:
        self.quorum.decide([self.volume])

    def watch(self, peer_ids: AbstractSet[str]) -> None:
        self._watched = peer_ids

    def connected(self) -> frozenset[str]:
        return frozenset(self.machines & self._watched)

    async def ping(self, peer: str) -> bool:
        if peer in self.daemons:
            self._answered_at[peer] = loop_time()
        return peer in self.daemons

    def answered_at(self, peer: str) -> float:
        return self._answered_at.get(peer, -math.inf)

    async def serves_after(self, seconds: float) -> bool:
        await asyncio.sleep(seconds)
        return not self.quorum.stopped


def play(scene: Callable[[Site], Awaitable[None]]) -> None:
    async def main() -> None:
        site = Site()
        site.decide()
        site.quorum.start()
        try:
            await scene(site)
        finally:
            await site.quorum.close()

    loop = SimLoop()
    try:
        loop.run_until_complete(main())
    finally:
        loop.close()


@pytest.mark.parametrize("evidence", ["daemons", "machines"])
def test_a_peer_counts_only_while_it_answers(evidence: str) -> None:
    async def scene(site: Site) -> None:
        answering = getattr(site, evidence)
        answering.add(peer_id(2))
        assert await site.serves_after(100)
        answering.clear()
        assert await site.serves_after(GRACE_S - 1)
        assert not await site.serves_after(CLIENTS_GIVE_UP_S - GRACE_S)
        assert "reaches 1 of 3 peers and needs 2" in site.quorum.problem()
        answering.add(peer_id(3))
        assert await site.serves_after(2)

    play(scene)


def test_breaks_that_are_shorter_than_the_grace_period_do_not_add_up() -> None:
    async def scene(site: Site) -> None:
        for _ in range(3):
            site.daemons.add(peer_id(2))
            await asyncio.sleep(3)
            site.daemons.clear()
            assert await site.serves_after(21)

    play(scene)
