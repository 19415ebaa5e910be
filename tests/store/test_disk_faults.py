"""Simulated pools with the default timeouts on disks that are slow, hang, or fail a flush."""

import asyncio
from collections.abc import Awaitable, Callable

import pytest
from searches import LONG

from bench.simulation.store import sim, simdisks
from bench.simulation.store.simdisks import REPLACED_S, DiskSim
from gd2raft.core.kv import Commit, Put
from gd2raft.store.raft.raft_store import RaftStore

CHANGE = Commit(put=(Put("key", b"value"),))


def play(scene: Callable[[DiskSim], Awaitable[None]], peers: int = 3, voters: int = 3) -> None:
    """Run the scene in a pool that `a` leads, without any other fault."""

    class Scripted(DiskSim):
        async def run(self) -> None:
            for peer in self.peers.values():
                await self.start(peer)
                start = peer.store.bootstrap if peer.name == "a" else peer.store.reset_to_learner
                await start(sim.POOL)
            feed = self.loop.create_task(self.feed())
            for name in list(self.peers)[1:voters]:
                await store(self, "a").add_voter(name, 10)
            await store(self, "a").commit(CHANGE, timeout_s=5)
            await asyncio.sleep(1)
            await scene(self)
            self.check_peers()
            feed.cancel()

    sim.live(Scripted(1, peers=peers))


def store(pool: DiskSim, name: str) -> RaftStore:
    found = pool.peers[name].store
    assert found is not None
    return found


@pytest.mark.parametrize("seed", range(40) if LONG else [1])
def test_a_majority_with_working_disks_makes_progress(seed: int) -> None:
    assert simdisks.run(seed, peers=simdisks.peers_of(seed)).committed


@pytest.mark.parametrize(
    ("peers", "voters", "slow", "restarted"),
    [
        (3, 3, "abc", "a"),
        (3, 3, "abc", "abc"),
        (3, 3, "bc", "a"),
        (2, 1, "ab", "ab"),
        (1, 1, "a", "a"),
    ],
)
def test_a_leader_is_elected_and_stays_with_flushes_of_five_seconds(
    peers: int, voters: int, slow: str, restarted: str
) -> None:
    async def scene(pool: DiskSim) -> None:
        for name in restarted:
            pool.crash(pool.peers[name])
        for name in slow:
            pool.peers[name].disk.flush_s = 5.0
        await asyncio.gather(*(pool.start(pool.peers[name]) for name in restarted))
        await asyncio.sleep(25)  # This allows for one split vote.
        leader = pool.leader()
        assert leader is not None and leader.term <= 3
        term = leader.term
        for _ in range(3):
            await leader.commit(CHANGE, timeout_s=20)
        assert leader.leads() and leader.term == term
        assert store(pool, slow[0]).pace.slow_flush_s == pytest.approx(5.0, abs=0.2)

    play(scene, peers, voters)


def test_a_commit_waits_longer_on_a_slow_disk_and_only_while_it_is_slow() -> None:
    async def scene(pool: DiskSim) -> None:
        pool.peers["a"].disk.flush_s = 5.0
        for timeout_s in (10, 10, 1):
            await store(pool, "a").commit(CHANGE, timeout_s=timeout_s)
        pool.peers["a"].disk.flush_s = 0.0
        await store(pool, "a").commit(CHANGE, timeout_s=1)
        assert store(pool, "a").commit_timeout_s(1) == 1

    play(scene, 1, 1)


@pytest.mark.parametrize("first_write", ["a change", "a new voter"])
def test_a_leader_whose_disk_hangs_is_replaced(first_write: str) -> None:
    async def scene(pool: DiskSim) -> None:
        pool.peers["a"].disk.stalled_until = pool.loop.now + 60
        if first_write == "a new voter":
            pool.loop.create_task(pool._quietly(store(pool, "a").add_voter("d", 3)))
            await asyncio.sleep(1)
        await store(pool, "b").commit(CHANGE, timeout_s=REPLACED_S)
        hanging = [name for name in pool.peers if store(pool, name).status().disk_hangs]
        assert hanging == ["a"] and not store(pool, "a").leads()
        await asyncio.sleep(60)
        assert store(pool, "a").revision == store(pool, "b").revision
        assert not store(pool, "a").status().disk_hangs and len(pool.leaders) == 2

    play(scene, peers=4)


@pytest.mark.parametrize(
    ("peers", "voters", "hung"), [(1, 1, "a"), (2, 1, "a"), (3, 3, "ab"), (3, 3, "abc")]
)
def test_a_leader_stays_if_no_other_could_commit_and_its_open_change_is_visible(
    peers: int, voters: int, hung: str
) -> None:
    async def scene(pool: DiskSim) -> None:
        leader = store(pool, "a")
        for name in hung:
            resumes_in_s = 30.5 if name == "a" else 30
            pool.peers[name].disk.stalled_until = pool.loop.now + resumes_in_s
        change = asyncio.ensure_future(leader.commit(CHANGE, timeout_s=60))
        await asyncio.sleep(20)
        assert leader.status().disk_hangs and leader.unapplied_puts() == list(CHANGE.put)
        await change
        assert leader.unapplied_puts() == [] and len(pool.leaders) == 1

    play(scene, peers, voters)


@pytest.mark.parametrize("peers", [1, 3])
def test_the_log_survives_a_reboot_after_a_failed_flush(peers: int) -> None:
    async def scene(pool: DiskSim) -> None:
        failing = pool.loop.create_task(pool.fail_a_flush(pool.peers["a"]))
        await asyncio.sleep(0)
        await pool.as_of(pool.peers["a"], pool.write(pool.peers["a"], store(pool, "a"), "lost"))
        assert pool.peers["a"].broken
        await failing

    play(scene, peers, peers)


def test_a_voter_that_starts_on_a_full_disk_promises_nothing_until_it_has_space() -> None:
    async def scene(pool: DiskSim) -> None:
        for name in "bc":
            pool.crash(pool.peers[name])
        pool.peers["b"].disk.space = 100  # Enough for a vote, but not for a copy of the log.
        await pool.start(pool.peers["b"])
        await asyncio.sleep(10)
        assert store(pool, "b").status().disk_full and pool.leader() is None
        pool.peers["b"].disk.space = None
        await pool.require_commit([pool.peers["b"]], REPLACED_S, "with space")

    play(scene)


@pytest.mark.parametrize(("voters", "restarts"), [(4, False), (4, True), (6, False)])
def test_a_voter_that_alone_has_its_removal_leads_until_that_is_committed(
    voters: int, restarts: bool
) -> None:
    async def scene(pool: DiskSim) -> None:
        pool.cut = {("a", other) for other in pool.peers if other != "d"}
        pool.loop.create_task(pool._quietly(store(pool, "a").remove_voter("d", 1)))
        await asyncio.sleep(0.5)
        assert "d" not in store(pool, "d").status().voters
        for name in {"a", "f"} & set(pool.peers):
            pool.crash(pool.peers[name])
        if restarts:
            pool.crash(pool.peers["d"])
            await pool.start(pool.peers["d"])
        await pool.require_commit([pool.peers["b"]], REPLACED_S, "after the removal")
        await asyncio.sleep(2)
        assert "d" not in store(pool, "b").status().voters and not store(pool, "d").is_voter

    play(scene, voters, voters)


def test_a_pool_at_rest_writes_nothing() -> None:
    async def scene(pool: DiskSim) -> None:
        def contents() -> list[bytes | None]:
            return [peer.disk.read("raft.wal") for peer in pool.peers.values()]

        await asyncio.sleep(2 * pool.settings.learner_write_s)
        before = contents()
        await asyncio.sleep(60)
        assert contents() == before

    play(scene, peers=4)
