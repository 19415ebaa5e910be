"""The simulator with restored peers and forced recoveries, for pools of two, three and five.

Restores break Raft's assumptions, so this variant checks other promises than sim.py:

* No peer gives up a change that it has applied, unless the operator chose the other side.
* All peers end with the same state, which has every change that the operator did not discard.
* In a pool of two, a change that is acknowledged while the mirror waits is on both disks.

`python -m tests.store.simrestores SEED [PEERS]` replays a run with a trace.
"""

from __future__ import annotations

import asyncio
import contextlib
import sys
from collections import Counter
from collections.abc import Sequence

import msgspec

from gd2raft.core import model
from gd2raft.core.kv import Commit, Put
from gd2raft.store.interface import StoreError
from gd2raft.store.raft import history
from gd2raft.store.raft.history import Verdict
from gd2raft.store.raft.log import Entry
from gd2raft.store.raft.mirror import Partner
from gd2raft.store.raft.raft_store import Links, RaftStore
from gd2raft.store.raft.state_machine import StateMachine
from gd2raft.store.raft.storage import load
from tests.store.memory_disk import Inode, MemoryDisk
from tests.store.sim import Sim, live
from tests.store.simworld import POOL, SETTINGS, Peer

CHANGE = "change/"
SETTLE_S = 40.0


class RestoreSim(Sim):
    """Plays the part of peers/history/continuity.py and peers/history/second_copy.py around the real store."""

    starts_suspended = True

    def __init__(self, seed: int, *, peers: int, duration_s: float, trace: bool = False) -> None:
        super().__init__(seed, peers=peers, duration_s=duration_s, trace=trace)
        self.backups: dict[str, list[dict[str, bytes]]] = {name: [] for name in self.peers}
        self.diverged: dict[str, set[str]] = {name: set() for name in self.peers}
        self.adopting: set[str] = set()
        self.seen: Counter[str] = Counter()
        self.owed: set[str] = set()
        """The changes that the final state must have."""
        self.rollbacks = 0

    # Hooks of the world

    def links(self, me: Peer) -> Links:
        return msgspec.structs.replace(super().links(me), partner=lambda: self._partner(me))

    def on_conflict(self, peer: Peer, other: str, why: str) -> None:
        self.seen["conflict"] += 1

    def on_change(self, peer: Peer) -> None:
        """A term can have two leaders after a restore."""

    def on_committed(self, peer: Peer, entries: Sequence[Entry]) -> None:
        """An index can have two entries after a restore."""

    async def start(self, peer: Peer) -> None:
        await super().start(peer)
        if (store := peer.store) is None:
            return
        if store.pool and store.status().voters == (peer.name,):
            for other in self._reachable(peer):
                await self._compare(peer, other)
        self._resume(peer, store)

    async def form(self) -> None:
        first, *others = self.peers.values()
        for peer in (first, *others):
            await self.start(peer)
            assert peer.store is not None
            await (peer.store.bootstrap if peer is first else peer.store.reset_to_learner)(POOL)
        for peer in others[:2] if len(others) > 1 else ():
            assert first.store is not None
            await first.store.add_voter(peer.name, 10)
        for peer in self.peers.values():
            self._back_up(peer)

    # What the daemons do

    def _reachable(self, peer: Peer) -> list[Peer]:
        return [
            other
            for other in self.peers.values()
            if other is not peer
            and other.store is not None
            and other.store.pool
            and not {(peer.name, other.name), (other.name, peer.name)} & self.cut
        ]

    def _partner(self, peer: Peer) -> Partner:
        if len(self.peers) != 2:
            return Partner.NONE
        if peer.store is not None and any(other.store is None for other in self.peers.values()):
            peer.store.mirror.partner_exited()  # The port of a stopped daemon refuses connections.
        return Partner.ONLINE if self._reachable(peer) else Partner.OFFLINE

    def _resume(self, peer: Peer, store: RaftStore) -> None:
        if self.diverged[peer.name]:
            store.suspend()
        elif peer.store is store and peer.name not in self.adopting:
            store.resume()

    async def _compare_all(self) -> None:
        while True:
            await asyncio.sleep(self.rng.random() * 0.5)
            peer = self.rng.choice(list(self.peers.values()))
            if peer.store is not None and (others := self._reachable(peer)):
                await self._compare(peer, self.rng.choice(others))

    async def _compare(self, peer: Peer, other: Peer) -> None:
        if peer.store is None or other.store is None or peer.name in self.adopting:
            return
        theirs = other.store.history()
        verdict = history.judge(peer.name, peer.store.history(), theirs)
        self.seen[verdict.value] += 1
        if verdict is Verdict.ADOPT:
            lost = changes_of(peer.store) - changes_of(other.store)
            assert not lost, f"{peer.name} gives up {sorted(lost)} for the state of {other.name}"
            await self._adopt(peer, other)
        elif verdict is Verdict.DIVERGED:
            self.trace(f"{peer.name} has diverged from {other.name}")
            self.diverged[peer.name].add(other.name)
            peer.store.suspend()
        elif other.name in self.diverged[peer.name]:
            self.diverged[peer.name].remove(other.name)
            self._resume(peer, peer.store)

    async def _adopt(self, peer: Peer, other: Peer) -> None:
        assert peer.store is not None and other.store is not None
        self.trace(f"{peer.name} adopts the state of {other.name}")
        store, data = peer.store, b"".join(other.store.export())
        store.suspend(quorum=True)
        self.adopting.add(peer.name)
        self.rollbacks += 1
        try:
            await self.as_of(peer, store.stage_adoption(data, founder=peer.name == "a"))
        finally:
            self.adopting.remove(peer.name)
        if peer.store is store:
            self.diverged[peer.name].clear()
            self.crash(peer)
            await self.start(peer)

    async def _feed(self, peer: Peer, store: RaftStore) -> None:
        """Follow an upstream only if it has this peer's last entry, as peers/followers.py does."""
        upstreams = [other.store for other in self._reachable(peer) if other.store]
        if store.is_suspended or not upstreams:
            return
        upstream, position = self.rng.choice(upstreams), store.position
        if upstream.contradicts(position) or position.index > upstream.last_applied[0]:
            return
        status = upstream.status()
        store.note_leader(status.leader, status.term, status.quorum)
        if (entries := upstream.entries_after(position.index, 4096)) is None:
            with contextlib.suppress(ValueError):
                await self.as_of(peer, self._feed_snapshot(upstream, store))
        elif entries:
            await self.as_of(peer, self._give(store, entries))
        if len(self.peers) == 2 and peer.store is store:
            await self.as_of(peer, self._confirm(store, upstream))

    @staticmethod
    async def _confirm(store: RaftStore, voter: RaftStore) -> None:
        index = await store.make_durable()
        if not store.is_suspended and not voter.contradicts(store.position):
            voter.mirror.confirm(index, voter.last_applied[0])

    # Clients and faults

    def work(self) -> list[asyncio.Task[None]]:
        self._comparing = self.loop.create_task(self._compare_all())
        work = (self._writer(CHANGE, 2.0), self._writer(model.EVENTS, 0.3), self.faults())
        return [self.loop.create_task(one) for one in work]

    async def _writer(self, prefix: str, pause_s: float) -> None:
        number = 0
        while self.loop.now < self.duration_s:
            await asyncio.sleep(self.rng.random() * pause_s)
            peer, number = self._choose(), number + 1
            if peer.store is not None:
                await self.as_of(peer, self._put(peer, peer.store, f"{prefix}{number}"))

    async def _put(self, peer: Peer, store: RaftStore, key: str) -> None:
        began, rollbacks = self.loop.now, self.rollbacks
        mirrored = store.leads() and store.mirror.is_waiting
        await store.commit(Commit(put=(Put(key, b""),)), timeout_s=2.0)
        self.trace(f"{peer.name} wrote {key}")
        undisturbed = rollbacks == self.rollbacks and self._disturbed_at < began
        if mirrored and undisturbed and store.mirror.is_waiting:
            self.seen["mirrored"] += 1
            for one in self.peers.values():
                assert key in durable_keys(one), f"{key} is not on the disk of {one.name}"

    _disturbed_at = 0.0

    async def faults(self) -> None:
        actions = [self.restore_some] * 3 + [self.back_up_all, self.heal_net] * 2
        actions += [self.crash_one, self.crash_all, self.partition, self.compact, self.recover]
        while self.loop.now < self.duration_s:
            await asyncio.sleep(self.rng.random() * 2.5)
            self._disturbed_at = self.loop.now
            await self._quietly(self.rng.choice(actions)())
            self._disturbed_at = self.loop.now

    def crash(self, peer: Peer) -> None:
        self._disturbed_at = self.loop.now
        super().crash(peer)

    def _back_up(self, peer: Peer) -> None:
        self.backups[peer.name].append(synced_files(peer.disk))

    async def back_up_all(self) -> None:
        for peer in self.peers.values():
            self._back_up(peer)

    async def restore_some(self) -> None:
        running = [peer for peer in self.peers.values() if peer.store is not None]
        count = self.rng.choice([1, 1, self.rng.randint(1, len(self.peers))])
        chosen = self.rng.sample(running, min(count, len(running)))
        for peer in chosen:
            self.trace(f"restore {peer.name}")
            self.seen["restore"] += 1
            self.rollbacks += 1
            self.crash(peer)
            backup = self.rng.choice(self.backups[peer.name])
            peer.disk.files = {name: Inode(data) for name, data in backup.items()}
            self.diverged[peer.name].clear()
        for peer in chosen:
            await asyncio.sleep(self.rng.random() * 0.5)
            await self.start(peer)

    async def recover(self) -> None:
        """An operator recovers a peer that is only cut off, which is the worst case."""
        peer = self.rng.choice(list(self.peers.values()))
        store = peer.store
        if store is not None and not store.is_suspended and not store.leads():
            self.trace(f"recover {peer.name}")
            self.seen["recovery"] += 1
            self.cut |= {pair for o in self.peers for pair in ((peer.name, o), (o, peer.name))}
            await self.as_of(peer, store.become_sole_voter())

    # The end

    async def settle(self) -> None:
        await self.heal_net()
        until = self.loop.now + SETTLE_S
        while not self._is_settled():
            assert self.loop.now < until, f"the peers do not come together: {self.states()}"
            if self._comparing.done():
                self._comparing.result()
            stores = [peer.store for peer in self.peers.values() if peer.store]
            self.owed |= {key for store in stores for key in changes_of(store)}
            if any(self.diverged.values()) and not self.adopting:
                await self._choose_a_side()
            with contextlib.suppress(StoreError):
                if (leader := self.leader()) is not None:
                    last = self._put(self.peers[leader.peer], leader, f"{model.EVENTS}last")
                    await self.as_of(self.peers[leader.peer], last)
            await asyncio.sleep(1.0)
        self._comparing.cancel()

    def _is_settled(self) -> bool:
        stores = [peer.store for peer in self.peers.values()]
        positions = {store.position[:3] if store else None for store in stores}
        working = self.leader() is not None and not any(self.diverged.values())
        return working and len(positions) == 1 and not self.adopting

    async def _choose_a_side(self) -> None:
        kept = self.rng.choice([peer for peer in self.peers.values() if peer.store])
        self.trace(f"the operator keeps {kept.name}")
        self.seen["choice"] += 1
        for peer in self.peers.values():
            if not (peer.store and kept.store) or peer.name in self.adopting:
                continue
            if history.find_fork(peer.store.history(), kept.store.history()) is not None:
                self.owed -= changes_of(peer.store) - changes_of(kept.store)
                await self._adopt(peer, kept)
        for peer in self.peers.values():
            self.diverged[peer.name].clear()
            if peer.store is not None:
                self._resume(peer, peer.store)

    def check_end(self) -> None:
        assert not self.fatal, self.fatal
        first, *others = (peer.store for peer in self.peers.values() if peer.store)
        frozen = first._local.state_machine.state.freeze()
        for store in others:
            same = store._local.state_machine.state.freeze() == frozen
            assert same, f"{first.peer} and {store.peer} are at one position with different states"
        assert not (lost := self.owed - changes_of(first)), f"{sorted(lost)} were lost"


def changes_of(store: RaftStore) -> set[str]:
    return {key for key, _ in store.list(CHANGE)}


def synced_files(disk: MemoryDisk) -> dict[str, bytes]:
    return {name: bytes(inode.data[: inode.synced]) for name, inode in disk.files.items()}


def durable_keys(peer: Peer) -> set[str]:
    """Return the keys that the peer would find in its log after a power cut."""
    disk = MemoryDisk(peer.disk.rng)
    disk.files = {name: Inode(data) for name, data in synced_files(peer.disk).items()}
    loaded = load(disk, peer.name)
    assert loaded is not None
    applied = (loaded.meta.index, loaded.meta.term) if loaded.meta else (0, 0)
    replica = StateMachine(SETTINGS, loaded.frozen, applied)
    replica.apply(loaded.log.between(applied[0], loaded.log.last_index), None)
    return {key for key, _ in replica.state.list("")}


def peers_of(seed: int) -> int:
    return (2, 3, 5)[seed % 3]


def run(seed: int, *, peers: int, duration_s: float = 20.0, trace: bool = False) -> RestoreSim:
    """Run one pool. Raises AssertionError with the seed if a promise is broken."""
    sim = RestoreSim(seed, peers=peers, duration_s=duration_s, trace=trace)
    live(sim)
    return sim


if __name__ == "__main__":
    first = int(sys.argv[1])
    size = int(sys.argv[2]) if len(sys.argv) > 2 else peers_of(first)
    print(dict(run(first, peers=size, trace=True).seen))
