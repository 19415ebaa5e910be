"""Outgoing connections accept a CA that a plain `openssl req -x509` made, once the system trusts it.

Such a CA lacks the key usage extension that Python's default context requires.
"""

import asyncio
import ssl
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
from kit.receivers import mail_server, web_server

from gd2raft import webhook_sender
from gd2raft.core.monitoring.events.webhooks import Webhook
from gd2raft.features.alerts import delivery
from gd2raft.features.alerts.records import Message

pytestmark = pytest.mark.system

MESSAGE = Message(title="title", body="body")
EVENT = {"id": "1", "event": "TEST", "message": {}, "nodeid": "p", "ts": 1}
OPENSSL = (
    "req -x509 -nodes -newkey ed25519 -subj /CN=ca -keyout ca.key -out ca.crt",
    "req -nodes -newkey ed25519 -subj /CN=server -keyout server.key -out server.csr",
    "x509 -req -in server.csr -CA ca.crt -CAkey ca.key -extfile names -out server.crt",
)


async def send_event(address: str) -> str:
    try:
        async with webhook_sender.Sender(Webhook(url=f"https://{address}/")) as sender:
            await sender.send(EVENT)
    except webhook_sender.Untrusted as error:
        return str(error)
    return ""


def failure(client: str, tls: ssl.SSLContext) -> str:
    """Return why the client did not reach a server with that certificate, or "" if it did."""
    if client == "mail":
        with mail_server(tls) as box:
            url = box.url.replace("mailto://", "mailtos://pool@example.com:password@")
            return asyncio.run(delivery.notify(url, MESSAGE))
    with web_server(tls) as web:
        if client == "chat":
            return asyncio.run(delivery.notify(f"jsons://{web.address}", MESSAGE))
        if client == "heartbeat":
            return asyncio.run(delivery.request(f"https://{web.address}/"))
        return asyncio.run(send_event(web.address))


@pytest.fixture(autouse=True)
def no_earlier_trust(monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    for name in "SSL_CERT_FILE", "REQUESTS_CA_BUNDLE", "CURL_CA_BUNDLE":
        monkeypatch.delenv(name, raising=False)
    webhook_sender._trusting_the_system.cache_clear()
    yield
    webhook_sender._trusting_the_system.cache_clear()


@pytest.mark.parametrize("client", ["webhook", "chat", "mail", "heartbeat"])
@pytest.mark.parametrize(
    ("is_trusted", "name", "reason"),
    [(True, "127.0.0.1", ""), (False, "127.0.0.1", "issuer"), (True, "127.0.0.2", "match")],
)
def test_a_server_is_accepted_only_with_a_trusted_ca_and_its_own_name(
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    client: str,
    is_trusted: bool,
    name: str,
    reason: str,
) -> None:
    (tmp_path / "names").write_text(f"subjectAltName=IP:{name}")
    for arguments in OPENSSL:
        subprocess.run(["openssl", *arguments.split()], cwd=tmp_path, check=True)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(tmp_path / "server.crt", tmp_path / "server.key")
    if is_trusted:
        monkeypatch.setenv("SSL_CERT_FILE", str(tmp_path / "ca.crt"))
    why = failure(client, tls)
    assert (reason in why or "VERIFY_FAILED" in why) if reason else why == ""
