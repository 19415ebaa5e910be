"""The sending process reaches real servers, keeps text as text, and reveals no part of a URL."""

from __future__ import annotations

import asyncio
import json
import socket

import pytest
from kit.receivers import mail_server, web_server

from gd2raft.features.alerts import delivery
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
