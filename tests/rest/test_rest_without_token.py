"""Limits on what a client without a token can cost, and requests of other people's software."""

import asyncio
import contextlib
import re
import select
import socket
from collections.abc import Callable, Iterator
from typing import Any

import pytest
from rest_kit import OTHER, PEER, SECRET, Rest, make_token, read_answer

from bench.rig.waiting import until
from gd2raft import config
from gd2raft.core.security import login_limit
from gd2raft.rest.backend import Limits
from gd2raft.rest.proxies import Sender, sender_of
from gd2raft.tasks import loop_time

MakeRest = Callable[..., Rest]
LOGIN = {"secret": SECRET.decode()}


def test_a_public_route_takes_only_a_small_body(rest: Rest) -> None:
    big = b'{"secret": "%b"}' % (b"x" * 5000)
    assert rest.ask("POST", "/ui/session", big, token=None).status == 413
    head = b"POST /ui/session HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n"
    assert rest.raw(head + b"%x\r\n%b\r\n0\r\n\r\n" % (len(big), big)).startswith(b"HTTP/1.1 413")


def test_unfinished_requests_share_one_budget_and_small_ones_still_pass(
    make_rest: MakeRest,
) -> None:
    rest = make_rest(Limits(buffered_bytes_max=1 << 20, head_s=600))
    unfinished = b"GET /ping HTTP/1.1\r\n" + b"X-Filler: %b\r\n" % (b"x" * 8000) * 30
    with contextlib.ExitStack() as stack:
        sockets = [stack.enter_context(rest.connect()) for _ in range(20)]
        for sock in sockets:
            with contextlib.suppress(ConnectionError):
                sock.sendall(unfinished)
        poll = select.poll()
        for sock in sockets:
            poll.register(sock, select.POLLIN)
        until(lambda: len(poll.poll(0)) >= 16, "all but four connections are dropped")
        assert rest.get("/ping").status == 200
    until(lambda: rest.server._http.budget.total == 0, "closed connections hold nothing")


def test_answered_requests_return_their_bytes(make_rest: MakeRest) -> None:
    with make_rest(Limits(buffered_bytes_max=20_000)).connect() as sock:
        for _ in range(50):
            sock.sendall(b"GET /ping HTTP/1.1\r\nHost: x\r\nX-Filler: %b\r\n\r\n" % (b"x" * 4000))
            assert read_answer(sock).status == 200


@pytest.mark.parametrize("through_tls_port", [False, True])
def test_a_stalled_request_without_a_token_makes_room_for_a_new_one(
    make_rest: MakeRest, through_tls_port: bool
) -> None:
    rest = make_rest(Limits(connections_max=1, body_s=600))
    with rest.connect() as busy:
        busy.sendall(
            b"POST /ui/session HTTP/1.1\r\nHost: x\r\nExpect: 100-continue\r\nContent-Length: 9\r\n\r\n"
        )
        assert busy.recv(100).startswith(b"HTTP/1.1 100")
        with adopted(rest) if through_tls_port else rest.connect() as sock:
            sock.sendall(request("/v1/volumes"))
            assert read_answer(sock).status == 200
        with contextlib.suppress(ConnectionResetError):
            assert busy.recv(100) == b""
    assert "holds the most (1)" in rest.do(lambda: rest.server.turned_away.problem(loop_time()))


def test_the_connection_limit_applies_to_connections_from_the_tls_port(make_rest: MakeRest) -> None:
    rest = make_rest(Limits(connections_max=1))
    with rest.connect() as busy:
        busy.sendall(request("/v1/watch"))
        assert busy.recv(12) == b"HTTP/1.1 200"
        with adopted(rest) as sock:
            assert read_answer(sock).error["fields"]["code"] == "too-many-connections"


def request(path: str) -> bytes:
    token = make_token("GET", path)
    return f"GET {path} HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer {token}\r\n\r\n".encode()


def adopted(rest: Rest) -> socket.socket:
    """Return a connection that the server has taken over as it does from the TLS port."""
    ours, theirs = socket.socketpair()

    async def adopt() -> None:
        await asyncio.get_running_loop().connect_accepted_socket(rest.server.protocol, theirs)

    rest.wait(adopt())
    ours.settimeout(30)
    return ours


def test_failed_logins_are_limited_for_each_address(
    rest: Rest, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(login_limit, "FORGET_ONE_S", 3600.0)

    def log_in(body: object, address: str) -> Any:
        headers = {"X-Forwarded-For": address}
        return rest.ask("POST", "/ui/session", body, token=None, headers=headers)

    assert [log_in({"secret": "no"}, "192.0.2.1").status for _ in range(11)] == [401] * 10 + [429]
    assert int(log_in(LOGIN, "192.0.2.1").headers["retry-after"]) > 3000
    assert log_in(LOGIN, "192.0.2.2").status == 200


def test_an_address_may_try_again_after_waiting() -> None:
    limit = login_limit.LoginLimit()
    for _ in range(login_limit.FAILURES_MAX):
        limit.failed("a", 100.0)
    assert (limit.wait_s("a", 100.0), limit.wait_s("a", 106.0)) == (6.0, 0.0)


@pytest.mark.parametrize(
    "other", ['prefs={"a": [1, 2]}', "name=a b", "flag", 'open="', "gd2raft=stale"]
)
def test_stale_cookies_and_those_of_other_applications_are_ignored(rest: Rest, other: str) -> None:
    ours = rest.ask("POST", "/ui/session", LOGIN, token=None).headers["set-cookie"].split(";")[0]
    for cookies in (f"{other}; {ours}", f"{ours}; {other}"):
        assert rest.get("/v1/peers", token=None, headers={"Cookie": cookies}).status == 200


def test_a_remote_client_gains_nothing_from_forwarding_headers() -> None:
    hop = Sender("192.0.2.1", encrypted=False, private=False)
    headers = {"X-Forwarded-Proto": "https", "X-Forwarded-For": "127.0.0.1"}
    assert sender_of(hop, headers, local=False, http_1_0=False) == hop._replace(forwarded=True)


def test_null_from_a_go_client_counts_as_absent(rest: Rest) -> None:
    bricks = [{"type": "", "peerid": PEER, "path": "/bricks/a"}]
    subvol = {"type": "distribute", "bricks": bricks, "subvols": None, "replica": 0, "arbiter": 0}
    body = {"name": "v1", "subvols": [subvol], "options": None, "metadata": None}
    assert rest.ask("POST", "/v1/volumes", body).status == 201
    assert rest.create("v2", subvols=None, options=None).status == 201
    assert rest.create("v3", options={"nfs.disable": None}).status == 400


def test_a_zone_has_no_line_break(rest: Rest) -> None:
    zone = {"zone": "a\nb"}
    for path, body in (
        ("/v1/peers", {"addresses": ["node3"], **zone}),
        (f"/v1/peers/{OTHER}", zone),
    ):
        assert rest.ask("POST", path, body).error["fields"]["code"] == "bad-zone"
    with pytest.raises(config.ConfigError, match="printable"):
        config.load(["--zone", "a\nb"])


def schemas_in(value: Any) -> Iterator[dict[str, Any]]:
    if isinstance(value, dict):
        yield value
    if isinstance(value, dict | list):
        for item in value.values() if isinstance(value, dict) else value:
            yield from schemas_in(item)


@pytest.mark.parametrize("path", ["/openapi.json", "/openapi-heketi.json"])
def test_every_default_in_the_api_descriptions_satisfies_its_schema(rest: Rest, path: str) -> None:
    with_default = [s for s in schemas_in(rest.get(path).json) if "default" in s and "type" in s]
    assert with_default
    for schema in with_default:
        default = schema["default"]
        assert default in schema.get("enum", [default]), schema
        assert "minimum" not in schema or default >= schema["minimum"], schema
        assert "minItems" not in schema or len(default) >= schema["minItems"], schema
        assert "pattern" not in schema or re.search(schema["pattern"], default), schema
