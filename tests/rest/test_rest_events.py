"""GET /v1/events as a list and as a stream, and how a client resumes."""

import pytest
from rest_kit import PEER, SECRET, Rest, make_token
from stream_kit import Stream

from gd2raft.core import events, kv, model, users
from gd2raft.core.events import Event
from gd2raft.rest.v1.accounts import secret_of


def add(rest: Rest, name: str, at: float = 10.0, **more: object) -> None:
    event = Event(name=name, at=at, peer_id=PEER, **more)
    rest.do(lambda: rest.api.put(f"{model.EVENTS}{name}", event))


def names(rest: Rest, query: str = "") -> list[str]:
    answer = rest.get(f"/v1/events{query}")
    assert answer.status == 200, answer.body
    return [event["name"] for event in answer.json]


def test_an_event_has_the_shape_of_glusterd2_and_more(rest: Rest):
    add(rest, "VOLUME_START", volume="v1", data={"volume": "v1"}, user="ann", request_id="r1")
    (event,) = rest.get("/v1/events").json
    assert events.place_of(event.pop("id")) is not None
    assert event == {
        "name": "VOLUME_START", "data": {"volume": "v1"}, "origin": PEER, "timestamp": "1970-01-01T00:00:10Z",
        "severity": "info", "text": "volume v1 was started", "volume": "v1", "user": "ann", "request-id": "r1", "count": 1,
    }  # fmt: skip


def test_a_page_has_the_latest_events_or_the_first_after_an_event_or_time(rest: Rest):
    for number, name in enumerate("ABCD"):
        add(rest, name, at=100.0 + number, volume="v1" if name in "AC" else "")
    assert names(rest) == list("ABCD")
    assert names(rest, "?limit=2") == ["C", "D"]
    assert names(rest, "?volume=v1") == ["A", "C"]
    first = rest.get("/v1/events").json[0]["id"]
    assert names(rest, f"?since={first}&limit=2") == ["B", "C"]
    assert names(rest, "?since=102") == ["D"]
    assert names(rest, "?since=1970-01-01T00:01:41Z") == ["C", "D"]
    link = rest.get("/v1/events?since=0&limit=2").headers["link"]
    second = rest.get(link[1:].partition(">")[0])
    assert [event["name"] for event in second.json] == ["C", "D"]
    assert "x-gluster-next-cursor" not in second.headers
    assert rest.get("/v1/events?cursor=x").status == 400


@pytest.mark.parametrize("query", ["since=yesterday", "since=nan", "limit=0", "limit=1001", "x=1"])
def test_an_invalid_query_is_refused(rest: Rest, query: str):
    assert rest.get(f"/v1/events?{query}").status == 400


def stream(
    rest: Rest, last: str = "", query: str = "", cookie: str = "", token: str = ""
) -> Stream:
    sock = rest.connect()
    lines = [
        f"GET /v1/events{query} HTTP/1.1",
        "Host: x",
        "Accept: text/event-stream",
        f"Cookie: {cookie}"
        if cookie
        else f"Authorization: Bearer {token or make_token('GET', '/v1/events')}",
        *([f"Last-Event-ID: {last}"] if last else []),
    ]
    sock.sendall("\r\n".join(lines).encode() + b"\r\n\r\n")
    found = Stream(sock)
    sock.close()  # the stream's file keeps it open
    return found


def test_a_stream_delivers_new_events_and_resumes_where_a_client_stopped(rest: Rest):
    add(rest, "BEFORE")
    following = stream(rest)
    assert following.status == 200
    assert following.headers["content-type"].startswith("text/event-stream")
    add(rest, "A")
    add(rest, "B")
    first, second = following.event(), following.event()
    assert [first["data"]["name"], second["data"]["name"]] == ["A", "B"]
    assert first["id"] == first["data"]["id"]
    following.close()
    add(rest, "C")
    again = stream(rest, last=first["id"])
    assert [again.event()["data"]["name"] for _ in range(2)] == ["B", "C"]
    add(rest, "D")
    assert again.event()["data"]["name"] == "D"
    again.close()


def test_a_stream_can_be_filtered_by_volume(rest: Rest):
    following = stream(rest, query="?volume=v1")
    add(rest, "A", volume="v2")
    add(rest, "B", volume="v1")
    assert following.event()["data"]["name"] == "B"
    following.close()


def test_the_stream_of_a_dashboard_ends_with_its_session(rest: Rest):
    session = rest.ask("POST", "/ui/session", {"secret": SECRET.decode()}, token=None)
    following = stream(rest, cookie=session.headers["set-cookie"].partition(";")[0])
    add(rest, "A")
    assert following.event()["data"]["name"] == "A"
    rest.api.secret = lambda: b"another" * 8
    add(rest, "B")
    assert "the session is over" in str(following.event()["data"])
    following.close()


@pytest.mark.parametrize("renewed", [False, True])
def test_a_stream_ends_when_its_user_is_removed_or_gets_another_secret(rest: Rest, renewed: bool):
    ann, again = (users.User(name="ann", role="viewer", salt=salt) for salt in "12")
    key = users.USERS + "ann"
    rest.do(lambda: rest.api.put(key, ann))
    token = make_token("GET", "/v1/events", secret=secret_of(SECRET, ann), iss="ann")
    hers, other = stream(rest, token=token), stream(rest)
    add(rest, "A")
    assert hers.event()["data"]["name"] == "A"
    rest.do(lambda: rest.api.apply(kv.Commit(delete=(key,))))
    if renewed:
        rest.do(lambda: rest.api.put(key, again))
    add(rest, "B")
    assert hers.event()["event"] == "error"
    assert [other.event()["data"]["name"] for _ in "AB"] == ["A", "B"]
    hers.close()
    other.close()
