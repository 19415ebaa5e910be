"""When the Raft log counts as durable, and which pairs of a log and a log snapshot may be opened."""

import asyncio
import errno
import os
import random
from collections.abc import Iterator
from pathlib import Path

import pytest
from running_controllers import settle

from bench.simulation.store.memory_disk import MemoryDisk
from gd2raft.core.kv import KeyValueState
from gd2raft.store.raft import snapshot, storage, wal
from gd2raft.store.raft.disk import DiskFull, RealAppendFile, RealDisk
from gd2raft.store.raft.errors import SnapshotCorrupt, StorageError, WalCorrupt
from gd2raft.store.raft.log import OPERATIONS, Config, Entry, HardState, Log, command
from gd2raft.store.raft.storage import SNAPSHOT, WAL, Storage, load
from gd2raft.store.raft.timelines import Timeline

pytestmark = pytest.mark.fast
CONFIG, IDENTITY, NONCE = Config(0, ("peer",)), wal.Identity("pool", "peer"), b"12345678"


@pytest.fixture
def disk(tmp_path: Path) -> Iterator[RealDisk]:
    yield (disk := RealDisk(tmp_path))
    disk.close()


@pytest.fixture
def appends(monkeypatch: pytest.MonkeyPatch) -> list:
    """Hold back each append as a function that performs it, or ends it with a given error."""
    held = []

    def append(file, data, seal, *, sync, done) -> None:
        held.append(lambda error=None: done(error or file._append(data, seal, sync)))

    monkeypatch.setattr(RealAppendFile, "append", append)
    monkeypatch.setattr(storage, "FULL_RETRY_S", 0)
    return held


def entry(index: int, term: int = 2) -> Entry:
    return Entry(command(OPERATIONS, b"entry %d" % index), index, term)


async def created(disk: RealDisk) -> Storage:
    log = Log(0, 0, CONFIG, HardState(2, "other"))
    await (files := Storage(disk, IDENTITY, log, lambda: os.urandom(8))).create()
    return files


async def flushing(files: Storage) -> asyncio.Task[None]:
    """Append an entry, and return the wait for it."""
    files.log.append(entry(files.log.last_index + 1))
    task = asyncio.create_task(files.flush())
    await settle()
    return task


def test_an_entry_is_durable_only_after_the_sync_of_its_own_group(disk, appends):
    async def body() -> None:
        files = await created(disk)
        waits = [await flushing(files), await flushing(files)]
        written = asyncio.create_task(files.written())
        await settle()
        for durable in (0, 1):
            assert not written.done()
            assert (files.kept_index, files.may_apply, len(appends)) == (durable, False, 1)
            assert sum(wait.done() for wait in waits) == durable
            appends.pop()()
            await settle()
        assert (files.kept_index, files.may_apply, waits[1].done()) == (2, True, True)
        await written
        await files.close()
        assert not files.may_apply

    asyncio.run(body())


def test_a_full_disk_delays_a_group_and_any_other_error_stops_all_writing(disk, appends):
    async def body() -> None:
        files, reports = await created(disk), []
        files.on_fatal = files.on_full = reports.append
        wait = await flushing(files)
        appends.pop()(DiskFull())
        await settle()
        assert (reports, wait.done()) == ([True], False)
        appends.pop()(OSError(errno.EIO, "lost"))
        for refused in (wait, await flushing(files), files.written()):
            with pytest.raises(StorageError, match="lost"):
                await refused
        await files.close()
        assert (reports[1:], appends, files.kept_index) == ([files.failed], [], 0)

    asyncio.run(body())


def test_a_rewrite_keeps_the_vote_waits_for_room_and_never_lowers_the_format(disk, monkeypatch):
    async def body() -> None:
        files, errors = await created(disk), []

        def fsync(_: int) -> None:
            if errors:
                raise OSError(errors.pop(), "refused")

        monkeypatch.setattr(os, "fsync", fsync)
        monkeypatch.setattr(storage, "FULL_RETRY_S", 0)
        errors.append(errno.ENOSPC)
        for number in (wal.FORMAT + 1, wal.FORMAT):
            files.raise_format(number)
        await (await flushing(files))
        errors.append(errno.EIO)
        files.rewrite()
        with pytest.raises(StorageError, match="refused"):
            await files.flush()
        await files.close()

    asyncio.run(body())
    found = load(disk, "peer")
    assert (found.identity.format, found.log.last_index) == (wal.FORMAT + 1, 1)
    assert found.log.hard == HardState(2, "other")


@pytest.mark.parametrize("synced", [True, False])
def test_damage_in_the_last_group_is_a_torn_write_only_if_it_was_never_synced(disk, synced):
    async def body() -> bytes:
        files = await created(disk)
        files.lazy_s = None if synced else 1000
        for index in (1, 2):
            files.log.append(entry(index))
            await files.written()
        assert (files.kept_index, files.log.durable_index) == (2, 2 if synced else 0)
        data = disk.read(WAL)
        await files.close()
        assert files.log.durable_index == 2
        return data

    data = asyncio.run(body())
    if synced:
        with pytest.raises(WalCorrupt, match="written safely"):
            wal.recover(WAL, data.replace(b"entry 2", b"entry ?"), "peer")
    else:
        assert wal.recover(WAL, data.replace(b"entry 1", b"entry ?"), "peer").log.last_index == 0


@pytest.mark.parametrize("wrong", [entry(3), entry(1), entry(2, term=1), Entry(b"\xff..", 2, 2)])
def test_an_intact_record_that_does_not_continue_the_log_is_refused(wrong):
    (log := Log(0, 0, CONFIG, HardState(2, ""))).append(entry(1))
    data, seal = wal.encode_file(IDENTITY, NONCE, log)
    with pytest.raises(WalCorrupt, match="contradicts"):
        wal.recover(
            WAL, b"".join([data, *wal.encode_group(NONCE, len(data), seal, [wrong])]), "peer"
        )


def test_a_record_that_an_earlier_file_left_on_the_disk_is_ignored():
    data, seal = wal.encode_file(IDENTITY, NONCE, Log(0, 0, CONFIG, HardState(2, "")))
    left = b"".join(wal.encode_group(b"87654321", len(data), seal, [entry(1)]))
    found = wal.recover(WAL, data + left, "peer")
    assert (found.log.last_index, found.size, found.torn) == (0, len(data), len(left))


def test_a_log_opens_only_with_a_log_snapshot_that_leaves_no_gap(disk):
    def opened(base: int, *pool_index_term) -> tuple[int, int | None]:
        (log := Log(base, 2 if base else 0, CONFIG, HardState(2, ""))).append(entry(base + 1))
        Path(disk.path(WAL)).write_bytes(wal.encode_file(IDENTITY, NONCE, log)[0])
        if pool_index_term:
            meta = snapshot.make_meta(*pool_index_term, CONFIG, state := KeyValueState().freeze())
            Path(disk.path(SNAPSHOT)).write_bytes(b"".join(snapshot.encode(meta, state)))
        found = load(disk, "peer")
        return found.log.last_index, found.meta and found.meta.index

    assert load(disk, "peer") is None
    for why, meta in {"missing": (), "belongs": ("other", 5, 2), "ends": ("pool", 4, 2)}.items():
        with pytest.raises(SnapshotCorrupt, match=why):
            opened(5, *meta)
    assert opened(5, "pool", 5, 2) == (6, 5)
    assert opened(5, "pool", 5, 3) == (5, 5), "the entries of another history are dropped"
    assert opened(0, "pool", 9, 2) == (9, 9)
    assert opened(0, "other", 9, 2) == (1, None)
    os.unlink(disk.path(WAL))
    with pytest.raises(WalCorrupt, match="missing"):
        load(disk, "peer")


def test_a_log_remembers_the_timelines_of_its_log_snapshot(disk):
    log, state = Log(5, 2, CONFIG, HardState(2, "")), KeyValueState().freeze()
    meta = snapshot.make_meta("pool", 5, 2, CONFIG, state, (Timeline(1, 1), Timeline(4, 2)))
    Path(disk.path(WAL)).write_bytes(wal.encode_file(IDENTITY, NONCE, log)[0])
    Path(disk.path(SNAPSHOT)).write_bytes(b"".join(snapshot.encode(meta, state)))
    assert tuple(load(disk, "peer").log.timelines) == meta.timelines


def test_the_commit_hint_is_synced_for_new_peers_and_valid_only_in_its_pool(disk, monkeypatch):
    hint, synced = disk.commit_hint, []
    monkeypatch.setattr(os, "fdatasync", lambda _: synced.append(hint.read("pool")))

    async def body() -> None:
        for index, peers_revision in ((5, 1), (6, 1), (7, 2)):
            hint.write("pool", index, 3, peers_revision)
            hint.sync_new_peers()
            await hint._writer.drain()
        for index in range(8, 100):
            hint.write("pool", index, 3, 2)
        await hint._writer.drain()
        assert hint.read("pool") == (99, 3), "the last hint of a burst waits for no timer"
        await disk.drain()
        hint.write("pool", 100, 3)

    asyncio.run(body())
    assert (synced, hint.read("pool"), hint.read("other")) == ([(5, 3), (7, 3)], (99, 3), (0, 0))


@pytest.mark.parametrize("error", [0, errno.ENOSPC, errno.EROFS, errno.EIO])
def test_what_was_read_at_startup_is_durable_only_in_new_files(disk, monkeypatch, error):
    (log := Log(5, 2, CONFIG, HardState(2, "other"))).append(entry(6))
    meta = snapshot.make_meta("pool", 5, 2, CONFIG, state := KeyValueState().freeze())
    Path(disk.path(WAL)).write_bytes(wal.encode_file(IDENTITY, NONCE, log)[0] + b"torn")
    Path(disk.path(SNAPSHOT)).write_bytes(b"".join(snapshot.encode(meta, state)))
    synced, errors = [], [error] if error else []

    def fsync(descriptor: int) -> None:
        if errors:
            raise OSError(errors[0], "refused")
        synced.append(Path(f"/proc/self/fd/{descriptor}").resolve().name)

    async def body() -> None:
        found = load(disk, "peer")
        files = Storage(disk, found.identity, found.log, lambda: os.urandom(8))
        await files.write_again(found.image)
        if error:
            assert (files.full, files.kept_index, found.log.is_hard_durable) == (True, 0, False)
            errors.clear()
            await files.flush()
        assert (files.full, files.kept_index, found.log.is_hard_durable) == (False, 6, True)
        errors.append(errno.EIO)  # From now on, the peer has promised something.
        files.rewrite()
        with pytest.raises(StorageError, match="refused"):
            await files.flush()
        await files.close()

    monkeypatch.setattr(os, "fsync", fsync)
    monkeypatch.setattr(storage, "FULL_RETRY_S", 0)
    asyncio.run(body())
    assert synced[::2] == [f"{SNAPSHOT}.tmp", f"{WAL}.tmp"]
    again = load(disk, "peer")
    assert (again.log.entries, again.log.hard, again.torn) == (log.entries, log.hard, 0)
    assert again.meta == meta


def test_the_log_snapshot_that_was_read_at_startup_never_replaces_a_newer_one(monkeypatch):
    async def body() -> None:
        disk = MemoryDisk(random.Random(1))
        files = Storage(disk, IDENTITY, Log(0, 0, CONFIG, HardState(2, "")), lambda: NONCE)
        disk.space = 0
        await files.write_again(b"old")
        disk.space = None
        await files.save_snapshot_bytes(b"new")
        await files.flush()
        assert disk.read(SNAPSHOT) == b"new"
        await files.close()

    monkeypatch.setattr(storage, "FULL_RETRY_S", 0.01)
    asyncio.run(body())


def test_that_log_snapshot_does_not_replace_one_that_is_still_being_written():
    async def body() -> None:
        disk = MemoryDisk(random.Random(1))
        disk.flush_s = 0.01
        files = Storage(disk, IDENTITY, Log(0, 0, CONFIG, HardState(2, "")), lambda: NONCE)
        await asyncio.gather(files.save_snapshot_bytes(b"new"), files.write_again(b"old"))
        assert disk.read(SNAPSHOT) == b"new"
        await files.close()

    asyncio.run(body())
