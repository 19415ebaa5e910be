"""Deferred writes of a learner's log: which writes are delayed, and for how long."""

import asyncio
import random
from collections.abc import Awaitable, Callable

import pytest
from waiting import until

from bench.simulation.store.memory_disk import MemoryDisk
from gd2raft.store.raft import storage as module
from gd2raft.store.raft import wal
from gd2raft.store.raft.log import OPERATIONS, Config, Entry, HardState, Log, command
from gd2raft.store.raft.storage import WAL, Storage, load

pytestmark = pytest.mark.fast

LONG_S = 3600.0


def entries(first: int, count: int, size: int = 1) -> list[Entry]:
    return [
        Entry(command(OPERATIONS, b"x" * size), index, 1) for index in range(first, first + count)
    ]


def during(work: Callable[[Storage, MemoryDisk], Awaitable[None]], lazy_s: float) -> None:
    async def run() -> None:
        disk = MemoryDisk(random.Random(1))
        storage = Storage(
            disk,
            wal.Identity("pool", "peer"),
            Log(0, 0, Config(0, ("other",)), HardState(1, "")),
            lambda: b"12345678",
        )
        await storage.create()
        storage.lazy_s = lazy_s
        async with asyncio.timeout(20):
            await work(storage, disk)

    asyncio.run(run())


def last_on_disk(disk: MemoryDisk) -> int:
    loaded = load(disk, "peer")
    assert loaded is not None
    return loaded.log.last_index


def grown(storage: Storage, found: list[Entry]) -> None:
    storage.log.extend(found)
    storage.kick()


def test_entries_are_applied_at_once_and_written_soon_and_not_fsynced() -> None:
    """A thousand learners on one machine would keep the voters' fsyncs waiting."""

    async def work(storage: Storage, disk: MemoryDisk) -> None:
        for number in range(1, 6):
            grown(storage, entries(number, 1))
            assert storage.may_apply
        assert last_on_disk(disk) == 0
        synced = disk.files[WAL].synced
        await until(lambda: last_on_disk(disk) == 5)
        await until(lambda: storage.kept_index == 5)
        assert (storage.log.durable_index, disk.files[WAL].synced) == (0, synced)
        storage.lazy_s = None
        storage.kick()
        await until(lambda: storage.log.durable_index == 5)
        assert disk.files[WAL].synced >= len(bytes(disk.files[WAL].data)) - 64, "all but the seal"

    during(work, 0.05)


def test_a_large_amount_of_data_is_written_without_delay() -> None:
    async def work(storage: Storage, disk: MemoryDisk) -> None:
        grown(storage, entries(1, 3, module.PUT_OFF_BYTES_MAX // 8))
        assert last_on_disk(disk) == 0
        grown(storage, entries(4, 5, module.PUT_OFF_BYTES_MAX // 8))
        await until(lambda: last_on_disk(disk) == 8)
        await until(lambda: storage.written_index == 8)

    during(work, LONG_S)


def test_waiting_for_the_write_does_not_wait_for_the_fsync() -> None:
    async def work(storage: Storage, disk: MemoryDisk) -> None:
        grown(storage, entries(1, 3))
        await storage.written()
        assert last_on_disk(disk) == 3

    during(work, LONG_S)


def test_on_a_full_disk_nothing_more_is_applied_until_the_write_succeeds() -> None:
    async def work(storage: Storage, disk: MemoryDisk) -> None:
        disk.space = 0
        grown(storage, entries(1, 1))
        assert storage.may_apply, "it isn't known yet"
        await until(lambda: storage.full)
        grown(storage, entries(2, 1))
        assert not storage.may_apply
        disk.space = None
        await until(lambda: storage.may_apply and not storage.full)
        await storage.written()
        assert last_on_disk(disk) == 2

    during(work, 0.05)


def test_a_clean_shutdown_writes_all_pending_entries() -> None:
    async def work(storage: Storage, disk: MemoryDisk) -> None:
        grown(storage, entries(1, 7))
        await storage.close()
        assert last_on_disk(disk) == 7

    during(work, LONG_S)


def test_a_learner_writes_everything_to_disk_before_it_becomes_a_voter() -> None:
    async def work(storage: Storage, disk: MemoryDisk) -> None:
        grown(storage, entries(1, 4))
        storage.lazy_s = None
        await storage.flush()
        assert storage.log.durable_index == 4

    during(work, LONG_S)
