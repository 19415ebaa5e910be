"""Scrapes are current although their text is cached, and they obey the options of the pool."""

import socket

from rest_kit import HttpAnswer, Rest, read_answer

from gd2raft.core import model
from gd2raft.core.monitoring.exposition import sample
from gd2raft.core.security.rest_options import PLAIN_HTTP

SCRAPE = b"GET /metrics HTTP/1.1\r\nHost: node1\r\n\r\n"


def ask(rest: Rest, sock: socket.socket, data: bytes = SCRAPE) -> HttpAnswer:
    sock.sendall(data)
    answer = read_answer(sock)
    for _ in range(3):  # the server is done with it
        rest.do(lambda: None)
    return answer


def test_a_repeated_scrape_is_current_and_obeys_the_options_of_the_pool(rest: Rest) -> None:
    with rest.connect() as sock:
        first, second = ask(rest, sock), ask(rest, sock)
        assert second.body == first.body
        rest.get("/ping")
        assert b'route="/ping",status="200"} 1.0' in ask(rest, sock).body
        rest.create()
        assert f"gd2raft_revision {rest.api.revision()}.0".encode() in ask(rest, sock).body
        closed = model.GlobalOptions(options={PLAIN_HTTP: "off"})
        rest.do(lambda: rest.api.put(model.GLOBAL_OPTIONS, closed))
        assert [ask(rest, sock).status for _ in range(2)] == [403, 403]


def test_the_path_of_a_device_stays_one_label() -> None:
    assert sample("a", 1, device='/b"\\\n') == 'a{device="/b\\"\\\\\\n"} 1.0\n'
