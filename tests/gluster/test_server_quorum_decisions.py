"""Server quorum stops and starts bricks at the right time. The clock is virtual."""

import asyncio
import math
from collections.abc import Awaitable, Callable
from collections.abc import Set as AbstractSet
from types import SimpleNamespace

import msgspec
import pytest
from pool_kit import Pool, peer_id

from bench.simulation.store.simworld import SimLoop
from gd2raft import timeouts
from gd2raft.core import model
from gd2raft.core.glusterd import takeover
from gd2raft.core.pool.server_quorum import GRACE_S, RATIO, RECONNECT_S, TYPE
from gd2raft.gluster.server_quorum import ELECTION_S, HELD_MAX, PINGS_PER_S, ServerQuorum
from gd2raft.tasks import loop_time

pytestmark = pytest.mark.fast

CLIENTS_GIVE_UP_S = 30.0


class Site:
    """The first peer of a pool. The test says which daemons and which machines answer it."""

    def __init__(self, peers: int, reported: int) -> None:
        self.pool = pool = Pool(peers)
        self.reported = {peer_id(number + 1) for number in range(reported)}
        """The peers that the leader last reported as online."""
        self.has_leader = reported > 1
        self.is_brick_running = True
        self.pings = 0
        self.decisions = 0
        self.volume = pool.volume("v", "node1:/b/v", options={TYPE: "server"})
        self.daemons: set[str] = set()
        self.machines: set[str] = set()
        self._watched: AbstractSet[str] = frozenset()
        self._answered_at: dict[str, float] = {}
        membership = SimpleNamespace(
            peer_id=peer_id(1),
            view=pool.view,
            online=lambda: frozenset(self.reported),
            store=SimpleNamespace(status=lambda: SimpleNamespace(quorum=self.has_leader)),
        )
        self.quorum = ServerQuorum(
            membership=membership,
            running=lambda path: self.is_brick_running,
            links=self,
            on_change=self.decide,
        )

    def decide(self) -> None:
        self.decisions += 1
        self.quorum.decide([self.volume])

    def watch(self, peer_ids: AbstractSet[str]) -> None:
        self._watched = peer_ids

    def connected(self) -> frozenset[str]:
        return frozenset(self.machines & self._watched)

    async def ping(self, peer: str) -> bool:
        self.pings += 1
        if peer in self.daemons:
            self._answered_at[peer] = loop_time()
        return peer in self.daemons

    def answered_at(self, peer: str) -> float:
        return self._answered_at.get(peer, -math.inf)

    async def serves_after(self, seconds: float) -> bool:
        await asyncio.sleep(seconds)
        return not self.quorum.stopped

    def lets_brick_run(self) -> bool:
        return self.quorum.lets(self.volume, next(iter(self.volume.bricks())))

    def stall(self, seconds: float) -> None:
        asyncio.get_running_loop().now += seconds


def play(scene: Callable[[Site], Awaitable[None]], peers: int = 3, reported: int = 1) -> None:
    async def main() -> None:
        site = Site(peers, reported)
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


def test_a_new_daemon_leaves_bricks_as_they_are_until_it_knows() -> None:
    async def scene(site: Site) -> None:
        assert await site.serves_after(GRACE_S - 2) and not site.quorum.problem()
        assert site.lets_brick_run()
        site.is_brick_running = False
        assert not site.lets_brick_run()
        site.is_brick_running = True
        assert not await site.serves_after(4) and not site.lets_brick_run()
        site.is_brick_running = False
        site.machines.add(peer_id(2))
        assert await site.serves_after(2) and site.lets_brick_run()

    play(scene)


def test_the_leaders_report_starts_the_bricks_but_does_not_keep_them_running() -> None:
    async def scene(site: Site) -> None:
        site.is_brick_running = False
        assert site.lets_brick_run()
        assert not await site.serves_after(CLIENTS_GIVE_UP_S)

    play(scene, reported=3)


def test_only_this_peers_bricks_of_volumes_with_server_quorum_stop() -> None:
    async def scene(site: Site) -> None:
        shared = site.pool.volume("s", "node1:/b/s1", "node2:/b/s2", options={TYPE: "server"})
        plain = site.pool.volume("p", "node1:/b/p")
        await asyncio.sleep(CLIENTS_GIVE_UP_S)
        site.quorum.decide([shared, plain])
        assert site.quorum.stopped == {"/b/s1"} and site.quorum.problem().endswith("bricks of s")
        assert site.quorum.lets(plain, next(iter(plain.bricks())))

    play(scene)


def test_turning_the_option_off_frees_the_bricks_and_ends_all_traffic() -> None:
    async def scene(site: Site) -> None:
        assert not await site.serves_after(CLIENTS_GIVE_UP_S + 0.2)
        site.volume = msgspec.structs.replace(site.volume, options={})
        site.decide()
        pings = site.pings
        assert await site.serves_after(10) and not site.quorum.problem()
        site.machines.add(peer_id(2))
        assert site.pings == pings and not site.connected()

    play(scene)


def test_the_ratio_decides_and_only_members_count() -> None:
    async def scene(site: Site) -> None:
        site.machines |= {peer_id(2), peer_id(3), peer_id(4)}
        assert await site.serves_after(CLIENTS_GIVE_UP_S)
        site.pool.store(model.GLOBAL_OPTIONS, model.GlobalOptions(options={RATIO: "90"}))
        site.connected = lambda: frozenset({*site.machines, "a detached peer"})
        assert not await site.serves_after(CLIENTS_GIVE_UP_S)
        assert "reaches 4 of 5 peers and needs 5" in site.quorum.problem()

    play(scene, peers=5)


def test_nothing_is_counted_while_a_peer_still_runs_glusterd() -> None:
    async def scene(site: Site) -> None:
        site.pool.store(takeover.KEY, takeover.Takeover(glusterds=(peer_id(2),)))
        assert await site.serves_after(100)
        site.pool.store(takeover.KEY, takeover.Takeover())
        assert not await site.serves_after(CLIENTS_GIVE_UP_S)

    play(scene)


def test_a_daemon_that_was_stalled_gets_time_to_reconnect() -> None:
    async def scene(site: Site) -> None:
        site.machines.add(peer_id(2))
        await asyncio.sleep(3)
        site.machines.clear()
        await asyncio.sleep(3)
        site.stall(100)
        assert await site.serves_after(RECONNECT_S - 1)
        assert not await site.serves_after(3)

    play(scene)


def test_no_peer_is_pinged_while_enough_machines_hold_a_connection() -> None:
    async def scene(site: Site) -> None:
        site.machines.add(peer_id(2))
        assert await site.serves_after(100) and not site.pings
        site.machines.clear()
        site.daemons |= {peer_id(2), peer_id(3)}
        assert await site.serves_after(100) and site.pings < 110

    play(scene)


@pytest.mark.parametrize("multiplier", [1, 5])
def test_a_large_pool_relies_on_the_leader_unless_its_leases_are_long(
    monkeypatch: pytest.MonkeyPatch, multiplier: int
) -> None:
    async def scene(site: Site) -> None:
        assert await site.serves_after(CLIENTS_GIVE_UP_S + 5) == (multiplier == 1)
        assert bool(site.pings) == (multiplier > 1)
        site.has_leader = False
        assert not await site.serves_after(CLIENTS_GIVE_UP_S)

    monkeypatch.setattr(timeouts, "_multiplier", multiplier)
    play(scene, peers=HELD_MAX + 8, reported=HELD_MAX + 8)


def test_a_large_pool_waits_for_each_election_before_it_pings_and_holds_connections() -> None:
    async def scene(site: Site) -> None:
        site.daemons |= site.reported
        for _ in range(2):
            site.has_leader = True
            await asyncio.sleep(10)
            site.has_leader = False
            site.pings = 0
            assert await site.serves_after(ELECTION_S - 0.5) and not site.pings
            assert await site.serves_after(CLIENTS_GIVE_UP_S) and site.pings
        site.machines |= site.reported
        site.daemons.clear()
        assert await site.serves_after(CLIENTS_GIVE_UP_S) and len(site.connected()) <= HELD_MAX

    play(scene, peers=HELD_MAX + 8, reported=HELD_MAX + 8)


def test_a_large_pool_without_a_leader_pings_at_a_limited_rate_and_wakes_nobody() -> None:
    async def scene(site: Site) -> None:
        site.has_leader = False
        site.daemons |= site.reported
        await asyncio.sleep(10)
        site.pings = 0
        site.decisions = 0
        assert await site.serves_after(CLIENTS_GIVE_UP_S)
        assert site.pings < 1.2 * PINGS_PER_S * CLIENTS_GIVE_UP_S and not site.decisions

    play(scene, peers=4 * PINGS_PER_S, reported=4 * PINGS_PER_S)
