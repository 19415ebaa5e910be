"""Operator scenarios on peers with real files and an in-memory network."""

import asyncio
import os
import signal
import subprocess
import sys
import time
from collections.abc import Awaitable, Callable
from pathlib import Path

import msgspec
import pytest

from bench.simulation.store.simworld import forwarded
from gd2raft.core.kv import Commit, Operation, Put
from gd2raft.store.interface import NoLeader, NoQuorum, OutcomeUnknown, StoreError
from gd2raft.store.raft import batch
from gd2raft.store.raft.disk import AHEAD_BYTES, STALLED_S, RealAppendFile, RealDisk
from gd2raft.store.raft.errors import SnapshotCorrupt, StorageError, WalCorrupt
from gd2raft.store.raft.log import NOOP, OPERATIONS, Entry, HardState, command
from gd2raft.store.raft.raft_store import RaftStore
from gd2raft.store.raft.settings import Settings
from tests.store.pool import FAST, POOL, Pool
from tests.waiting import until

T = 20.0
SMALL = Settings(
    heartbeat_s=0.05, election_min_s=0.25, election_max_s=0.5, compact_entries=50, keep_entries=5
)


def put(key: str, value: bytes = b"v") -> Commit:
    return Commit(put=(Put(key, value),))


def scene(
    directory: Path, body: Callable[[Pool], Awaitable[None]], settings: Settings = FAST
) -> None:
    async def run() -> None:
        pool = Pool(directory, settings)
        try:
            await body(pool)
        finally:
            await pool.close()

    asyncio.run(run())


async def fill(store: RaftStore, count: int, prefix: str = "k") -> None:
    for number in range(count):
        await store.commit(put(f"{prefix}{number}"), timeout_s=T)


def test_a_restarted_peer_has_everything_that_was_acknowledged(tmp_path: Path) -> None:
    async def body(pool: Pool) -> None:
        (store,) = await pool.form("a")
        await fill(store, 30)
        await pool.stop("a")
        again = await pool.start("a")
        await again.linearizable(timeout_s=T)
        assert len(again.list("")) == 30 and again.revision == 30

    scene(tmp_path, body)


def test_a_lone_voter_leads_at_once_after_a_restart(tmp_path: Path) -> None:
    async def body(pool: Pool) -> None:
        await pool.form("a")
        await pool.stop("a")
        store = await pool.start("a")
        await store.commit(put("k"), timeout_s=T)
        assert store.status().role == "leader"

    scene(tmp_path, body, Settings(election_min_s=60.0, election_max_s=120.0))


def test_writes_continue_without_the_old_leader_and_it_catches_up_on_its_return(
    tmp_path: Path,
) -> None:
    async def body(pool: Pool) -> None:
        await pool.form("a", "b", "c")
        leader = await pool.leader()
        await leader.commit(put("before"), timeout_s=T)
        await pool.stop(leader.peer)
        other = await pool.leader()
        result = await other.commit(put("after"), timeout_s=T)
        back = await pool.start(leader.peer)
        await back.wait_revision(result.revision, timeout_s=T)
        assert back.get("before") and back.get("after")

    scene(tmp_path, body)


def test_a_minority_refuses_writes_at_once_and_still_reads(tmp_path: Path) -> None:
    async def body(pool: Pool) -> None:
        await pool.form("a", "b", "c")
        leader = await pool.leader()
        await leader.commit(put("k"), timeout_s=T)
        pool.isolate(leader.peer)
        await until(lambda: not leader.has_quorum())
        # A refusal that waited for its timeout would outlast the test.
        with pytest.raises(NoQuorum):
            await leader.commit(put("lost"), timeout_s=3600)
        with pytest.raises(NoQuorum):
            await leader.linearizable(timeout_s=3600)
        assert leader.get("k") is not None and not leader.status().quorum
        others = tuple(name for name in pool.peers if name != leader.peer)
        result = await (await pool.leader(others)).commit(put("won"), timeout_s=T)
        pool.heal()
        await leader.wait_revision(result.revision, timeout_s=T)
        assert leader.get("lost") is None and leader.get("won") is not None

    scene(tmp_path, body)


def test_a_leader_logs_that_it_lost_its_majority(tmp_path, caplog):
    async def body(pool):
        await pool.form("a", "b", "c")
        leader = await pool.leader()
        caplog.clear()
        pool.isolate(leader.peer)
        await until(lambda: "most voters did not answer in time" in caplog.text)
        assert leader.status().role != "leader"

    scene(tmp_path, body)


def test_a_slow_flush_is_logged_with_its_duration(tmp_path, caplog, monkeypatch):
    flush = os.fdatasync

    def stalled(descriptor):
        time.sleep(STALLED_S + 0.1)
        flush(descriptor)

    async def body(pool):
        (store,) = await pool.form("a")
        with monkeypatch.context() as patch:
            patch.setattr(os, "fdatasync", stalled)
            await store.commit(put("k"), timeout_s=T)
        slow = [record.ms for record in caplog.records if "was slow" in record.message]
        assert max(slow) > 1000 * STALLED_S

    scene(tmp_path, body)


def test_a_write_interrupted_by_a_partition_has_an_unknown_outcome_and_never_applies_twice(
    tmp_path: Path,
) -> None:
    async def body(pool: Pool) -> None:
        await pool.form("a", "b", "c")
        leader = await pool.leader()
        await leader.commit(put("k"), timeout_s=T)
        pool.isolate(leader.peer)
        with pytest.raises(OutcomeUnknown):
            await leader.commit(put("caught"), timeout_s=T)
        pool.heal()
        await until(
            lambda: leader.has_quorum() and any(store.leads() for store in pool.peers.values())
        )
        result = await pool.committed(leader, put("next"), T)
        item = leader.get("caught")
        assert item is None or item.modified < result.revision

    scene(tmp_path, body)


def test_a_learner_follows_is_promoted_and_is_demoted_again(tmp_path: Path) -> None:
    async def body(pool: Pool) -> None:
        (first,) = await pool.form("a")
        await fill(first, 20)
        learner = await pool.start("b")
        await learner.reset_to_learner(POOL)
        feed = pool.feed("b", "a")
        await learner.wait_revision(20, timeout_s=T)
        assert not learner.is_voter
        await first.add_voter("b", T)
        await until(lambda: learner.status().role == "follower")
        assert first.status().voters == ("a", "b")
        await first.remove_voter("b", T)
        await until(lambda: not learner.is_voter)
        result = await first.commit(put("alone"), timeout_s=T)
        await learner.wait_revision(result.revision, timeout_s=T)
        feed.cancel()
        assert first.status().voters == ("a",)

    scene(tmp_path, body)


def test_an_unresponsive_peer_is_not_promoted_to_voter(tmp_path: Path) -> None:
    async def body(pool: Pool) -> None:
        (first,) = await pool.form("a")
        with pytest.raises(StoreError, match="did not catch up"):
            await first.add_voter("nobody", 0.5)
        assert (await first.commit(put("k"), timeout_s=T)).outcome == "done"
        assert first.status().voters == ("a",)

    scene(tmp_path, body)


def test_a_requested_leadership_transfer_loses_no_write(tmp_path: Path) -> None:
    async def body(pool: Pool) -> None:
        await pool.form("a", "b", "c")
        leader = await pool.leader()
        to = next(name for name in "abc" if name != leader.peer)
        writes = asyncio.gather(*[leader.commit(put(f"k{n}"), timeout_s=T) for n in range(50)])
        await leader.transfer_leadership(to, T)
        assert len({result.revision for result in await writes}) == 50
        assert (await pool.leader()).peer == to
        with pytest.raises(NoLeader):
            await leader.remove_voter(to, 1)

    scene(tmp_path, body)


def test_a_voter_too_far_behind_gets_a_log_snapshot(tmp_path: Path) -> None:
    async def body(pool: Pool) -> None:
        await pool.form("a", "b", "c")
        leader = await pool.leader()
        behind = next(name for name in "abc" if name != leader.peer)
        await pool.stop(behind)
        await fill(leader, 200)
        await until(lambda: leader.entries_after(20, 1000) is None)
        back = await pool.start(behind)
        await back.wait_revision(leader.revision, timeout_s=T)
        assert back.list("") == leader.list("")
        await pool.stop(behind)
        again = await pool.start(behind)
        await again.wait_revision(leader.revision, timeout_s=T)

    scene(tmp_path, body, SMALL)


def test_a_learner_rejects_entries_after_unapplied_ones_and_entries_of_an_unknown_type(
    tmp_path: Path,
) -> None:
    """A former voter that was cut off and removed may have uncommitted entries at the end of its
    log.
    """

    async def body(pool: Pool) -> None:
        (first,) = await pool.form("a")
        await fill(first, 5)
        learner = await pool.start("b")
        await learner.reset_to_learner(POOL)
        entries = list(first.entries_after(0, 1_000_000) or ())
        assert learner.take_entries(entries[:-1])
        assert learner._local.log is not None
        lost = put("k4", b"never committed")
        operation = batch.join([batch.encode_operation(Operation(commit=lost))])
        learner._local.log.append(
            Entry(command(OPERATIONS, operation), entries[-1].index, entries[-1].term)
        )
        learner._local.log.set_hard(HardState(entries[-1].term + 1, ""))
        behind = Entry(command(NOOP, b""), entries[-1].index + 1, entries[-1].term + 1)
        with pytest.raises(ValueError, match="skips from entry"):
            learner.take_entries([behind])
        with pytest.raises(ValueError, match="unknown type"):
            learner.take_entries([Entry(b"\x07", entries[-1].index, entries[-1].term)])
        assert learner.get("k4") is None

    scene(tmp_path, body)


def test_a_learner_too_far_behind_gets_a_log_snapshot_and_continues_with_entries(
    tmp_path: Path,
) -> None:
    async def body(pool: Pool) -> None:
        (first,) = await pool.form("a")
        await fill(first, 200)
        await until(lambda: first.entries_after(0, 1000) is None)
        learner = await pool.start("l")
        await learner.reset_to_learner(POOL)
        feed = pool.feed("l", "a")
        await learner.wait_revision(200, timeout_s=T)
        await fill(first, 5, "more")
        await learner.wait_revision(205, timeout_s=T)
        feed.cancel()
        assert learner.list("") == first.list("")

    scene(tmp_path, body, SMALL)


@pytest.mark.parametrize("compact_entries", [30, 10_000])
def test_a_learner_has_the_end_of_its_log_in_memory_and_all_of_it_in_its_file(
    tmp_path: Path, compact_entries: int
) -> None:
    settings = msgspec.structs.replace(
        SMALL, learner_keep_entries=10, learner_write_s=0.02, compact_entries=compact_entries
    )

    async def body(pool: Pool) -> None:
        (first,) = await pool.form("a")
        learner = await pool.start("l")
        await learner.reset_to_learner(POOL)
        feeds = [pool.feed("l", "a")]
        await fill(first, 100)
        await learner.wait_revision(100, timeout_s=T)
        await learner.compact()
        await fill(first, 200, "then")
        await learner.wait_revision(300, timeout_s=T)
        await until(lambda: learner.kept_index == learner.last_applied[0])
        await fill(first, 25, "more")
        await learner.wait_revision(325, timeout_s=T)
        assert learner._local.log is not None and len(learner._local.log.entries) <= 2 * 10 + 25

        late = await pool.start("m")  # its upstream has compacted the start of the log
        await late.reset_to_learner(POOL)
        feeds.append(pool.feed("m", "l"))
        await late.wait_revision(325, timeout_s=T)
        for feed in feeds:
            feed.cancel()

        await pool.stop("l")
        again = await pool.start("l")
        feed = pool.feed("l", "a")
        await again.wait_revision(325, timeout_s=T)
        await first.add_voter("l", T)
        await until(lambda: again.status().role == "follower")
        await fill(first, 50, "last")
        await again.wait_revision(375, timeout_s=T)
        feed.cancel()
        assert again.list("") == first.list("")

    scene(tmp_path, body, settings)


def test_the_log_is_compacted_and_the_files_stay_small(tmp_path: Path) -> None:
    async def body(pool: Pool) -> None:
        (store,) = await pool.form("a")
        for number in range(400):
            await store.commit(put("k", bytes([number % 256]) * 1000), timeout_s=T)
        await until(lambda: (tmp_path / "a" / "raft.wal").stat().st_size < 150_000 + AHEAD_BYTES)
        await pool.stop("a")
        files = [tmp_path / "a" / name for name in ("raft.wal", "raft.snapshot")]
        for file in files:
            assert file.stat().st_mode & 0o777 == 0o600
            file.chmod(0o644)  # as earlier releases left it
        again = await pool.start("a")
        assert {file.stat().st_mode & 0o777 for file in files} == {0o600}
        await again.linearizable(timeout_s=T)
        assert again.revision == 400

    scene(tmp_path, body, SMALL)


def test_peers_compact_at_different_indexes_within_twice_the_threshold(tmp_path: Path) -> None:
    """Otherwise peers that share a disk would all write their log snapshots at once."""
    found: dict[str, int] = {}

    async def body(pool: Pool) -> None:
        for peer in ("a", "b", "c", "d"):
            (store,) = await pool.form(peer)
            while store._local.snapshot_meta is None:
                await store.commit(put("k"), timeout_s=T)
            found[peer] = store._local.snapshot_meta.index
            await pool.stop(peer)

    scene(tmp_path, body, SMALL)
    assert len(set(found.values())) > 2, found
    late = 10  # commits while the snapshot is written
    assert all(
        SMALL.compact_entries < index <= SMALL.compact_entries * 2 + late
        for index in found.values()
    ), found


def test_a_peer_that_joins_another_pool_archives_its_old_state(
    tmp_path: Path,
) -> None:
    async def body(pool: Pool) -> None:
        lone = await pool.start("x")
        await lone.bootstrap("pool-of-one")
        await lone.commit(put("old"), timeout_s=T)
        await lone.compact()
        await lone.reset_to_learner(POOL)
        assert lone.get("old") is None and lone.pool == POOL
        assert list((tmp_path / "x").glob("left-*/raft.wal"))
        await pool.stop("x")
        assert (await pool.start("x")).pool == POOL

    scene(tmp_path, body)


def test_a_crash_between_the_two_steps_of_leaving_a_pool_is_resolved(tmp_path: Path) -> None:
    """The new log is in place, the old pool's snapshot is still there."""

    async def body(pool: Pool) -> None:
        lone = await pool.start("x")
        await lone.bootstrap("old-pool")
        await fill(lone, 3)
        await lone.compact()
        image = (tmp_path / "x" / "raft.snapshot").read_bytes()
        await lone.reset_to_learner("new-pool")
        await pool.stop("x")
        (tmp_path / "x" / "raft.snapshot").write_bytes(image)
        again = await pool.start("x")
        assert again.pool == "new-pool" and again.list("") == []

    scene(tmp_path, body)


@pytest.mark.parametrize("damage", ["flip", "truncate", "swap"])
def test_a_damaged_log_snapshot_prevents_the_start_and_the_error_names_the_file(
    tmp_path: Path, damage: str
) -> None:
    async def body(pool: Pool) -> None:
        (store,) = await pool.form("a")
        await fill(store, 20)
        await store.compact()
        await pool.stop("a")
        path = tmp_path / "a" / "raft.snapshot"
        data = bytearray(path.read_bytes())
        if damage == "flip":
            data[len(data) // 2] ^= 1
        elif damage == "truncate":
            del data[-10:]
        else:
            data += data[-12:]
        path.write_bytes(data)
        with pytest.raises(SnapshotCorrupt, match=r"raft\.snapshot.*move the state directory"):
            await pool.start("a")
        path.unlink()

    scene(tmp_path, body)


def test_a_missing_log_prevents_the_start(tmp_path: Path) -> None:
    async def body(pool: Pool) -> None:
        (store,) = await pool.form("a")
        await store.compact()
        await pool.stop("a")
        (tmp_path / "a" / "raft.wal").unlink()
        with pytest.raises(WalCorrupt, match="missing"):
            await pool.start("a")

    scene(tmp_path, body)


def test_a_failed_fsync_stops_the_store_and_acknowledges_nothing(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def body(pool: Pool) -> None:
        (store,) = await pool.form("a")
        await store.commit(put("safe"), timeout_s=T)

        def broken(self: RealAppendFile, data: bytes, after_sync: bytes, sync: bool) -> int:
            raise OSError(5, "Input/output error")

        with monkeypatch.context() as patch:
            patch.setattr(RealAppendFile, "_append", broken)
            with pytest.raises(StoreError):
                await store.commit(put("lost"), timeout_s=2.0)
        assert (
            len(pool.fatal) == 1
            and isinstance(pool.fatal[0], StorageError)
            and "Input/output error" in str(pool.fatal[0])
        )
        with pytest.raises(StoreError, match="stops"):
            await store.commit(put("later"), timeout_s=2.0)
        assert store.get("lost") is None

    scene(tmp_path, body)


def test_a_full_disk_refuses_writes_until_space_is_freed(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def body(pool: Pool) -> None:
        from gd2raft.store.raft.disk import DiskFull

        (store,) = await pool.form("a")
        await store.commit(put("safe"), timeout_s=T)

        def full(self: RealAppendFile, data: bytes, after_sync: bytes, sync: bool) -> int:
            raise DiskFull("no space left on device")

        with monkeypatch.context() as patch:
            patch.setattr(RealAppendFile, "_append", full)
            with pytest.raises(OutcomeUnknown):
                await store.commit(put("caught"), timeout_s=1.0)
            with pytest.raises(StoreError, match="full"):
                await store.commit(put("refused"), timeout_s=1.0)
        await until(lambda: store.leads())
        await store.commit(put("after"), timeout_s=T)
        assert store.get("refused") is None and not pool.fatal

    scene(tmp_path, body)


WRITER = """
import asyncio, sys
from pathlib import Path
from gd2raft.core.kv import Commit, Operation, Put
from gd2raft.store.raft.disk import RealDisk
from gd2raft.store.raft.raft_store import Links, RaftStore

async def main():
    async def nobody(*_): raise ConnectionRefusedError
    store = await RaftStore.open("a", RealDisk(Path(sys.argv[1])), Links(lambda *_: None, nobody, nobody))
    if not store.pool:
        await store.bootstrap("p")
    await store.linearizable(timeout_s=20)
    for number in range(1_000_000):
        await asyncio.gather(*[store.commit(Commit(put=(Put(f"{number}.{n}", b"v" * 100),)), timeout_s=20) for n in range(5)])
        print(store.revision, flush=True)

asyncio.run(main())
"""


def test_a_process_killed_while_writing_loses_nothing_that_it_acknowledged(tmp_path: Path) -> None:
    acknowledged = 0
    for _ in range(3):
        child = subprocess.Popen(
            [sys.executable, "-c", WRITER, str(tmp_path / "a")],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.DEVNULL,
        )
        assert child.stdout is not None
        for _ in range(40):
            line = child.stdout.readline()
            assert line, "the writer exited early"
            revision = int(line)
            assert revision >= acknowledged, "an acknowledged revision was lost"
            acknowledged = revision
        os.kill(child.pid, signal.SIGKILL)
        child.wait()
        acknowledged = max(
            [acknowledged, *[int(rest) for rest in child.stdout.read().split(b"\n")[:-1]]]
        )
        child.stdout.close()

    async def body(pool: Pool) -> None:
        store = await pool.start("a")
        await store.linearizable(timeout_s=T)
        assert store.revision >= acknowledged > 0

    scene(tmp_path, body)


def test_non_members_other_pools_and_garbage_change_nothing(tmp_path: Path) -> None:
    from gd2raft.store.raft import messages as m

    async def body(pool: Pool) -> None:
        (store,) = await pool.form("a")
        before = store.status()
        store.receive("evil", b"garbage")
        store.receive("evil", m.Encoder("other-pool").encode("a", m.Vote(99, 99, 99, True)))
        store.receive("evil", m.Encoder(POOL).encode("someone-else", m.Vote(99, 99, 99, True)))
        store.receive("evil", m.Encoder(POOL).encode("a", m.Vote(99, 0, 0, False)))
        store.receive("evil", m.Encoder(POOL).encode("a", m.AppendReply(before.term, 99, 10**9, 0)))
        assert store.status() == before
        assert b"cannot decode the operations" in await forwarded(store, b"\xff\xff", 1.0)

    scene(tmp_path, body)


def test_a_hundred_thousand_keys_survive_a_restart(tmp_path: Path) -> None:
    async def body(pool: Pool) -> None:
        (store,) = await pool.form("a")
        for start in range(0, 100_000, 4000):
            await store.commit(
                Commit(put=tuple(Put(f"key/{start + n}", b"v" * 50) for n in range(4000))),
                timeout_s=T,
            )
        await store.compact()
        await pool.stop("a")
        started = time.monotonic()
        again = await pool.start("a")
        await again.linearizable(timeout_s=T)
        print(f"restart with 100,000 keys: {time.monotonic() - started:.2f} s")
        assert len(again.list("key/")) == 100_000

    scene(tmp_path, body)


def test_the_directory_of_another_peer_is_refused(tmp_path: Path) -> None:
    async def body(pool: Pool) -> None:
        await pool.form("a")
        await pool.stop("a")
        (tmp_path / "a").rename(tmp_path / "b")
        with pytest.raises(WalCorrupt, match="belongs to the peer a"):
            await pool.start("b")

    scene(tmp_path, body)


def test_a_member_whose_disk_is_empty_is_refused(tmp_path: Path) -> None:
    async def body(pool: Pool) -> None:
        links = pool._links("a")
        disk = RealDisk(tmp_path / "empty")
        with pytest.raises(WalCorrupt, match="member of a pool"):
            await RaftStore.open("a", disk, links, FAST, expect=True)
        disk.close()

    scene(tmp_path, body)


def test_a_learner_requests_the_entries_that_any_caller_waits_for(tmp_path: Path) -> None:
    async def body(pool: Pool) -> None:
        await pool.form("a")
        leader, learner = await pool.leader(), await pool.start("l")
        await learner.reset_to_learner(POOL)
        await pool.feed_once("l", "a")  # The feed delivers nothing after this.
        fetches = []
        learner.links.on_late = lambda: fetches.append(
            asyncio.ensure_future(pool.feed_once("l", "a"))
        )
        await learner.commit(put("own"), timeout_s=T)
        await leader.commit(put("read"), timeout_s=T)
        assert await learner.linearizable(timeout_s=T) == leader.revision
        await leader.commit(put("awaited"), timeout_s=T)
        await learner.wait_revision(leader.revision, timeout_s=T)
        await learner.linearizable(timeout_s=T)
        assert learner.get("awaited") and len(fetches) == 3

    scene(tmp_path, body)


def test_a_new_learner_creates_no_empty_archive(tmp_path: Path) -> None:
    async def body(pool: Pool) -> None:
        await (await pool.start("l")).reset_to_learner(POOL)
        assert not list((tmp_path / "l").glob("left-*"))

    scene(tmp_path, body)
