"""The test event for a webhook, sent to a real HTTPS receiver."""

from pathlib import Path

from aiohttp import web
from aiohttp.test_utils import RawTestServer
from rest_kit import Rest

from gd2raft.certificates.orders import Order, fill
from gd2raft.certificates.own_certificate import server_context
from gd2raft.core.monitoring.events.webhooks import WEBHOOKS, Webhook

TEST = "/v1/events/webhook/test"


def test_a_test_event_uses_the_stored_ca_and_token(rest: Rest, tmp_path: Path) -> None:
    issued = fill(Order("site", "services", ("site",), "receiver", ("127.0.0.1",)))
    (file := tmp_path / "own.pem").write_text(issued.key + issued.certificate)
    tokens = []

    async def receive(request: web.BaseRequest) -> web.Response:
        tokens.append(request.headers["Authorization"])
        return web.Response()

    server = RawTestServer(receive)
    rest.wait(server.start_server(ssl=server_context(str(file))))
    try:
        url = str(server.make_url("/"))
        untrusted = rest.ask("POST", TEST, {"url": url})
        assert untrusted.status == 500 and b"`ca FILE`" in untrusted.body
        stored = Webhook(url=url, token="stored", ca=issued.authority)
        rest.do(lambda: rest.api.put(WEBHOOKS + url, stored))
        assert rest.ask("POST", TEST, {"url": url}).status == 200
        assert rest.ask("POST", TEST, {"url": url, "token": "given"}).status == 200
    finally:
        rest.wait(server.close())
    assert tokens == ["Bearer stored", "Bearer given"]
