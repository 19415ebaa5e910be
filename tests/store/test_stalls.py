"""Simulated voters keep their leader through a stall that they share, and only through that."""

import asyncio
from collections.abc import Awaitable, Callable

import pytest

from bench.simulation.store import sim
from bench.simulation.store.simworld import SETTINGS
from gd2raft.core.kv import Commit, Put
from gd2raft.store.raft.raft_store import RaftStore

STALL_S = 3 * SETTINGS.election_max_s
CHANGE = Commit(put=(Put("key", b"value"),))


class Calm(sim.Sim):
    """Three voters with correct clocks, and no fault but that of the scene."""

    clock_rates = (1.0,)

    def __init__(self, scene: Callable[[Calm, RaftStore], Awaitable[None]]) -> None:
        super().__init__(1)
        self._scene = scene

    async def run(self) -> None:
        await self.form()
        leader = self.leader()
        assert leader is not None
        await leader.commit(CHANGE, timeout_s=5)
        await self._scene(self, leader)
        self.check_peers()


@pytest.mark.parametrize("blocked", ["abc", "a", "bc", "ab", ""])
def test_the_leader_stays_through_a_stall_of_all_disks_whichever_processes_it_blocks(
    blocked: str,
) -> None:
    async def scene(pool: Calm, leader: RaftStore) -> None:
        for _ in range(2):
            change = asyncio.ensure_future(leader.commit(CHANGE, timeout_s=3 * STALL_S))
            await asyncio.sleep(0)
            await pool.stall("abc", blocked, STALL_S)
            assert not change.done()
            await asyncio.sleep(STALL_S)
            assert list(pool.leaders.values()) == ["a"] and change.result().outcome == "done"

    sim.live(Calm(scene))


def test_a_leader_that_stalls_alone_is_replaced_during_its_stall() -> None:
    async def scene(pool: Calm, leader: RaftStore) -> None:
        await pool.stall("a", "a", STALL_S)
        assert pool.leader() not in (None, leader) and not leader.leads()

    sim.live(Calm(scene))


def test_a_leader_that_was_cut_off_during_a_shared_stall_is_replaced_after_it() -> None:
    async def scene(pool: Calm, leader: RaftStore) -> None:
        pool.cut = {("a", "b"), ("b", "a"), ("a", "c"), ("c", "a")}
        await pool.stall("abc", "ab", STALL_S)
        await asyncio.sleep(STALL_S)
        assert pool.leader() not in (None, leader) and not leader.leads()

    sim.live(Calm(scene))
