"""Simulated pools whose disks are slow, hang, or fail a flush and keep its pages in the cache.

The faults come one at a time, with the daemon's own timeouts. Besides the checks of sim.py, a
majority with working disks must commit a write during each fault.
`python -m bench.simulation.store.simdisks SEED` replays a run with a trace.
"""

import asyncio
import math
import sys
from collections.abc import Sequence

from bench.simulation.store import sim
from bench.simulation.store.simworld import Peer
from gd2raft.store.raft.settings import Settings

FAULTS_PER_RUN = 3
FLUSHES_S = (1.0, 2.0, 5.0)
REPLACED_S = 10.0
"""A leader whose disk hangs must be replaced within this time."""
FLUSHES_TO_COMMIT_MAX = 16
"""A start takes four flushes, an election three, and the first commit of a session two. The rest
allows for a second election after a split vote.
"""


class DiskSim(sim.Sim):
    """See the module's docstring."""

    clock_rates = (1.0,)

    def __init__(self, seed: int, *, peers: int = 3, trace: bool = False) -> None:
        super().__init__(seed, peers=peers, duration_s=math.inf, trace=trace)
        self.settings = Settings(compact_entries=40, keep_entries=10)
        self.loop.rounds_max *= 4

    def work(self) -> list[asyncio.Task[None]]:
        return [self.loop.create_task(self.faults()), self.loop.create_task(self.client(0))]

    async def faults(self) -> None:
        kinds = [self.crawl, self.hang, self.keep_failed_pages]
        for _ in range(FAULTS_PER_RUN):
            await self.calm()
            await self.rng.choice(kinds)()
        self.duration_s = self.loop.now

    async def calm(self) -> None:
        """Wait until the previous fault has no more effects."""
        await asyncio.sleep(max(FLUSHES_S) * 2)
        await self.require_commit(list(self.peers.values()), REPLACED_S, "without a fault")

    async def require_commit(self, among: Sequence[Peer], within_s: float, when: str) -> None:
        began = self.loop.now
        while True:
            peer = self.rng.choice(among)
            before = self.acked_revision
            if peer.store is not None:
                await self.as_of(peer, self.write(peer, peer.store, f"due.{len(self.writes)}"))
            assert self.loop.now - began <= within_s, (
                f"no write succeeds within {within_s} s {when}: {self.states()}"
            )
            if self._succeeded_since(began) and self.acked_revision > before:
                return
            await asyncio.sleep(0.1)

    def _succeeded_since(self, moment: float) -> bool:
        return any(write.outcome == "done" and write.invoked >= moment for write in self.writes)

    def leading_peer(self) -> Peer:
        leader = self.leader()
        assert leader is not None, f"the pool has no leader: {self.states()}"
        return self.peers[leader.peer]

    async def crawl(self) -> None:
        """Make every flush of some or all disks take seconds, and restart the leader or all peers."""
        everyone = list(self.peers.values())
        slow = self.rng.sample(everyone, self.rng.choice([1, 2, len(everyone), len(everyone)]))
        restarted = self.rng.choice([[self.leading_peer()], everyone])
        await self.restart_on_slow_disks(slow, restarted, self.rng.choice(FLUSHES_S))

    async def restart_on_slow_disks(
        self, slow: Sequence[Peer], restarted: Sequence[Peer], flush_s: float
    ) -> None:
        when = f"while flushes take {flush_s} s on {[peer.name for peer in slow]}"
        self.trace(when)
        for peer in restarted:
            self.crash(peer)
        for peer in slow:
            peer.disk.flush_s = flush_s
        starting = asyncio.gather(*map(self.start, restarted))
        within_s = REPLACED_S + FLUSHES_TO_COMMIT_MAX * flush_s
        await self.require_commit(list(self.peers.values()), within_s, when)
        for peer in slow:
            peer.disk.flush_s = 0.0
        await starting

    async def hang(self) -> None:
        """Let the disks of a minority of the voters hang. Usually the leader is one of them."""
        leader = self.leading_peer()
        assert leader.store is not None
        voters = [self.peers[name] for name in leader.store.status().voters]
        hung = self.rng.sample(voters, (len(voters) - 1) // 2)
        if leader not in hung and self.rng.random() < 0.7:
            hung[0] = leader
        await self.hang_disks(hung)

    async def hang_disks(self, hung: Sequence[Peer]) -> None:
        when = f"while the disks of {[peer.name for peer in hung]} hang"
        self.trace(when)
        resumes_at = self.loop.now + REPLACED_S + 1
        for peer in hung:
            peer.disk.stalled_until = resumes_at
        working = [peer for peer in self.peers.values() if peer not in hung]
        await self.require_commit(working, REPLACED_S, when)
        await asyncio.sleep(resumes_at - self.loop.now)

    async def keep_failed_pages(self) -> None:
        await self.fail_a_flush(self.rng.choice(list(self.peers.values())))

    async def fail_a_flush(self, peer: Peer) -> None:
        """Fail a flush, restart the daemon, commit more, and only then reboot its machine."""
        self.trace(f"a flush of {peer.name} fails, and its pages stay in the cache")
        everyone = list(self.peers.values())
        peer.disk.keeps_cache = True
        peer.disk.fail_sync = True
        await asyncio.sleep(2)
        self.crash(peer)  # A peer that had nothing to flush is still running.
        peer.disk.fail_sync = False
        peer.broken = False
        await self.start(peer)
        await self.require_commit([peer], REPLACED_S, "after a failed flush")
        self.crash(peer)
        await self.start(peer)
        await self.require_commit(everyone, REPLACED_S, "after the reboot")


def run(seed: int, *, peers: int = 3, trace: bool = False) -> DiskSim:
    """Simulate one pool. Raises AssertionError with the seed if a check fails."""
    pool = DiskSim(seed, peers=peers, trace=trace)
    sim.live(pool)
    return pool


def peers_of(seed: int) -> int:
    return 5 if seed % 3 == 0 else 3


if __name__ == "__main__":
    finished = run(int(sys.argv[1]), peers=peers_of(int(sys.argv[1])), trace=True)
    print(f"clean: {len(finished.writes)} writes, {len(finished.leaders)} leaders")
