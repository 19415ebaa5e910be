"""The store on an etcd with default settings: compaction, the transaction limit and the gateway."""

import asyncio
import json
from collections.abc import Iterator
from pathlib import Path

import pytest
from aiohttp import web
from aiohttp.test_utils import RawTestServer

from bench.simulation.memberships import KnownPool
from gd2raft.core import events, model
from gd2raft.core.kv import ABSENT, COMMIT_ITEMS_MAX, Commit, Expect, Put
from gd2raft.core.monitoring.events import webhooks
from gd2raft.observe.events import delivery
from gd2raft.peers.store_backend import etcd_notices
from gd2raft.store.etcd import store as etcd_store
from gd2raft.store.etcd.errors import EtcdError
from gd2raft.store.etcd.gateway import Gateway
from gd2raft.store.etcd.layout import Layout
from gd2raft.store.etcd.messages import TxnAnswer
from gd2raft.store.etcd.mirror import Mirror
from gd2raft.store.etcd.store import EtcdStore, Settings, endpoints
from gd2raft.store.interface import StoreError
from tests.store.etcd_kit import T, awaited, new_pool, one, opened
from tests.store.etcd_servers import EtcdServers, etcd_servers, random_places
from tests.waiting import until

pytestmark = pytest.mark.system


@pytest.fixture
def etcd(tmp_path: Path) -> Iterator[EtcdServers]:
    with etcd_servers(tmp_path) as servers:
        yield servers


async def compact(store: EtcdStore, revision: int) -> None:
    body = {"revision": revision, "physical": True}
    await store._gateway.call("/v3/kv/compaction", body, TxnAnswer, timeout_s=T)


@pytest.mark.parametrize("compacted", ["the first missed revision", "the last seen revision"])
@awaited
async def test_a_delete_is_not_lost_when_a_watch_resumes_at_a_compaction(
    etcd: EtcdServers, compacted: str
) -> None:
    pool = new_pool()
    async with opened(etcd.endpoints, pool, may_lead=lambda store: False) as store:
        seen = await store.commit(one("k"), timeout_s=T)
        mirror = Mirror(
            store._gateway, Layout(pool), on_leader=lambda: None, on_lost=print, copy_path=""
        )
        assert await mirror.load()
        reader = mirror.history.watch("", None)
        missed = await store.commit(Commit(delete=("k",)), timeout_s=T)
        assert missed.revision == seen.revision + 1
        await compact(store, missed.revision if "missed" in compacted else seen.revision)
        mirror.start()
        try:
            await until(lambda: mirror.revision == missed.revision)
            assert mirror.items.get("k") is None
            if "seen" in compacted:
                batch = await asyncio.wait_for(anext(reader), T)
                assert [(e.revision, e.value) for e in batch] == [(missed.revision, None)]
        finally:
            await mirror.close()


@pytest.mark.parametrize("count", [127, 1025])
@awaited
async def test_a_commit_of_many_changes_is_atomic_under_the_default_limit(
    etcd: EtcdServers, count: int
) -> None:
    keys = tuple(f"k{n}" for n in range(count))
    creation = Commit((Expect("k0", ABSENT),), tuple(Put(key, b"v") for key in keys))
    async with opened(etcd.endpoints, new_pool()) as store:
        done = await store.commit(creation, timeout_s=T)
        assert [item.modified for _, item in store.list("k")] == [done.revision] * count
        stale = await store.commit(Commit(creation.expect, delete=keys), timeout_s=T)
        assert (stale.outcome, len(store.list("k"))) == ("conflict", count)
        await store.commit(Commit(delete=keys), timeout_s=T)
        assert store.list("k") == []


@awaited
async def test_old_events_are_deleted_and_delivery_continues_after_a_large_backlog(
    etcd: EtcdServers, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Up to 0.5.0 the events piled up on etcd, so there may be more than one commit can delete."""
    monkeypatch.setattr(delivery, "FORGET_S", 0.01)
    received: list[str] = []

    async def receive(request: web.BaseRequest) -> web.Response:
        received.append((await request.json())["event"])
        return web.Response()

    async with opened(etcd.endpoints, new_pool()) as store, RawTestServer(receive) as server:
        old = model.dump(events.Event(name="OLD", at=1.0))
        for start in range(0, events.KEPT + COMMIT_ITEMS_MAX + 200, 100):
            puts = tuple(Put(f"{model.EVENTS}{start + n:05}", old) for n in range(100))
            await store.commit(Commit(put=puts), timeout_s=T)
        url = str(server.make_url("/"))
        hook = model.dump(webhooks.Webhook(url=url))
        await store.commit(one(webhooks.WEBHOOKS + url, hook), timeout_s=T)
        leader = delivery.Delivery(KnownPool("p", store))
        leader.start()

        def trimmed() -> bool:
            leader.wake()
            return len(store.list(model.EVENTS)) <= events.KEPT + events.SLACK

        try:
            await until(trimmed, "the oldest events are deleted")
            new = model.dump(events.Event(name="NEW", at=2.0))
            await store.commit(one(f"{model.EVENTS}new", new), timeout_s=T)
            leader.wake()
            await until(lambda: received == ["NEW"])
        finally:
            await leader.close()


@awaited
async def test_health_warns_while_nothing_compacts_etcd(
    etcd: EtcdServers, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(etcd_store, "HISTORY_REVISIONS_MAX", 20)
    async with opened(etcd.endpoints, new_pool()) as store:
        assert await etcd_notices(store) == []
        for _ in range(25):
            await store.commit(one("k"), timeout_s=T)
        assert [notice.code for notice in await etcd_notices(store)] == ["ETCD_NOT_COMPACTED"]
        await compact(store, store.revision - 5)
        assert await etcd_notices(store) == []


@awaited
async def test_an_etcd_whose_configuration_file_leaves_the_gateway_off_is_explained(
    tmp_path: Path,
) -> None:
    (place,) = random_places(1)
    client, peer = f"http://{place.address}:2379", f"http://{place.address}:2380"
    file = tmp_path / "etcd.yaml"
    settings = {
        "name": "e0",
        "data-dir": str(tmp_path / "data"),
        "listen-client-urls": client,
        "advertise-client-urls": client,
        "listen-peer-urls": peer,
        "initial-advertise-peer-urls": peer,
        "initial-cluster": f"e0={peer}",
        "enable-grpc-gateway": False,  # In a file, this is the default of etcd 3.4 but not of 3.5.
    }
    file.write_text(json.dumps(settings))
    with etcd_servers(tmp_path, places=[place], **{"config-file": str(file)}) as etcd:
        ours = Settings(endpoints=endpoints(etcd.endpoints), open_timeout_s=2.0)
        with pytest.raises(StoreError, match="enable-grpc-gateway: true"):
            await EtcdStore.open("a", new_pool(), ours, create=True)
        gateway = Gateway(ours.endpoints)
        with pytest.raises(EtcdError, match="enable-grpc-gateway: true"):
            await anext(gateway.watch(b"a", b"b", 1, silence_s=T))
        await gateway.close()

        etcd.kill(0)
        file.write_text(json.dumps(settings | {"enable-grpc-gateway": True}))
        etcd.start_all()
        async with opened(etcd.endpoints, new_pool()) as store:
            assert (await store.commit(one("k"), timeout_s=T)).outcome == "done"
