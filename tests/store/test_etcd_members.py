"""The store on a three-member etcd whose members fail: failover, loss of quorum and compaction."""

import asyncio
import signal
from collections.abc import Iterator
from pathlib import Path

import pytest

from gd2raft.store.etcd.gateway import Gateway
from gd2raft.store.etcd.messages import TxnAnswer
from gd2raft.store.etcd.store import endpoints
from gd2raft.store.interface import Compacted, NoQuorum
from tests.store.etcd_kit import T, awaited, new_pool, one, opened
from tests.store.etcd_servers import EtcdServers, etcd_servers
from tests.waiting import until

pytestmark = pytest.mark.system


@pytest.fixture
def three(tmp_path: Path) -> Iterator[EtcdServers]:
    with etcd_servers(tmp_path, 3) as servers:
        yield servers


@awaited
async def test_a_store_fails_over_when_its_member_is_killed(
    three: EtcdServers,
) -> None:
    async with opened(three.endpoints, new_pool(), may_lead=lambda store: False) as store:
        await store.commit(one("k", b"1"), timeout_s=T)
        watch = store.watch()
        for number in range(3):
            three.kill(number)
            result = await store.commit(one("k", b"%d" % number), timeout_s=T)
            assert await store.linearizable(timeout_s=T) == result.revision
            three.start(number)
            await asyncio.to_thread(three.wait_healthy, number)
        seen: list[bytes | None] = []
        async with asyncio.timeout(T):
            while len(seen) < 3:
                seen += [event.value for event in await anext(watch)]
        assert seen == [b"0", b"1", b"2"]


@awaited
async def test_a_store_fails_over_when_its_member_is_paused(three: EtcdServers) -> None:
    """A stopped process keeps its connections, so only a timeout detects it."""
    pool = new_pool()
    async with opened(three.endpoints, pool) as store:
        await store.commit(one("k", b"1"), timeout_s=T)
        watched = store._gateway.watched
        stopped = three.endpoints.index(f"http://{store._gateway._name(watched)}")
        three.kill(stopped, signal.SIGSTOP)
        async with opened(
            [url for n, url in enumerate(three.endpoints) if n != stopped], pool, "b"
        ) as other:
            done = await other.commit(one("k", b"2"), timeout_s=T)
            assert await store.linearizable(timeout_s=T) == done.revision == store.revision
            assert store._gateway.watched != watched
        three.kill(stopped, signal.SIGCONT)


@awaited
async def test_without_an_etcd_quorum_writes_are_refused_quickly_and_reads_continue(
    three: EtcdServers,
) -> None:
    async with opened(three.endpoints, new_pool()) as store:
        await store.commit(one("k", b"1"), timeout_s=T)
        three.kill(0)
        three.kill(1)
        await until(lambda: not store.status().quorum)
        # A refusal that waited for its timeout would outlast the test.
        with pytest.raises(NoQuorum, match="reading still works"):
            await store.commit(one("k", b"2"), timeout_s=3600)
        with pytest.raises(NoQuorum):
            await store.linearizable(timeout_s=3600)
        assert store.get("k") is not None and not store.leads() and store.status().leader == ""
        three.start(0)
        await until(lambda: store.status().quorum)
        assert (await store.commit(one("k", b"3"), timeout_s=T)).outcome == "done"


@awaited
async def test_a_compaction_during_a_broken_watch_reloads_the_state_and_notifies_readers(
    three: EtcdServers,
) -> None:
    pool = new_pool()
    async with opened(three.endpoints[:1], pool) as alone:
        first = await alone.commit(one("k", b"1"), timeout_s=T)
        reader, from_before = alone.watch(), alone.watch("", first.revision)
        three.kill(0)
        async with opened(three.endpoints[1:], pool, "b") as other:
            for number in range(5):
                done = await other.commit(one("k", b"%d" % number), timeout_s=T)
            gateway = Gateway(endpoints(three.endpoints[1:]))
            await gateway.call(
                "/v3/kv/compaction",
                {"revision": done.revision, "physical": True},
                TxnAnswer,
                timeout_s=T,
            )
            await gateway.close()
            three.start(0)
            await alone.wait_revision(done.revision, timeout_s=T)
            for watch in (reader, from_before):
                with pytest.raises(Compacted, match="List the keys again"):
                    await asyncio.wait_for(anext(watch), T)
            item = alone.get("k")
            assert item is not None and (item.value, item.modified) == (b"4", done.revision)
            resumed = alone.watch("", alone.revision)
            last = await other.commit(one("after"), timeout_s=T)
            events = await asyncio.wait_for(anext(resumed), T)
            assert [(e.key, e.revision) for e in events] == [("after", last.revision)]
