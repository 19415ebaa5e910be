"""The sending process reaches real servers, keeps text as text, and reveals no part of a URL."""

import asyncio
import json
import socket
import ssl
import subprocess
from pathlib import Path

import pytest
from kit.receivers import mail_server, web_server
from msgspec.structs import replace

from gd2raft.features.alerts import delivery, urls, worker
from gd2raft.features.alerts.records import Message

pytestmark = pytest.mark.system

MESSAGE = Message(title="a: b", body="/é/<b>x</b> [a](b) :smile: \\n @channel\n    gd2 health")


def test_a_name_stays_text_in_a_mail() -> None:
    with mail_server() as box:
        assert asyncio.run(delivery.notify(box.url, MESSAGE)) == ""
    assert box.text().strip() == MESSAGE.body
    assert box.mails[0].get_content_type() == "text/plain"


@pytest.mark.parametrize(
    ("markup", "escaped"), [("html", "&lt;\u200bb&gt;"), ("markdown", "\\[a\\]")]
)
def test_a_name_is_escaped_for_a_service_that_expects_markup(markup: str, escaped: str) -> None:
    with web_server() as web:
        assert asyncio.run(delivery.notify(f"json://{web.address}?format={markup}", MESSAGE)) == ""
    assert escaped in json.loads(web.requests[0][1])["message"]


def test_a_name_is_neither_a_mention_nor_a_link_in_a_chat() -> None:
    with web_server() as web:
        assert asyncio.run(delivery.notify(f"mmost://{web.address}/token", MESSAGE)) == ""
    text = json.loads(web.requests[0][1])["text"]
    assert "gd2 health" in text and not any(each in text for each in ("@channel", "](", "<b>"))


def test_a_refusal_gives_the_servers_reason_without_the_url(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setenv("LC_ALL", "fi_FI.UTF-8")  # Apprise has no translation, as in the packages.
    with mail_server() as box:
        box.accepts = False
        why = asyncio.run(delivery.notify(box.url, MESSAGE))
    assert "no room" in why and "hush" not in why and "translation" not in why


def test_a_redirect_is_no_heartbeat() -> None:
    with web_server() as web:
        web.status = 302
        assert "302" in asyncio.run(delivery.request(f"http://{web.address}/a"))
    assert web.requests == [("/a", b"")]


def test_a_silent_server_is_given_up(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(delivery, "WORKER_S", 0.5)
    with socket.create_server(("127.0.0.1", 0)) as silent:
        url = f"http://127.0.0.1:{silent.getsockname()[1]}/"
        assert asyncio.run(delivery.request(url)) == "no response within 0.5 s"


@pytest.fixture
def tls(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> ssl.SSLContext:
    """Return the context of a server whose certificate is in the system's store."""
    key, certificate = tmp_path / "key", tmp_path / "certificate"
    arguments = "req -x509 -nodes -newkey ed25519 -subj /CN=a -addext subjectAltName=IP:127.0.0.1"
    subprocess.run(["openssl", *arguments.split(), "-keyout", key, "-out", certificate], check=True)
    monkeypatch.setenv("SSL_CERT_FILE", str(certificate))
    for name in "REQUESTS_CA_BUNDLE", "CURL_CA_BUNDLE":
        monkeypatch.delenv(name, raising=False)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificate, key)
    return context


def test_a_chat_trusts_the_systems_store(
    tls: ssl.SSLContext, monkeypatch: pytest.MonkeyPatch
) -> None:
    with web_server(tls) as web:
        assert asyncio.run(delivery.notify(f"jsons://{web.address}", MESSAGE)) == ""
        monkeypatch.delenv("SSL_CERT_FILE")
        assert "VERIFY_FAILED" in asyncio.run(delivery.notify(f"jsons://{web.address}", MESSAGE))


def test_an_ordinary_login_reaches_the_server_as_it_was_typed(tls: ssl.SSLContext) -> None:
    with mail_server(tls) as box:
        url = box.url.replace("mailto://", "mailtos://pool@example.com:p@s:s#[+ &%2F%2541@")
        assert (
            asyncio.run(delivery.validate(url)) == asyncio.run(delivery.notify(url, MESSAGE)) == ""
        )
    assert box.logins == [("pool@example.com", "p@s:s#[+ &/%41")]


@pytest.mark.parametrize(
    ("start", "advice"),
    [
        ("mailtos://u:hu/sh", "%2F"),
        ("mailtos://u@example.com:hu?sh", "%3F"),
        ("mailtos://u:12?b", "%3F"),
        ("mailtos://u@example.com:12?b=c", "%3F"),
        ("jsons://u:12?b", "%3F"),
        ("mailtos://u:hüsh", "ASCII"),
        ("mailto://u:hush", "with mailtos://"),
    ],
)
def test_a_login_that_cannot_work_is_refused_with_its_spelling(start: str, advice: str) -> None:
    assert advice in asyncio.run(delivery.validate(f"{start}@localhost?from=pool@example.com"))


@pytest.mark.parametrize(("more", "mode"), [("", "ssl"), ("&mode=starttls", "starttls")])
def test_port_465_begins_with_tls_by_default(more: str, mode: str) -> None:
    url = urls.corrected(f"mailtos://u:p@localhost:465?from=pool@example.com{more}")
    assert worker._service(url).secure_mode == mode


def test_each_address_gets_a_message_once_although_others_refuse_it() -> None:
    receipts: set[str] = set()
    with mail_server() as box:
        url = f"{box.url}&to=b@example.com&cc=c@example.com"
        box.unknown = {"b@example.com", "c@example.com"}
        why = asyncio.run(delivery.notify(url, MESSAGE, receipts))
        assert "550" in why and "[recipient 2]" in why and "example" not in why
        box.unknown = set()
        assert asyncio.run(delivery.notify(url, replace(MESSAGE, receipts=(*receipts,)))) == ""
    assert [mail["To"].partition("@")[0] for mail in box.mails] == ["hush-admin", "b", "c"]


LINES = [f"/a/{number:03}/__init__.py:smile:{'x' * 40}" for number in range(80)]


def test_only_the_refused_piece_of_a_long_message_is_repeated() -> None:
    message, receipts = Message(title="t", body="\n".join(["```", *LINES])), set[str]()
    with web_server() as web:
        url, web.refused_text = f"mmost://{web.address}/token", b"/000/"
        assert "400" in asyncio.run(delivery.notify(url, message, receipts))
        web.refused_text = b"\0"
        assert asyncio.run(delivery.notify(url, replace(message, receipts=(*receipts,)))) == ""
    refused, second, first = (json.loads(body)["text"] for _, body in web.requests)
    assert refused == first and len(first) <= 4000 and first.count("```") == 2
    assert first.splitlines()[3:-1] + second.splitlines()[1:-1] == LINES


def test_discord_gets_code_blocks_within_its_limit(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("no_proxy", "127.0.0.1")
    with web_server() as web:
        service = worker._service(url := f"discord://{'1' * 20}/{'t' * 64}")
        service.notify_url = f"http://{web.address}"
        monkeypatch.setattr(worker, "_service", lambda _: service)
        worker.notify(url, "title " * 20, "\n".join(LINES), "info")
    texts = [json.loads(body)["content"] for _, body in web.requests]
    assert max(map(len, texts)) <= 2000
    assert [line for text in texts for line in text.split("```")[1].split()] == LINES
