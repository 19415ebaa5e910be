"""A deterministic simulator of a pool: real RaftStores on a virtual clock, network and disk.

run(seed) forms a pool and lets clients write and read while simfaults.py injects faults. Peers
crash and lose unsynced data. Messages are lost, delayed, reordered and duplicated. The network is
partitioned. Disks fill up, fail and corrupt data. Clocks jump, processes freeze, voters change and
logs are compacted.

The simulator then clears all faults and checks the logs, the states and the linearizability of the
clients' history. A violation raises AssertionError. `python -m bench.simulation.store.sim SEED` replays the
run with a trace.
"""

import asyncio
import contextlib
import sys
from collections.abc import Coroutine, Sequence
from typing import Any

from bench.common.linearizability import check
from bench.simulation.store.simfaults import Faults
from bench.simulation.store.simworld import POOL, Peer, Write
from gd2raft.core.kv import ABSENT, Commit, Expect, KeyValueState, Put
from gd2raft.store.interface import NoLeader, NoQuorum, OutcomeUnknown, StoreError
from gd2raft.store.raft import batch
from gd2raft.store.raft.client import StoreFull
from gd2raft.store.raft.disk import DiskFull
from gd2raft.store.raft.errors import StorageError
from gd2raft.store.raft.log import OPERATIONS, Entry
from gd2raft.store.raft.raft_store import RaftStore
from gd2raft.store.raft.wal import pack, unpack


class Sim(Faults):
    """See the module's docstring."""

    async def client(self, number: int) -> None:
        count = 0
        while self.loop.now < self.duration_s:
            await asyncio.sleep(self.rng.random() * 0.1)
            peer = self._choose()
            if peer.store is None or not peer.store.pool:
                continue
            count += 1
            if self.rng.random() < (0.8 if peer.name == self.suspect else 0.4):
                await self.as_of(peer, self.read(peer.store, f"c{number}"))
            else:
                await self.as_of(peer, self.write(peer, peer.store, f"{number}.{count}"))

    def _choose(self) -> Peer:
        """Choose any peer. Shortly after a leader was cut off, prefer it, because it may not know
        yet.
        """
        if self.loop.now < self.suspect_until and self.rng.random() < 0.4:
            return self.peers[self.suspect]
        self.suspect = self.suspect if self.loop.now < self.suspect_until else ""
        return self.rng.choice(self._believers() or list(self.peers.values()))

    def _believers(self) -> list[Peer]:
        """In half of the calls, return the peers that believe they lead.

        Stale reads and lost writes would come from these peers.
        """
        return (
            [p for p in self.peers.values() if p.store is not None and p.store.leads()]
            if self.rng.random() < 0.5
            else []
        )

    async def as_of(self, peer: Peer, work: Coroutine[Any, Any, None]) -> None:
        """Run a task on a peer. The task is cancelled when the peer stops."""
        task = self.loop.create_task(self._quietly(work))
        # A task that is cancelled before it starts never runs the coroutine.
        task.add_done_callback(lambda _task: work.close())
        self.pool_of.setdefault(peer.name, []).append(task)
        with contextlib.suppress(asyncio.CancelledError):
            await task

    async def write(self, peer: Peer, store: RaftStore, name: str) -> None:
        key = f"k{self.rng.randrange(8)}"
        timeout_s = self.rng.choice([0.3, 1.0, 4.0])
        allowed_s = store.commit_timeout_s(timeout_s)
        write = Write(key, name.encode(), self.loop.now, self.loop.now + allowed_s, peer.clock)
        self.writes.append(write)
        self.written[write.value] = write
        item = store.get(key)
        expect = (
            (Expect(key, item.modified if item else ABSENT),) if self.rng.random() < 0.3 else ()
        )
        operation = self.history.invoke(
            store.peer, "cas" if expect else "write", key, write.value, item.value if item else None
        )
        before = self.acked_revision
        try:
            result = await store.commit(
                Commit(expect, (Put(key, write.value),)), timeout_s=timeout_s
            )
            write.outcome, write.revision = result.outcome, result.revision
            assert store.revision >= result.revision, (
                "answered before this peer's own state held it"
            )
        except (NoQuorum, NoLeader, StoreFull) as error:
            write.outcome = "refused"
            self.trace(f"{store.peer} write {name} refused: {error}")
        except OutcomeUnknown as error:
            assert "nothing was" not in str(error), error  # the outcome is unknown
            write.outcome = "unknown"
            self.trace(f"{store.peer} write {name} unknown: {error}")
        except StoreError as error:
            write.outcome = "refused"
            self.trace(f"{store.peer} write {name} error: {error}")
        if write.outcome in ("done", "conflict"):
            self.history.done(operation, "done" if write.outcome == "done" else "conflict")
        elif write.outcome == "refused":
            self.history.forget(operation)
        write.returned = self.loop.now
        assert write.returned <= write.invoked + 2 * allowed_s + 0.5, (
            f"a commit took {write.returned - write.invoked:.3f} s of {allowed_s}"
        )
        if write.outcome == "done":
            assert write.revision > before, (
                f"write {name} got revision {write.revision}, {before} was acknowledged before it was sent"
            )
            self.acked_revision = max(self.acked_revision, write.revision)
            if self.ambush:
                self.ambush.pop()()

    async def read(self, store: RaftStore, client: str) -> None:
        before = self.acked_revision
        key = f"k{self.rng.randrange(8)}"
        operation = self.history.invoke(f"{client} on {store.peer}", "read", key)
        try:
            revision = await store.linearizable(timeout_s=2.0)
        except StoreError:
            self.history.forget(operation)
            return
        self.reads += 1
        item = store.get(key)
        self.history.done(operation, value=item.value if item else None)
        assert revision >= before, (
            f"a linearizable read on {store.peer} saw revision {revision}, {before} had been acknowledged"
        )

    async def feed(self) -> None:
        while True:
            await asyncio.sleep(0.05)
            for peer in list(self.peers.values()):
                if peer.store is not None and peer.store.pool and not peer.store.is_voter:
                    with contextlib.suppress(TimeoutError):
                        async with asyncio.timeout(2):  # the upstream peer may be gone
                            await self._feed(peer, peer.store)

    async def _feed(self, peer: Peer, store: RaftStore) -> None:
        others = [
            p.store
            for p in self.peers.values()
            if p.store and p is not peer and p.store.pool and (p.name, peer.name) not in self.cut
        ]
        if not others:
            return
        upstream = self.rng.choice(others)
        entries = upstream.entries_after(store.last_applied[0], 4096)
        status = upstream.status()
        store.note_leader(status.leader, status.term, status.quorum)
        if entries is None:
            await self.as_of(peer, self._feed_snapshot(upstream, store))
        elif entries:
            await self.as_of(peer, self._give(store, entries))

    @staticmethod
    async def _give(store: RaftStore, entries: Sequence[Entry]) -> None:
        """Deliver entries in the same way as log_shipping/follower.py."""
        if entries[0].term == entries[-1].term and len(entries) > 1:
            entries = unpack(pack(entries))
        if not store.take_entries(entries):
            await store.accept_entries(entries)

    async def _feed_snapshot(self, upstream: RaftStore, store: RaftStore) -> None:
        try:
            meta, chunks = await upstream.snapshot_for_learner()
        except (DiskFull, OSError) as error:
            self.trace(f"{upstream.peer} can't give a log snapshot: {error}")
            return
        try:
            await store.install_snapshot(meta, chunks)
        except (OSError, StorageError) as error:
            self.trace(f"{store.peer} can't take a log snapshot: {error}")

    async def form(self) -> None:
        names = list(self.peers)
        for name in names:
            await self.start(self.peers[name])
        first = self.peers[names[0]].store
        assert first is not None
        await first.bootstrap(POOL)
        for name in names[1:]:
            store = self.peers[name].store
            assert store is not None
            await store.reset_to_learner(POOL)
        for name in names[1 : self.rng.choice([3, len(names), len(names)])]:
            await first.add_voter(name, 10)

    async def watchdog(self) -> None:
        while True:
            await asyncio.sleep(0.05)
            self.check_peers()

    async def run(self) -> None:
        feed = self.loop.create_task(self.feed())
        await self.form()
        self.duration_s += self.loop.now
        watchdog = self.loop.create_task(self.watchdog())
        for task in self.work():
            await task
        await self.settle()
        for task in (watchdog, feed):
            if task.done():
                task.result()
            task.cancel()
        self.check_end()

    def work(self) -> list[asyncio.Task[None]]:
        return [self.loop.create_task(self.client(number)) for number in range(4)] + [
            self.loop.create_task(self.faults())
        ]

    async def settle(self) -> None:
        """Clear all faults. A write must then succeed, and all peers must converge on one state."""
        await self.heal_net()
        self.ambush.clear()
        await asyncio.sleep(5)
        for peer in self.peers.values():
            if peer.store is None:
                await self.start(peer)
        until = self.loop.now + 30
        self.duration_s = until
        while not (
            self.writes
            and self.writes[-1].value.startswith(b"last")
            and self.writes[-1].outcome == "done"
        ):
            assert self.loop.now < until, f"no write succeeds after healing: {self.states()}"
            peer = self.rng.choice(list(self.peers.values()))
            assert peer.store is not None
            await self.as_of(peer, self.write(peer, peer.store, f"last.{len(self.writes)}"))
            self.check_peers()
        await self.come_together(until)

    async def come_together(self, until: float) -> None:
        while (
            len({(p.store.last_applied, p.store.revision) for p in self.peers.values() if p.store})
            > 1
        ):
            assert self.loop.now < until, f"the peers don't come together: {self.states()}"
            await asyncio.sleep(0.1)
            self.check_peers()

    def states(self) -> list[object]:
        return [p.store and p.store.status() for p in self.peers.values()]

    def check_end(self) -> None:
        assert not self.fatal, self.fatal
        indexes = sorted(self.committed)
        assert indexes == list(range(1, len(indexes) + 1)), "the committed log has gaps"
        state, revisions, counts = KeyValueState(), {}, dict[bytes, int]()
        for index in indexes:
            entry = self.committed[index]
            for operation in batch.decode(entry.payload) if entry.kind == OPERATIONS else []:
                _, events = state.apply(operation)
                for event in events:
                    if event.value in self.written:
                        revisions[event.revision] = (event.key, event.value)
                        counts[event.value] = counts.get(event.value, 0) + 1
        for peer in self.peers.values():
            assert peer.store is not None
            mine = peer.store._local.state_machine.state
            assert mine.freeze() == state.freeze(), (
                f"the state of {peer.name} is not what the log says"
            )
        self.check_writes(revisions, counts)
        check(self.history.history())

    def check_writes(
        self, revisions: dict[int, tuple[str, bytes]], counts: dict[bytes, int]
    ) -> None:
        for write in self.writes:
            times = counts.get(write.value, 0)
            if write.outcome == "done":
                assert revisions.get(write.revision) == (write.key, write.value), (
                    f"the acknowledged write {write.value!r} was lost"
                )
                assert times == 1, f"the write {write.value!r} happened {times} times"
            elif write.outcome in ("conflict", "refused"):
                assert times == 0, f"the write {write.value!r} ({write.outcome}) happened"
            else:
                assert times <= 1, f"the write {write.value!r} happened {times} times"


def peers_of(seed: int) -> int:
    """Return the default number of peers for this seed."""
    return 3 if seed % 2 else 5


def run(seed: int, *, peers: int = 3, duration_s: float = 12.0, trace: bool = False) -> Sim:
    """Simulate one pool. Raises AssertionError with the seed if an invariant is violated."""
    sim = Sim(seed, peers=peers, duration_s=duration_s, trace=trace)
    live(sim)
    return sim


def live(sim: Sim) -> None:
    """Run the simulation from start to finish in its own event loop."""
    errors: list[dict[str, Any]] = []
    sim.loop.set_exception_handler(
        lambda _loop, context: errors.append(context) if "exception" in context else None
    )
    asyncio.set_event_loop(sim.loop)
    try:
        sim.loop.run_until_complete(sim.run())
        assert not errors, errors[0]
    except AssertionError as error:
        raise AssertionError(
            f"seed {sim.seed} (peers={len(sim.peers)}) at {sim.loop.now:.4f} s: {error}"
        ) from error
    finally:
        asyncio.set_event_loop(None)
        for task in asyncio.all_tasks(sim.loop):
            task.cancel()
        sim.loop.set_exception_handler(lambda _loop, _context: None)
        sim.loop.run_until_complete(asyncio.sleep(0))
        sim.loop.close()


if __name__ == "__main__":
    finished = run(
        int(sys.argv[1]),
        peers=int(sys.argv[2]) if len(sys.argv) > 2 else peers_of(int(sys.argv[1])),
        trace=True,
    )
    print(
        f"clean: {len(finished.writes)} writes, {finished.reads} reads, {len(finished.committed)} entries, {len(finished.leaders)} leaders"
    )
