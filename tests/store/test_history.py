"""Comparing two histories, keeping timelines through compaction, and adopting another state."""

import asyncio
import random

import msgspec
import pytest

from bench.simulation.store.memory_disk import Inode, MemoryDisk
from bench.simulation.store.simrestores import synced_files
from gd2raft.core import model
from gd2raft.core.kv import Commit, KeyValueState, Put
from gd2raft.store.raft import adoption, history, snapshot
from gd2raft.store.raft.history import History, Verdict, find_fork, is_superseded, judge
from gd2raft.store.raft.log import Config
from gd2raft.store.raft.raft_store import Links, RaftStore
from gd2raft.store.raft.settings import Settings
from gd2raft.store.raft.timelines import Timeline

pytestmark = pytest.mark.fast

FIRST, REAL, RESTORED = Timeline(1, 1, 11), Timeline(20, 2, 22), Timeline(20, 2, 33)
COMPACT = Settings(keep_entries=0)


def verdicts(one: History, other: History) -> tuple[Verdict, Verdict]:
    return judge("a", one, other), judge("b", other, one)


def test_only_a_sole_voter_adopts_a_longer_history() -> None:
    longer = History(25, 25, (FIRST,))
    sole = History(19, 19, (FIRST,), voters=("a",), log_index=19)
    assert verdicts(sole, longer) == (Verdict.ADOPT, Verdict.CONTINUE)
    for voters in ((), ("a", "b", "c")):
        assert judge("a", msgspec.structs.replace(sole, voters=voters), longer) is Verdict.CONTINUE


def test_a_voter_from_before_a_recovery_adopts_the_recovered_history() -> None:
    old = History(19, 19, (FIRST,), voters=("a", "b", "c"), log_index=40, log_term=1)
    recovered = History(22, 19, (FIRST, Timeline(20, 2, 5, recovery=True)), voters=("c",))
    assert judge("a", old, recovered) is Verdict.ADOPT


def test_equal_index_and_term_with_different_changes_have_diverged() -> None:
    one, other = History(25, 24, (FIRST, REAL)), History(25, 22, (FIRST, RESTORED))
    assert find_fork(one, other) == 19
    assert verdicts(one, other) == (Verdict.DIVERGED, Verdict.DIVERGED)
    assert not is_superseded(one, other)


def test_a_side_without_changes_yields_even_if_it_is_longer() -> None:
    changed, idle = History(25, 24, (FIRST,)), History(90, 19, (FIRST, RESTORED))
    assert verdicts(changed, idle) == (Verdict.KEEP, Verdict.ADOPT)


def test_of_two_sides_without_changes_exactly_one_yields() -> None:
    one, other = History(25, 3, (FIRST, REAL)), History(22, 3, (FIRST, RESTORED))
    assert set(verdicts(one, other)) == {Verdict.KEEP, Verdict.ADOPT}


def test_checksums_reveal_a_machine_that_was_rolled_back_with_its_memory() -> None:
    one, other = History(5, 5, (FIRST,), (1, 2, 3, 4, 5)), History(4, 4, (FIRST,), (2, 9, 8))
    assert find_fork(one, other) == 2
    assert verdicts(one, other) == (Verdict.DIVERGED, Verdict.DIVERGED)


def test_a_term_of_an_older_daemon_matches_any_mark() -> None:
    assert find_fork(History(25, 25, (Timeline(7, 1),)), History(19, 19, (FIRST,))) is None


def test_only_the_side_without_the_recovery_is_superseded() -> None:
    old = History(25, 25, (FIRST,))
    recovered = History(23, 23, (FIRST, Timeline(20, 2, 5, recovery=True)))
    assert is_superseded(old, recovered) and not is_superseded(recovered, old)


async def unreachable(peer: str, request: bytes, timeout_s: float) -> bytes:
    raise ConnectionRefusedError(peer)


async def opened(disk: MemoryDisk) -> RaftStore:
    links = Links(lambda peer, message: None, unreachable, unreachable)
    return await RaftStore.open("a", disk, links, COMPACT)


def copy_of(disk: MemoryDisk) -> MemoryDisk:
    copy = MemoryDisk(random.Random(1))
    copy.files = {name: Inode(data) for name, data in synced_files(disk).items()}
    return copy


async def written(disk: MemoryDisk, key: str) -> RaftStore:
    """Write the key, compact the log, and return the store after a restart."""
    store = await opened(disk)
    if not store.pool:
        await store.bootstrap("pool")
    await store.commit(Commit(put=(Put(key, b""),)), timeout_s=5)
    await store.compact()
    await store.close()
    store = await opened(disk)
    await store.linearizable(timeout_s=5)
    return store


def test_forks_are_found_behind_log_snapshots_and_an_adoption_survives_a_crash() -> None:
    async def scene() -> None:
        disk = MemoryDisk(random.Random(1))
        await (await written(disk, "shared")).close()
        disks = [copy_of(disk) for _ in range(3)]
        keys = ("real", "restored", f"{model.EVENTS}1")
        real, restored, idle = [await written(d, key) for d, key in zip(disks, keys, strict=True)]
        assert real.last_applied == restored.last_applied
        assert restored.contradicts(real.position)
        assert judge("a", restored.history(), real.history()) is Verdict.DIVERGED
        assert judge("a", idle.history(), real.history()) is Verdict.ADOPT

        restored.suspend()
        await restored.stage_adoption(b"".join(real.export()), founder=True)
        # Stop the replacement after each of its steps.
        for turns in range(12):
            crashed = copy_of(disks[1])
            finishing = asyncio.create_task(adoption.finish(crashed, "a", random.Random(1)))
            for _ in range(turns):
                await asyncio.sleep(0)
            finishing.cancel()
            store = await opened(copy_of(crashed))
            assert [key for key, _ in store.list("")] == ["real", "shared"]
            assert history.find_fork(store.history(), real.history()) is None
            await store.close()
        assert finishing.done() and adoption.ADOPTED not in crashed.files
        for store in (real, restored, idle):
            await store.close()

    asyncio.run(scene())


def test_a_log_snapshot_of_an_older_daemon_counts_as_changed_until_its_end() -> None:
    meta = snapshot.make_meta("pool", 7, 1, Config(0, ()), KeyValueState().freeze())
    old = msgspec.convert(msgspec.to_builtins(meta)[:9], snapshot.Meta)
    assert (old.timelines, old.last_change) == ((), 7)
