"""Runs the `Store` suite against every implementation."""

import uuid
from collections.abc import Iterator
from functools import partial
from pathlib import Path

import msgspec
import pytest
from memory_store import MemoryStore

from gd2raft.store.etcd import mirror
from gd2raft.store.etcd.store import EtcdStore, Settings, endpoints
from gd2raft.store.watch import History
from tests.store.etcd_servers import EtcdServers, etcd_servers
from tests.store.pool import FAST, POOL, Pool
from tests.store.suite import Body, StoreSuite
from tests.waiting import until


class TestMemory(StoreSuite):
    pytestmark = pytest.mark.fast

    async def with_store(self, directory: Path, body: Body) -> None:
        await body(MemoryStore())


class TestOneVoter(StoreSuite):
    async def with_store(self, directory: Path, body: Body) -> None:
        pool = Pool(directory)
        (store,) = await pool.form("a")
        await body(store)
        await pool.close()
        assert not pool.fatal


class OfThree(StoreSuite):
    """Uses a small history. TestOneVoter fills a history of the normal size."""

    filler_bytes = 4096
    settings = msgspec.structs.replace(FAST, events_bytes_max=64 * filler_bytes)


class TestLeaderOfThree(OfThree):
    async def with_store(self, directory: Path, body: Body) -> None:
        pool = Pool(directory, self.settings)
        await pool.form("a", "b", "c")
        await body(await pool.leader())
        await pool.close()
        assert not pool.fatal


class TestFollowerOfThree(OfThree):
    async def with_store(self, directory: Path, body: Body) -> None:
        pool = Pool(directory, self.settings)
        stores = await pool.form("a", "b", "c")
        await pool.leader()
        await body(next(store for store in stores if not store.leads()))
        await pool.close()
        assert not pool.fatal


class TestLearner(OfThree):
    async def with_store(self, directory: Path, body: Body) -> None:
        pool = Pool(directory, self.settings)
        await pool.form("a", "b", "c")
        learner = await pool.start("l")
        await learner.reset_to_learner(POOL)
        feed = pool.feed("l", "b")
        await until(lambda: learner.last_applied[0] > 0 and bool(learner.leader()))
        await body(learner)
        assert not learner.is_voter
        feed.cancel()
        await pool.close()
        assert not pool.fatal


@pytest.fixture(scope="module")
def etcd(tmp_path_factory: pytest.TempPathFactory) -> Iterator[EtcdServers]:
    """One etcd for all tests of a class. Each test has its own pool in it."""
    with etcd_servers(tmp_path_factory.mktemp("etcd"), 1) as servers:
        yield servers


@pytest.mark.system
class TestEtcd(StoreSuite):
    """Uses a small history. TestMemory fills a history of the normal size."""

    filler_bytes = 4096

    @pytest.fixture(autouse=True)
    def _on_etcd(self, etcd: EtcdServers, monkeypatch: pytest.MonkeyPatch) -> None:
        monkeypatch.setattr(mirror, "History", partial(History, bytes_max=64 * self.filler_bytes))
        self.settings = Settings(endpoints=endpoints(etcd.endpoints))

    async def with_store(self, directory: Path, body: Body) -> None:
        store = await EtcdStore.open("a", str(uuid.uuid4()), self.settings, create=True)
        await until(store.leads)
        try:
            await body(store)
        finally:
            await store.close()


class TestFollowerOnEtcd(TestEtcd):
    """Runs the suite on a follower."""

    async def with_store(self, directory: Path, body: Body) -> None:
        pool = str(uuid.uuid4())
        leader = await EtcdStore.open("a", pool, self.settings, create=True)
        await until(leader.leads)
        store = await EtcdStore.open("b", pool, self.settings, create=False)
        try:
            await body(store)
            assert not store.leads() and store.status().leader == "a"
        finally:
            await store.close()
            await leader.close()
