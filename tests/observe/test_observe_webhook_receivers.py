"""Receivers that reject events, are self-signed or are behind a proxy, and imported webhooks."""

import asyncio
import json
from pathlib import Path

import pytest
from aiohttp import web
from aiohttp.test_utils import RawTestServer
from memory_store import MemoryStore
from waiting import until

from bench.simulation.memberships import KnownPool
from gd2raft.certificates.orders import Order, fill
from gd2raft.certificates.own_certificate import server_context
from gd2raft.commands.webhook_add import WebhookAdd
from gd2raft.core import events, model
from gd2raft.core.findings import catalog
from gd2raft.core.kv import Commit, Put
from gd2raft.core.monitoring.events.webhooks import WEBHOOKS, Webhook
from gd2raft.core.plan import Refused
from gd2raft.observe.events import delivery
from gd2raft.takeover import webhooks as of_glusterd
from gd2raft.webhook_sender import TEMPORARY, NotTaken, Sender, proxy_for

MESSAGE = {"id": "1", "event": "TEST", "message": {}, "nodeid": "p", "ts": 1}
ISSUED = fill(Order("site", "services", ("site",), "receiver", ("127.0.0.1",)))


@pytest.mark.parametrize(
    ("status", "refused", "expected"),
    [
        (422, {"b"}, ["a", "EVENTS_MISSED", "c"]),
        (404, {"b", "EVENTS_MISSED"}, ["a", "c"]),
        (429, {"b"}, ["a", "b", "c"]),
    ],
)
def test_a_rejected_event_does_not_hold_back_later_ones(
    monkeypatch: pytest.MonkeyPatch, status: int, refused: set[str], expected: list[str]
) -> None:
    monkeypatch.setattr(delivery, "RETRY_S", 0.01)
    asked: list[str] = []
    taken: list[str] = []

    async def receive(request: web.BaseRequest) -> web.Response:
        asked.append(name := (await request.json())["event"])
        if name in refused and not (status == 429 and asked.count(name) > 2):
            return web.Response(status=status)
        taken.append(name)
        return web.Response()

    async def play() -> None:
        pool = KnownPool("p", MemoryStore())
        async with RawTestServer(receive) as server:
            url = str(server.make_url("/"))
            records: dict[str, model.Record] = {WEBHOOKS + url: Webhook(url=url)}
            records |= {model.EVENTS + name: events.Event(name=name, at=1.0) for name in "abc"}
            for key, record in records.items():
                await pool.store.commit(Commit(put=(Put(key, model.dump(record)),)), timeout_s=5)
            leader = delivery.Delivery(pool)
            leader.start()
            await until(lambda: "c" in taken)
            await leader.close()

    asyncio.run(play())
    assert taken == expected


def test_the_health_advice_names_the_statuses_that_are_retried() -> None:
    means = catalog()["WEBHOOK_FAILING"].means
    assert "skipped" in means and all(str(status) in means for status in TEMPORARY)


async def send(webhook: Webhook) -> None:
    async with Sender(webhook) as sender:
        await sender.send(MESSAGE)


def test_a_receiver_with_a_private_ca_is_trusted_only_with_the_option(tmp_path: Path) -> None:
    (file := tmp_path / "own.pem").write_text(ISSUED.key + ISSUED.certificate)

    async def receive(request: web.BaseRequest) -> web.Response:
        return web.Response()

    async def play() -> None:
        server = RawTestServer(receive)
        await server.start_server(ssl=server_context(str(file)))
        async with server:
            url = str(server.make_url("/"))
            with pytest.raises(NotTaken, match=r"not trusted .*`ca FILE`"):
                await send(Webhook(url=url))
            for ca in (ISSUED.authority, ISSUED.certificate):
                await send(WebhookAdd(url=url, ca=ca).webhook())

    asyncio.run(play())
    for wrong in ("text", "é", ISSUED.key + ISSUED.certificate):
        with pytest.raises(Refused, match=r"certificate file \(ca\)"):
            WebhookAdd(url="https://a/", ca=wrong).check_body()


def test_the_proxy_variables_apply(monkeypatch: pytest.MonkeyPatch) -> None:
    seen = []

    async def proxy(request: web.BaseRequest) -> web.Response:
        seen.append((request.raw_path, request.headers["Authorization"]))
        return web.Response()

    async def play() -> None:
        async with RawTestServer(proxy) as server:
            monkeypatch.setenv("http_proxy", f"127.0.0.1:{server.port}")
            monkeypatch.setenv("no_proxy", "direct.invalid")
            await send(Webhook(url="http://receiver.invalid/hook", token="t"))

    asyncio.run(play())
    assert seen == [("http://receiver.invalid/hook", "Bearer t")]
    assert proxy_for("http://direct.invalid:9/") is proxy_for("http://127.0.0.1/") is None


def test_the_webhooks_of_glustereventsd_are_imported(tmp_path: Path) -> None:
    assert of_glusterd.records(tmp_path) == ({}, [])
    file = tmp_path / of_glusterd.FILE
    file.parent.mkdir()
    entries = {
        "https://a/x": {"token": "", "secret": "s"},
        "http://b/": "t",
        "ftp://u:word@c/": None,
    }
    file.write_text(json.dumps(entries))
    (file.parent / "https:__a_x").write_text(ISSUED.certificate)
    found, (warning,) = of_glusterd.records(tmp_path)
    assert list(found.values()) == [
        Webhook(url="https://a/x", secret="s", ca=ISSUED.certificate),
        Webhook(url="http://b/", token="t"),
    ]
    assert "ftp://c was not imported" in warning and "word" not in warning
    file.write_text("{")
    assert "cannot read" in of_glusterd.records(tmp_path)[1][0]
