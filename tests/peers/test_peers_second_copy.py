"""The learner of a pool of two confirms only what a power cut would leave, on a real store."""

import asyncio
import contextlib
import random
import socket
from collections.abc import AsyncIterator
from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock

import pytest
from waiting import until

from bench.simulation.store.memory_disk import Inode, MemoryDisk
from gd2raft.core import model
from gd2raft.peers.history import second_copy
from gd2raft.peers.history.elapsed import Moment
from gd2raft.peers.history.exit_check import refuses_connections
from gd2raft.peers.history.second_copy import SecondCopy
from gd2raft.rpc import methods
from gd2raft.rpc.sockets import resolve_uncached
from gd2raft.store.raft.log import NOOP, Entry, command
from gd2raft.store.raft.mirror import PROMISE_S
from gd2raft.store.raft.raft_store import Links, RaftStore
from gd2raft.store.raft.settings import Settings
from gd2raft.store.raft.storage import WAL, load

pytestmark = pytest.mark.fast


class Learner:
    """Plays the voter's side of the connection, and the file with the commit index."""

    def __init__(self, store: RaftStore, disk: MemoryDisk, voter_address: str) -> None:
        self.store = store
        self.is_complete = True
        self.reply_s = 0.0
        self.skipped_s = 0.0
        self.confirmations: list[tuple[int, int, int]] = []
        """The confirmed index, and the log's end and commit index that were durable at the time."""
        self._disk = disk
        self._commit_index = 0
        self.follower = SimpleNamespace(following=self)
        member = SimpleNamespace(
            peer_id="learner",
            members=lambda: frozenset({"learner", "voter"}),
            view=lambda: model.View(store),
            follower=self.follower,
            address_of=lambda peer_id: voter_address,
        )
        self.copy = SecondCopy(
            member,
            store,
            sync_commit_index=self._sync_commit_index,
            refuses_connections=lambda address: refuses_connections(address, resolve_uncached),
            now=self._now,
        )

    def _now(self) -> Moment:
        return Moment(self.skipped_s, 1 + self.skipped_s, None)

    async def _sync_commit_index(self) -> None:
        self._commit_index = self.store.last_applied[0]

    async def call(self, _: object, stored: methods.Stored, timeout_s: float) -> object:
        after_power_cut, wal = MemoryDisk(random.Random(1)), self._disk.files[WAL]
        after_power_cut.files[WAL] = Inode(bytes(wal.data[: wal.synced]))
        kept = load(after_power_cut, "learner").log.last_index
        self.confirmations.append((stored.index, kept, self._commit_index))
        self.skipped_s += self.reply_s
        return methods.StoredReply(self.is_complete)

    async def confirms(self, index: int) -> tuple[int, int, int]:
        await self.store.accept_entries([Entry(command(NOOP, b""), index, 1)])
        self.copy.start()
        self.copy.applied()
        await until(lambda: self.confirmations and self.confirmations[-1][0] == index)
        return self.confirmations[-1]

    def lose_connection(self) -> None:
        self.follower.following = None
        self.copy.wake()


@contextlib.asynccontextmanager
async def learning() -> AsyncIterator[tuple[Learner, socket.socket]]:
    """Yield the learner and the voter's port, which refuses connections until it listens."""
    disk = MemoryDisk(random.Random(1))
    links = Links(Mock(), AsyncMock(), AsyncMock())
    store = await RaftStore.open("learner", disk, links, Settings(learner_write_s=3600))
    await store.reset_to_learner("pool")
    with socket.socket() as port:
        port.bind(("127.0.0.1", 0))
        learner = Learner(store, disk, f"127.0.0.1:{port.getsockname()[1]}")
        try:
            yield learner, port
        finally:
            await learner.copy.close()
            await store.close()


def test_an_entry_and_the_commit_index_are_durable_before_the_learner_confirms_them() -> None:
    async def main() -> None:
        async with learning() as (learner, _):
            assert await learner.confirms(1) == (1, 1, 1)
            assert await learner.confirms(2) == (2, 2, 2)

    asyncio.run(main())


def test_a_former_voter_confirms_although_its_raft_core_has_not_stopped_yet() -> None:
    """Nothing wakes the worker when the core stops, because the peer's role stays the same."""

    async def main() -> None:
        async with learning() as (learner, _):
            await learner.store.accept_entries([Entry(command(NOOP, b""), 1, 1)])
            await learner.store._mode._become_voter()
            assert learner.store.is_voter and learner.store.status().role == "learner"
            learner.copy.start()
            await until(lambda: learner.confirmations)
            assert learner.confirmations[0] == (1, 1, 1)

    asyncio.run(main())


def test_the_learner_has_every_change_only_until_the_voter_runs_again() -> None:
    async def main() -> None:
        async with learning() as (learner, port):
            await learner.confirms(1)
            learner.lose_connection()
            await until(lambda: learner.copy.voter_exited)
            port.listen()
            await until(lambda: not learner.copy.voter_exited)
            port.shutdown(socket.SHUT_RDWR)
            await learner.copy.watch_voter()
            assert not learner.copy.voter_exited

    asyncio.run(main())


def test_a_voter_that_connects_has_not_exited_although_its_port_refuses_connections() -> None:
    async def main() -> None:
        async with learning() as (learner, _):
            await learner.confirms(1)
            learner.lose_connection()
            await until(lambda: learner.copy.voter_exited)
            learner.copy.note_greeting("a program that is no peer")
            assert learner.copy.voter_exited
            learner.copy.note_greeting(learner.copy.other())
            await learner.copy.watch_voter()
            assert not learner.copy.voter_exited

    asyncio.run(main())


def test_a_learner_that_was_never_complete_claims_nothing_when_the_voter_exits() -> None:
    async def main() -> None:
        async with learning() as (learner, _):
            learner.is_complete = False
            await learner.confirms(1)
            learner.lose_connection()
            await learner.copy.watch_voter()
            assert not learner.copy.voter_exited and not learner.copy.complete_at

    asyncio.run(main())


@pytest.mark.parametrize("delay", ["the reply", "a pause", "a pause after the exit"])
def test_a_learner_that_was_held_up_for_longer_than_the_promise_claims_nothing(
    monkeypatch: pytest.MonkeyPatch, delay: str
) -> None:
    async def main() -> None:
        async with learning() as (learner, _):
            learner.reply_s = PROMISE_S if delay == "the reply" else 0
            await learner.confirms(1)
            await learner.copy.close()
            if delay == "a pause after the exit":
                await learner.copy.watch_voter()
                assert learner.copy.voter_exited
            if delay != "the reply":
                learner.skipped_s += PROMISE_S
            for _ in range(2):
                await learner.copy.watch_voter()
                assert not learner.copy.voter_exited

    monkeypatch.setattr(second_copy, "CLOCKS_EVERY_S", 0)
    asyncio.run(main())


def test_a_voter_that_returns_between_two_looks_no_longer_counts_as_exited() -> None:
    async def main() -> None:
        async with learning() as (learner, _):
            await learner.confirms(1)
            learner.lose_connection()
            await until(lambda: learner.copy.voter_exited)
            learner.follower.following = learner
            learner.is_complete = False
            await learner.confirms(2)
            assert not learner.copy.voter_exited

    asyncio.run(main())


def test_a_learner_of_any_pool_stores_its_state_durably_on_request() -> None:
    async def main() -> None:
        disk, kept = MemoryDisk(random.Random(1)), []

        async def keep_committed(pool: str, index: int, term: int) -> None:
            after_power_cut, wal = MemoryDisk(random.Random(1)), disk.files[WAL]
            after_power_cut.files[WAL] = Inode(bytes(wal.data[: wal.synced]))
            kept.append((index, load(after_power_cut, "learner").log.last_index))

        links = Links(Mock(), AsyncMock(), AsyncMock(), keep_committed=keep_committed)
        store = await RaftStore.open("learner", disk, links, Settings(learner_write_s=3600))
        await store.reset_to_learner("pool")
        for index in (1, 2):
            assert store.take_entries([Entry(command(NOOP, b""), index, 1)])
            await store.persist()
        assert kept == [(1, 1), (2, 2)]
        await store.close()

    asyncio.run(main())
