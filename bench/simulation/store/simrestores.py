"""The simulator with restored peers and forced recoveries, for pools of two, three and five.

Each peer runs the real code of peers/history (see simdaemon.py). Restores break Raft's assumptions,
so this variant checks other promises than sim.py:

* No peer gives up a change that it has applied, unless the operator chose the other side.
* A peer that knows of a diverged one takes no part in replication.
* All peers end with the same state, which has every change that the operator did not discard.
* In a pool of two, a change that is acknowledged while the mirror waits is on both disks.
* A learner that claims to have every acknowledged change has them.

`python -m bench.simulation.store.simrestores SEED [PEERS]` replays a run with a trace.
"""

import asyncio
import contextlib
import shutil
import sys
import tempfile
from collections import Counter
from collections.abc import Sequence
from pathlib import Path

import msgspec
import structlog

from bench.simulation.store.memory_disk import Inode, MemoryDisk
from bench.simulation.store.sim import Sim, live
from bench.simulation.store.simdaemon import SimDaemon
from bench.simulation.store.simworld import POOL, SETTINGS, Peer, World
from gd2raft.core import model
from gd2raft.core.kv import Commit, Put
from gd2raft.core.pool.feature_levels import FEATURE_LEVEL
from gd2raft.peers.history.history_client import Other
from gd2raft.rpc.errors import RpcRefusal
from gd2raft.store.raft import history, snapshot
from gd2raft.store.raft.adoption import ADOPTED
from gd2raft.store.raft.log import Entry
from gd2raft.store.raft.mirror import Partner
from gd2raft.store.raft.raft_store import Links, RaftStore
from gd2raft.store.raft.state_machine import StateMachine
from gd2raft.store.raft.storage import load

CHANGE = "change/"
SETTLE_S = 60.0


class RestoreSim(Sim):
    """`directory` receives the peers' lists of diverged peers, which are real files."""

    starts_suspended = True
    clock_rates = (1.0,)  # The promise of a voter relies on its clock.

    def __init__(
        self, seed: int, directory: Path, *, peers: int, duration_s: float, trace: bool = False
    ) -> None:
        super().__init__(seed, peers=peers, duration_s=duration_s, trace=trace)
        self.directory = directory
        self.daemons: dict[str, SimDaemon] = {}
        self.backups: dict[str, list[dict[str, bytes]]] = {name: [] for name in self.peers}
        self.seen: Counter[str] = Counter()
        self.owed: set[str] = set()
        """The changes that the final state must have."""
        self.acknowledged: set[str] = set()
        """The keys that were acknowledged since a history was last rolled back or forked."""
        self.rollbacks = 0
        self._disturbed_at = 0.0
        self._discarding = ""  # The peer whose changes the operator is giving up.

    # Hooks of the world

    def links(self, me: Peer) -> Links:
        return msgspec.structs.replace(super().links(me), partner=lambda: self._partner(me))

    def _partner(self, peer: Peer) -> Partner:
        daemon = self.daemons.get(peer.name)
        return daemon.second_copy.partner() if daemon else Partner.NONE

    def on_conflict(self, peer: Peer, other: str, why: str) -> None:
        if daemon := self.daemons.get(peer.name):
            daemon.continuity.suspect(other, why)

    def on_change(self, peer: Peer) -> None:
        """A term can have two leaders after a restore, so nothing is checked."""
        if daemon := self.daemons.get(peer.name):
            daemon.on_store_change()

    def on_committed(self, peer: Peer, entries: Sequence[Entry]) -> None:
        """An index can have two entries after a restore, so nothing is checked."""
        if daemon := self.daemons.get(peer.name):
            daemon.second_copy.applied()

    def check_peers(self) -> None:
        super().check_peers()
        for daemon in self.daemons.values():
            daemon.check()

    # The daemons

    async def form(self) -> None:
        first, *others = self.peers.values()
        for peer in (first, *others):
            await World.start(self, peer)
            assert peer.store is not None
            await (peer.store.bootstrap if peer is first else peer.store.reset_to_learner)(POOL)
        for peer in self.peers.values():
            self._run_daemon(peer)
        assert first.store is not None
        await self.daemons[first.name].continuity.started.wait()
        cluster = model.dump(model.Cluster(id=POOL, feature_level=FEATURE_LEVEL))
        await first.store.commit(Commit(put=(Put(model.CLUSTER, cluster),)), timeout_s=10)
        for peer in others[:2] if len(others) > 1 else ():
            await first.store.add_voter(peer.name, 10)
        await self.back_up_all()

    async def feed(self) -> None:
        """Do nothing, because each daemon follows its own upstream."""

    async def start(self, peer: Peer) -> None:
        await super().start(peer)
        if peer.store is not None and peer.name not in self.daemons:
            self._run_daemon(peer)

    def _run_daemon(self, peer: Peer) -> None:
        directory = self.directory / peer.name
        daemon = SimDaemon(self, peer, self.daemons, directory, lambda: self._reopen(peer))
        self.daemons[peer.name] = daemon
        daemon.start()

    def crash(self, peer: Peer) -> None:
        self._disturbed_at = self.loop.now
        if daemon := self.daemons.pop(peer.name, None):
            daemon.kill()
        super().crash(peer)

    def _notice(self, peer: Peer, lost: str) -> None:
        """Let a daemon find out that another has exited, as peers/followers.py does."""
        super()._notice(peer, lost)
        daemon = self.daemons.get(peer.name)
        if daemon and lost not in self.daemons and (lost, peer.name) not in self.cut:
            daemon.store.mirror.partner_exited()
            daemon.liveness.exited(lost)

    def _reopen(self, peer: Peer) -> None:
        """Check the state that a peer has adopted, and restart the peer with it."""
        assert peer.store is not None
        self.trace(f"{peer.name} adopts another state")
        self.seen["adopt"] += 1
        self._note_rollback()
        _, adopted = snapshot.decode(ADOPTED, peer.disk.read(ADOPTED) or b"")
        lost = changes_of(peer.store) - adopted.items.keys()
        if self._discarding == peer.name:
            self.owed -= lost
        elif lost:
            self.fatal.append(f"{peer.name} gives up {sorted(lost)} for another state")
        self.loop.call_soon(self._restart, peer, peer.life)

    def _restart(self, peer: Peer, life: int) -> None:
        if peer.life == life:
            self.crash(peer)
            self._start_soon(peer)

    def _note_rollback(self) -> None:
        self.rollbacks += 1
        self.acknowledged.clear()

    # Clients and faults

    def work(self) -> list[asyncio.Task[None]]:
        work = (self._writer(CHANGE, 2.0), self._writer(model.EVENTS, 0.3), self.faults())
        return [self.loop.create_task(one) for one in work]

    async def _writer(self, prefix: str, pause_s: float) -> None:
        number = 0
        while self.loop.now < self.duration_s:
            await asyncio.sleep(self.rng.random() * pause_s)
            peer = self._choose()
            number += 1
            if peer.store is not None:
                await self.as_of(peer, self._put(peer, peer.store, f"{prefix}{number}"))

    async def _put(self, peer: Peer, store: RaftStore, key: str) -> None:
        began = self.loop.now
        rollbacks = self.rollbacks
        mirrored = store.leads() and store.mirror.is_waiting
        await store.commit(Commit(put=(Put(key, b""),)), timeout_s=2.0)
        self.trace(f"{peer.name} wrote {key}")
        if rollbacks != self.rollbacks:
            return
        self.acknowledged.add(key)
        if mirrored and self._disturbed_at < began and store.mirror.is_waiting:
            self.seen["mirrored"] += 1
            for one in self.peers.values():
                assert key in durable_keys(one), f"{key} is not on the disk of {one.name}"

    async def faults(self) -> None:
        actions = [self.restore_some] * 3 + [self.back_up_all, self.heal_net] * 2
        actions += [self.crash_one, self.crash_all, self.partition, self.compact, self.recover]
        while self.loop.now < self.duration_s:
            await asyncio.sleep(self.rng.random() * 2.5)
            self._disturbed_at = self.loop.now
            await self._quietly(self.rng.choice(actions)())
            self._disturbed_at = self.loop.now

    async def watchdog(self) -> None:
        while True:
            await asyncio.sleep(0.05)
            self.check_peers()
            for name, daemon in self.daemons.items():
                if daemon.second_copy.voter_exited:
                    self._check_claim(self.peers[name])

    def _check_claim(self, learner: Peer) -> None:
        self.seen["claim"] += 1
        lacking = self.acknowledged - durable_keys(learner)
        assert not lacking, f"{learner.name} claims to have every change, but not {sorted(lacking)}"

    async def back_up_all(self) -> None:
        for peer in self.peers.values():
            self.backups[peer.name].append(synced_files(peer.disk))

    async def restore_some(self) -> None:
        running = [peer for peer in self.peers.values() if peer.store is not None]
        count = self.rng.choice([1, 1, self.rng.randint(1, len(self.peers))])
        chosen = self.rng.sample(running, min(count, len(running)))
        for peer in chosen:
            self.trace(f"restore {peer.name}")
            self.seen["restore"] += 1
            self._note_rollback()
            self.crash(peer)
            backup = self.rng.choice(self.backups[peer.name])
            peer.disk.files = {name: Inode(data) for name, data in backup.items()}
            shutil.rmtree(self.directory / peer.name, ignore_errors=True)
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
            self._note_rollback()
            self.cut |= {pair for o in self.peers for pair in ((peer.name, o), (o, peer.name))}
            await self.as_of(peer, store.become_sole_voter())

    # The end

    async def settle(self) -> None:
        await self.heal_net()
        until = self.loop.now + SETTLE_S
        while not self._is_settled():
            assert self.loop.now < until, f"the peers do not come together: {self.states()}"
            self.check_peers()
            for daemon in self.daemons.values():
                self.owed |= changes_of(daemon.store)
            if self._is_diverged() and len(self.daemons) == len(self.peers):
                await self._choose_a_side()
            if (leader := self.leader()) is not None:
                peer = self.peers[leader.peer]
                await self.as_of(peer, self._put(peer, leader, f"{model.EVENTS}last"))
            await asyncio.sleep(1.0)

    def _is_diverged(self) -> bool:
        return any(daemon.continuity.divergence.peers for daemon in self.daemons.values())

    def _is_settled(self) -> bool:
        stores = [peer.store for peer in self.peers.values()]
        if not all(store and not store.is_suspended for store in stores):
            return False
        positions = {store.position[:3] for store in stores if store}
        return self.leader() is not None and len(positions) == 1

    async def _choose_a_side(self) -> None:
        """Tell every peer which history to keep, in the order of `gd2 cluster recover keep`."""
        kept = self.rng.choice(sorted(self.daemons))
        self.trace(f"the operator keeps {kept}")
        self.seen["choice"] += 1
        histories = {name: daemon.store.history() for name, daemon in self.daemons.items()}
        for name in sorted(
            histories, key=lambda name: history.find_fork(histories[name], histories[kept]) is None
        ):
            if daemon := self.daemons.get(name):
                self._discarding = name
                await self.as_of(self.peers[name], self._keep(daemon, kept))
        self._discarding = ""

    @staticmethod
    async def _keep(daemon: SimDaemon, kept: str) -> None:
        with contextlib.suppress(RpcRefusal):  # The operator repeats the command.
            await daemon.continuity.keep(Other(kept, kept))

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
    with tempfile.TemporaryDirectory() as directory, structlog.testing.capture_logs():
        sim = RestoreSim(seed, Path(directory), peers=peers, duration_s=duration_s, trace=trace)
        live(sim)
    return sim


if __name__ == "__main__":
    first = int(sys.argv[1])
    size = int(sys.argv[2]) if len(sys.argv) > 2 else peers_of(first)
    print(dict(run(first, peers=size, trace=True).seen))
