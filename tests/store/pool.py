"""A test pool with real files and an in-memory network, which uses calls in place of sockets."""

import asyncio
import contextlib
from pathlib import Path

from bench.simulation.store.simworld import forwarded
from gd2raft.core.kv import Commit, Result
from gd2raft.store.interface import StoreError
from gd2raft.store.raft.disk import RealDisk
from gd2raft.store.raft.raft_store import Links, RaftStore
from gd2raft.store.raft.settings import Settings
from tests.waiting import until

FAST = Settings(heartbeat_s=0.1, election_min_s=0.6, election_max_s=1.2, leader_wait_s=5.0)
"""Timeouts shorter than the daemon's, but long enough to survive disk stalls caused by other tests.
"""
POOL = "pool-1"


class Pool:
    """Peers by name. `cut` holds the (from, to) pairs whose messages are dropped."""

    def __init__(self, directory: Path, settings: Settings = FAST) -> None:
        self.directory = directory
        self.settings = settings
        self.peers: dict[str, RaftStore] = {}
        self.cut: set[tuple[str, str]] = set()
        self.fatal: list[Exception] = []

    def _links(self, me: str) -> Links:
        loop = asyncio.get_running_loop()

        def send(peer: str, data: bytes) -> None:
            if (me, peer) not in self.cut:
                loop.call_soon(deliver, peer, data)

        def deliver(peer: str, data: bytes) -> None:
            if peer in self.peers:
                self.peers[peer].receive(me, data)

        def reach(peer: str) -> RaftStore:
            if peer not in self.peers or (me, peer) in self.cut or (peer, me) in self.cut:
                raise ConnectionRefusedError(peer)
            return self.peers[peer]

        async def forward(peer: str, data: bytes, timeout_s: float) -> bytes:
            return await forwarded(reach(peer), data, timeout_s)

        async def forward_read(peer: str, data: bytes, timeout_s: float) -> bytes:
            return await reach(peer).handle_forward_read(data, timeout_s)

        return Links(send, forward, forward_read, on_fatal=self.fatal.append)

    async def start(self, name: str) -> RaftStore:
        store = await RaftStore.open(
            name, RealDisk(self.directory / name), self._links(name), self.settings
        )
        self.peers[name] = store
        return store

    async def stop(self, name: str) -> None:
        await self.peers.pop(name).close()

    async def committed(self, store: RaftStore, commit: Commit, within_s: float) -> Result:
        """Commit and return the result, retrying across leader changes.

        The election timeout is a quarter of a second, so a disk stall can cost the leadership.
        """
        async with asyncio.timeout(within_s):
            while True:
                with contextlib.suppress(StoreError):
                    return await store.commit(commit, timeout_s=within_s)
                await asyncio.sleep(self.settings.heartbeat_s)

    async def form(self, *names: str) -> list[RaftStore]:
        """Form a pool with the voters `names`.

        The first starts it, and the others join and are promoted.
        """
        first = await self.start(names[0])
        await first.bootstrap(POOL)
        for name in names[1:]:
            learner = await self.start(name)
            await learner.reset_to_learner(POOL)
            await self._promote(name)
        return [self.peers[name] for name in names]

    async def _promote(self, name: str) -> None:
        """Promote the peer to voter, retrying if a short disk stall changes the leader."""
        async with asyncio.timeout(20):
            while name not in (leader := await self.leader()).status().voters:
                with contextlib.suppress(StoreError):
                    await leader.add_voter(name, 10)

    async def leader(self, among: tuple[str, ...] | None = None) -> RaftStore:
        def find() -> RaftStore | None:
            for name, store in self.peers.items():
                if (among is None or name in among) and store.leads():
                    return store
            return None

        await until(lambda: find() is not None)
        found = find()
        assert found is not None
        return found

    def feed(self, learner: str, upstream: str) -> asyncio.Task[None]:
        """Send entries or a log snapshot from one peer to another, as the daemon's feed does."""

        async def follow() -> None:
            while True:
                await self.feed_once(learner, upstream)
                await asyncio.sleep(0.002)

        return asyncio.get_running_loop().create_task(follow())

    async def feed_once(self, learner: str, upstream: str) -> None:
        source, store = self.peers[upstream], self.peers[learner]
        status = source.status()
        store.note_leader(status.leader, status.term, status.quorum)
        entries = source.entries_after(store.last_applied[0], 256 * 1024)
        if entries is None:
            await store.install_snapshot(*await source.snapshot_for_learner())
        elif entries and not store.take_entries(entries):  # as log_shipping/follower.py does it
            await store.accept_entries(entries)

    def isolate(self, name: str) -> None:
        for other in list(self.peers):
            self.cut |= {(name, other), (other, name)}

    def heal(self) -> None:
        self.cut.clear()

    async def close(self) -> None:
        for name in list(self.peers):
            await self.stop(name)
